import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { TICK_US } from '../../src/lab/workload/disturbance.js';
import type { ServerClock } from '../../src/lab/workload/meter.js';

interface ProcessTime {
  readonly pid: number;
  readonly parent: number;
  readonly userUs: number;
  readonly systemUs: number;
  /** The part of `userUs` that ended children took. */
  readonly endedUserUs: number;
}

/** The CPU time of a process, with all its threads and its ended children. */
function timeOf(pid: number): ProcessTime {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ')
    .map(Number);
  const [user = 0, system = 0, endedUserUs = 0, endedSystemUs = 0] = fields
    .slice(11, 15)
    .map((ticks) => ticks * TICK_US);
  return { pid, parent: fields[1] ?? 0, userUs: user + endedUserUs, systemUs: system + endedSystemUs, endedUserUs };
}

/** The running descendants of these processes. */
function descendantsOf(pids: readonly number[]): ProcessTime[] {
  const all = readdirSync('/proc').flatMap((name) => {
    try {
      return /^\d+$/.test(name) ? [timeOf(Number(name))] : [];
    } catch {
      return []; // The process has just ended.
    }
  });
  const below = (pid: number): ProcessTime[] =>
    all.filter(({ parent }) => parent === pid).flatMap((child) => [child, ...below(child.pid)]);
  return pids.flatMap(below);
}

/** The CPU time of servers and their children, such as the one that rewrites Valkey's log. */
export function serversUs(pids: readonly number[]): number {
  return [...pids.map(timeOf), ...descendantsOf(pids)].reduce((sum, time) => sum + time.userUs + time.systemUs, 0);
}

/** User and system CPU time of a process. */
export function processorUs(pid: number): number {
  const time = timeOf(pid);
  return time.userUs + time.systemUs;
}

export function userUs(pid: number): number {
  return timeOf(pid).userUs;
}

/**
 * The clock of servers that this program started. Unlike `INFO`, it works for etcd too, and costs the servers nothing.
 * No process of the benchmark is a disturbance, so the user time includes the contenders that wait for their turn.
 */
export function processClock(pids: readonly number[]): ServerClock {
  return async () => ({
    totalUs: serversUs(pids),
    localUserUs: descendantsOf([process.pid]).reduce((sum, time) => sum + time.userUs, timeOf(process.pid).endedUserUs),
  });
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
