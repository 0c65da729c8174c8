import type { Keyspace } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { Settings } from './settings.js';

interface Host {
  readonly databases: readonly (Keyspace | undefined)[];
  readonly pubsub: PubSub;
  readonly settings: Settings;
}

/** Applies the setting notify-keyspace-events to pub/sub. */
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
    };
  }

  stop(): void {
    this.#host.pubsub.events.settings = null;
  }

  /** Publishes `keymiss` for a read by a client of this replica. */
  missed(key: string, database: number): void {
    this.#host.pubsub.events.publishMiss(database, key);
  }
}
