/** Real client libraries, with their defaults, pipeline through the rewinds of another prefix. */
import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { createClient } from 'redis';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { choose } from '../../src/transfer/archive/cluster/archived-backup.js';
import { httpTarget } from '../../src/transfer/revert/cluster/http-target.js';
import { withOpenArchive } from '../../src/transfer/revert/cluster/open-archive.js';
import { rewind } from '../../src/transfer/revert/rewind.js';
import type { RevertTarget } from '../../src/transfer/revert/target.js';
import { missingProgram } from '../fixtures/ci.js';
import { effort } from '../fixtures/effort.js';
import { until } from '../fixtures/until.js';
import { ArchivedCluster } from './archived-cluster.js';

t.setTimeout(900_000);

const REWINDS = effort(2, 20);
const LENGTH = 3000;
/** A Python with redis-py 6 or later, which repeats a pipeline by default. */
const PYTHON = 'python-redis';
const python =
  spawnSync(PYTHON, ['-c', 'import redis; assert redis.VERSION[0] >= 6']).status === 0
    ? PYTHON
    : missingProgram(PYTHON);

/** Rewinds the prefix `price:`, and awaits `beforeClosing` just before it closes the keyspace. */
async function rewindPrices(site: ArchivedCluster, moment: string, beforeClosing: () => Promise<void>): Promise<void> {
  using client = connect({ node: site.node });
  const real = httpTarget(client);
  const cluster: RevertTarget = {
    ...real,
    rewind: (step) => (step.step === 'close' ? beforeClosing().then(() => real.rewind(step)) : real.rewind(step)),
  };
  const quiet = { show: () => undefined, end: () => undefined, line: () => undefined };
  await withOpenArchive(site.target, quiet, async (open) => {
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
    await rewind({ atMs, keyspaces, prefix: 'price:', choices }, { ...open, ...given, create: async () => undefined });
  });
}

t.test('each counter equals its acknowledged increments', { skip: python === null && `no ${PYTHON}` }, async (t) => {
  const site = await ArchivedCluster.start(t, { default: { engine: 'raft' } });
  const [admin, ioredis] = [site.redis(t, 0), site.redis(t, 0)];
  const nodeRedis = await createClient({ socket: site.connection(1) }).connect();
  t.teardown(() => nodeRedis.destroy());
  const words = ['test/fixtures/counting_pipelines.py', `${site.connection(2).port}`, 'redis-py', `${LENGTH}`];
  const redisPy = spawn(PYTHON, words, { stdio: ['pipe', 'pipe', 'inherit'] });
  t.teardown(() => redisPy.kill());
  const reports = createInterface(redisPy.stdout)[Symbol.asyncIterator]();
  const errors = new Set<string>();
  /** `send` resolves to the value or the error of each increment. */
  const count = async (over: AbortSignal, send: () => Promise<readonly unknown[]>): Promise<number> => {
    let acknowledged = 0;
    while (!over.aborted) {
      for (const reply of await send()) {
        if (typeof reply === 'number') acknowledged++;
        else errors.add(String(reply));
      }
    }
    return acknowledged;
  };
  const increments = Array.from({ length: LENGTH }, () => ['incr', 'ioredis']);
  const counters = async (): Promise<readonly number[]> =>
    (await admin.mget('redis-py', 'ioredis', 'node-redis')).map(Number);

  // The clients rest while a rewind prepares, because each rewind replays all earlier increments.
  for (let round = 1; round <= REWINDS; round++) {
    const [before, moment, over] = [await counters(), await site.moment(), new AbortController()];
    t.teardown(() => over.abort());
    let counting = Promise.resolve<readonly number[]>([]);
    await admin.set('price:1', 'wrong');
    await rewindPrices(site, moment, async () => {
      redisPy.stdin.write('+');
      counting = Promise.all([
        reports.next().then(({ value }) => Number(value)),
        count(over.signal, async () =>
          ((await ioredis.pipeline(increments).exec()) ?? []).map(([error, value]) => error ?? value),
        ),
        count(over.signal, () =>
          Promise.all(increments.map(() => nodeRedis.incr('node-redis').catch((error: unknown) => error))),
        ),
      ]);
      await until('every client to count', async () =>
        (await counters()).every((value, at) => value > (before[at] ?? 0)),
      );
    });
    over.abort();
    redisPy.stdin.write('-');
    const acknowledged = await counting;
    const added = (await counters()).map((value, at) => value - (before[at] ?? 0));
    t.strictSame(
      [added, await admin.get('price:1')],
      [acknowledged, null],
      `rewind ${round}: ${acknowledged.join(', ')}`,
    );
  }
  // On an overloaded machine, a pause may outlast the wait.
  t.strictSame(
    [...errors].filter((error) => !/^\w*Error: REWINDING /.test(error)),
    [],
  );
});
