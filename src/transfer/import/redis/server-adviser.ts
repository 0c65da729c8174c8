import { RedisConnection, type RedisAddress } from '../../shared/redis.js';
import { isBounded } from '../bound-advice.js';
import { BoundTally } from '../bound-tally.js';
import type { Adviser } from '../dry-run.js';
import type { FollowContext } from '../follow/context.js';
import { obstaclesOf } from '../follow/obstacles.js';
import type { ImportSource } from '../import-source.js';
import { infoOf, mastersOf } from './redis-source.js';
import { adviseBounds, reportUsage } from './redis-usage.js';

/** Reports how a running server is used, and prepares the advice of a dry run on bounds and on --follow. */
export async function serverAdviser(
  address: RedisAddress,
  source: ImportSource,
  run: FollowContext,
  follows: boolean,
): Promise<Adviser> {
  const { silenceMs } = run;
  const redis = await RedisConnection.open(address, silenceMs);
  const slots = await reportUsage(redis, run.findings)
    .then(() => redis.slots())
    .finally(() => redis.close());
  const masters = await Promise.all(
    (slots === null ? [address] : mastersOf(slots)).map((each) => infoOf(each, silenceMs)),
  );
  const bounds = new BoundTally(masters.some(isBounded));
  const advise = async (): Promise<void> => {
    await adviseBounds(masters, bounds, run);
    if (address.database !== null || run.targets.isChosen) return;
    for (const obstacle of await obstaclesOf(address, source.targets, run)) {
      if (follows) run.findings.omit(`all keys. ${obstacle}`);
      else run.findings.warn(`--follow would stop. ${obstacle}`);
    }
  };
  return { bounds, advise };
}
