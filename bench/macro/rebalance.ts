import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { percentilesOf } from '../../src/lab/workload/latency.js';
import { growAndShrink, type Phase } from '../../test/cluster/moves/run.js';
import { argument, checkUsage } from '../arguments.js';
import { milliseconds, print, type Row } from './output.js';

/**
 * 6 replicas in 3 regions become 8 and then 6 again while clients write and read: what moves, how long it takes, what the clients notice.
 */
checkUsage('[--engine lww] [--partitions 64] [--keys 5000] [--rate 120] [--seconds 5] [--delay 20]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

function rowOf({ moves, name, seconds, writes }: Phase): Row {
  const { count, maxUs, p50Us, p99Us } = percentilesOf(writes) ?? { count: 0, maxUs: 0, p50Us: 0, p99Us: 0 };
  return {
    phase: name,
    seconds: seconds.toFixed(1),
    moves: moves?.done ?? '',
    planned: moves?.planned ?? '',
    fewest: moves?.fewest ?? '',
    writes: count,
    p50: milliseconds(p50Us),
    p99: milliseconds(p99Us),
    max: milliseconds(maxUs),
  };
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/rebalance-'));
const settings = {
  engine: argument('engine') ?? 'lww',
  partitions: Number(argument('partitions') ?? 64),
  delayMs: Number(argument('delay') ?? 20),
};
const load = { clients: 12, keys: Number(argument('keys') ?? 5000), rate: Number(argument('rate') ?? 120) };
try {
  const cluster = { ...settings, fsync: true, folder };
  const report = await growAndShrink(cluster, load, Number(argument('seconds') ?? 5));
  const { failed, lost, outdatedReads, writes } = report;
  print(report.phases.map(rowOf), { ...settings, ...load, writes, failed, outdatedReads, lost: lost.length });
  if (lost.length > 0) process.stderr.write(`lost: ${lost.slice(0, 20).join(', ')}\n`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
