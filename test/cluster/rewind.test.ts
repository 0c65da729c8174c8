import { once } from 'node:events';
import { createServer, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Queue, Worker } from 'bullmq';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { httpTarget } from '../../src/transfer/revert/cluster/http-target.js';
import { withOpenArchive } from '../../src/transfer/revert/cluster/open-archive.js';
import { rewind } from '../../src/transfer/revert/rewind.js';
import { choose } from '../../src/transfer/archive/cluster/archived-backup.js';
import type { RevertTarget } from '../../src/transfer/revert/target.js';
import { paste, run, Server } from '../cli/program.js';
import { IS_LONG } from '../fixtures/effort.js';
import { retryUntil, until } from '../fixtures/until.js';
import { ArchivedCluster } from './archived-cluster.js';
import { redisClientOf } from './calm-cluster.js';

t.setTimeout(600_000);

const PRICE = 7;
const JOBS = 40;
/** An order takes its number, its record and its revenue in one step. */
const ORDER = `
  local id = redis.call('INCR', KEYS[1])
  if redis.call('HSETNX', KEYS[2], id, ARGV[1]) == 0 then return redis.error_reply('an order was overwritten') end
  redis.call('INCRBY', KEYS[3], ARGV[1])
  return id`;
const BOOKS = ['{shop}next', '{shop}orders', '{shop}revenue'];
const AUDIT = `return {redis.call('GET', KEYS[1]), redis.call('HLEN', KEYS[2]), redis.call('GET', KEYS[3])}`;

t.test('restore --rewind', async (t) => {
  const site = await ArchivedCluster.start(t, {
    default: { engine: 'raft', partitions: 2 },
    feed: { engine: 'semisync' },
    carts: { engine: 'causal', conflicts: 'merge' },
  });
  const { target } = site;
  const redis = site.redis(t, 0);
  const rewindTo = (at: string, ...flags: readonly string[]): Promise<string> =>
    site.output('restore', target, '--at', at, '--rewind', ...flags);
  const contents = async (...flags: readonly string[]): Promise<readonly string[]> => {
    const { stdout } = await site.kvorum('export', ...flags);
    const lines = stdout.split('\n').filter(Boolean);
    return lines.map((line) => JSON.stringify({ ...JSON.parse(line), revision: undefined })).sort();
  };

  await t.test('a shop is flushed, and rewound while it runs', async (t) => {
    const options = { connection: site.connection(1), prefix: '{bull}' };
    const queue = new Queue('mail', options);
    t.teardown(() => queue.close());
    const carts = site.redis(t, 2, { db: 2 });
    const order = (): Promise<unknown> => redis.eval(ORDER, 3, ...BOOKS, PRICE);
    const [ran, errors] = [new Set<number>(), new Set<string>()];
    // The jobs wait for their time, so the worker is blocked in the queue throughout.
    const worker = new Worker('mail', async ({ data }) => void ran.add(data), { ...options, runRetryDelay: 50 });
    worker.on('error', ({ message }) => errors.add(message.split(' ')[0] as string));
    t.teardown(() => worker.close(true));
    for (let n = 1; n <= JOBS; n++) {
      await queue.add('receipt', await order(), { delay: 3_600_000 });
      await carts.multi().hincrby(`{${n}}cart`, 'apples', n).sadd(`{${n}}seen`, 'apples').exec();
    }
    const moment = await site.moment();
    await redis.flushall();

    // Each audit finds the books of one history: never a part of the rewind.
    const [audits, unsound] = [new Set<boolean>(), [] as unknown[]];
    const closed = new AbortController();
    t.teardown(() => closed.abort());
    const customers = (async () => {
      while (!closed.signal.aborted) {
        try {
          await order();
          await carts.hincrby('{1}cart', 'pears', 1);
          const [next, orders, revenue] = ((await redis.eval(AUDIT, 3, ...BOOKS)) as string[]).map(Number);
          if (next !== orders || revenue !== PRICE * Number(orders)) unsound.push([next, orders, revenue]);
          audits.add((await redis.exists('{bull}:mail:1')) === 1);
        } catch (error) {
          errors.add((error as Error).message.split(' ')[0] as string);
          await site.moment();
        }
      }
    })();
    await until('orders after the flush', () => audits.has(false));
    await queue.add('receipt', -1, { delay: 3_600_000 });
    const rewound = await rewindTo(moment);
    t.matchStrict(rewound, /^carts: 80 keys restored, 0 deleted$/m);
    await until('orders after the rewind', () => audits.has(true));
    closed.abort();
    await customers;
    t.strictSame([unsound, [...errors].filter((error) => error !== 'REWINDING')], [[], []]);
    t.ok(Number(await redis.get('{shop}next')) >= JOBS);
    for (const job of await queue.getDelayed()) await job.promote();
    await until('every job of that moment', () => ran.size >= JOBS);
    t.strictSame(
      [...ran].sort((a, b) => a - b),
      Array.from({ length: JOBS }, (_, n) => n + 1),
    );
    for (let n = 1; n <= JOBS; n++)
      t.strictSame(
        [await carts.hget(`{${n}}cart`, 'apples'), await carts.smembers(`{${n}}seen`)],
        [`${n}`, ['apples']],
      );
    await redis.flushall();
  });

  await t.test('the advised command takes back a rewind of a prefix with any bytes', async (t) => {
    const key = Buffer.from("\0\x1f\xff'%`$ 7", 'latin1');
    await redis.set(key, 'old');
    const moment = await site.moment();
    await redis.set(key, 'new');
    const prefix = ['--prefix', key.toString('base64', 0, 8), '--key-encoding', 'base64'];
    const rewound = await rewindTo(moment, '--keyspace', 'default', ...prefix);
    t.equal(await redis.get(key), 'old');
    t.hasStrict(await paste(rewound.trim().split('\n').at(-1) ?? ''), { exit: 0 });
    t.equal(await redis.getdel(key), 'new');
  });

  if (!IS_LONG) return;

  await t.test('newer keys go, watches and caches learn of it, and the rewind can be rewound', async (t) => {
    const members = Array.from({ length: 30_000 }, (_, n) => `member ${n}`.padEnd(60));
    await redis
      .pipeline()
      .set('same', '1')
      .set('changed', 'old')
      .set('ttl', '1', 'EX', 3600)
      .rpush('large', ...members)
      .xadd('stream', '1-1', 'f', 'v')
      .exec();
    await site.kvorum('keyspace', 'create', 'late');
    await site.kvorum('put', 'k', 'v', '--keyspace', 'late');
    const [past, moment] = [await contents(), await site.untilArchived()];
    await redis
      .pipeline()
      .set('changed', 'new')
      .set('newer', '1')
      .persist('ttl')
      .lpop('large')
      .xadd('stream', '2-1', 'f', 'v')
      .exec();
    await site.kvorum('keyspace', 'drop', 'late', '--yes');
    const abandoned = await contents('--keyspace', 'default');
    const plan = await rewindTo(moment, '--dry-run', '--keyspace', 'default');
    t.matchStrict(plan, /default: 4 keys restored, 1 deleted\ndry run/);
    t.strictSame(await contents('--keyspace', 'default'), abandoned);

    using client = connect({ node: site.node });
    const { revision } = (await client.get('same')) ?? {};
    const cached = await redisClientOf(t, site.cluster.nodes[1]);
    for (const words of ['HELLO 3', 'CLIENT TRACKING ON', 'GET changed']) await cached.ask(...words.split(' '));
    const watch = client.watch({ key: 'newer', state: true })[Symbol.asyncIterator]();
    await watch.next();
    const rewound = await rewindTo(moment);
    t.matchStrict(rewound, /late: created, 1 keys restored/);
    t.strictSame(await contents(), past);
    t.equal((await client.get('same'))?.revision, revision, 'only what differs is written');
    t.matchStrict(await cached.reply(), /invalidate\r\n\*1\r\n\$7\r\nchanged/);
    let change;
    while (change === undefined) [change] = (await watch.next()).value?.changes ?? [];
    t.hasStrict(change, { key: 'newer', type: 'delete' });
    await watch.return?.();

    t.hasStrict(await paste(rewound.trim().split('\n').at(-1) ?? ''), { exit: 0 });
    t.strictSame(await contents('--keyspace', 'default'), abandoned);
  });

  await t.test('a rewind that dies leaves its keyspaces closed, and a repetition finishes it', async (t) => {
    await redis.pipeline().set('p:1', 'old').set('q:1', 'old').exec();
    const moment = await site.moment();
    await redis.pipeline().set('p:1', 'new').set('p:2', 'new').set('q:1', 'new').exec();
    using client = connect({ node: site.node });
    const real = httpTarget(client);
    const cluster: RevertTarget = {
      ...real,
      rewind: (step) => (step.step === 'open' ? Promise.reject(new Error('killed')) : real.rewind(step)),
    };
    const quiet = { show: () => undefined, end: () => undefined, line: () => undefined };
    const dying = withOpenArchive(target, quiet, async (open) => {
      const [atMs, keyspaces, { tail }] = [Date.parse(moment), ['default'], open];
      await tail.reach(atMs, keyspaces, cluster, open);
      const { choices } = choose(tail.target, { contents: tail.contents, damage: [] }, { at: atMs, keyspaces }, true);
      const given = {
        cluster,
        isDryRun: false,
        random: () => 1,
        onKey: () => undefined,
        warn: (text: string) => void t.fail(text),
      };
      return await rewind(
        { atMs, keyspaces, prefix: 'p:', choices },
        { ...open, ...given, create: async () => undefined },
      );
    });
    await t.rejects(dying, /killed/);
    for (const place of [0, 1, 2]) {
      const client = site.redis(t, place);
      await Promise.all([
        t.rejects(client.get('p:1'), /^REWINDING /),
        t.rejects(client.set('q:1', 'x'), /^REWINDING /),
      ]);
    }
    t.equal(await site.redis(t, 0, { db: 1 }).set('other', '1'), 'OK');
    const advice = await retryUntil('the warning', async () => {
      const found = /`(kvorum restore .*?)`/.exec((await site.kvorum('doctor')).stdout);
      if (found === null) throw new Error('none yet');
      return found[1];
    });
    await t.rejects(rewindTo(moment, '--keyspace', 'feed'), /unfinished/);
    t.hasStrict(await paste(advice), { exit: 0 });
    t.strictSame(await Promise.all(['p:1', 'p:2', 'q:1'].map((key) => redis.get(key))), ['old', null, 'new']);
  });

  await t.test('an error or Ctrl-C in the pause names the commands that open the keyspace', async (t) => {
    await redis.set('r:1', 'old');
    const moment = await site.moment();
    await redis.set('r:1', 'new');
    let onKeys: ((response: ServerResponse) => void) | null = null;
    const gateway = createServer((incoming, response) => {
      const { headers, method, url = '' } = incoming;
      if (onKeys !== null && url.startsWith('/admin/revert/keys')) return onKeys(response);
      const onward = request(site.node + url, { headers, method }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
      );
      incoming.pipe(onward);
    }).listen(0, '127.0.0.1');
    await once(gateway, 'listening');
    t.teardown(() => gateway.close().closeAllConnections());
    const node = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`;
    const words = [target, '--at', moment, '--rewind', '--keyspace', 'default', '--node', node];
    const advised = (text: string): string[] => [...text.matchAll(/`(kvorum .*?)`/g)].map(([, line = '']) => line);

    const problem = JSON.stringify({ code: 'bad_request', status: 400, detail: 'No keys today' });
    onKeys = (response) => response.writeHead(400, { 'content-type': 'application/problem+json' }).end(problem);
    const failed = await run(['restore', ...words]);
    t.matchStrict(failed, { exit: 5, stderr: /No keys today.*\nThe rewind has left default closed/ });
    t.hasStrict(await paste(advised(failed.stderr)[1] ?? ''), { stdout: 'reopened default\n' });
    t.equal(await redis.get('r:1'), 'new');

    const stopped = new Server(words, {}, undefined, 'restore');
    onKeys = () => stopped.signal('SIGINT');
    await stopped.ended();
    t.matchStrict(stopped.stderr, /^stopped by SIGINT\. The rewind has left default closed/m);
    onKeys = null;
    t.hasStrict(await paste(advised(stopped.stderr)[0] ?? ''), { exit: 0 });
    t.equal(await redis.get('r:1'), 'old');
  });

  await t.test('archive show prints the rewind of a flush', async (t) => {
    await redis.set('kept', '1');
    await redis.flushdb();
    const flushed = await site.moment();
    const line = await until(
      'the flush in the archive',
      async () => {
        const { deletions } = JSON.parse((await run(['archive', 'show', target, '-o', 'json'])).stdout);
        const last = deletions.findLast(({ action }: Record<string, string>) => action === 'flush');
        return Date.parse(flushed) - Date.parse(last?.before) < 1000 && last.keyspaces.join() === 'default' && last;
      },
      { timeoutMs: 120_000 },
    );
    const stdout = await site.output('archive', 'show', target);
    const advised = stdout.split('\n').find((each) => each.includes(`--at ${line.before} --rewind`));
    t.matchStrict((await paste(advised ?? '')).stdout, /^default: /);
    t.equal(await redis.get('kept'), '1');
  });
});
