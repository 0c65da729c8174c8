import { isError } from '../../../../commands/replies.js';
import { DatabaseCheck } from '../../checks/mixed/databases.js';
import { chance, pick } from '../../plan/random.js';
import { partsOf } from '../collection-calls.js';
import type { ClientParts, MixedClient } from './client.js';
import { RedisConnection, shown } from './redis.js';

/** The undeclared databases that the client writes. Each costs a group, so there are few. */
const DATABASES = [3, 9, 15];
/** The chance of going on to the next database after a round, which spreads the first writes over the faults. */
const NEXT_CHANCE = 0.3;

/** Sends the first writes to undeclared databases through two replicas at once, and lists each at a third. */
export function databasesClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const check = new DatabaseCheck();
  let current = 0;
  let keys = 0;

  const open = (database: number): Promise<RedisConnection> =>
    RedisConnection.open(parts, pick(prng, cluster.replicas), String(database));
  const write = async (redis: RedisConnection, database: number): Promise<void> => {
    const key = `${database}:${++keys}`;
    const [before, reply, after] = await redis.send([
      ['exists', key],
      ['set', key, 'x'],
      ['exists', key],
    ]);
    if (isError(reply)) return;
    cluster.guard(() => check.pipeline(key, before, after));
    if (!check.written.has(database)) cluster.statistics.mixed.firstWrites++;
    check.acknowledged(database, key);
  };
  const list = async (redis: RedisConnection, database: number): Promise<void> => {
    const judge = check.beforeListing(database);
    const [reply] = await redis.call(['keys', '*']);
    judge(partsOf(reply).map(shown));
  };
  /** Runs `use` on new connections, which have selected the database before any of them sends a command. */
  const connected = async (
    database: number,
    count: number,
    use: (all: readonly RedisConnection[]) => Promise<void>,
  ) => {
    const all: RedisConnection[] = [];
    try {
      while (all.length < count) all.push(await open(database));
      await use(all);
    } finally {
      for (const redis of all) redis.close();
    }
  };

  return {
    async round() {
      const database = DATABASES[current];
      if (database === undefined) return;
      await connected(database, 3, async (all) => {
        await Promise.race(all.slice(1).map((redis) => write(redis, database)));
        for (const redis of all.slice(0, 1)) await list(redis, database);
      });
      if (check.written.has(database) && chance(prng, NEXT_CHANCE)) current++;
    },
    async finish() {
      for (const database of DATABASES) {
        const listAll = async (all: readonly RedisConnection[]): Promise<void> => {
          for (const redis of all) await list(redis, database);
        };
        await connection.retryUntilDone(() => connected(database, 2, listAll));
      }
    },
  };
}
