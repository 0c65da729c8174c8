import { spawn } from 'node:child_process';
import { once } from 'node:events';
import t from 'tap';
import { processClock } from '../../../bench/macro/processes.js';
import { marksCell, rateCell } from '../../../bench/macro/series.js';
import { pooled, slicesCell, steadyRounds, type Slice } from '../../../bench/macro/steady.js';
import { engineCase, ENGINES } from '../../../bench/micro/suites/engines.js';
import { formatCase, FORMATS } from '../../../bench/micro/suites/formats.js';
import { CUT_EVERY } from '../../../bench/micro/suites/raft.js';
import { createLatencies, recordMs } from '../../../src/lab/workload/latency.js';

function slice(rate: number, others = 0, serverUs = 1): Slice {
  const disturbance = { others, steal: 0, isDisturbed: others > 0.1 };
  return { operations: rate, operationsPerSecond: rate, cost: { serverUs, generatorUs: null, disturbance } };
}

/** Measures three rounds of two slices, each of which takes a second of virtual time. */
async function measure(...contenders: ((turn: number) => Slice)[]): Promise<{ cells: string[]; order: string }> {
  let order = '';
  const runs = contenders.map((sliceAt, at) => async () => {
    const turn = Math.floor(order.length / contenders.length);
    order += at;
    return sliceAt(turn);
  });
  const plan = { rounds: 3, slices: 2, extraSeconds: 12, nowMs: () => 1000 * order.length };
  const { measured, repeats } = await steadyRounds(runs, plan);
  const cells = measured.map(({ samples, slices }) => {
    const series = { name: '', samples, isCold: false };
    return [rateCell(series), slicesCell(slices, repeats), marksCell(series)].filter(Boolean).join('; ');
  });
  return { cells, order };
}

t.test('a drift reaches all rounds alike, and shows in the range of the slices', async (t) => {
  t.strictSame(
    await measure(
      (turn) => slice(turn < 3 ? 100 : 200),
      () => slice(7),
    ),
    {
      cells: ['150 ± 0 %; 6: 100–200', '7 ± 0 %; 6: 7–7'],
      order: '011001100110',
    },
  );
});

t.test('a wide spread lengthens the rounds of all contenders, and the outlier stays', async (t) => {
  const { cells } = await measure(
    () => slice(7),
    (turn) => slice(turn === 0 ? 10 : 100),
  );
  t.strictSame(cells, ['7 ± 0 %; 12: 7–7', '100 ± 12 %; 12: 10–100']);
});

t.test('a disturbed turn is repeated for all contenders, even if its rates were the best', async (t) => {
  const { cells } = await measure(
    (turn) => (turn === 4 ? slice(110, 0.5) : slice(100)),
    (turn) => slice(turn === 4 ? 8 : 7),
  );
  t.strictSame(cells, ['100 ± 0 %; 6+1: 100–100', '7 ± 0 %; 6+1: 7–7']);
});

t.test('a turn stays if its round is undisturbed as a whole, or if it had errors', async (t) => {
  t.strictSame((await measure((turn) => slice(100, turn === 0 ? 0.15 : 0))).cells, ['100 ± 0 %; 6: 100–100']);
  const { cells } = await measure((turn) => (turn === 0 ? { ...slice(100, 0.5), failed: 2 } : slice(100)));
  t.strictSame(cells, ['100 ± 0 %; 6: 100–100; disturbed 1/3, 2 errors']);
});

t.test('the extra time is bounded, and leaves the true marks and spread', async (t) => {
  t.strictSame((await measure(() => slice(100, 0.5))).cells, ['100 ± 0 %; 6+12: 100–100; disturbed 3/3']);
  t.strictSame((await measure((turn) => slice(100 * (1 + (turn % 3))))).cells, ['200 ± 50 %; 18: 100–300']);
});

t.test('a round weighs costs by operations, and has the latencies of all its slices', async (t) => {
  const latencies = createLatencies();
  recordMs(latencies, 1);
  const round = pooled([
    { ...slice(100, 0, 50), latencies, logBytes: 8 },
    { ...slice(500, 0, 20), latencies, logBytes: 2 },
    { ...slice(0), logBytes: Infinity },
  ]);
  t.hasStrict(round, { operationsPerSecond: 200, logBytes: 3, cost: { serverUs: 25, generatorUs: null } });
  t.equal(round.latencies?.count, 2);
});

t.test("a waiting contender's time is no disturbance, and no cost of the measured one", async (t) => {
  if (process.platform !== 'linux') return t.plan(0, 'needs /proc');
  const clock = processClock([]);
  const beforeUs = (await clock())?.localUserUs ?? Number.NaN;
  const child = spawn(process.execPath, [
    '-e',
    'while (process.cpuUsage().user < 1e5); console.log(); process.stdin.resume()',
  ]);
  await once(child.stdout, 'data');
  const running = await clock();
  child.stdin.end();
  await once(child, 'exit');
  for (const time of [running, await clock()]) {
    t.equal(time?.totalUs, 0);
    t.ok((time?.localUserUs ?? 0) - beforeUs >= 90_000);
  }
});

t.test("the README's microbenchmarks do their work, also after a cut of the log", async (t) => {
  for (const { check, name } of ENGINES.map((engine) => engineCase(engine, 64, 256)))
    t.ok(Array.from({ length: CUT_EVERY / 64 + 2 }, check).every(Boolean), name);
  for (const { check, name } of FORMATS.map((format) => formatCase(format, 16, 256))) t.ok(check(), name);
});
