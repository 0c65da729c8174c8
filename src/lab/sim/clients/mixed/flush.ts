import { isError } from '../../../../commands/replies.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { FlushCheck } from '../../checks/mixed/flush.js';
import { FLUSHED_KEYSPACE, flushedCopiesOf } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { COLLECTION_CALLS, COLLECTION_TYPES, padded, partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, reconnecting, type RedisConnection } from './redis.js';

const SPLIT_CHANCE = 0.1;
const PARTITIONS_MAX = 4;
/** The number of newest keys that a round reads. */
const READ_KEYS = 10;
/** The elements of an unpacked collection, which has records besides that of its key. */
const ELEMENTS = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => padded(name, 900));

/** Creates and splits a keyspace, and writes new keys to it, each once, while another connection flushes it. */
export function flushClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const [writer, flusher] = [reconnecting(parts, FLUSHED_KEYSPACE), reconnecting(parts, FLUSHED_KEYSPACE)];
  const check = new FlushCheck();
  let position = 0;

  /** Asks a replica to change the keyspace. Later rounds show the outcome, and ask again. */
  const operate = (request: (system: SystemControl) => Promise<unknown>): void => {
    const at = pick(prng, cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  };
  const write = async (redis: RedisConnection): Promise<void> => {
    const begin = ++position;
    const keys = Array.from({ length: 3 }, (_, at) => `${pick(prng, TAGS)}${begin}.${at}`);
    const commandOf = (key: string): Words =>
      chance(prng, 0.8)
        ? ['set', key, 'x']
        : (COLLECTION_CALLS[pick(prng, COLLECTION_TYPES)].add(key, ELEMENTS)[0] ?? []);
    const replies = await redis.send(keys.map(commandOf));
    for (const [at, key] of keys.entries())
      if (!isError(replies[at])) check.writes.set(key, { begin, end: ++position });
  };
  const flush = async (redis: RedisConnection): Promise<void> => {
    const span = { begin: ++position, end: Infinity };
    check.flushes.add(span);
    const [reply] = await redis.send([['flushdb']]);
    if (isError(reply) && !isUnknown(reply)) check.flushes.delete(span);
    if (isError(reply)) return;
    span.end = ++position;
    cluster.statistics.mixed.flushes++;
  };
  const read = async (redis: RedisConnection, keys: Words): Promise<void> => {
    const begin = ++position;
    // A transaction is ordered in the log, whereas a deposed semisync leader may serve a stale read.
    const replies = await redis.call(...keys.flatMap((key) => [['multi'], ['exists', key], ['exec']]));
    for (const [at, key] of keys.entries()) check.read(key, begin, partsOf(replies[3 * at + 2])[0] === 1);
  };
  const partitions = (): number =>
    Math.max(...cluster.replicas.map(({ served }) => served?.router.configOf(FLUSHED_KEYSPACE)?.partitions ?? 0));

  return {
    async round() {
      if (partitions() === 0) {
        const options = {
          engine: cluster.engine,
          partitions: 2,
          ...(cluster.isPlaced && { replicationFactor: flushedCopiesOf(cluster) }),
        };
        return operate((system) => system.create(FLUSHED_KEYSPACE, options));
      }
      if (partitions() < PARTITIONS_MAX && chance(prng, SPLIT_CHANCE))
        operate((system) => system.split(FLUSHED_KEYSPACE));
      const [redis, other] = [await writer(), await flusher()];
      await Promise.all([write(redis), chance(prng, 0.3) && flush(other)]);
      await read(
        redis,
        [...check.writes.keys()].slice(-READ_KEYS).filter(() => chance(prng, 0.4)),
      );
    },
    async finish() {
      if (check.writes.size === 0) return;
      await connection.retryUntilDone(async () => read(await writer(), [...check.writes.keys()]));
    },
  };
}
