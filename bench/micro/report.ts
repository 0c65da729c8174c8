import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { assertDefined } from '../../src/base/assert.js';
import type { BenchResult, BenchSuite } from './harness.js';

export interface Environment {
  readonly node: string;
  readonly cpu: string;
  readonly cpus: number;
  readonly platform: string;
  /** Short hash; `-dirty` when the tree had changes that are not committed. */
  readonly commit: string;
  /** ISO 8601, UTC. */
  readonly date: string;
}

export function environment(): Environment {
  return {
    node: process.version,
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cpus: cpus().length,
    platform: `${process.platform}-${process.arch}`,
    commit: commit(),
    date: new Date().toISOString(),
  };
}

function commit(): string {
  try {
    return git('describe', '--always', '--dirty', '--exclude=*');
  } catch {
    return 'unknown';
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
}

const SCALES = [
  [1e9, 'G'],
  [1e6, 'M'],
  [1e3, 'k'],
] as const;

/** Three significant digits with a metric prefix: `12.3 M`. */
export function metric(value: number, unit = ''): string {
  const [scale, prefix] = SCALES.find(([scale]) => value >= scale) ?? [1, ''];
  return `${(value / scale).toPrecision(3)} ${prefix}${unit}`.trimEnd();
}

function duration(seconds: number): string {
  if (seconds < 1e-6) return `${(seconds * 1e9).toPrecision(3)} ns`;
  if (seconds < 1e-3) return `${(seconds * 1e6).toPrecision(3)} µs`;
  return `${(seconds * 1e3).toPrecision(3)} ms`;
}

export interface Table {
  readonly header: string;
  readonly row: (result: BenchResult) => string;
}

const OPERATIONS: Table = {
  header: row('case', 'op/s', '±', 'per op', 'work'),
  row: ({ hz, mean, name, rme, work }) => {
    const rate = work === undefined ? '' : `${metric(hz * work.amount, work.unit === 'B' ? 'B' : ` ${work.unit}`)}/s`;
    return row(name, metric(hz), `${rme.toFixed(1)} %`, duration(mean), rate);
  },
};

/** The table in which a suite's results are printed. */
export function tableOf({ batch }: BenchSuite): Table {
  if (batch === undefined) return OPERATIONS;
  const cells = (name: string, rate: string, rme: string, time: string): string =>
    `${name.padEnd(68)} ${rate.padStart(18)} ${rme.padStart(8)} ${time.padStart(13)}`;
  return {
    header: `${batch}\n${cells('case', 'entries per second', '±', 'µs per batch')}`,
    row: ({ hz, mean, name, rme, work }) => {
      const { amount, batches = 1 } = assertDefined(work, 'a batch has entries');
      const rate = Math.round(hz * amount).toLocaleString('en');
      return cells(name, rate, `${rme.toFixed(1)} %`, ((1e6 * mean) / batches).toFixed(1));
    },
  };
}

function row(...[name = '', hz = '', rme = '', mean = '', work = '']: string[]): string {
  return `${name.padEnd(58)} ${hz.padStart(9)} ${rme.padStart(7)} ${mean.padStart(9)} ${work.padStart(20)}`.trimEnd();
}

/** Writes `.out/bench/<date>-<commit>.json` and returns its path. */
export function writeResults(results: readonly BenchResult[], environment: Environment): string {
  const folder = join('.out', 'bench');
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${environment.date.slice(0, 10)}-${environment.commit}.json`);
  writeFileSync(path, `${JSON.stringify({ environment, results }, null, 2)}\n`);
  return path;
}
