import { setImmediate as nextTurn } from 'node:timers/promises';
import { KvorumError } from '../../../base/errors/error.js';
import { globMatcher } from '../../../base/glob.js';
import { LIMITS } from '../../../base/limits.js';
import { candidates, KEYS_BYTES_MAX } from '../../../kv/calls/matching.js';
import type { KeyString, ScanOptions, ScanPage } from '../../../kv/types.js';
import type { Consistency, Keyspace } from '../../../replica/router.js';
import { keyspaceOf, type Client } from '../client.js';
import { checkPattern, keysPerMatch } from '../patterns.js';
import { Refusal } from '../replies.js';
import { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { readOf } from '../requests.js';
import { checkRightsKept } from '../rights.js';
import { readAs } from '../semisync.js';
import { ownPartitions } from '../shards.js';
import type { Answer, CommandFacts, LaterCommand } from './command.js';

/** Some milliseconds: others are answered between two slices. */
const SLICE_KEYS = 2000;

/** Why the keys cannot be listed. */
export function tooManyKeys(why: string): KvorumError {
  return new KvorumError('request_too_large', `${why}: use SCAN`);
}

async function findKeys(
  client: Client,
  keyspace: Keyspace,
  consistency: Consistency,
  pattern: string,
): Promise<Answer> {
  const limit = Math.min(SLICE_KEYS, keysPerMatch(pattern, keyspace.limits.keyBytes));
  const range = { ...candidates(pattern), limit, expiredMax: SLICE_KEYS };
  const shard = ownPartitions(client.server, keyspace);
  const matches = globMatcher(pattern);
  // Encoded at once: millions of short keys would fill the heap.
  const found = new ReplyWriter();
  let count = 0;
  let bytes = 0;
  for (let start: KeyString | null = range.start; start !== null && !client.closed; await nextTurn()) {
    const slice: ScanOptions = { ...range, start };
    const { items, next }: ScanPage = await readOf(keyspace, consistency, { ...shard, range: slice }, (reader) =>
      reader.scan(slice),
    );
    checkRightsKept(client);
    if (items.length === 0 && next === start) throw tooManyKeys('Another replica holds keys that it does not send');
    for (const [key] of items) {
      if (!matches(key)) continue;
      found.byteString(key);
      count++;
      bytes += key.length;
    }
    if (bytes > KEYS_BYTES_MAX) throw tooManyKeys(`The keys have more than ${KEYS_BYTES_MAX} bytes`);
    start = next;
  }
  return (out) => {
    out.array(count);
    out.raw(found.take());
  };
}

/**
 * KEYS of a large keyspace, or with a costly pattern: to read all keys at once would stop the replica for seconds. What it answers is not the state of one moment, but a
 * key that exists all the time is there.
 */
export function keysInSlices(facts: CommandFacts): (client: Client, request: Request) => LaterCommand | null {
  return (client, request) => {
    if (checkPattern(request.byteLength(1)) !== null) return null;
    const pattern = request.byteString(1);
    const keyspace = keyspaceOf(client);
    const atOnce = keysPerMatch(pattern, keyspace.limits.keyBytes);
    // The number of keys on other replicas is not known before they are read.
    const isKnown = keyspace.isRemote !== true && keyspace.partitions?.arePlaced !== true;
    if (keyspace.status().keys <= Math.min(atOnce, LIMITS.scanKeys) && (isKnown || atOnce >= LIMITS.scanKeys))
      return null;
    const run: LaterCommand['run'] = () => {
      const consistency = readAs({ keyspace, readOnly: client.readOnly, server: client.server });
      if (consistency instanceof Refusal) return (out) => out.error(consistency.message);
      return findKeys(client, keyspace, keyspace.can.order ? consistency : 'one', pattern);
    };
    return { ...facts, kind: 'later', run };
  };
}
