import { entitlementOf, Principal } from '../../../../access/principal.js';
import { KvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import { TransferCount } from '../../checks/mixed/bank.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { partsOf } from '../collection-calls.js';
import type { ClientParts, MixedClient } from './client.js';
import { isUnknown, reconnecting, RedisConnection } from './redis.js';

const REPLACE_CHANCE = 0.2;
/** Bytes of comment in a library: none, or so many that calls do not carry it. */
const PADDINGS = [0, 5000];

const SELECTOR = { commands: ['+@all', '-@dangerous', '-del'], keys: ['~{d}count:*'], channels: [] };
const USER = new Principal('caller', null, entitlementOf({ grants: [], selectors: [SELECTOR] }));

/** Repeatedly replaces a library, and calls its function, which counts the calls and returns its version. Its user may not run DEL. */
export function functionsClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const { name } = connection;
  const connect = reconnecting(parts);
  const [counter, count] = [`{d}count:${name}`, new TransferCount()];
  let versions = 0;
  /** The last acknowledged version, with the connection that loaded it. */
  let loaded: { readonly version: number; readonly by: RedisConnection } | null = null;
  /** The versions whose load may still take effect. */
  const unknown = new Set<number>();

  const load = async (redis: RedisConnection): Promise<void> => {
    const version = ++versions;
    const code = `#!lua name=${name}
      redis.register_function('${name}', function(keys)
        local denied = type(redis.pcall('DEL', keys[1])) == 'table'
        return { ${version}, redis.call('INCR', keys[1]), denied and 1 or 0 }
      end)
      --${'-'.repeat(pick(prng, PADDINGS))}`;
    const [reply] = await redis.send([['function', 'load', 'replace', code]]);
    if (isUnknown(reply)) unknown.add(version);
    if (isError(reply)) throw new KvorumError('outcome_unknown');
    loaded = { version, by: redis };
    cluster.statistics.mixed.librariesLoaded++;
  };
  const call = async (redis: RedisConnection, isHealed: boolean): Promise<void> => {
    count.sent();
    redis.actAs(USER);
    const [reply] = await redis.send([['fcall', name, '1', counter]]);
    if (isError(reply) && !isUnknown(reply)) count.refused();
    if (isError(reply)) throw new KvorumError('outcome_unknown');
    const [version = 0, calls = 0, denied] = partsOf(reply).map(Number);
    if (denied !== 1) throw new Violation('rights-travel', `${name} ran a command that its user is denied`);
    // A replica that was cut off during the load may not have heard of it yet.
    if ((isHealed || loaded?.by === redis) && version !== loaded?.version && !unknown.has(version)) {
      throw new Violation('function-current', `${name} ran version ${version} after ${loaded?.version} was loaded`);
    }
    count.acknowledged(redis.history);
    count.check(redis.history, counter, calls);
    cluster.statistics.mixed.functionsCalled++;
  };

  return {
    async round() {
      const redis = await connect();
      if (loaded === null || chance(prng, REPLACE_CHANCE)) await load(redis);
      await call(redis, false);
    },
    async finish() {
      await connection.retryUntilDone(async () => {
        const redis = await RedisConnection.open(parts, pick(prng, cluster.replicas));
        try {
          await load(redis);
        } finally {
          redis.close();
        }
      });
      await connection.retryUntilDone(async () => await call(await connect(), true));
    },
  };
}
