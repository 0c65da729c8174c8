import { isDeepStrictEqual } from 'node:util';
import type { Principal } from '../../../access/principal.js';
import { INVALIDATION_CHANNEL } from '../../../base/event-channels.js';
import { LIMITS } from '../../../base/limits.js';
import type { ExceededShare, Share } from '../../../base/shares.js';
import type { KeyString } from '../../../kv/types.js';
import { UNWRITTEN, type KeyChange } from '../../../replica/streams/invalidation/invalidations.js';
import { ReplyWriter, type RespVersion } from '../reply-writer.js';
import type { PushTarget } from '../subscriber.js';
import type { Broadcasts } from './broadcasts.js';
import type { KeyTable, Read } from './key-table.js';
import { OwnWrites } from './own-writes.js';

/** The heap of a prefix besides its text. */
const PREFIX_BYTES = 400;
const MESSAGE_KEYS_MAX = 256;
/** The whole ticks after a reply in which its client may still store the value, for example in another thread. */
const STORING_TICKS = 2;
/** The most table bytes that are invalidated by name in a tick. More could stall the replica, or exceed the client's push limit. */
const NAMED_BYTES_MAX = 16 * 1024 * 1024;
/** The table does not record the database of a key. Only grants for all keyspaces cover this name. */
const ANY_KEYSPACE = '';

/** A connection that tracks, or to which invalidations are redirected. */
export interface TrackingClient extends PushTarget {
  readonly id: number;
  readonly principal: Principal;
  readonly subscriber: { readonly active: boolean };
  readonly closed: boolean;
  scheduleFlush(): void;
}

/** The options of CLIENT TRACKING ON. */
export interface TrackingOptions {
  readonly mode: 'bcast' | 'default' | 'optin' | 'optout';
  readonly noLoop: boolean;
  readonly redirect: TrackingClient | null;
}

/** The state that the trackers of a replica share. */
export interface TrackerHost {
  readonly table: KeyTable<Tracker>;
  readonly broadcasts: Broadcasts;
  readonly keepAlive: () => void;
  readonly ticks: number;
  trimTable(): void;
}

/** The tracking state of one connection. As in Redis, its keys stay in the table while tracking is off. */
export class Tracker {
  /** Null while tracking is off. */
  options: TrackingOptions | null = null;
  readonly prefixes = new Set<string>();
  /** Set by CLIENT CACHING, for the next command or transaction. */
  isException = false;
  isRedirectBroken = false;
  /** The number of observed requests in flight. */
  requests = 0;
  readonly own = new OwnWrites();
  readonly #client: TrackingClient;
  readonly #host: TrackerHost;
  readonly #prefixMemory: Share;
  /** The keyspaces that the client has read since it was last told to drop everything. */
  readonly #keyspaces = new Set<string>();
  #isSwept = false;
  #namedBytes = 0;
  #rights: Principal['rights'];
  #user: Principal['user'];

  constructor(client: TrackingClient, host: TrackerHost, prefixMemory: Share) {
    this.#client = client;
    this.#host = host;
    this.#prefixMemory = prefixMemory;
    this.#rights = client.principal.rights;
    this.#user = client.principal.user;
  }

  /** Whether the client may cache what its next command reads. */
  get caches(): boolean {
    const mode = this.options?.mode;
    return mode === 'optin' ? this.isException : mode === 'optout' ? !this.isException : mode !== undefined;
  }

  /** The reply of CLIENT GETREDIR. */
  get redirectId(): number {
    return this.options === null ? -1 : (this.options.redirect?.id ?? 0);
  }

  get isIdle(): boolean {
    return this.options === null && this.requests === 0;
  }

  /** Turns tracking on, or changes its options and adds prefixes. Returns the limit that the prefixes exceed, or null. */
  enable(options: TrackingOptions, prefixes: readonly string[]): ExceededShare | null {
    const added = prefixes.filter((prefix) => !this.prefixes.has(prefix));
    const bytes = added.reduce((sum, { length }) => sum + PREFIX_BYTES + length, 0);
    const exceeded = this.#prefixMemory.exceededBy(bytes);
    if (exceeded !== null) return exceeded;
    this.#prefixMemory.take(bytes);
    this.options = options;
    this.isRedirectBroken = false;
    for (const prefix of added) {
      this.prefixes.add(prefix);
      this.#host.broadcasts.add(prefix, this);
    }
    return null;
  }

  disable(): void {
    for (const prefix of this.prefixes) this.#host.broadcasts.delete(prefix, this);
    this.prefixes.clear();
    this.#prefixMemory.release();
    this.options = null;
    this.isException = this.isRedirectBroken = false;
  }

  tick(): void {
    this.own.tick();
    this.#isSwept = false;
    this.#namedBytes = 0;
  }

  close(): void {
    this.disable();
    this.invalidateAll();
  }

  /** Enters a key whose reply has just been written. `isOutdated` means that it may have changed since it was read. */
  onRead(key: KeyString, read: Read, isOutdated: boolean): void {
    if (this.options === null) return;
    const { broadcasts, table } = this.#host;
    const named = { keyspace: read.keyspace, key };
    const isRevoked = !mayRead(this.#client, named);
    if (this.options.mode === 'bcast') {
      if ((isOutdated || isRevoked) && broadcasts.covers(key, this)) this.#send([named]);
      return;
    }
    // V8 hashes longer keys by their length alone, so they would make the table a list.
    if (isRevoked || key.length > LIMITS.hashedChars) {
      table.delete(this, key);
      return this.#send([named]);
    }
    this.#keyspaces.add(read.keyspace);
    table.add(this, key, read);
    if (isOutdated) this.#send([named]);
    this.#host.trimTable();
  }

  /** Invalidates a key of the client's own write before its source does. Without `hasChanged`, the write may have left it alone. */
  onOwnWrite(named: NamedKey, hasChanged: boolean): void {
    const { broadcasts, table } = this.#host;
    const { key } = named;
    const isTracked =
      this.options?.mode === 'bcast' ? broadcasts.covers(key, this) : table.readOf(this, key) !== undefined;
    if (!isTracked || !mayRead(this.#client, named)) return;
    if (hasChanged || !this.#mayBeStoring(key)) table.delete(this, key);
    this.#send([named]);
  }

  /** Whether the client may store the key's value after an invalidation. An extra invalidation must then leave the key tracked. */
  #mayBeStoring(key: KeyString): boolean {
    const read = this.#host.table.readOf(this, key);
    if (read === undefined || this.#host.ticks - read.tick > STORING_TICKS) return false;
    return mayRead(this.#client, { keyspace: read.keyspace, key });
  }

  onReadUnwritten(): void {
    this.#keyspaces.add(UNWRITTEN);
  }

  /** Handles the change of a key that the table has for this client. */
  onChange(change: KeyChange): void {
    if (!mayRead(this.#client, change)) return;
    this.own.whenKnown([change], () => {
      const { table } = this.#host;
      const [read, writtenAt] = [table.readOf(this, change.key), this.#ownSlot(change)];
      // The report of an own write may arrive after the client has read its result, and must not end that tracking.
      if (read === undefined || read.slot >= (writtenAt ?? Infinity)) return;
      const mayBeShown = change.keyspace === read.keyspace && change.revision <= read.revision;
      if (!mayBeShown || !this.#mayBeStoring(change.key)) table.delete(this, change.key);
      if (writtenAt === undefined && this.options?.mode !== 'bcast') this.#send([change]);
    });
  }

  onBroadcast(changes: readonly KeyChange[]): void {
    this.own.whenKnown(changes, () => {
      const told = changes.filter((change) => mayRead(this.#client, change) && this.#ownSlot(change) === undefined);
      if (told.length > 0) this.#send(told.filter(({ key }, at) => key !== told[at - 1]?.key));
    });
  }

  #ownSlot(change: KeyChange): number | undefined {
    return this.options?.noLoop === true ? this.own.slotOf(change) : undefined;
  }

  /** Handles unknown changes of a keyspace. As in Redis, a flush concerns every client that may read there. */
  onGap(keyspace: string, isFlush: boolean): void {
    this.own.forget();
    const mayCacheAny =
      (isFlush || this.options?.mode === 'bcast') && this.#client.principal.rights.hasKeysIn(keyspace);
    if (mayCacheAny || this.#keyspaces.has(keyspace)) this.#emptyCache(!isFlush);
  }

  /** A client is not told of the keys that it may no longer read, so it must drop them now. */
  onRightsChanged(): void {
    const [before, user] = [this.#rights, this.#user];
    this.#user = this.#client.principal.user;
    this.#rights = this.#client.principal.rights;
    this.#isSwept = false;
    if (!isDeepStrictEqual(before.selectors, this.#rights.selectors)) this.#emptyCache(user === this.#user);
  }

  /** Sends names if possible. After a null, node-redis 5 would still cache the replies that are under way. */
  #emptyCache(mayName: boolean): void {
    if (!mayName || this.options?.mode === 'bcast') return this.invalidateAll();
    const { table } = this.#host;
    this.#namedBytes += table.bytesOf(this);
    if (this.#namedBytes > NAMED_BYTES_MAX) return this.invalidateUnknown();
    this.#sendNames(table.countOf(this));
    this.#forgetStored();
  }

  /** Sends a null although no key need have changed. */
  invalidateUnknown(): void {
    this.#send(null);
    this.#forgetStored();
  }

  /** Ends the tracking of all keys but those that the client may still be storing. */
  #forgetStored(): void {
    const { keepAlive, table } = this.#host;
    // Keys age only at a tick, so a second pass would remove none.
    if (this.#isSwept) return;
    this.#isSwept = true;
    let seen = 0;
    for (const key of table.keysOf(this)) {
      if (!this.#mayBeStoring(key)) table.delete(this, key);
      if (++seen % MESSAGE_KEYS_MAX === 0) keepAlive();
    }
    if (table.countOf(this) === 0) this.#keyspaces.clear();
  }

  /** Invalidates a share of the client's keys by name. */
  invalidateOldest(share: number): void {
    const { table } = this.#host;
    this.#sendNames(Math.ceil(share * table.countOf(this)), (key) => table.delete(this, key));
  }

  /** Sends the names of the client's oldest keys. */
  #sendNames(count: number, onNamed?: (key: KeyString) => void): void {
    const { keepAlive, table } = this.#host;
    let left = count;
    const keys: NamedKey[] = [];
    for (const key of table.keysOf(this)) {
      onNamed?.(key);
      keys.push({ keyspace: ANY_KEYSPACE, key });
      if (--left > 0 && keys.length < MESSAGE_KEYS_MAX) continue;
      this.#send(keys.splice(0));
      keepAlive();
      if (left === 0) return;
    }
  }

  invalidateAll(): void {
    this.#host.table.deleteAll(this, this.#host.keepAlive);
    this.#keyspaces.clear();
    this.#send(null);
  }

  /** Sends one invalidation; null stands for all keys. */
  #send(keys: readonly NamedKey[] | null): void {
    if (this.options === null) return;
    const [client, { redirect }] = [this.#client, this.options];
    if (redirect === null) {
      if (client.version === 3) client.push(encodeInvalidation(keys, 3));
    } else if (redirect.closed) {
      this.isRedirectBroken = true;
      if (client.version === 3) client.push(encodeBrokenRedirect(redirect.id));
    } else if (redirect.version === 3 || redirect.subscriber.active) {
      client.scheduleFlush(); // Connections are flushed in this order, so a reply leaves before its invalidation.
      const mayLearn = keys?.every((key) => mayRead(redirect, key)) === true;
      redirect.push(encodeInvalidation(mayLearn ? keys : null, redirect.version));
    }
  }
}

type NamedKey = Pick<KeyChange, 'key' | 'keyspace'>;

function mayRead({ principal }: TrackingClient, { key, keyspace }: NamedKey): boolean {
  return principal.unlimited || principal.rights.knowsKey(keyspace, key);
}

const out = new ReplyWriter();

function encodeInvalidation(keys: readonly NamedKey[] | null, version: RespVersion): Uint8Array {
  const head = version === 3 ? ['invalidate'] : ['message', INVALIDATION_CHANNEL];
  out.version = version;
  out.push(head.length + 1);
  for (const word of head) out.byteString(word);
  if (keys === null) out.nil();
  else out.array(keys.length);
  for (const { key } of keys ?? []) out.byteString(key);
  return out.takeCopy();
}

function encodeBrokenRedirect(id: number): Uint8Array {
  out.version = 3;
  out.push(2);
  out.byteString('tracking-redir-broken');
  out.integer(id);
  return out.takeCopy();
}
