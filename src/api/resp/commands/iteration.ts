/**
 * KEYS, SCAN, RANDOMKEY and DBSIZE as plain requests. Unlike their definitions in src/commands, which run within one
 * transaction, these read a large keyspace in slices, so that other clients are served in between.
 */
import { randomInt } from 'node:crypto';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { globMatcher } from '../../../base/glob.js';
import { LIMITS } from '../../../base/limits.js';
import { createPrng } from '../../../base/prng.js';
import { drawOccupant, joinSeats } from '../../../base/seats.js';
import { sleep } from '../../../base/timers.js';
import { candidates, KEYS_BYTES_MAX, matchingKeys, parseScan, typeOf } from '../../../commands/matching.js';
import { isError } from '../../../commands/replies.js';
import { cursorOf, isOwnCursor, scanCursors } from '../../../commands/scan-cursors.js';
import { callNamed } from '../../../commands/table.js';
import type { KeyString, KvReader, ScanOptions } from '../../../kv/types.js';
import type { Consistency, Keyspace } from '../../../replica/router.js';
import { groupsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { keyspaceOf, type Client } from '../client.js';
import { checkPattern, pagePerMatch } from '../patterns.js';
import { errorLine, Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { readOf } from '../keyspace-promises.js';
import { checkRightsKept } from '../rights.js';
import { readAs } from '../semisync.js';
import { ownPartitions } from '../shards.js';
import { readCommand, type CommandFacts, type LaterCommand, type RespCommand } from './command.js';
import { findKeys } from './key-listing.js';
import { pagesOf, scopeOf, SLICE_KEYS, tooManyKeys, type SlicedRead } from './key-slices.js';

/** The most keys that one RANDOMKEY reads. */
const SAMPLE_KEYS = 5000;
/** The limit for the sample that a remote partition sends. */
const SAMPLE_BYTES = 256 * 1024;
const SAMPLE: ScanOptions = { start: '', end: null, limit: SAMPLE_KEYS, maxBytes: SAMPLE_BYTES };

/** Lists all keys that match the pattern, or returns an error if there are too many. */
function matching(reader: KvReader, pattern: string): readonly KeyString[] | KvorumError {
  const found = matchingKeys(reader, pattern);
  if (typeof found !== 'string') return found;
  const why =
    found === 'incomplete'
      ? 'Other replicas hold more keys than they send at once'
      : `The keys have more than ${KEYS_BYTES_MAX} bytes`;
  return tooManyKeys(why);
}

function writeKeys(out: ReplyWriter, keys: readonly KeyString[] | KvorumError): void {
  if (keys instanceof KvorumError) {
    out.error(errorLine(keys));
    return;
  }
  out.array(keys.length);
  for (const key of keys) out.byteString(key);
}

interface ScanState {
  /** The cursor in the request. */
  readonly from: number;
  /** The scanned partitions, if they are a subset. */
  readonly scope: string;
  readonly start: KeyString;
  readonly pattern: string | null;
  readonly count: number;
  /** The option TYPE in lower case, or null for all types. */
  readonly type: string | null;
}

interface Scanned {
  readonly cursor: number;
  readonly keys: readonly KeyString[];
}

/** An unknown cursor begins again, because continuing anywhere else could skip keys. */
function startOf(cursor: number, scope: string, key: KeyString | undefined): KeyString {
  return key !== undefined && cursorOf(key, scope) === cursor ? key : '';
}

/** SCAN cursor [MATCH pattern] [COUNT count] [TYPE type] */
function prepareScan(request: Request, client: Client): ScanState | Refusal {
  const asked = parseScan(request.shortLivedArguments());
  if (isError(asked)) return new Refusal(asked.error);
  const { count, cursor, pattern, type } = asked;
  const tooLong = checkPattern(pattern?.length ?? 0);
  if (tooLong !== null) return tooLong;
  // A scan cannot go on when the replica has become the master of other partitions.
  const scope = ownPartitions(client.server, keyspaceOf(client))?.partitions.join() ?? '';
  return {
    from: cursor,
    scope,
    start: startOf(cursor, scope, scanCursors.find(cursor)),
    pattern,
    count: Math.min(Number(count), pagePerMatch(pattern ?? '*').limit),
    type,
  };
}

/** A page has COUNT keys among those with the literal prefix of the pattern. */
function pageOf({ count, pattern, start }: ScanState): ScanOptions {
  const range = candidates(pattern ?? '*');
  return {
    start: start > range.start ? start : range.start,
    end: range.end,
    keysOnly: true,
    limit: count,
    maxBytes: pagePerMatch(pattern ?? '*').maxBytes,
    expiredMax: LIMITS.scanKeys,
  };
}

/** SCAN proceeds in key order, so a key that exists throughout is returned exactly once. */
function scan(reader: KvReader, state: ScanState): Scanned {
  const { from, pattern, scope, type } = state;
  const { items, next } = reader.scan(pageOf(state));
  const keys = items.filter(([, item]) => type === null || typeOf(item) === type).map(([key]) => key);
  return {
    cursor: scanCursors.advance(from, next, scope),
    keys: pattern === null ? keys : keys.filter(globMatcher(pattern)),
  };
}

function writeScanned(out: ReplyWriter, { cursor, keys }: Scanned): void {
  out.array(2);
  out.text(String(cursor));
  writeKeys(out, keys);
}

/** SCAN asks the peers for a cursor that this replica does not know. */
function scanFromPeer(facts: CommandFacts): (client: Client, request: Request) => LaterCommand | null {
  return (client, request) => {
    const cursor = Number(request.byteString(1));
    if (!isOwnCursor(cursor) || scanCursors.find(cursor) !== undefined) return null;
    const asked = prepareScan(request, client);
    if (asked instanceof Refusal) return null;
    const keyspace = keyspaceOf(client);
    const run: LaterCommand['run'] = async () => {
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      const [level, options] = scopeOf(slicedRead(client, keyspace, consistency));
      const state = { ...asked, start: startOf(cursor, asked.scope, await client.server.router.peerCursor(cursor)) };
      const page = { ...options, range: pageOf(state), keysOnly: true as const };
      const scanned = await readOf(keyspace, level, page, (reader) => scan(reader, state));
      checkRightsKept(client);
      return (out) => writeScanned(out, scanned);
    };
    return { ...facts, kind: 'later', run };
  };
}

const random = createPrng(randomInt(2 ** 32));

function randomKey(reader: KvReader): KeyString | null {
  const seats = reader.seats?.();
  return (seats && drawOccupant(seats, random)) ?? oneOfFirstKeys(reader);
}

function oneOfFirstKeys(reader: KvReader): KeyString | null {
  if (reader.size === 0) return null;
  const among = Math.min(reader.size, SAMPLE_KEYS);
  const { items } = reader.scan({ start: '', end: null, limit: among, maxBytes: LIMITS.scanBytes });
  return items.length === 0 ? null : (items[randomInt(items.length)]?.[0] ?? null);
}

function slicedRead(client: Client, keyspace: Keyspace, consistency: Consistency): SlicedRead {
  return { client, keyspace, consistency, partitions: ownPartitions(client.server, keyspace)?.partitions };
}

/** Whether this replica holds all keys. The number of keys on other replicas is not known before they are read. */
function isLocal(keyspace: Keyspace): boolean {
  return keyspace.partitions?.arePlaced !== true && groupsOf(keyspace).every(({ isRemote }) => isRemote !== true);
}

/** KEYS on a large keyspace or with a costly pattern reads in slices (key-listing.ts). */
function keysInSlices(facts: CommandFacts): (client: Client, request: Request) => LaterCommand | null {
  return (client, request) => {
    if (checkPattern(request.byteLength(1)) !== null) return null;
    const pattern = request.byteString(1);
    const keyspace = keyspaceOf(client);
    const atOnce = pagePerMatch(pattern).limit;
    if (statusOf(keyspace).keys <= atOnce && isLocal(keyspace)) return null;
    const run: LaterCommand['run'] = () => {
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      return findKeys(slicedRead(client, keyspace, consistency), pattern);
    };
    return { ...facts, kind: 'later', run };
  };
}

/**
 * Steps a random number of keys forward from the key that the last RANDOMKEY has chosen, and wraps around at the end.
 * Such a random walk visits all keys equally often, and needs only scans.
 */
async function walk(client: Client, keyspace: Keyspace, consistency: Consistency): Promise<KeyString | null> {
  const { randomKeys } = client.server;
  const range = { end: null, limit: SLICE_KEYS, maxBytes: LIMITS.scanBytes };
  let steps = randomInt(SAMPLE_KEYS);
  // A key among those passed, for a keyspace with fewer live keys than steps.
  let passed: KeyString | null = null;
  let count = 0;
  for (const start of new Set([randomKeys.get(keyspace) ?? '', ''])) {
    for await (const items of pagesOf(slicedRead(client, keyspace, consistency), { ...range, start })) {
      const key = items[steps]?.[0];
      if (key !== undefined) {
        randomKeys.set(keyspace, key);
        return key;
      }
      steps -= items.length;
      count += items.length;
      passed = items[randomInt(Math.max(1, count))]?.[0] ?? passed;
    }
  }
  return passed;
}

/** True if one read can draw a key. Among expired keys a trial decides, because a read that fails must pass them at once. */
function canDraw(client: Client, keyspace: Keyspace): boolean {
  const own = ownPartitions(client.server, keyspace)?.partitions;
  const readers = groupsOf(keyspace)
    .filter((_, partition) => own?.includes(partition) ?? true)
    .map(({ isRemote, reader }) => (isRemote === true ? null : reader));
  try {
    const parts = readers.map((reader) => reader?.seats?.() ?? null);
    if (!parts.every((seats) => seats !== null)) return false;
    return readers.every((reader) => reader?.hidesExpired === false) || drawOccupant(joinSeats(parts), random) !== null;
  } catch (error) {
    // The walk reads by the keyspace's route, which reports or avoids a damaged copy.
    if (isKvorumError(error)) return false;
    throw error;
  }
}

/** RANDOMKEY walks in slices if it cannot draw, and the keyspace has more keys than one sample or an unknown number. */
function randomKeyInSlices(facts: CommandFacts): (client: Client) => LaterCommand | null {
  return (client) => {
    const keyspace = keyspaceOf(client);
    if (canDraw(client, keyspace) || (statusOf(keyspace).keys <= SAMPLE_KEYS && isLocal(keyspace))) return null;
    const run: LaterCommand['run'] = async () => {
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      const key = await walk(client, keyspace, consistency);
      return (out) => (key === null ? out.nil() : out.byteString(key));
    };
    return { ...facts, kind: 'later', run };
  };
}

/** The interval at which DBSIZE polls for the key count. */
const COUNT_POLL_MS = 10;

/** DBSIZE shortly after a start waits, without blocking other clients, until the replica has counted its keys. */
function sizeWhenCounted(facts: CommandFacts): (client: Client) => LaterCommand | null {
  return (client) => {
    const keyspace = keyspaceOf(client);
    if (statusOf(keyspace).isCounting !== true) return null;
    const run: LaterCommand['run'] = async () => {
      while (statusOf(keyspace).isCounting === true) await sleep(COUNT_POLL_MS);
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      const size = await readOf(
        keyspace,
        consistency,
        ownPartitions(client.server, keyspace) ?? {},
        (reader) => reader.size,
      );
      checkRightsKept(client);
      return (out) => out.integer(size);
    };
    return { ...facts, kind: 'later', run };
  };
}

const KEYS = callNamed('keys');
const SCAN = callNamed('scan');
const RANDOMKEY = callNamed('randomkey');
const DBSIZE = callNamed('dbsize');

export const ITERATION_COMMANDS: readonly RespCommand[] = [
  readCommand<string, readonly KeyString[] | KvorumError>({
    ...KEYS,
    kind: 'read',
    inSteps: keysInSlices(KEYS),
    prepare: (request) => checkPattern(request.byteLength(1)) ?? request.byteString(1),
    range: candidates,
    look: matching,
    answer: writeKeys,
  }),
  readCommand<ScanState, Scanned>({
    ...SCAN,
    kind: 'read',
    inSteps: scanFromPeer(SCAN),
    prepare: prepareScan,
    range: pageOf,
    look: scan,
    answer: writeScanned,
  }),
  readCommand<null, KeyString | null>({
    ...RANDOMKEY,
    kind: 'read',
    inSteps: randomKeyInSlices(RANDOMKEY),
    prepare: () => null,
    range: () => SAMPLE,
    look: randomKey,
    answer: (out, key) => {
      if (key === null) out.nil();
      else out.byteString(key);
    },
  }),
  readCommand<null, number>({
    ...DBSIZE,
    kind: 'read',
    inSteps: sizeWhenCounted(DBSIZE),
    prepare: () => null,
    look: (reader) => reader.size,
    answer: (out, size) => out.integer(size),
  }),
];
