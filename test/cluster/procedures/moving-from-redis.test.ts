/** Moves a nearly full Redis by the commands that the manual and the importer print, beside a control that is not moved. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { parseInfo } from '../../../src/transfer/shared/redis.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../../fixtures/until.js';
import { startCalmCluster } from '../calm-cluster.js';
import { connectTo } from '../following.js';
import { portsBelowEphemeral } from '../ports.js';

const KVORUM = fileURLToPath(new URL('../../../src/cli/kvorum.cjs', import.meta.url));
const MANUAL = readFileSync(new URL('../../../../docs/moving-from-redis.md', import.meta.url), 'utf8');
const PASSWORD = 'p@ss/%41';
const [CACHE, SESSIONS, QUEUE] = [0, 1, 2];
const [PAGES, USERS, JOBS_AT_FIRST] = [1200, 1000, 1200];
/** The pace of the application. */
const REQUEST_MS = 100;

/** A command line in a shell, with everything that it has printed. */
function shell(t: Test, cwd: string, line: string, env: object = {}) {
  const child = spawn('sh', ['-c', `exec env ${line}`], {
    cwd,
    env: { PATH: `${cwd}:${process.env['PATH']}`, ...env },
  });
  const ended = once(child, 'close').then(([exit]) => `${String(exit)} ${text}`);
  let text = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (text += String(data)));
  t.teardown(async () => void (child.kill('SIGKILL') && (await ended)));
  return {
    ended,
    interrupt: () => (child.kill('SIGINT'), ended),
    until: (wanted: RegExp) =>
      retryUntil(line, () => (wanted.test(text) ? Promise.resolve(true) : Promise.reject(new Error(text))), {
        timeoutMs: 3 * PATIENCE_MS,
      }),
  };
}

async function startServer(t: Test, folder: string, lines: readonly string[], flags = ''): Promise<Redis> {
  const [port = 0] = await portsBelowEphemeral(1);
  const files = { 'tls-cert-file': 'server.crt', 'tls-key-file': 'server.key', 'tls-ca-cert-file': 'ca.crt' };
  const common = [
    `bind 127.0.0.1\nport 0\ntls-port ${port}\ntls-replication yes\nrequirepass ${PASSWORD}\ndir ${port}`,
    ...Object.entries(files).map(([name, file]) => `${name} ${join(folder, file)}`),
  ];
  mkdirSync(join(folder, String(port)));
  writeFileSync(join(folder, `${port}.conf`), [...common, ...lines].join('\n'));
  await shell(t, folder, `redis-server ${port}.conf ${flags}`).until(/Ready to accept|\+monitor/);
  const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((file) => readFileSync(join(folder, file)));
  const redis = new Redis({ host: '127.0.0.1', port, password: PASSWORD, tls: { ca, cert, key } });
  redis.on('error', () => undefined);
  t.teardown(() => redis.disconnect());
  return redis;
}

async function stat(redis: Redis, field: string): Promise<number> {
  return Number(parseInfo(await redis.info()).get(field));
}

/** Renews a page and a session, and adds a job. */
async function serve(redis: Redis, request: number): Promise<void> {
  const [page, session] = [`page:${request % PAGES}`, `session:${request % USERS}`];
  const replies = await redis
    .pipeline()
    .select(CACHE)
    .set(page, String(request).padEnd(20_000), 'EX', 3600)
    .select(SESSIONS)
    .hset(session, 'request', request)
    .expire(session, 86_400)
    .select(QUEUE)
    .rpush('jobs', request)
    .exec();
  for (const [error] of replies ?? []) if (error !== null) throw error;
}

async function startDeployment(t: Test, folder: string) {
  const options = [`masterauth ${PASSWORD}`, 'save ""', 'repl-diskless-sync-delay 0', 'maxmemory-policy allkeys-lru'];
  const first = await startServer(t, folder, options);
  const second = await startServer(t, folder, [...options, `replicaof 127.0.0.1 ${first.options.port}`]);
  await first.wait(1, 0);
  const monitor = [`sentinel monitor m 127.0.0.1 ${first.options.port} 1`, `sentinel auth-pass m ${PASSWORD}`];
  const sentinel = await startServer(t, folder, monitor, '--sentinel');
  for (let request = 0; request < JOBS_AT_FIRST; request++) await serve(first, request);
  await first.wait(1, 0);
  const usedBytes = (await stat(first, 'used_memory')) - (await stat(first, 'mem_not_counted_for_evict'));
  for (const redis of [first, second]) await redis.config('SET', 'maxmemory', Math.floor(usedBytes / 0.95));
  return {
    master: first,
    evicted: async () => (await stat(first, 'evicted_keys')) + (await stat(second, 'evicted_keys')),
    async failOver(): Promise<void> {
      await first.wait(1, 0);
      await retryUntil('a failover', () => sentinel.call('SENTINEL', 'FAILOVER', 'm'));
      await retryUntil('a promotion', async () => (await second.role())[0] === 'master');
      this.master = second;
    },
  };
}

function printedCommands(text: string): string[] {
  return text.match(/^ {2}(?:kvorum |redis-cli |REDISCLI_AUTH=).*/gm) ?? [];
}

async function setUp(t: Test) {
  const folder = testDirectory(t);
  const authority = new TestAuthority(folder);
  authority.files('server');
  authority.files('client', { purpose: 'client' });
  writeFileSync(join(folder, 'redis.password'), `${PASSWORD}\n`);
  writeFileSync(join(folder, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`, { mode: 0o755 });
  const cluster = await startCalmCluster({ default: { engine: 'raft' } }, undefined, 1);
  t.teardown(() => cluster.close());
  const KVORUM_NODE = cluster.nodes.map(({ endpoints }) => endpoints.http).join();
  const paste = (line = '') => shell(t, folder, line, { KVORUM_NODE });
  return { cluster, folder, paste };
}

function addressOf({ options }: Redis): string {
  return String(/^rediss:.*/m.exec(MANUAL)).replace('6379', String(options.port));
}

t.test('the advised backlog can be pasted for a secured Redis, and a mirror logs in likewise', async (t) => {
  const { cluster, folder, paste } = await setUp(t);
  const redis = await startServer(t, folder, ['maxmemory 32mb', 'repl-backlog-size 256mb']);
  const dryRun = `kvorum import ${addressOf(redis)} --follow --dry-run`;
  t.matchStrict(await paste(dryRun.replace(/--redis-cert.*key/, '')).ended, /^[24] .*add --redis-cert/);
  t.equal(await paste(printedCommands(await paste(dryRun).ended)[0]).ended, '0 OK\n');
  t.matchStrict(await paste(dryRun).ended, /^0 /);
  await cluster.client().put('a', '1');
  const withoutFile = addressOf(redis).replace(/--redis-password-file \S+/, '');
  await paste(`REDISCLI_AUTH=${PASSWORD} kvorum mirror --to ${withoutFile}`).until(/1 keys copied/);
  t.equal(await redis.get('a'), '1');
});

t.test('a secured Redis at 95 % of its memory moves through a rehearsal and a failover', async (t) => {
  const { cluster, folder, paste } = await setUp(t);
  const [moved, control] = await Promise.all([startDeployment(t, folder), startDeployment(t, folder)]);
  const steps = [...MANUAL.matchAll(/^\$ (kvorum .*)/gm)].map(([, line = '']) => line);
  const nextStep = () => paste(steps.shift()?.replace('redis://127.0.0.1:6379', addressOf(moved.master)));
  let requests = JOBS_AT_FIRST;
  const underLoad = async <Result>(task: () => Promise<Result>): Promise<Result> => {
    const result = task();
    const done = result.then(
      () => true,
      () => true,
    );
    do {
      await Promise.all([moved, control].map(({ master }) => serve(master, requests)));
      requests++;
    } while (!(await Promise.race([done, sleep(REQUEST_MS, false)])));
    return await result;
  };
  const importer = await underLoad(async () => {
    const report = await nextStep().ended;
    t.matchStrict(report, /^0 /, 'the dry run');
    for (const line of printedCommands(report)) t.matchStrict(await paste(line).ended, /^0 /, line.trim());
    const rehearsal = nextStep();
    await rehearsal.until(/in sync/);
    t.matchStrict(await rehearsal.interrupt(), /^2 [^]*a writer still runs/);
    t.matchStrict(await nextStep().ended, /^0 finished without the source/);
    const run = nextStep();
    await run.until(/in sync/);
    return run;
  });
  // The application pauses, because Redis itself loses the writes to a master that Sentinel is replacing.
  await Promise.all([moved.failOver(), control.failOver()]);
  const successor = await underLoad(async () => {
    const refusal = await importer.interrupt();
    t.matchStrict(refusal, /^2 [^]*Do not switch yet/, 'the deposed master gives no success');
    const run = paste(printedCommands(refusal)[0]);
    await run.until(/in sync/);
    return run;
  });
  t.matchStrict(await successor.interrupt(), /^0 /);
  t.matchStrict(await nextStep().ended, /^0 [^]* 0 differ/);

  const [evicted, expected] = [await moved.evicted(), await control.evicted()];
  t.ok(evicted <= expected, `Redis has evicted ${evicted} keys, and the control ${expected}`);
  const kvorum = connectTo(t, `redis://127.0.0.1:${cluster.nodes[0]?.endpoints.redis?.split(':').at(-1)}/${QUEUE}`);
  const all = Array.from({ length: requests }, (_, request) => String(request));
  t.strictSame(await kvorum.lrange('jobs', 0, -1), all, `all ${requests} jobs`);
  await kvorum.select(SESSIONS);
  const sessions = all.slice(-USERS).map((request) => kvorum.hget(`session:${Number(request) % USERS}`, 'request'));
  t.strictSame(await Promise.all(sessions), all.slice(-USERS), 'all sessions');
  const policies = (await cluster.client().keyspaces()).map(({ bound, database }) => [database, bound?.policy]);
  t.strictSame(Object.fromEntries(policies), {
    [CACHE]: 'allkeys-lru',
    [SESSIONS]: 'allkeys-lru',
    [QUEUE]: 'volatile-lru',
  });
});
