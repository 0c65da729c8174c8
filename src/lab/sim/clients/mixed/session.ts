import { chance, pick } from '../../plan/random.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';

/** The keys that all session clients share. */
export const SHARED_KEYS = TAGS.map((tag) => `${tag}shared`);
/** The chance that a client pauses, so that its token refers to an older partition layout. */
const REST_CHANCE = 0.01;
const REST_MS = 1500;

/** Creates a client that writes keys and reads them back locally on other replicas. Its Connection does the checks. */
export function sessionClient({ cluster, connection, prng }: ClientParts): MixedClient {
  let writes = 0;
  const next = (key: string) => ({ operations: [putOf(key, `${connection.name}.${++writes}`)] });
  return {
    round: async () => {
      if (chance(prng, REST_CHANCE)) await cluster.sleep(REST_MS);
      const key = pick(prng, SHARED_KEYS);
      if (chance(prng, 0.6)) await connection.write(next(key));
      await connection.read('local', [key]);
      if (chance(prng, 0.3))
        await connection.read(pick(prng, ['local', 'strong'] as const), [key, pick(prng, SHARED_KEYS)]);
      if (chance(prng, 0.1)) await connection.list('local', '');
    },
    // Every replica must accept the token, and take writes for every partition.
    finish: async () => {
      for (const at of cluster.replicas) {
        await connection.retryUntilDone(() => connection.read('local', SHARED_KEYS, { at }));
        for (const key of SHARED_KEYS) await connection.retryUntilDone(() => connection.write(next(key), { at }));
      }
    },
  };
}
