import { assertDefined } from '../../../../base/assert.js';
import { KvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { MergingRequests } from '../merging/requests.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, reconnecting, shown } from './redis.js';

/** The increments of a client's own counter, in one creation of the keyspace. */
interface Tally {
  acknowledged: number;
  unknown: number;
}

/**
 * Writes shared keys of a merging keyspace, which the checks of each group compare with the specification. It also
 * counts through the Redis port, where the total shows whether a forward, a split or a repair has lost or repeated a request.
 */
export function mergingClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const mix = assertDefined(cluster.merging, 'the keyspace merges');
  const shared = ['{b}', '{d}'].map(
    (tag) => new MergingRequests(prng, mix, () => pick(prng, cluster.replicas).wallMs, tag),
  );
  for (const key of shared.flatMap(({ keys }) => keys)) cluster.ledger.mayVanish(key);
  const counter = `${pick(prng, TAGS)}${connection.name}`;
  const tallies = new Map<HistoryId, Tally>();
  const connect = reconnecting(parts);
  const count = async (): Promise<void> => {
    const redis = await connect();
    const replies = await redis.send(Array.from({ length: prng.between(1, 3) }, () => ['incrby', counter, '1']));
    const tally = tallies.get(redis.history) ?? { acknowledged: 0, unknown: 0 };
    tallies.set(redis.history, tally);
    tally.acknowledged += replies.filter((reply) => !isError(reply)).length;
    tally.unknown += replies.filter(isUnknown).length;
  };
  const checkTotal = async (): Promise<void> => {
    const redis = await connect();
    const [reply = null] = await redis.call(['get', counter]);
    if (cluster.isDropped(redis.history)) throw new KvorumError('unknown_keyspace');
    const { acknowledged = 0, unknown = 0 } = tallies.get(redis.history) ?? {};
    const total = reply === null ? 0 : Number(shown(reply));
    cluster.statistics.mixed.increments += acknowledged;
    if (total >= acknowledged && total <= acknowledged + unknown) return;
    throw new Violation(
      'written-once',
      `${counter} is ${total} after ${acknowledged} acknowledged and ${unknown} unknown increments`,
    );
  };
  return {
    async round() {
      const requests = pick(prng, shared);
      const { merges } = cluster;
      if (merges && chance(prng, 0.3)) return count();
      await connection.write(merges ? requests.command() : requests.plain(), { changes: () => [] });
      if (chance(prng, 0.2))
        await connection.read(pick(prng, ['local', 'strong'] as const), [pick(prng, requests.keys)]);
    },
    finish: () => connection.retryUntilDone(checkTotal),
  };
}
