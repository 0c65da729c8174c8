/** The account of a keyspace as Redis clients see it. */
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import type { BoundOptions } from '../../../src/base/eviction.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { retryUntil, until } from '../../fixtures/until.js';

const VALUE = 'v'.repeat(1000);
const OOM = { message: /OOM .*bound of/ };
const settings = { storage: { fsync: false } };
const cluster = await TestCluster.start(t, { hosts: 'this thread', replicas: 1, settings });
const admin = cluster.client('n1');

async function open(t: Test, db: number, bound: BoundOptions): Promise<Redis> {
  await admin.setBound(String(db), bound);
  const redis = new Redis({ host: '127.0.0.1', port: cluster.replica('n1').redisPort, db, maxRetriesPerRequest: null });
  t.teardown(() => redis.disconnect());
  await retryUntil('all keys are counted', async () => !(await redis.info('memory')).includes('counting=1'));
  return redis;
}

function keys(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

t.test('INFO, CONFIG GET and the list of keyspaces give the account of one database', async (t) => {
  const redis = await open(t, 1, { maxBytes: 5000, eviction: 'volatile-lfu' });
  await redis.set('k', VALUE);
  t.matchStrict(await redis.info('memory'), /used_memory:1026\r.*\nmaxmemory:5000\r.*maxmemory_policy:volatile-lfu\r/s);
  t.strictSame(await redis.call('CONFIG', 'GET', 'maxmemory', 'maxmemory-policy'), [
    'maxmemory',
    '5000',
    'maxmemory-policy',
    'volatile-lfu',
  ]);
  t.strictSame(
    (await admin.keyspaces()).map(({ bound }) => bound),
    [undefined, { max_bytes: 5000, policy: 'volatile-lfu', scripts: true, stored_bytes: 1026, counting: false }],
  );
  await redis.select(0);
  t.matchStrict(await redis.info('memory'), /maxmemory_policy:noeviction/);
});

t.test('the first write decides whether a script runs in a full keyspace', async (t) => {
  const redis = await open(t, 2, { maxBytes: 500, boundScripts: false });
  const add = "return redis.call('RPUSH', 'list', 'x')";
  await redis.hset('job', 'name', 'mail');
  await redis.set('k', VALUE);
  t.equal(await redis.eval(add, 0), 1, 'exempt scripts run');
  await admin.setBound('2', { boundScripts: true });
  await t.rejects(redis.eval(`redis.call('GET', 'k') ${add}`, 0), OOM);
  t.matchStrict(await redis.multi().eval(add, 0).exec(), [[OOM]]);
  t.equal(await redis.eval(`redis.call('DEL', 'none') ${add}`, 0), 2);
  t.equal(await redis.eval(`#!lua flags=allow-oom\n${add}`, 0), 3);
  const register = (name: string, flags: string): string =>
    `redis.register_function{function_name='${name}', callback=function() ${add} end, flags={${flags}}}`;
  await redis.function('LOAD', `#!lua name=jobs\n${register('plain', '')} ${register('allowed', "'allow-oom'")}`);
  await t.rejects(redis.fcall('plain', 0), OOM);
  t.equal(await redis.fcall('allowed', 0), 4);
  const note = (checked: string, key: string, value = 'x'): Promise<unknown> =>
    redis.eval(
      "redis.call('EXISTS', KEYS[1]) return redis.call('HSET', KEYS[2], 'f', ARGV[1])",
      2,
      checked,
      key,
      value,
    );
  t.equal(await note('job', 'job'), 1);
  await t.rejects(note('job', 'job', VALUE.repeat(5)), OOM);
  for (const checked of ['job', 'job2']) await t.rejects(note(checked, 'job2'), OOM);
  const lease = "redis.call('SET', 'lease', ARGV[1], 'EX', ARGV[2])";
  await t.rejects(redis.eval(lease, 0, VALUE, 200), OOM);
  await t.rejects(redis.eval(lease, 0, 'me', 9000), OOM);
  await t.rejects(redis.eval(`${lease} ${add}`, 0, 'me', 200), OOM);
  t.equal(await redis.exists('lease'), 0, 'a refused script has no effect');
  for (const seconds of [200, 9000]) t.equal(await redis.eval(`return ${lease}`, 0, 'me', seconds), 'OK');
});

t.test('a full BullMQ queue refuses jobs, and its worker drains it', async (t) => {
  const connection = await open(t, 3, { maxBytes: 1_000_000 });
  const queue = new Queue('mail', { connection, defaultJobOptions: { removeOnComplete: true, attempts: 2 } });
  for (const options of [{}, { priority: 1 }, { delay: 1 }]) await queue.add('job', VALUE, options);
  await admin.setBound('3', { maxBytes: 1 });
  await t.rejects(queue.add('job', VALUE), OOM);
  const outcomes: string[] = [];
  const worker = new Worker(
    'mail',
    async (job, token = '') => {
      await job.extendLock(token, 600_000);
      await job.updateProgress(50);
      await job.log('half done');
      if (job.attemptsMade === 0) throw new Error('The first attempt fails');
    },
    { connection },
  );
  worker.on('error', ({ message }) => outcomes.push(message)).on('completed', () => outcomes.push('completed'));
  await until('all jobs have ended', () => outcomes.length >= 3);
  await Promise.all([worker.close(), queue.close()]);
  t.strictSame(outcomes, ['completed', 'completed', 'completed']);
});

t.test('the notes of a full keyspace share one reserve, which deletes free again', async (t) => {
  const redis = await open(t, 6, { maxBytes: 500 });
  await redis.hset('job', 'name', VALUE);
  const script = "redis.call('EXISTS', 'job') return redis.call('RPUSH', 'job:logs', ARGV[1])";
  const note = (): Promise<unknown> => redis.eval(script, 0, VALUE.repeat(4));
  await Promise.allSettled(Array.from({ length: 400 }, note));
  const count = await redis.llen('job:logs');
  t.ok(count >= 250 && count <= 270, `${count} notes`);
  await t.rejects(note(), OOM);
  t.equal(await redis.eval("return redis.call('DEL', 'job:logs')", 0), 1);
  t.equal(await note(), 1);
});

t.test('a pipeline stops at the bound, unless it replaces values', async (t) => {
  const redis = await open(t, 7, { maxBytes: 20_000 });
  await t.resolves(Promise.all(keys('k', 200).map(() => redis.set('k', VALUE))));
  for (const wrap of [(set: string[]) => [set], (set: string[]) => [['multi'], set, ['exec']]]) {
    await redis.pipeline(keys('k', 200).flatMap((key) => wrap(['set', key, VALUE]))).exec();
    const count = await redis.dbsize();
    t.ok(count >= 20 && count <= 37, `${count} keys`);
    await redis.flushdb();
  }
});

t.test('no audit of cold keys makes LRU evict the hot ones', async (t) => {
  const redis = await open(t, 4, { maxBytes: 42_000, eviction: 'allkeys-lru' });
  const [hot, cold] = [keys('hot', 10), keys('cold', 30)];
  const audit = (command: string): Promise<unknown> =>
    Promise.all(
      cold.flatMap((key) => [
        redis.call(command, key),
        redis.multi().call(command, key).exec(),
        ...['EVAL', 'EVAL_RO'].map((name) => redis.call(name, `return redis.call('${command}', KEYS[1])`, 1, key)),
      ]),
    );
  await Promise.all([...hot, ...cold].map((key) => redis.set(key, VALUE)));
  await redis.mget(hot);
  for (const command of ['TTL', 'EXISTS', 'TYPE']) await audit(command);
  await Promise.all(cold.flatMap((key) => [redis.memory('USAGE', key), redis.object('ENCODING', key)]));
  await redis.call('CLIENT', 'NO-TOUCH', 'ON');
  await audit('GET');
  for (const key of keys('new', 15)) await redis.set(key, VALUE);
  t.strictSame([await redis.exists(hot), (await redis.exists(cold)) < 20], [10, true]);
});

t.test('beyond maxmemory, MOVE still runs, as in Redis', async (t) => {
  const redis = await open(t, 5, { boundScripts: true });
  await redis
    .multi()
    .set('string', VALUE)
    .rpush('list', ...keys(VALUE, 20))
    .exec();
  await redis.config('SET', 'maxmemory', 1);
  await t.rejects(redis.set('k', 'v'), { message: /^OOM command not allowed/ });
  t.strictSame([await redis.move('string', 0), await redis.move('list', 0)], [1, 1]);
});
