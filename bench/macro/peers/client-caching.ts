// Skewed reads with 1 % writes through the cache of node-redis, and the time from a write to its invalidation.

import { mergeLatencies, percentilesOf } from '../../../src/lab/workload/latency.js';
import { meter, type Sample } from '../../../src/lab/workload/meter.js';
import { checkUsage } from '../../arguments.js';
import { writeCheckpoints } from '../checkpoints.js';
import { median, milliseconds, print, type Row } from '../output.js';
import { processClock } from '../processes.js';
import { alternate, ROUND_OPTIONS, ROUNDS, SECONDS, warm, type Contender } from '../rounds.js';
import { cpuCell, latencyCell, marksCell, RATE, rateCell, ratioCell, type Series } from '../series.js';
import { CALLERS, openDelays, openMix, type DelaySample, type MixSample, type OpenLoad } from './caching-loads.js';
import { chosenSystems, SYSTEM_OPTIONS, withSystem } from './selection.js';
import { valkey, type RunningSystem, type SystemSpec } from './systems.js';

checkUsage(`${SYSTEM_OPTIONS} ${ROUND_OPTIONS}`);

/** One call in fifty reaches the server, so Kvorum gets the usual 100,000 requests. A native server compiles nothing. */
const WARM_UP_CALLS = { kvorum: 5_000_000, native: 500_000 } as const;
const WARM_UP_INVALIDATIONS = { kvorum: 1000, native: 100 } as const;

type System = SystemSpec & RunningSystem;

function withSystems([spec, ...rest]: readonly SystemSpec[], use: (all: System[]) => Promise<void>): Promise<void> {
  if (spec === undefined) return use([]);
  return withSystem(spec, (running) => withSystems(rest, (others) => use([{ ...spec, ...running }, ...others])));
}

async function measure<T extends Sample>(
  systems: readonly System[],
  warmUp: Readonly<Record<'kvorum' | 'native', number>>,
  open: (system: System, leaderPort: number) => Promise<OpenLoad<T>>,
): Promise<Series<T>[]> {
  const loads = new Map<System, OpenLoad<T> & { readonly port: number }>();
  /** The clients stay connected between runs, unless the leader has moved. */
  const loadOf = async (system: System): Promise<OpenLoad<T>> => {
    const { port } = (await system.leader?.()) ?? system;
    const known = loads.get(system);
    if (known?.port === port) return known;
    const load = { ...(await open(system, port)), port };
    known?.close();
    loads.set(system, load);
    return load;
  };
  const contenders = systems.map((system): Contender<T> => {
    const { name, nodes, pids, protocol } = system;
    return {
      name,
      pids,
      warmUpOperations: protocol === 'kvorum' ? warmUp.kvorum : warmUp.native,
      checkpoint: nodes && (() => writeCheckpoints(nodes)),
      run: async (seconds) => {
        const load = await loadOf(system);
        return meter(processClock(pids), () => load.run(seconds));
      },
    };
  });
  try {
    return await alternate(contenders, await warm(contenders));
  } finally {
    for (const load of loads.values()) load.close();
  }
}

function mixRows(all: readonly Series<MixSample>[]): Row[] {
  const ours = all.find(({ name }) => name === 'kvorum');
  return all.map((series) => ({
    system: series.name,
    'per second': rateCell(series),
    'Kvorum ÷ system': ours === undefined || series === ours ? '' : ratioCell(ours, series, RATE),
    'hit rate': `${(100 * median(series.samples.map(({ hitRate }) => hitRate))).toFixed(1)} %`,
    'CPU µs': cpuCell(series),
    'client CPU µs': median(series.samples.flatMap(({ cost }) => cost.generatorUs ?? [])).toFixed(1),
    'write p50': latencyCell(series, 'p50Us'),
    'write p99': latencyCell(series, 'p99Us'),
    marks: marksCell(series),
  }));
}

/** The rounds are pooled, because one has too few writes for a p99. */
function delayRow(role: keyof DelaySample['delays'], series: Series<DelaySample>): Row {
  const pooled = mergeLatencies(series.samples.map(({ delays }) => delays[role]));
  const { p50Us = Number.NaN, p99Us = Number.NaN } = percentilesOf(pooled) ?? {};
  return {
    'invalidation at': role,
    system: series.name,
    writes: series.samples.reduce((sum, { operations }) => sum + operations, 0),
    p50: milliseconds(p50Us),
    p99: milliseconds(p99Us),
    marks: marksCell(series),
  };
}

const SYSTEMS = chosenSystems([valkey]).filter(({ protocol }) => protocol !== 'etcd');
await withSystems(SYSTEMS, async (systems) => {
  const settings = { rounds: ROUNDS, seconds: SECONDS };
  const mixes = await measure(systems, WARM_UP_CALLS, ({ confirmation }, port) =>
    openMix(port, confirmation?.(CALLERS)),
  );
  print(mixRows(mixes), { ...settings, what: 'cached reads' });
  const delays = await measure(systems, WARM_UP_INVALIDATIONS, ({ redisPorts }, port) =>
    openDelays(port, redisPorts?.find((other) => other !== port) ?? 0),
  );
  const rows = (['leader', 'follower'] as const).flatMap((role) => delays.map((series) => delayRow(role, series)));
  print(rows, { ...settings, what: 'invalidations' });
});
