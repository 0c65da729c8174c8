import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { TICK_US } from '../../src/lab/workload/disturbance.js';
import type { ServerClock } from '../../src/lab/workload/meter.js';

/** The CPU time of a process, with all its threads and its ended children. */
function timeOf(pid: number): { readonly userUs: number; readonly systemUs: number } {
  const [user = 0, system = 0, childrenUser = 0, childrenSystem = 0] = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
    .slice(11, 15)
    .map((ticks) => Number(ticks) * TICK_US);
  return { userUs: user + childrenUser, systemUs: system + childrenSystem };
}

/** User and system CPU time of a process. */
export function processorUs(pid: number): number {
  const time = timeOf(pid);
  return time.userUs + time.systemUs;
}

export function userUs(pid: number): number {
  return timeOf(pid).userUs;
}

/** The clock of local servers. Unlike `INFO`, it works for etcd too, and costs the servers nothing. */
export function processClock(pids: readonly number[]): ServerClock {
  const sum = (of: (pid: number) => number): number => pids.reduce((total, pid) => total + of(pid), 0);
  return async () => ({ totalUs: sum(processorUs), localUserUs: sum(userUs) });
}

export function residentMiB(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024;
}

/** Resident memory without file pages, which the kernel reclaims when it needs them. */
export function anonymousMiB(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024;
}

/** Bytes that a process and its ended children have written to storage, including files deleted before writeback. */
export function writtenBytes(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1] ?? 0);
}

/** The disk blocks of all files below `folder`. Files may vanish during the walk. */
export function directoryBytes(folder: string): number {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.reduce(
    (sum, name) => sum + 512 * (statSync(join(folder, name), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  );
}
