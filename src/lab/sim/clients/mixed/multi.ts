import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { checkTotal, TransferCount } from '../../checks/mixed/bank.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance } from '../../plan/random.js';
import { checkSucceeded, partsOf } from '../collection-calls.js';
import type { ClientParts, MixedClient } from './client.js';
import { isUnknown, reconnecting, shown } from './redis.js';

/** The accounts that all clients of this kind contend for. */
const ACCOUNTS = ['{c}pot:a', '{c}pot:b', '{c}pot:c'];

/** Decodes the reply to an MGET of the accounts, and checks that they add up to 0. */
function audit(reply: Reply | undefined): ReadonlyMap<string, number> {
  const balances = new Map(ACCOUNTS.map((key, at) => [key, Number(shown(partsOf(reply)[at] ?? 0))]));
  checkTotal(balances);
  return balances;
}

/** Transfers amounts with MULTI and EXEC: by increments, or by new balances that WATCH protects from lost updates. */
export function multiClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const connect = reconnecting(parts);
  const [counter, count] = [`{c}count:${connection.name}`, new TransferCount()];
  const transfer = async (): Promise<boolean> => {
    const redis = await connect();
    const [[from = '', to = ''], amount] = [shuffled(prng, ACCOUNTS), prng.between(1, 99)];
    const known = chance(prng, 0.7) ? audit((await redis.call(['watch', from, to], ['mget', ...ACCOUNTS]))[1]) : null;
    const add = (key: string, delta: number) =>
      known === null ? ['incrby', key, `${delta}`] : ['set', key, `${(known.get(key) ?? 0) + delta}`];
    await cluster.sleep(prng.between(0, 30));
    count.sent();
    const queued = [add(from, -amount), ['incr', counter], add(to, amount), ['mget', ...ACCOUNTS]];
    const reply = (await redis.send([['multi'], ...queued, ['exec']])).at(-1);
    if (reply === null) cluster.statistics.mixed.watchConflicts++;
    if (reply === null || isError(reply)) {
      if (!isUnknown(reply)) count.refused();
      return false;
    }
    const results = partsOf(reply);
    checkSucceeded(results);
    audit(results[3]);
    count.acknowledged(redis.history);
    count.check(redis.history, counter, Number(results[1]));
    cluster.statistics.mixed.transactions++;
    return true;
  };
  return {
    round: async () => void (await transfer()),
    async finish() {
      while (!(await connection.retryUntilDone(transfer)));
    },
  };
}
