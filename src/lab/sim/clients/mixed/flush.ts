import { isError } from '../../../../commands/replies.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { FlushCheck } from '../../checks/mixed/flush.js';
import { FLUSHED_KEYSPACE, flushedCopiesOf } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { COLLECTION_CALLS, COLLECTION_TYPES, padded, partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, reconnecting, type RedisConnection } from './redis.js';

/** The chance per round of a split, which a FLUSHDB of all partitions may then overlap. */
const SPLIT_CHANCE = 0.1;
const PARTITIONS_MAX = 4;
/** The number of newest keys that a round reads. */
const READ_KEYS = 10;
/** Too large to be packed into the record of their key, so that a flush must also delete the elements' own records. */
const ELEMENTS = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => padded(name, 900));

const FLUSH_SCRIPT = "return redis.call('FLUSHDB')";
/** A flush in a transaction or script must cover all partitions too, or be refused. */
const WRAPPED_FLUSHES: readonly (readonly Words[])[] = [
  [['multi'], ['flushdb'], ['exec']],
  [['multi'], ['flushdb'], ['exists', 'version'], ['exec']],
  [['eval', FLUSH_SCRIPT, '0']],
];

/**
 * A simulated client that tests FLUSHDB. It creates a keyspace of its own and sometimes splits it. In each round, one connection
 * writes new keys while another may flush, and then recent keys are read. No key is written twice, so the order of its write
 * and the flushes decides whether it must exist (FlushCheck).
 */
export function flushClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const [writer, flusher] = [reconnecting(parts, FLUSHED_KEYSPACE), reconnecting(parts, FLUSHED_KEYSPACE)];
  const check = new FlushCheck();
  /** A logical clock, which orders the starts and ends of this client's commands. */
  let clock = 0;

  /** Asks a replica to change the keyspace. Later rounds show the outcome, and ask again. */
  const askAnyReplica = (request: (system: SystemControl) => Promise<unknown>): void => {
    const at = pick(prng, cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  };
  const write = async (redis: RedisConnection): Promise<void> => {
    const begin = ++clock;
    const keys = Array.from({ length: 3 }, (_, at) => `${pick(prng, TAGS)}${begin}.${at}`);
    const commandOf = (key: string): Words =>
      chance(prng, 0.8)
        ? ['set', key, 'x']
        : (COLLECTION_CALLS[pick(prng, COLLECTION_TYPES)].add(key, ELEMENTS)[0] ?? []);
    const replies = await redis.send(keys.map(commandOf));
    // A write that has failed may still take effect, so its key is never checked.
    for (const [at, key] of keys.entries()) if (!isError(replies[at])) check.writes.set(key, { begin, end: ++clock });
  };
  const flush = async (redis: RedisConnection): Promise<void> => {
    const span = { begin: ++clock, end: Infinity };
    check.flushes.add(span);
    const reply = (await redis.send(chance(prng, 0.7) ? [['flushdb']] : pick(prng, WRAPPED_FLUSHES))).at(-1);
    // A refused flush has no effect. One with an unknown outcome stays without an end, since it may take effect at any time.
    if (isError(reply) && !isUnknown(reply)) check.flushes.delete(span);
    if (isError(reply)) return;
    span.end = ++clock;
    cluster.statistics.mixed.flushes++;
  };
  const read = async (redis: RedisConnection, keys: Words): Promise<void> => {
    const begin = ++clock;
    // A transaction is ordered in the log, whereas a deposed semisync leader may serve a stale read.
    const replies = await redis.call(...keys.flatMap((key) => [['multi'], ['exists', key], ['exec']]));
    for (const [at, key] of keys.entries()) {
      const [exists] = partsOf(replies[3 * at + 2]); // The reply to EXEC.
      check.read(key, begin, exists === 1);
    }
  };
  /** The highest number of partitions that a replica knows; 0 until the keyspace exists. */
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
        return askAnyReplica((system) => system.create(FLUSHED_KEYSPACE, options));
      }
      if (partitions() < PARTITIONS_MAX && chance(prng, SPLIT_CHANCE))
        askAnyReplica((system) => system.split(FLUSHED_KEYSPACE));
      const [writing, flushing] = [await writer(), await flusher()];
      await Promise.all([write(writing), chance(prng, 0.3) && flush(flushing)]);
      await read(
        writing,
        [...check.writes.keys()].slice(-READ_KEYS).filter(() => chance(prng, 0.4)),
      );
    },
    async finish() {
      if (check.writes.size === 0) return;
      await connection.retryUntilDone(async () => read(await writer(), [...check.writes.keys()]));
    },
  };
}
