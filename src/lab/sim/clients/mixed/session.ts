import { chance, pick } from '../../plan/dice.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';

/** All session clients write the same keys. */
const KEYS = TAGS.map((tag) => `${tag}shared`);
/** A client that rests keeps a token of an older layout. */
const REST_CHANCE = 0.01;
const REST_MS = 1500;

/** Writes keys, and reads them back at other replicas from whatever those have. Its connection does the checks. */
export function sessionClient({ cluster, connection, prng }: ClientParts): MixedClient {
  let writes = 0;
  const next = (key: string) => ({ operations: [putOf(key, `${connection.name}.${++writes}`)] });
  return {
    round: async () => {
      if (chance(prng, REST_CHANCE)) await cluster.sleep(REST_MS);
      const key = pick(prng, KEYS);
      if (chance(prng, 0.6)) await connection.write(next(key));
      await connection.read('local', [key]);
      if (chance(prng, 0.3)) await connection.read(pick(prng, ['local', 'strong'] as const), [key, pick(prng, KEYS)]);
      if (chance(prng, 0.1)) await connection.list('local', '');
    },
    // Every replica accepts the token, and takes writes for every partition.
    finish: async () => {
      for (const at of cluster.replicas) {
        await connection.insist(() => connection.read('local', KEYS, { at }));
        for (const key of KEYS) await connection.insist(() => connection.write(next(key), { at }));
      }
    },
  };
}
