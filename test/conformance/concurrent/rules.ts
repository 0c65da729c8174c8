/** The rules of libraries in other languages, each as a script of our own with the same commands and the same decisions. */
import { EventEmitter, once } from 'node:events';
import type { Redis } from 'ioredis';
import { assertDefined } from '../../../src/base/assert.js';
import { CALLERS, connectTo, Holders, idsOf, inRounds, listen, times, type Scenario } from './crowd.js';

const LIMIT = 10;
const ROUNDS = 4;
const TOTAL = CALLERS * ROUNDS;

/** Each request adds a member that is named by TIME. Two requests with one time would count as one. */
const slidingWindow: Scenario = {
  name: 'SearXNG: a sliding window counts every request',
  async run(t, { callers, tag }) {
    const script = `
      local seconds, micros = unpack(redis.call('TIME'))
      redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', seconds - 3600)
      redis.call('ZADD', KEYS[1], seconds, seconds .. micros)
      redis.call('EXPIRE', KEYS[1], 3600)
      return redis.call('ZCOUNT', KEYS[1], 0, seconds + 1)`;
    const counts = await inRounds(callers, ROUNDS, (redis) => redis.eval(script, 1, tag) as Promise<number>);
    t.strictSame(
      counts.sort((a, b) => a - b),
      times(TOTAL, (at) => at + 1),
    );
  },
};

/** The generic cell rate algorithm stores the time at which the bucket is full again. A TIME that goes back loses a cell. */
const cellRate: Scenario = {
  name: 'redis_rate for Go: a burst is admitted whole, and nothing beyond it',
  async run(t, { callers, tag }) {
    const script = `
      local clock = redis.call('TIME')
      local now, interval = clock[1] - 1.5e9 + clock[2] / 1e6, 3600
      local full = math.max(tonumber(redis.call('GET', KEYS[1]) or now), now) + interval
      if full - now > ARGV[1] * interval then return 0 end
      redis.call('SET', KEYS[1], full, 'EX', math.ceil(full - now))
      return 1`;
    const verdicts = await inRounds(callers, ROUNDS, (redis) => redis.eval(script, 1, tag, LIMIT));
    t.equal(verdicts.filter((verdict) => verdict === 1).length, LIMIT);
  },
};

/**
 * An id is the millisecond of TIME and a sequence number. When the sequence wraps, a key that lives for a millisecond
 * refuses callers. The ids are therefore unique only if TIME and expiry follow one clock.
 */
const idGenerator: Scenario = {
  name: 'Icicle: ids are unique, and rise for each caller',
  async run(t, { callers, tag }) {
    const script = `
      if redis.call('EXISTS', KEYS[2]) == 1 then return false end
      local sequence = redis.call('INCR', KEYS[1])
      if sequence == 15 then
        redis.call('SET', KEYS[1], 0)
        redis.call('PSETEX', KEYS[2], 1, '')
      end
      local clock = redis.call('TIME')
      return (clock[1] * 1000 + math.floor(clock[2] / 1000)) * 16 + sequence`;
    const last = new Map<Redis, number>();
    const falls: number[] = [];
    const ids = await inRounds(callers, ROUNDS, async (redis) => {
      let id: unknown = null;
      while (typeof id !== 'number') id = await redis.eval(script, 2, `${tag}sequence`, `${tag}pause`);
      if (id <= (last.get(redis) ?? 0)) falls.push(id);
      last.set(redis, id);
      return id;
    });
    t.equal(new Set(ids).size, TOTAL);
    t.strictSame(falls, []);
  },
};

/** A waiter sleeps until a release publishes, so a lost message would leave it waiting for ever. */
const semaphore: Scenario = {
  name: 'Redisson: a semaphore admits its permits, and wakes every waiter',
  async run(t, { callers, replicas, tag }) {
    const acquire = `return tonumber(redis.call('GET', KEYS[1])) > 0 and redis.call('DECR', KEYS[1]) >= 0`;
    const release = `redis.call('PUBLISH', KEYS[2], redis.call('INCR', KEYS[1]))`;
    const [first] = callers as [Redis];
    const releases = new EventEmitter().setMaxListeners(0);
    const subscriber = await connectTo(t, assertDefined(replicas.at(-1), 'there is a replica'));
    await subscriber.on('message', () => releases.emit('release')).subscribe(`${tag}free`);
    await first.incrby(tag, LIMIT);
    const holders = new Holders();
    await inRounds(callers, 1, async (redis) => {
      for (;;) {
        const released = once(releases, 'release');
        if ((await redis.eval(acquire, 1, tag)) === 1) break;
        await released;
      }
      await holders.hold(redis);
      await redis.eval(release, 2, tag, `${tag}free`);
    });
    t.ok(holders.most <= LIMIT, `${holders.most} held it at once`);
    t.equal(await first.incrby(tag, 0), LIMIT);
  },
};

/** A sweep stops announcing at the first PUBLISH that answers 0, and deletes its whole batch all the same. */
const cacheListeners: Scenario = {
  name: 'Redisson: the listeners of a map cache hear of each expired entry once',
  async run(t, crowd) {
    const { callers, tag } = crowd;
    const sweep = `
      local due, isHeard = redis.call('ZRANGEBYSCORE', KEYS[1], 0, 1, 'LIMIT', 0, ARGV[1]), true
      for _, entry in ipairs(due) do
        isHeard = isHeard and redis.call('PUBLISH', KEYS[2], entry) > 0
        redis.call('ZREM', KEYS[1], entry)
      end`;
    const heard = await listen(t, crowd, `${tag}expired`);
    await inRounds(callers, ROUNDS, (redis, id) => redis.zadd(tag, 1, id));
    await inRounds(callers, 1, (redis) => redis.eval(sweep, 2, tag, `${tag}expired`, ROUNDS));
    for (const entries of await heard(TOTAL)) t.strictSame(entries.sort(), idsOf(ROUNDS));
  },
};

/** A script numbers a message, appends it to the history and publishes it. A subscriber treats a gap in the numbers as a loss. */
const numberedMessages: Scenario = {
  name: 'Centrifugo: subscribers get the offsets of a channel in order',
  async run(t, crowd) {
    const { callers, tag } = crowd;
    const script = `
      local offset = redis.call('HINCRBY', KEYS[1], 'top', 1)
      redis.call('ZADD', KEYS[2], offset, ARGV[1])
      redis.call('PUBLISH', ARGV[2], offset)`;
    const heard = await listen(t, crowd, `${tag}news`);
    await inRounds(callers, ROUNDS, (redis, id) => redis.eval(script, 2, tag, `${tag}history`, id, `${tag}news`));
    for (const offsets of await heard(TOTAL))
      t.strictSame(
        offsets,
        times(TOTAL, (at) => String(at + 1)),
      );
  },
};

/** The same order for transactions, whose messages cannot carry the number: the reply of EXEC has it. */
const transactions: Scenario = {
  name: 'PUBLISH in MULTI: messages arrive in the order of their transactions',
  async run(t, crowd) {
    const { callers, tag } = crowd;
    const heard = await listen(t, crowd, `${tag}news`);
    const committed: string[] = [];
    await inRounds(callers, ROUNDS, async (redis, id) => {
      const replies = await redis.multi().incr(tag).publish(`${tag}news`, id).exec();
      committed[Number(replies?.[0]?.[1]) - 1] = id;
    });
    for (const ids of await heard(TOTAL)) t.strictSame(ids, committed);
  },
};

const subscriberCounts: Scenario = {
  name: 'Nchan: a publisher is told the number of subscribers',
  async run(t, crowd) {
    const { callers, replicas, tag } = crowd;
    const script = `
      redis.call('HINCRBY', KEYS[1], 'messages', 1)
      return { redis.call('PUBSUB', 'NUMSUB', ARGV[1])[2], redis.call('PUBLISH', ARGV[1], ARGV[2]) }`;
    const heard = await listen(t, crowd, `${tag}news`);
    const counts = await inRounds(callers, 1, (redis, id) => redis.eval(script, 1, tag, `${tag}news`, id));
    t.strictSame(
      counts,
      times(CALLERS, () => [replicas.length, replicas.length]),
    );
    for (const ids of await heard(CALLERS)) t.strictSame(ids.sort(), idsOf(1));
  },
};

/** Each job is scored by the TIME of its script, so equal times would order jobs by their names. */
const queueByTime: Scenario = {
  name: 'a delayed queue that is scored by TIME keeps the order of its producers',
  async run(t, { callers, tag }) {
    const script = `
      local clock = redis.call('TIME')
      redis.call('ZADD', KEYS[1], clock[1] .. string.format('%06d', clock[2]), ARGV[1])
      return redis.call('INCR', KEYS[2])`;
    const enqueued: string[] = [];
    await inRounds(callers, ROUNDS, async (redis, id) => {
      enqueued[Number(await redis.eval(script, 2, tag, `${tag}count`, id)) - 1] = id;
    });
    t.strictSame(await callers[0]?.zrange(tag, '0', '-1'), enqueued);
  },
};

export const RULES: readonly Scenario[] = [
  slidingWindow,
  cellRate,
  idGenerator,
  semaphore,
  cacheListeners,
  numberedMessages,
  transactions,
  subscriberCounts,
  queueByTime,
];
