import { readFileSync } from 'node:fs';
import { disturbanceOf, parseMachineTime, type Disturbance, type MachineTime } from './disturbance.js';
import type { WorkloadResult } from './merge.js';
import type { LoadGenerator, RunHooks } from './run.js';
import type { Endpoint, WorkloadSettings } from './settings.js';
import { spreadOf, type Spread } from './spread.js';

/** The CPU time of the servers under load since they started. */
export interface ServerTime {
  readonly totalUs: number;
  /** The user time of those servers that run on this machine. */
  readonly localUserUs: number;
}

/** Reads the servers' CPU time; resolves to null if it is not available. */
export type ServerClock = () => Promise<ServerTime | null>;

/** The CPU time per operation in a measured interval, and the disturbance by other processes. */
export interface Cost {
  /** The CPU time of all servers per operation; null if unknown. */
  readonly serverUs: number | null;
  /** The CPU time of this process per operation; null if no operation succeeded. */
  readonly generatorUs: number | null;
  /** Null for a very short interval, and on systems other than Linux. */
  readonly disturbance: Disturbance | null;
}

/** The result of one interval of any load. */
export interface Sample {
  readonly operations: number;
  readonly operationsPerSecond: number;
}

export type Metered<T extends Sample> = T & { readonly cost: Cost };

/** A generator's run with its cost, and the spread of the rates of its seconds. */
export type MeteredRun = Metered<WorkloadResult> & { readonly spread: Spread | null };

export interface Reading {
  readonly servers: ServerTime | null;
  readonly own: NodeJS.CpuUsage;
  readonly machine: MachineTime | null;
}

export function readMachineTime(): MachineTime | null {
  try {
    return parseMachineTime(readFileSync('/proc/stat', 'utf8'));
  } catch {
    return null;
  }
}

async function read(clock: ServerClock): Promise<Reading> {
  return { servers: await clock(), own: process.cpuUsage(), machine: readMachineTime() };
}

export function costBetween(before: Reading, after: Reading, operations: number): Cost {
  const perOperation = (us: number): number | null => (operations === 0 ? null : Number((us / operations).toFixed(2)));
  const [from, to] = [before.servers, after.servers];
  // A server that restarted counts from zero again.
  const isKnown = from !== null && to !== null && to.totalUs >= from.totalUs;
  const ownUserUs = after.own.user - before.own.user;
  const userUs = isKnown ? ownUserUs + to.localUserUs - from.localUserUs : null;
  return {
    serverUs: isKnown ? perOperation(to.totalUs - from.totalUs) : null,
    generatorUs: perOperation(ownUserUs + after.own.system - before.own.system),
    disturbance: before.machine && after.machine && disturbanceOf(before.machine, after.machine, userUs),
  };
}

/** Runs `load` and adds its cost. A load with an unmeasured beginning calls `restart` where its measurement begins. */
export async function meter<T extends Sample>(
  clock: ServerClock,
  load: (restart: () => void) => Promise<T>,
): Promise<Metered<T>> {
  let before = read(clock);
  await before;
  const sample = await load(() => void (before = read(clock)));
  return { ...sample, cost: costBetween(await before, await read(clock), sample.operations) };
}

/** Runs the generator once, and meters the interval that it measures. */
export function meterRun(
  clock: ServerClock,
  generator: LoadGenerator,
  settings: WorkloadSettings,
  endpoints: readonly Endpoint[],
  hooks: Omit<RunHooks, 'onBegin'> = {},
): Promise<MeteredRun> {
  return meter(clock, async (onBegin) => {
    const rates: number[] = [];
    const result = await generator.run(settings, endpoints, {
      ...hooks,
      onBegin,
      onSecond: (second) => {
        rates.push(Math.round((1000 * second.operations) / second.lengthMs));
        hooks.onSecond?.(second);
      },
    });
    return { ...result, spread: spreadOf(rates) };
  });
}
