import { Buffer } from 'node:buffer';
import type { Revision } from '../../base/brand.js';
import { isMoveKeyOf05 } from '../../base/legacy-move-keys.js';
import { systemScheduler } from '../../base/scheduler.js';
import { EVENT } from '../../commands/values.js';
import { EXPIRED_EVENT, type Cause, type Change } from '../../kv/history.js';
import type { KeyEvent, KeyNotice, Operation } from '../../kv/types.js';
import type { ChangeFeed } from '../../replica/change-feed.js';
import type { Keyspace, Router } from '../../replica/router.js';
import { hasPrivateRecords } from '../../replica/routing/collection-load.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { Settings } from './settings.js';
import type { ClientSubscriber } from './subscriber.js';

/** The interval for finding the change feeds of keyspaces that were created, dropped or split. */
const FOLLOW_MS = 1000;

const MISSED: KeyEvent = { type: 'm', name: 'keymiss' };

const CHANNEL_PREFIX = '__key';

function isEventChannel(channel: string): boolean {
  return channel.startsWith(CHANNEL_PREFIX);
}

function mayMatchEvents(pattern: string): boolean {
  const [literal = ''] = pattern.split(/[*?[\\]/, 1);
  return isEventChannel(literal) || CHANNEL_PREFIX.startsWith(literal);
}

function isCreation({ item, revision }: Change): boolean {
  return item?.createRevision === revision;
}

/** The events of operations, which equal those of the commands that have them as their form. */
function* eventsOfOperations(operations: readonly Operation[], changes: readonly Change[]): Generator<KeyNotice> {
  const changed = new Set(changes.map(({ key }) => key));
  const absent = new Set(changes.filter(isCreation).map(({ key }) => key));
  for (const operation of operations) {
    const { key, op } = operation;
    if (op === 'get' || !changed.has(key)) continue;
    if (op === 'delete') {
      if (!absent.has(key)) yield [EVENT.del, key];
      absent.add(key);
      continue;
    }
    if (absent.delete(key)) yield [EVENT.created, key];
    yield [op === 'put' ? EVENT.set : op === 'append' ? EVENT.append : EVENT.incrby, key];
    if (op === 'put' && (operation.ttlMs ?? operation.expiresAtMs) !== undefined) yield [EVENT.expire, key];
  }
}

/** The keyspace events of one revision, in their order. Without a cause they are inferred from the changes. */
export function eventsOf(changes: readonly Change[], cause: Cause | null): Iterable<KeyNotice> {
  if (cause !== null) return 'events' in cause ? cause.events : eventsOfOperations(cause.operations, changes);
  return changes.flatMap((change): KeyNotice[] => {
    const { hasExpired, item, key } = change;
    if (item === null) return [[hasExpired === true ? EXPIRED_EVENT : EVENT.del, key]];
    // The change of a collection does not tell which command caused it.
    const events = item.type === undefined ? [EVENT.set] : [];
    return (isCreation(change) ? [EVENT.created, ...events] : events).map((event) => [event, key]);
  });
}

interface Host {
  readonly router: Pick<Router, 'featureLevel'>;
  readonly databases: readonly (Keyspace | undefined)[];
  readonly pubsub: PubSub;
  readonly settings: Settings;
  clients(): Iterable<{ readonly subscriber: Pick<ClientSubscriber, 'names'>; dismiss(): void }>;
}

/**
 * Publishes the changes that this replica applies to its own subscribers, as `__keyspace@0__:key` and
 * `__keyevent@0__:event`. Only local partitions of keyspaces that have a leader or merge have events.
 */
export class Notifications {
  readonly #host: Host;
  readonly #followed = new Map<ChangeFeed, () => void>();
  /** The functions that stop listening to the lineage of each keyspace. */
  #stopListening: readonly (() => void)[] = [];
  /** The databases that lack events of a group under repair, with the number of such groups. */
  readonly #underRepair = new Map<number, number>();
  #stopTimer: (() => void) | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Applies the current notify-keyspace-events setting, which needs both a channel type and an event class. */
  follow(): void {
    const flags = this.#host.settings.notifyKeyspaceEvents;
    this.stop();
    if (!/[KE]/.test(flags) || !/[^KE]/.test(flags)) return;
    this.#followKeyspaces();
    this.#stopTimer = systemScheduler.every(FOLLOW_MS, () => this.#followKeyspaces());
  }

  #followKeyspaces(): void {
    for (const stop of this.#stopListening) stop();
    this.#stopListening = this.#host.databases.flatMap((each) => each?.lineage?.listen(() => this.#followAll()) ?? []);
    this.#followAll();
  }

  stop(): void {
    this.#stopTimer?.();
    this.#stopTimer = null;
    for (const stop of this.#stopListening) stop();
    this.#underRepair.clear();
    for (const end of this.#followed.values()) end();
    this.#followed.clear();
  }

  #followAll(): void {
    const feeds = new Map<ChangeFeed, number>();
    for (const [database, keyspace] of this.#host.databases.entries()) {
      const groups = keyspace === undefined ? [] : (keyspace.partitions?.groups ?? [keyspace]);
      for (const { feed } of groups) if (feed !== undefined) feeds.set(feed, database);
      this.#followRepairs(database, groups.filter(({ isUnderRepair }) => isUnderRepair === true).length);
    }
    for (const [feed, end] of this.#followed) {
      if (feeds.has(feed)) continue;
      end();
      this.#followed.delete(feed);
    }
    for (const [feed, database] of feeds) {
      if (!this.#followed.has(feed)) this.#followed.set(feed, this.#followOne(feed, database));
    }
  }

  #followRepairs(database: number, count: number): void {
    const before = this.#underRepair.get(database) ?? count;
    this.#underRepair.set(database, count);
    if (count !== before) this.#dismissSubscribers();
  }

  /** Disconnects the subscribers when a gap in the events begins or ends: Redis clients expect one only then. */
  #dismissSubscribers(): void {
    for (const client of this.#host.clients()) {
      const { subscriber } = client;
      if (subscriber.names('channel').some(isEventChannel) || subscriber.names('pattern').some(mayMatchEvents))
        client.dismiss();
    }
  }

  #followOne(feed: ChangeFeed, database: number): () => void {
    let next = feed.last + 1;
    feed.keepCauses();
    return feed.listen((isReplaced) => {
      if (feed.identity !== undefined && next < feed.first) this.#dismissSubscribers();
      // A snapshot has replaced the state, and its changes are unknown.
      if (isReplaced) feed.keepCauses();
      else
        for (let at = Math.max(next, feed.first); at <= feed.last; at++) this.#notify(feed, at as Revision, database);
      next = feed.last + 1;
    });
  }

  #notify(feed: ChangeFeed, revision: Revision, database: number): void {
    if (this.#host.pubsub.count === 0) return;
    for (const [event, key] of eventsOf(feed.at(revision), feed.causeOf(revision))) this.#publish(event, key, database);
  }

  /** Publishes `keymiss` for a read by a client of this replica. */
  missed(key: string, database: number): void {
    if (this.#host.settings.notifyKeyspaceEvents !== '') this.#publish(MISSED, key, database);
  }

  #publish({ name, type }: KeyEvent, key: string, database: number): void {
    const flags = this.#host.settings.notifyKeyspaceEvents;
    if (!flags.includes(type) || (isMoveKeyOf05(key) && !hasPrivateRecords(this.#host.router))) return;
    const publish = (channel: string, text: string): void =>
      this.#host.pubsub.deliver({ kind: 'channel', channel, payload: Buffer.from(text, 'latin1') });
    if (flags.includes('K')) publish(`__keyspace@${database}__:${key}`, name);
    if (flags.includes('E')) publish(`__keyevent@${database}__:${name}`, key);
  }
}
