import { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Keyspace } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';
import { mayCarryEvents } from '../../base/event-channels.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { SubscriptionKind } from '../../replica/streams/pubsub/subscriptions.js';
import { Refusal } from './replies.js';
import type { Settings } from './settings.js';
import type { ClientSubscriber } from './subscriber.js';

/** The interval at which a replica checks that it can still hear all partitions. */
const CHECK_MS = 250;

interface Host {
  readonly scheduler: Pick<Scheduler, 'every'>;
  readonly databases: readonly (Keyspace | undefined)[];
  readonly pubsub: PubSub;
  readonly settings: Settings;
  clients(): Iterable<{ readonly subscriber: Pick<ClientSubscriber, 'names'>; dismiss(): void }>;
}

/** Applies the setting notify-keyspace-events to pub/sub, and turns away the subscribers that would miss events. */
export class Notifications {
  readonly #host: Host;
  #stopTimer: (() => void) | null = null;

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
    this.#stopTimer = host.scheduler.every(CHECK_MS, () => {
      for (const database of this.#unheard()) this.#dismissSubscribers(database);
    });
  }

  stop(): void {
    if (this.#stopTimer === null) return;
    this.#stopTimer();
    this.#stopTimer = this.#host.pubsub.events.settings = null;
  }

  /** The databases of which this replica lacks a partition, while a peer sends no events. */
  #unheard(): readonly number[] {
    const { databases, pubsub } = this.#host;
    if (pubsub.events.settings === null || !pubsub.events.hasOlderPeer) return [];
    return databases.flatMap((keyspace, database) =>
      keyspace !== undefined && groupsOf(keyspace).some(({ feed }) => feed === undefined) ? [database] : [],
    );
  }

  /** Refuses subscriptions that would silently miss events. */
  refusal(kind: SubscriptionKind, names: readonly string[]): Refusal | null {
    const database = this.#unheard().find((each) => names.some((name) => mayCarryEvents(kind, name, each)));
    if (database === undefined) return null;
    const older = [...(this.#host.pubsub.peers?.withoutEvents ?? [])].join(', ');
    const detail = `This replica lacks partitions of database ${database}, and gets their keyspace events only once these replicas are upgraded: ${older}`;
    return Refusal.of(new KvorumError('unsupported_operation', detail));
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
