import { chance, pick } from '../../plan/random.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { Violation } from '../../world/types.js';
import { checkSucceeded } from '../collection-calls.js';
import { commandOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import { RedisConnection } from './redis.js';

/** The times for which a worker is idle before its pipeline, and then waits for a job. */
const IDLE_MS = [0, 100, 500];
const PATIENCE_MS = [1, 20, 200];
/** The time from a worker's close to the push, which exceeds any delay that a replica cannot notice. */
const PUSH_AFTER_MS = 500;

/** A worker that reports its last job, asks for the next, and closes. A job that is pushed later must stay in its queue. */
export function quitter(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const pushed: { readonly key: string; readonly at: string; readonly history: HistoryId }[] = [];
  let queues = 0;
  return {
    async round() {
      const key = `${pick(prng, TAGS)}${connection.name}.${++queues}`;
      const worker = await RedisConnection.open(parts, pick(prng, cluster.replicas));
      await cluster.sleep(pick(prng, IDLE_MS));
      const calledMs = cluster.nowMs;
      const report = chance(prng, 0.7) ? [['del', `${pick(prng, TAGS)}${connection.name}.done`]] : [];
      await worker.exchange([...report, ['brpop', key, '0']], pick(prng, PATIENCE_MS));
      worker.close();
      await cluster.sleep(PUSH_AFTER_MS);
      cluster.ledger.mayVanish(key);
      const { history, result } = await connection.write(commandOf([['lpush', key, 'job']]));
      checkSucceeded(result.replies);
      if (!cluster.mayBeOldAt(calledMs)) pushed.push({ key, at: worker.at.id, history });
    },
    async finish() {
      for (const { at, history, key } of pushed) {
        const read = commandOf([['llen', key]]);
        const done = await connection.retryUntilDone(() => connection.write(read, { changes: () => [] }));
        if (done.history === history && done.result.replies?.[0] === 0)
          throw new Violation(
            'closed-pop',
            `the job in ${key} is gone, although its worker at ${at} had closed before the push`,
          );
      }
    },
  };
}
