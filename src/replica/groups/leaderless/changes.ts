import { createHash } from 'node:crypto';
import { assertDefined } from '../../../base/assert.js';
import type { GroupId, OriginId, Revision, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { EVENT } from '../../../commands/values.js';
import { copyOfValue } from '../../../kv/byte-writer.js';
import { collectionLength, summaryOfLength } from '../../../kv/collections/header.js';
import type { ChangeObserver, ItemWrite, Presence } from '../../../kv/dotted/types.js';
import { EXPIRED_EVENT, type Cause, type Change } from '../../../kv/history.js';
import { isMergeBatch } from '../../../kv/merged/effects.js';
import type { Item, KeyEvent, KeyNotice, KeyString, KvReader } from '../../../kv/types.js';
import { notifyListeners, type ChangeFeed } from '../../change-feed.js';
import { asReadError } from '../../damage-errors.js';
import type { Timestamp } from '../../../base/dot.js';
import type { LeaderlessEvents } from './events.js';
import { LeaderlessKeyFeed } from './key-feed.js';

/** The least history per partition, and all that a new group keeps for a watch that began before its creation. */
const BYTES_MIN = 64 * 1024;
/** A larger revision, as after a long full sync, is a gap. */
const REVISION_BYTES_MAX = 32 * 1024 * 1024;
/** The heap of a change besides its key and value, and of an event. */
const CHANGE_BYTES = 512;
const EVENT_BYTES = 64;

/** The events of changes whose commands are unknown, by the key's type. */
const WRITTEN: Readonly<Record<string, KeyEvent>> = {
  hash: { type: 'h', name: 'hset' },
  set: { type: 's', name: 'sadd' },
  zset: { type: 'z', name: 'zadd' },
};

const EXPIRED = { hasExpired: true } as const;

export interface LocalChangesOptions {
  readonly identity: Term;
  readonly bytesMax: number;
  /** Whether the member has applied no write yet. */
  readonly beginsEmpty: boolean;
  /** Absent without pub/sub. */
  readonly events?: LeaderlessEvents | undefined;
  merges(): boolean;
  nowMs(): number;
  reader(): Pick<KvReader, 'get'>;
  /** Sets or removes the observer of the member's state. */
  observe(observer: ChangeObserver | null): void;
}

interface Recorded {
  readonly changes: readonly Change[];
  readonly events: readonly KeyNotice[];
  readonly bytes: number;
}

/**
 * The change feed of a merging member. Members apply concurrent writes in different orders and pass through different
 * values, so its revisions are local. It records only while somebody listens, or could still resume.
 */
export class LocalChanges implements ChangeFeed, ChangeObserver {
  readonly identity: Term;
  readonly keys: LeaderlessKeyFeed;
  first = 1 as Revision;
  last = 0 as Revision;
  readonly #options: LocalChangesOptions;
  readonly #listeners = new Set<(isReplaced: boolean) => void>();
  readonly #revisions = new Map<Revision, Recorded>();
  /** The keys whose plain items have changed since the last revision, with their state before that. */
  readonly #items = new Map<KeyString, Presence>();
  #bytes = 0;
  #bytesMax = BYTES_MIN;
  /** The last revision that a listener was told of, and so the highest position from which one can resume. */
  #announced = 0;
  /** Whether a listener came while the member did not merge. The feed is silent until it does. */
  #awaitsMerging = false;
  #isRecording = false;
  /** Set while keyspace events are wanted. */
  #events: LeaderlessEvents | undefined;
  /** The plain items that a full sync has changed, until its `onCommand`. */
  readonly #synced = new Map<KeyString, Presence>();
  /** The writes behind the changes of that sync. */
  readonly #joined = new Map<KeyString, readonly Timestamp[]>();

  constructor(options: LocalChangesOptions) {
    const { beginsEmpty, identity } = options;
    this.#options = options;
    this.identity = identity;
    this.keys = new LeaderlessKeyFeed({
      bytesMax: Math.max(options.bytesMax, BYTES_MIN),
      nowMs: () => options.nowMs(),
      onObservers: () => this.#setRecording(this.#isRecording),
    });
    if (beginsEmpty && options.merges()) this.#setRecording(true);
    else this.#skip();
  }

  #setRecording(isRecording: boolean): void {
    this.#isRecording = isRecording;
    this.#options.observe(isRecording || this.keys.isObserved || this.#events !== undefined ? this : null);
  }

  #followEvents(): void {
    const { events } = this.#options;
    const wanted = events?.areWanted === true ? events : undefined;
    if (wanted === this.#events) return;
    this.#events = wanted;
    this.#setRecording(this.#isRecording);
  }

  onWrite(key: KeyString, before: Presence, write: ItemWrite | null, deadlineMs: number): void {
    this.#synced.delete(key);
    this.#events?.onWrite(key, before, write, deadlineMs);
  }

  get onExpiring(): ChangeObserver['onExpiring'] {
    return this.keys.isObserved ? (key, deadlineMs) => this.keys.onExpiring(key, deadlineMs) : undefined;
  }

  at(revision: Revision): readonly Change[] {
    return this.#recorded(revision).changes;
  }

  causeOf(revision: Revision): Cause {
    return this.#recorded(revision);
  }

  #recorded(revision: Revision): Recorded {
    return assertDefined(this.#revisions.get(revision), 'the revision is retained');
  }

  listen(onChanged: (isReplaced: boolean) => void): () => void {
    const listener = (isReplaced: boolean): void => onChanged(isReplaced); // The wrapper lets one function listen twice.
    if (this.#listeners.size === 0) this.#announced = this.last;
    this.#listeners.add(listener);
    this.#bytesMax = Math.max(this.#options.bytesMax, BYTES_MIN);
    this.#beginIf(this.#options.merges());
    return () => void this.#listeners.delete(listener);
  }

  beforeBatch(payload: Uint8Array): void {
    this.#followEvents();
    if (this.#awaitsMerging) this.#beginIf(isMergeBatch(payload) || this.#options.merges());
  }

  #beginIf(merges: boolean): void {
    this.#awaitsMerging = !merges;
    if (merges) this.#setRecording(true);
  }

  onJoined(key: KeyString, writes: readonly Timestamp[]): void {
    if (this.#events !== undefined) this.#joined.set(key, [...(this.#joined.get(key) ?? []), ...writes]);
  }

  onItem(key: KeyString, before: Presence, stamp?: Timestamp): void {
    this.keys.onKey(key, stamp);
    if (this.#events !== undefined && stamp === undefined) this.#synced.set(key, before);
    if (this.#isRecording && !this.#items.has(key)) this.#items.set(key, before);
  }

  onCommand(keys: Iterable<KeyString>, events: readonly KeyNotice[] | null, stamp?: Timestamp): void {
    const changed = new Set(keys);
    for (const [, key] of events ?? []) changed.add(key); // Deleting a plain item may change no merged key.
    for (const key of changed) this.keys.onKey(key, stamp);
    if (events === null || stamp === undefined) this.#publishSynced(changed);
    else this.#events?.onCommand(events, stamp);
    if (!this.#isRecording) return;
    for (const key of changed) this.#items.delete(key);
    const expired = new Set(events?.flatMap(([{ name }, key]) => (name === EXPIRED_EVENT.name ? [key] : [])));
    this.#record(changed, events, (key) => (expired.has(key) ? 'expired' : 'present'));
    if (this.#bytes > 2 * this.#bytesMax) this.#notify();
  }

  /** The commands behind a full sync are unknown, so each key gets the event that its state suggests. */
  #publishSynced(merged: ReadonlySet<KeyString>): void {
    if (this.#events === undefined) return;
    const reader = this.#options.reader();
    try {
      const events = [...new Set([...this.#synced.keys(), ...merged])].flatMap((key) => {
        const [item = null, before] = [reader.get(key), this.#synced.get(key)];
        return item === null && before === 'absent'
          ? []
          : [noticeOf({ key, item, ...(before === 'expired' && EXPIRED) })];
      });
      this.#events.onSynced(events, this.#joined);
    } catch (error) {
      asReadError(error);
      this.#events.onGap();
    }
    this.#synced.clear();
    this.#joined.clear();
  }

  onGap(): void {
    this.keys.onGap();
    this.#events?.onGap();
    if (this.#isRecording) this.#skip();
  }

  /** Notifies the listeners and trims the history. Called once per turn, and after a garbage collection. */
  announce(): void {
    this.keys.report();
    this.#followEvents();
    if (this.#awaitsMerging) this.#beginIf(this.#options.merges());
    if (this.#items.size > 0) {
      this.#record(this.#items.keys(), null, (key) => this.#items.get(key) ?? 'absent');
      this.#items.clear();
    }
    if (this.last > this.#announced) this.#notify();
  }

  #record(keys: Iterable<KeyString>, events: readonly KeyNotice[] | null, before: (key: KeyString) => Presence): void {
    const revision = (this.last + 1) as Revision;
    const reader = this.#options.reader();
    const changes: Change[] = [];
    let bytes = EVENT_BYTES * (events?.length ?? 0);
    try {
      for (const key of keys) {
        const item = retained(reader.get(key));
        const was = item === null ? before(key) : 'present';
        if (was === 'absent') continue;
        changes.push({ key, revision, item, ...(was === 'expired' && EXPIRED) });
        bytes += CHANGE_BYTES + key.length + (item?.end ?? 0);
        if (bytes > REVISION_BYTES_MAX) return this.#skip();
      }
    } catch (error) {
      asReadError(error);
      return this.#skip(); // The store reports any damage itself.
    }
    if (bytes === 0) return;
    this.#revisions.set(revision, { changes, events: events ?? changes.map(noticeOf), bytes });
    this.#bytes += bytes;
    this.last = revision;
  }

  /** Spends a revision on changes that are not recorded, so that no earlier position resumes. */
  #skip(): void {
    this.#revisions.clear();
    this.#bytes = 0;
    this.last++;
    this.first = (this.last + 1) as Revision;
  }

  #notify(): void {
    if (this.#listeners.size > 0) this.#announced = this.last;
    notifyListeners(this.#listeners, false);
    for (; this.#bytes > this.#bytesMax; this.first++) {
      this.#bytes -= this.#recorded(this.first).bytes;
      this.#revisions.delete(this.first);
    }
    if (this.#listeners.size > 0 || this.first <= this.#announced + 1) return;
    this.#setRecording(false);
    this.#items.clear();
    this.#skip();
    this.#announced = this.last;
  }
}

/** A number that differs between replicas, groups, and starts of one member. */
export function feedIdentity(group: GroupId, origin: OriginId, clock: Clock): Term {
  const start = `${group} ${origin} ${clock.wallMs()} ${clock.monotonicMs()}`;
  return createHash('sha256').update(start).digest().readUIntBE(0, 5) as Term;
}

/** Copies a value, which would keep its batch or block in memory. Of a collection, only the length is kept. */
function retained(item: Item | undefined): Item | null {
  if (item === undefined) return null;
  const source = item.type === undefined ? copyOfValue(item) : summaryOfLength(collectionLength(item));
  return { ...item, source, start: 0, end: source.length };
}

function noticeOf({ hasExpired, item, key }: Omit<Change, 'revision'>): KeyNotice {
  if (item === null) return [hasExpired === true ? EXPIRED_EVENT : EVENT.del, key];
  return [WRITTEN[item.type ?? 'string'] ?? EVENT.set, key];
}
