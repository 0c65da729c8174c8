// Kvorum beside other builds of it, Valkey, Redis and etcd on one machine: three replicas each, fsync before the reply.
// `--rows` takes ids and sets of loads.ts; `--minutes` is for `large`. With `--start-once`, all kinds of request share
// their systems, which saves the time of starting and compiling. `--steady` measures the warm rows by the method of
// steady.ts, and gives the seconds that all of them together may spend on repeats and longer rounds.

import type { Metered } from '../../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../../src/lab/workload/run.js';
import { spreadOf } from '../../../src/lab/workload/spread.js';
import { argument, checkUsage, hasFlag, numberArgument } from '../../arguments.js';
import { print, type Rates, type Row } from '../output.js';
import { alternate, inTurn, quiet, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from '../rounds.js';
import {
  CPU,
  cpuCell,
  formatSpread,
  latencyCell,
  marksCell,
  RATE,
  rateCell,
  ratioCell,
  spreadIn,
  type Series,
} from '../series.js';
import { slicesCell, steadyRounds, type Slice } from '../steady.js';
import { canRun, Entrant, type PeerSample } from './contenders.js';
import { chosenLoads, PIPELINED, SERIAL, warmUpShapeOf, WRITE, type Load, type Work } from './loads.js';
import { chosenSystems, SYSTEM_OPTIONS, withSystem } from './selection.js';
import { etcd, valkey, type SystemSpec } from './systems.js';

checkUsage(`[--rows core] [--minutes 5] [--start-once] [--steady <seconds>] ${SYSTEM_OPTIONS} ${ROUND_OPTIONS}`);

const LOADS = chosenLoads(argument('rows') ?? 'core');
const SYSTEMS = chosenSystems([valkey, etcd]);
const STARTS_ONCE = process.argv.includes('--start-once');
const COLD_SECONDS = Math.min(2, SECONDS);
/** The row `large` compares the last of these intervals with the first. */
const AGED = { intervals: 5, seconds: (60 * numberArgument('minutes', 5)) / 5 } as const;
/** A `sustained` row is measured for several cycles of flushes and merges, once their backlog and the caches have settled. */
const SUSTAINED = { leadSeconds: 30, seconds: 20 } as const;
/** Requests that are in flight at the end of a slice do not count, so a deep queue needs long slices. */
const SLICE = { seconds: 0.5, deepSeconds: 1.5, deepInFlight: 100 } as const;

let extraSecondsLeft = numberArgument('steady', 1);
const generator = new LoadGenerator(1);
const results = new Map<Load, Series<PeerSample>[]>();
/** The first interval of the row `large`, by system. */
const youngest = new Map<string, Series<PeerSample>>();

/** Starts the systems empty, and stops them after `use`. */
async function withEntrants<T>(
  [spec, ...rest]: readonly SystemSpec[],
  work: Work,
  use: (entrants: readonly Entrant[]) => Promise<T>,
): Promise<T> {
  if (spec === undefined) return use([]);
  return withSystem({ start: (folder) => spec.start(folder, work.hasLeases) }, async (running) => {
    const entrant = new Entrant(spec, running, generator);
    try {
      return await withEntrants(rest, work, (others) => use([entrant, ...others]));
    } finally {
      await entrant.closeClients();
    }
  });
}

async function contenderOf(entrant: Entrant, load: Load): Promise<Contender<PeerSample>> {
  const closed = entrant.contender(load.work, load);
  if (load.isOpenLoop !== true) return closed;
  const { operationsPerSecond } = await closed.run(SECONDS);
  return entrant.contender(load.work, load, Math.max(1, Math.ceil(operationsPerSecond / 2)));
}

async function measureSteadily(
  load: Load,
  contenders: readonly Contender<PeerSample>[],
  cold: readonly string[],
): Promise<Series<PeerSample>[]> {
  const isDeep = load.clients * load.pipeline >= SLICE.deepInFlight;
  const count = Math.max(1, Math.floor(SECONDS / (isDeep ? SLICE.deepSeconds : SLICE.seconds)));
  const runs = contenders.map(({ pids, run }) => async (): Promise<Slice> => {
    const slice = await run(SECONDS / count);
    await quiet(pids);
    return slice;
  });
  for (const run of runs) await run(); // Discarded, because each concurrency takes paths of its own.
  // One restless row must leave time for the later ones.
  const allowed = extraSecondsLeft / Math.min(2, inPhase(undefined).length - results.size);
  const { extraSeconds, measured, repeats } = await steadyRounds(runs, {
    rounds: ROUNDS,
    slices: count,
    extraSeconds: allowed,
  });
  extraSecondsLeft -= extraSeconds;
  return measured.map(({ samples, slices }, at) => {
    const name = contenders[at]?.name ?? '';
    const series = { name, samples, isCold: cold.includes(name), slices: slicesCell(slices, repeats) };
    process.stderr.write(`  ${name}: ${rateCell(series)} (slices ${series.slices}) ${marksCell(series)}\n`);
    return series;
  });
}

/** Measures the warm rows of one kind of request. All systems run throughout, and only one has load at a time. */
async function measureWork(work: Work, loads: readonly Load[], running: readonly Entrant[]): Promise<void> {
  process.stderr.write(`${work.name}\n`);
  const entrants = running.filter(({ spec }) => loads.some((load) => canRun(spec, work, load)));
  if (work.isLoaded === true) for (const entrant of entrants) await entrant.load(work.loader ?? work);
  const cold = await warm(entrants.map((each) => each.contender(work, warmUpShapeOf(work))));
  for (const load of loads) {
    process.stderr.write(`${load.id}\n`);
    const contenders: Contender<PeerSample>[] = [];
    for (const entrant of entrants) {
      if (canRun(entrant.spec, work, load)) contenders.push(await contenderOf(entrant, load));
    }
    const serial = load.shape === SERIAL.shape ? contenders.map((each) => ({ ...each, checkpoint: undefined })) : [];
    const stillCold = [...cold, ...(await warm(serial))];
    results.set(
      load,
      await (hasFlag('steady') ? measureSteadily(load, contenders, stillCold) : alternate(contenders, stillCold)),
    );
  }
}

function groupedBy(loads: readonly Load[], keyOf: (load: Load) => unknown): [Load, ...Load[]][] {
  return [...new Set(loads.map(keyOf))].map((key) => loads.filter((load) => keyOf(load) === key) as [Load, ...Load[]]);
}

/** Starts the systems, and measures rows on them. */
async function measureWarm(loads: readonly [Load, ...Load[]]): Promise<void> {
  const systems = SYSTEMS.filter((spec) => loads.some((load) => canRun(spec, load.work, load)));
  await withEntrants(systems, loads[0].work, async (entrants) => {
    for (const entrant of entrants) await entrant.load(WRITE);
    for (const rows of groupedBy(loads, ({ work }) => work)) await measureWork(rows[0].work, rows, entrants);
  });
}

/** Runs a load for intervals of the given seconds, on a system that has just started and is alone on the machine. */
function fromStart(spec: SystemSpec, load: Load, intervals: readonly number[]): Promise<Metered<PeerSample>[]> {
  return withEntrants([spec], load.work, async ([entrant]) => {
    const samples: Metered<PeerSample>[] = [];
    if (entrant === undefined) return samples;
    if (load.work.isLoaded === true) await entrant.load(load.work);
    for (const seconds of intervals) {
      const sample = await entrant.contender(load.work, load).run(seconds);
      process.stderr.write(`${load.id}, ${spec.name}: ${Math.round(sample.operationsPerSecond)}\n`);
      samples.push(sample);
    }
    return samples;
  });
}

/** The seconds of each interval of a row with a phase. The last interval gives its figure. */
function intervalsOf({ phase }: Load): number[] {
  if (phase === 'aged') return Array.from({ length: AGED.intervals }, () => AGED.seconds);
  return phase === 'cold' ? [COLD_SECONDS] : [SUSTAINED.leadSeconds, SUSTAINED.seconds];
}

async function measureFromStart(load: Load): Promise<void> {
  const all = SYSTEMS.filter((spec) => spec.protocol !== 'etcd').map((spec) => {
    return { spec, name: spec.name, isCold: false, samples: [] as Metered<PeerSample>[] };
  });
  for (let round = 0; round < (load.phase === 'aged' ? 1 : ROUNDS); round++) {
    for (const { name, samples, spec } of inTurn(all, round)) {
      const intervals = await fromStart(spec, load, intervalsOf(load));
      if (load.phase === 'aged') youngest.set(name, { name, isCold: false, samples: intervals.slice(0, 1) });
      samples.push(...intervals.slice(-1));
    }
  }
  results.set(load, all);
}

function rowsOf(load: Load, extra: (series: Series) => Row = () => ({})): Row[] {
  const all = results.get(load) ?? [];
  const ours = all.find(({ name }) => name === 'kvorum');
  return all.map((series) => {
    const isCompared = ours !== undefined && series !== ours && load.isOpenLoop !== true;
    const medianOf = (figure: (sample: Metered<PeerSample>) => number | null, digits: number): string =>
      spreadOf(series.samples.map(figure))?.median.toFixed(digits) ?? '';
    return {
      work: load.work.name,
      shape: load.shape,
      system: series.name,
      'per second': rateCell(series),
      'Kvorum ÷ system': isCompared ? ratioCell(ours, series, RATE) : '',
      ...extra(series),
      'CPU µs': cpuCell(series),
      'CPU, Kvorum ÷ system': isCompared ? ratioCell(ours, series, CPU) : '',
      'client CPU µs': medianOf(({ cost }) => cost.generatorUs, 1),
      p50: latencyCell(series, 'p50Us'),
      p99: latencyCell(series, 'p99Us'),
      'log B': medianOf(({ logBytes }) => logBytes ?? null, 0),
      ...(series.slices !== undefined && { slices: series.slices }),
      marks: marksCell(series),
    };
  });
}

/** The ratio of the median rates of two series whose rounds are not paired. */
function share(series: Series, of: Series | undefined): string {
  const ratio = (spreadIn(series, RATE)?.median ?? Number.NaN) / ((of && spreadIn(of, RATE)?.median) ?? Number.NaN);
  return formatSpread(spreadOf([ratio]), 2);
}

function coldRows(load: Load): Row[] {
  const twin = LOADS.find(
    ({ phase, shape, work }) => phase === undefined && work === load.work && shape === PIPELINED.shape,
  );
  const warmed = (twin && results.get(twin)) ?? [];
  const shape = `first ${COLD_SECONDS} s, ${load.shape}`;
  return rowsOf(load, (series) => ({
    shape,
    '÷ warm': share(
      series,
      warmed.find(({ name }) => name === series.name),
    ),
  }));
}

function agedRows(load: Load): Row[] {
  const shape = `${Math.round((AGED.intervals - 1) * AGED.seconds)} to ${Math.round(AGED.intervals * AGED.seconds)} s, ${load.shape}`;
  return rowsOf(load, (series) => ({ shape, '÷ first': share(series, youngest.get(series.name)) }));
}

const inPhase = (phase: Load['phase']): Load[] => LOADS.filter((load) => load.phase === phase);
try {
  for (const loads of groupedBy(inPhase(undefined), ({ work }) => (STARTS_ONCE ? work.hasLeases : work)))
    await measureWarm(loads);
  for (const load of LOADS.filter(({ phase }) => phase !== undefined)) await measureFromStart(load);
} finally {
  await generator.close();
  // After a failure, the rows that were complete are still printed.
  const rates: Rates = {};
  for (const load of inPhase(undefined)) {
    const ours = results.get(load)?.find(({ name }) => name === 'kvorum');
    if (ours !== undefined) rates[`${load.work.name}, ${load.shape}`] = spreadIn(ours, RATE);
  }
  const tables = [
    { rows: inPhase(undefined).flatMap((load) => rowsOf(load)), what: 'warm', rates },
    { rows: inPhase('cold').flatMap(coldRows), what: 'cold' },
    { rows: inPhase('sustained').flatMap((load) => rowsOf(load)), what: 'sustained' },
    { rows: inPhase('aged').flatMap(agedRows), what: 'aged' },
  ];
  for (const { rows, ...more } of tables)
    if (rows.length > 0) print(rows, { rounds: ROUNDS, seconds: SECONDS, ...more });
}
const hasJobsOnly = LOADS.every(({ work }) => work.request === undefined);
const versions = SYSTEMS.filter(({ name }) => [...results.values()].flat().some((series) => series.name === name));
print(
  versions.map((spec) => ({
    system: spec.name,
    version: spec.version() ?? '',
    ...(!hasJobsOnly && { durability: spec.promise }),
  })),
  { what: 'systems' },
);
