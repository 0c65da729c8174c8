// Random SETs over millions of keys for minutes, then GETs of a store that is many times the read cache: rate, write
// amplification, memory and disk space as the store grows. Linux only. The defaults need about 15 GiB of disk.

import { percentilesOf } from '../../../src/lab/workload/latency.js';
import { KEY_BYTES } from '../../../src/lab/workload/lanes/protocol.js';
import { meterRun, type MeteredRun } from '../../../src/lab/workload/meter.js';
import { LoadGenerator } from '../../../src/lab/workload/run.js';
import { mixOfReads } from '../../../src/lab/workload/settings.js';
import { argument, checkUsage } from '../../arguments.js';
import { settingsOf } from '../engine-load.js';
import { milliseconds, print, type Row } from '../output.js';
import { anonymousMiB, directoryBytes, processClock, writtenBytes } from '../processes.js';
import { warm, WARM_UP_OPTION } from '../rounds.js';
import { cpuCell, formatSpread, marksCell } from '../series.js';
import { chosenSystems, SYSTEM_OPTIONS, withSystem } from './selection.js';
import { valkey, type RunningSystem, type SystemSpec } from './systems.js';

checkUsage(`[--seconds 300] [--intervals 5] [--keys 10000000] [--read-seconds 10] ${SYSTEM_OPTIONS} ${WARM_UP_OPTION}`);

const SECONDS = Number(argument('seconds') ?? 300);
const INTERVALS = Number(argument('intervals') ?? 5);
const KEYS = Number(argument('keys') ?? 10_000_000);
const READ_SECONDS = Number(argument('read-seconds') ?? 10);
const SHAPE = { clients: 50, pipeline: 16 };
const REPLICAS = 3;
const SAMPLE_MS = 1000;
const MIB = 1024 * 1024;

const BASE = { ...settingsOf('', SHAPE, 0, SECONDS / INTERVALS), keyspace: null, keys: KEYS, warmUpSeconds: 0 };
const PAIR_BYTES = KEY_BYTES + BASE.valueBytes.max;

/** The expected number of distinct keys after `writes` uniform draws. */
const keysAfter = (writes: number): number => KEYS * (1 - Math.exp(-writes / KEYS));

/** Runs one closed loop. Each `seed` draws other keys. */
function runLoad(
  generator: LoadGenerator,
  spec: SystemSpec,
  { pids, port }: RunningSystem,
  { isRead, seconds, seed }: { readonly isRead: boolean; readonly seconds: number; readonly seed: number },
): Promise<MeteredRun> {
  const driver = new URL('./resp-driver.js', import.meta.url);
  driver.searchParams.set('command', isRead ? 'GET <key>' : 'SET <key> <value>');
  if (!isRead && spec.confirmation !== undefined) driver.searchParams.set('confirm', spec.confirmation(SHAPE.clients));
  const settings = { ...BASE, driver: driver.href, seed, seconds, timeoutMs: 60_000, mix: mixOfReads(isRead ? 1 : 0) };
  return meterRun(processClock(pids), generator, settings, [{ host: '127.0.0.1', port, name: spec.name }]);
}

/** The rate is the mean of the interval, and the range is that of its single seconds. */
function speedOf(run: MeteredRun): Row {
  const { p50Us = 0, p99Us = 0 } = percentilesOf(run.latencies) ?? {};
  const series = { name: '', samples: [run], isCold: false };
  return {
    'requests/s': formatSpread(run.spread && { ...run.spread, median: run.operationsPerSecond }),
    'CPU µs': cpuCell(series),
    p50: milliseconds(p50Us),
    p99: milliseconds(p99Us),
    marks: marksCell(series),
  };
}

async function measure(spec: SystemSpec, running: RunningSystem, folder: string): Promise<[Row[], Row]> {
  const total = (of: (pid: number) => number): number => running.pids.reduce((sum, pid) => sum + of(pid), 0);
  const generator = new LoadGenerator(1);
  const rows: Row[] = [];
  let peak = { memoryMiB: 0, diskBytes: 0 };
  const sample = (): void => {
    const memoryMiB = Math.max(peak.memoryMiB, total(anonymousMiB));
    peak = { memoryMiB, diskBytes: Math.max(peak.diskBytes, directoryBytes(folder)) };
  };
  const sampler = setInterval(sample, SAMPLE_MS);
  try {
    let writes = 0;
    let firstRate = 0;
    for (let interval = 1; interval <= INTERVALS; interval++) {
      peak = { memoryMiB: 0, diskBytes: 0 };
      const bytesBefore = total(writtenBytes);
      const result = await runLoad(generator, spec, running, {
        isRead: false,
        seconds: SECONDS / INTERVALS,
        seed: interval,
      });
      sample();
      writes += result.operations;
      firstRate ||= result.operationsPerSecond;
      const row = {
        system: spec.name,
        'after s': Math.round((interval * SECONDS) / INTERVALS),
        'million keys': (keysAfter(writes) / 1e6).toFixed(1),
        ...speedOf(result),
        '÷ first': (result.operationsPerSecond / firstRate).toFixed(2),
        'written ÷ data': ((total(writtenBytes) - bytesBefore) / REPLICAS / result.operations / PAIR_BYTES).toFixed(1),
        'memory MiB': Math.round(peak.memoryMiB / REPLICAS),
        'directory ÷ data': (peak.diskBytes / REPLICAS / keysAfter(writes) / PAIR_BYTES).toFixed(2),
      };
      rows.push(row);
      process.stderr.write(`${JSON.stringify(row)}\n`);
    }
    let seed = INTERVALS;
    const run = (seconds: number): Promise<MeteredRun> =>
      runLoad(generator, spec, running, { isRead: true, seconds, seed: ++seed });
    await warm([{ name: spec.name, pids: running.pids, run }]);
    const reads = await run(READ_SECONDS);
    const data = { system: spec.name, 'data MiB': Math.round((keysAfter(writes) * PAIR_BYTES) / MIB) };
    return [rows, { ...data, ...speedOf(reads), 'keys found': (1 - reads.misses / reads.operations).toFixed(2) }];
  } finally {
    clearInterval(sampler);
    await generator.close();
  }
}

const writeRows: Row[] = [];
const readRows: Row[] = [];
for (const spec of chosenSystems([valkey])) {
  const [writes, reads] = await withSystem(spec, (running, folder) => measure(spec, running, folder));
  writeRows.push(...writes);
  readRows.push(reads);
}
print(writeRows, { what: 'random SETs', keys: KEYS, seconds: SECONDS });
print(readRows, { what: 'random GETs', keys: KEYS, seconds: READ_SECONDS });
