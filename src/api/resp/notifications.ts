import type { Keyspace } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';
import { mayCarryEvents } from '../../base/event-channels.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { Settings } from './settings.js';
import type { ClientSubscriber } from './subscriber.js';

interface Host {
  readonly databases: readonly (Keyspace | undefined)[];
  readonly pubsub: PubSub;
  readonly settings: Settings;
  clients(): Iterable<{ readonly subscriber: Pick<ClientSubscriber, 'names'>; dismiss(): void }>;
}

/** Applies the setting notify-keyspace-events to pub/sub, and disconnects the subscribers that have missed events. */
export class Notifications {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Applies the current setting, which needs both a channel type and an event class. */
  follow(): void {
    const host = this.#host;
    const flags = host.settings.notifyKeyspaceEvents;
    this.stop();
    if (!/[KE]/.test(flags) || !/[^KE]/.test(flags)) return;
    host.pubsub.events.settings = {
      flags,
      databaseOf: (name) => host.databases.findIndex((keyspace) => keyspace?.name === name),
      holds: (database, partition) => {
        const keyspace = host.databases[database];
        return keyspace !== undefined && groupsOf(keyspace)[partition]?.feed !== undefined;
      },
      onGap: (database) => this.#dismissSubscribers(database),
    };
  }

  stop(): void {
    this.#host.pubsub.events.settings = null;
  }

  /** Disconnects the subscribers of a database's events: Redis clients expect a gap only then. */
  #dismissSubscribers(database: number): void {
    const kinds = ['channel', 'pattern'] as const;
    for (const client of this.#host.clients()) {
      if (kinds.some((kind) => client.subscriber.names(kind).some((name) => mayCarryEvents(kind, name, database))))
        client.dismiss();
    }
  }

  /** Publishes `keymiss` for a read by a client of this replica. */
  missed(key: string, database: number): void {
    this.#host.pubsub.events.publishMiss(database, key);
  }
}
