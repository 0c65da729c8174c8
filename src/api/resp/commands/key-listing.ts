/**
 * KEYS over many keys. One pass would block the replica for seconds, so it reads slices, and still lists each partition
 * as it was at one moment:
 *
 * - The key feeds of local partitions name the keys that have changed behind the cursor, and those are looked up again.
 * - The slices of a remote partition count if its revision stays the same.
 * - Otherwise a holder lists the partition in one pass, as in a transaction.
 */
import { Buffer } from 'node:buffer';
import { globMatcher, type GlobMatcher } from '../../../base/glob.js';
import { nextTurn } from '../../../base/timers.js';
import { stringOf } from '../../../commands/arguments.js';
import { candidates, KEYS_BYTES_MAX } from '../../../commands/matching.js';
import { isSievedOut } from '../../../commands/read-ahead.js';
import { isError } from '../../../commands/replies.js';
import type { Reply } from '../../../commands/types.js';
import { withoutUses } from '../../../kv/eviction/no-touch.js';
import type { KeyString, KvReader, ScanOptions } from '../../../kv/types.js';
import type { KeyFeed, KeyObserver } from '../../../replica/change-feed.js';
import type { Keyspace } from '../../../replica/router.js';
import { groupsOf } from '../../../replica/routing/keyspace-admin.js';
import { runReadCall } from '../../../replica/routing/read-call.js';
import { stepsPerByte } from '../../../replica/streams/pubsub/costs.js';
import { readOf } from '../keyspace-promises.js';
import { pagePerMatch } from '../patterns.js';
import { ReplyWriter } from '../reply-writer.js';
import { checkRightsKept } from '../rights.js';
import type { Answer } from './command.js';
import { pagesOf, scopeOf, SLICE_KEYS, tooManyKeys, type SlicedRead } from './key-slices.js';

/** Bytes of keys that any number of connections may collect at the same time. */
const SMALL_LISTING_BYTES = 16 * 1024;
/** The heap of the changed keys per byte that a listing may have, and of one such key besides its name. */
const CHANGED_SHARE = 1 / 8;
const CHANGED_KEY_BYTES = 80;
/**
 * A slice omits all but one in so many keys that do not match, each at a fraction of an entry's cost. A longer key stays
 * an entry, so that the bounds of the slice count it.
 */
const SIEVE = { keysPerEntry: 8, keyBytesMax: 256 } as const;

/** The keys of a listing. They are encoded at once, because millions of short strings would fill the heap. */
class Listing {
  count = 0;
  bytes = 0;
  readonly pages: Buffer[] = [];
  readonly #writer = new ReplyWriter();

  add(keys: readonly KeyString[]): void {
    if (keys.length === 0) return;
    for (const key of keys) {
      this.#writer.byteString(key);
      this.bytes += key.length;
    }
    this.count += keys.length;
    this.pages.push(this.#writer.takeCopy());
  }

  /** Replaces what the pages say about some keys by whether these exist. */
  async correct(exists: ReadonlyMap<KeyString, boolean>): Promise<void> {
    if (exists.size === 0) return;
    this.count = this.bytes = 0;
    for (const page of this.pages.splice(0)) {
      this.add(keysIn(page).filter((key) => !exists.has(key)));
      await nextTurn();
    }
    this.add([...exists].flatMap(([key, isThere]) => (isThere ? [key] : [])));
  }
}

/** Decodes a page of bulk strings. */
function keysIn(page: Buffer): readonly KeyString[] {
  const keys: KeyString[] = [];
  for (let at = 0; at < page.length;) {
    const start = page.indexOf('\n', at) + 1;
    const end = start + Number(page.toString('latin1', at + 1, start - 2));
    keys.push(page.toString('latin1', start, end));
    at = end + 2;
  }
  return keys;
}

/** Decides whether the slices of some partitions add up to one state. */
interface Judge {
  /** False once they do not. */
  readonly isExact: boolean;
  /** The keys that have changed since their slice, and whether each exists now. */
  readonly exists: ReadonlyMap<KeyString, boolean>;
  onState(reader: KvReader, start: KeyString): void;
  close(): void;
}

class SameRevision implements Judge {
  isExact = true;
  readonly exists = new Map<KeyString, boolean>();
  #revision: number | undefined;

  onState({ revision }: KvReader): void {
    this.isExact &&= revision === (this.#revision ??= revision);
  }

  close(): void {}
}

class ChangedKeys implements Judge, KeyObserver {
  isExact = true;
  readonly exists = new Map<KeyString, boolean>();
  readonly #currentFeeds: () => readonly (KeyFeed | undefined)[];
  readonly #feeds: readonly (KeyFeed | undefined)[];
  readonly #stops: readonly ((() => void) | undefined)[];
  readonly #matches: GlobMatcher;
  /** The matching keys that have changed since the last slice. */
  readonly #changed = new Set<KeyString>();
  #roomBytes: number;

  constructor(currentFeeds: () => readonly (KeyFeed | undefined)[], matches: GlobMatcher, roomBytes: number) {
    this.#currentFeeds = currentFeeds;
    this.#feeds = currentFeeds();
    this.#stops = this.#feeds.map((feed) => feed?.observe(this));
    this.#matches = matches;
    this.#roomBytes = roomBytes;
  }

  onKey(key: KeyString): void {
    if (!this.isExact || this.#changed.has(key) || !this.#matches(key)) return;
    this.#changed.add(key);
    this.#roomBytes -= CHANGED_KEY_BYTES + key.length;
    if (this.#roomBytes < 0) this.isExact = false;
  }

  onFlush(): void {
    this.isExact = false;
  }

  onGap(): void {
    this.isExact = false;
  }

  onState(reader: KvReader, start: KeyString): void {
    for (const feed of this.#feeds) feed?.report();
    if (this.#currentFeeds().some((feed, at) => feed !== this.#feeds[at])) this.isExact = false;
    if (!this.isExact) return;
    for (const key of this.#changed) {
      const isAdded = key < start && !this.exists.has(key);
      if (key < start)
        this.exists.set(
          key,
          withoutUses(() => reader.has(key)),
        );
      if (!isAdded) this.#roomBytes += CHANGED_KEY_BYTES + key.length;
      this.#changed.delete(key);
    }
  }

  close(): void {
    for (const stop of this.#stops) stop?.();
  }
}

/** The key feed of the member that serves the read; undefined if a peer does. */
function servingFeed({ consistency, keyspace }: SlicedRead, partition: number): KeyFeed | undefined {
  const group: Keyspace | undefined = groupsOf(keyspace)[partition];
  const asksLeader = keyspace.can.writeQuorum && consistency !== 'follower' && group?.leader()?.isSelf !== true;
  return asksLeader ? undefined : group?.feed?.keys;
}

function sliceOf(pattern: string): ScanOptions {
  const { limit, maxBytes } = pagePerMatch(pattern);
  return { ...candidates(pattern), limit: Math.min(SLICE_KEYS, limit), maxBytes };
}

/** Lists the matching keys of the slices. Stops when they exceed `bytesMax`, or the judge rejects them. */
async function listInSlices(read: SlicedRead, pattern: string, judge: Judge, bytesMax: number): Promise<Listing> {
  const matches = globMatcher(pattern);
  const listing = new Listing();
  const sieve = { matches };
  const mayOmit = (key: KeyString): boolean =>
    key.length <= SIEVE.keyBytesMax && isSievedOut(key, sieve, SIEVE.keysPerEntry);
  // Every key in the range of a plain prefix matches, and the slices of a costly pattern must stay short.
  const slice = stepsPerByte(pattern) === 1 ? { ...sliceOf(pattern), mayOmit } : sliceOf(pattern);
  for await (const items of pagesOf(read, slice, (reader, start) => judge.onState(reader, start))) {
    listing.add(items.map(([key]) => key).filter(matches));
    if (!judge.isExact || listing.bytes > bytesMax) break;
  }
  return listing;
}

/** Lists one partition in one pass, at a replica that holds it. */
async function listAtOnce(read: SlicedRead, pattern: string): Promise<Listing> {
  const { client, keyspace } = read;
  const call = { name: 'keys', args: [Buffer.from(pattern, 'latin1')] };
  const [level, options] = scopeOf(read);
  const reply = await new Promise<Reply>((resolve, reject) => {
    const onReadable = (_token: number, reader: KvReader, sent?: Reply): void =>
      resolve(sent ?? runReadCall(reader, call, keyspace.limits));
    keyspace.read(level, { onReadable, onError: (_token, error) => reject(error) }, 0, { ...options, call });
  });
  checkRightsKept(client);
  if (isError(reply)) throw tooManyKeys(`The keys keep changing, and one pass fails (${reply.error})`);
  const listing = new Listing();
  listing.add(
    (reply as readonly (string | Uint8Array)[]).map((key) => (typeof key === 'string' ? key : stringOf(key))),
  );
  return listing;
}

/** Yields listings that together have the matching keys, or null once these need more than `bytesMax`. */
async function* listingsOf(read: SlicedRead, pattern: string, bytesMax: number): AsyncGenerator<Listing | null> {
  const all = read.partitions ?? [...groupsOf(read.keyspace).keys()];
  const local = all.filter((partition) => servingFeed(read, partition) !== undefined);
  const remote = all.filter((partition) => !local.includes(partition));
  for (const partitions of [...(local.length > 0 ? [local] : []), ...remote.map((partition) => [partition])]) {
    const feeds = (): readonly (KeyFeed | undefined)[] => local.map((partition) => servingFeed(read, partition));
    const roomBytes = Math.max(SMALL_LISTING_BYTES, CHANGED_SHARE * bytesMax);
    const judge = partitions === local ? new ChangedKeys(feeds, globMatcher(pattern), roomBytes) : new SameRevision();
    const listing = await listInSlices({ ...read, partitions }, pattern, judge, bytesMax).finally(() => judge.close());
    // Only a large listing may take one pass, because few of those run at a time.
    if (listing.bytes > bytesMax || (!judge.isExact && bytesMax < KEYS_BYTES_MAX)) yield null;
    else if (judge.isExact) yield await listing.correct(judge.exists).then(() => listing);
    else for (const partition of partitions) yield await listAtOnce({ ...read, partitions: [partition] }, pattern);
  }
}

/** Collects the matching keys, or returns null if they need more than `bytesMax`. */
async function collectKeys(read: SlicedRead, pattern: string, bytesMax: number): Promise<Answer | null> {
  const { length } = groupsOf(read.keyspace);
  const listings: Listing[] = [];
  let bytes = 0;
  for await (const listing of listingsOf(read, pattern, bytesMax)) {
    bytes += listing?.bytes ?? 0;
    if (listing === null || bytes > bytesMax) return null;
    listings.push(listing);
  }
  if (groupsOf(read.keyspace).length !== length) return collectKeys(read, pattern, bytesMax); // A split renumbers the partitions.
  return answerOf(listings);
}

function answerOf(listings: readonly Listing[]): Answer {
  return (out) => {
    out.array(listings.reduce((sum, { count }) => sum + count, 0));
    for (const { pages } of listings) for (const page of pages) out.raw(page);
  };
}

/** Lists the keys with one request to all partitions together. Returns null if they do not fit one slice. */
async function listOneSlice(read: SlicedRead, pattern: string): Promise<Answer | null> {
  const [level, options] = scopeOf(read);
  const range = { ...sliceOf(pattern), expiredMax: SLICE_KEYS };
  const { items, next } = await readOf(read.keyspace, level, { ...options, range, keysOnly: true }, (reader) =>
    reader.scan(range),
  );
  checkRightsKept(read.client);
  if (next !== null) return null;
  const listing = new Listing();
  listing.add(items.map(([key]) => key).filter(globMatcher(pattern)));
  return answerOf([listing]);
}

/** Lists the matching keys. A listing that turns out large is dropped, waits for the semaphore, and starts over. */
export async function findKeys(read: SlicedRead, pattern: string): Promise<Answer> {
  const answer =
    (groupsOf(read.keyspace).length > 1 ? await listOneSlice(read, pattern) : null) ??
    (await collectKeys(read, pattern, SMALL_LISTING_BYTES)) ??
    (await read.client.server.largeListings.run(() => collectKeys(read, pattern, KEYS_BYTES_MAX)));
  if (answer === null) throw tooManyKeys(`The keys have more than ${KEYS_BYTES_MAX} bytes`);
  return answer;
}
