// The README's table of microbenchmarks. Its cases are compared with each other, so they take turns (macro/steady.ts).

import { assert } from '../../src/base/assert.js';
import { meter } from '../../src/lab/workload/meter.js';
import { checkUsage, numberArgument } from '../arguments.js';
import { median, print } from '../macro/output.js';
import { processClock } from '../macro/processes.js';
import { marksCell, rateCell } from '../macro/series.js';
import { slicesCell, steadyRounds, type Slice } from '../macro/steady.js';
import { sink, type BenchCase } from './harness.js';
import { engineCase, ENGINES } from './suites/engines.js';
import { formatCase, FORMATS } from './suites/formats.js';

checkUsage('[--seconds 1] [--steady 20]');

const SECONDS = numberArgument('seconds', 1);
const PLAN = { rounds: 3, slices: 3, extraSeconds: numberArgument('steady', 20) };
const [ENTRIES, BYTES] = [16, 256];
const RUNS_PER_CLOCK_READING = 32;

function time({ run }: BenchCase, seconds: number): Promise<Slice> {
  return meter(processClock([]), async () => {
    const startMs = performance.now();
    let operations = 0;
    do {
      for (let at = 0; at < RUNS_PER_CLOCK_READING; at++) sink.value = (sink.value + run()) | 0;
      operations += RUNS_PER_CLOCK_READING * ENTRIES;
    } while (performance.now() - startMs < 1000 * seconds);
    return { operations, operationsPerSecond: (1000 * operations) / (performance.now() - startMs) };
  });
}

const cases: BenchCase[] = [
  ...ENGINES.map((engine) => ({ ...engineCase(engine, ENTRIES, BYTES), name: `replicate with \`${engine}\`` })),
  ...FORMATS.map((format) => {
    const one = formatCase(format, ENTRIES, BYTES);
    return { ...one, name: `encode and decode a ${format.name} frame (${one.frameBytes.toLocaleString('en')} bytes)` };
  }),
];
// The cases share code, which V8 compiles again for the types of each. The second pass warms up that final code.
for (const one of [...cases, ...cases]) {
  assert(one.check(), `${one.name} gives a wrong result`);
  await time(one, SECONDS);
}
const { measured, repeats } = await steadyRounds(
  cases.map((one) => () => time(one, SECONDS / PLAN.slices)),
  PLAN,
);
const rows = measured.map(({ samples, slices }, at) => {
  const series = { name: cases[at]?.name ?? '', samples, isCold: false };
  return {
    microbenchmark: series.name,
    'entries per second': rateCell(series),
    'µs per batch': ((1e6 * ENTRIES) / median(samples.map((each) => each.operationsPerSecond))).toFixed(1),
    slices: slicesCell(slices, repeats),
    marks: marksCell(series),
  };
});
print(rows, { ...PLAN, seconds: SECONDS, entries: ENTRIES, bytes: BYTES });
