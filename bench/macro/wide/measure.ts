// The method of one cell: a warm-up that finds the depth, slices for the cost, and single operations for the stall.

import { median } from '../output.js';
import { ownUs, type Usage, type UsageMeter } from './usage.js';

/** Per operation. */
export interface Cost extends Usage {
  readonly stallMs?: number;
}

/** One row on one system. */
export interface Load {
  /** Runs `depth` operations at once, and repeats that for `ms`. Resolves to the number of operations. */
  run(depth: number, ms: number): Promise<number>;
  /** Runs untimed before each `run`. */
  prepare?(): Promise<void>;
  /** Each `run` has a single operation. */
  readonly isSingle?: boolean;
  /** The CPU time of this process counts too. */
  readonly timesClient?: boolean;
  /** The cheapest request of another client. */
  probe?(): Promise<unknown>;
}

export const DEPTH_MAX = 64;
/** Fewer operations are in flight if they would take more CPU time than this. */
const FLIGHT_US = 100_000;
const DEPTH_STEP = 8;
const SLICES = 3;
const STALL_SAMPLES = { min: 3, max: 5 } as const;
/** The shares of a cell's time. */
const SHARE = { warmUp: 0.4, slices: 0.6, stall: 0.1 } as const;

export function perOperation({ cpuUs, readBytes, writtenBytes }: Usage, operations: number): Usage {
  return { cpuUs: cpuUs / operations, readBytes: readBytes / operations, writtenBytes: writtenBytes / operations };
}

/** Runs `lanes` loops that each call `step` at least once, and until `ms` have passed. Resolves to the number of calls. */
export async function repeat(lanes: number, ms: number, step: (lane: number) => Promise<unknown>): Promise<number> {
  const endMs = performance.now() + ms;
  let calls = 0;
  const loop = async (_: unknown, lane: number): Promise<void> => {
    do {
      await step(lane);
      calls++;
    } while (performance.now() < endMs);
  };
  // No loop may be left running when one fails.
  for (const result of await Promise.allSettled(Array.from({ length: lanes }, loop)))
    if (result.status === 'rejected') throw result.reason;
  return calls;
}

async function prepare(meter: UsageMeter, load: Load): Promise<void> {
  if (load.prepare === undefined) return;
  await load.prepare();
  await meter.rest();
}

async function slice(meter: UsageMeter, load: Load, depth: number, ms: number): Promise<Usage> {
  await prepare(meter, load);
  let operations = 0;
  let clientUs = 0;
  const usage = await meter.during(async () => {
    const beforeUs = ownUs();
    operations = await load.run(depth, load.isSingle === true ? 0 : ms);
    if (load.timesClient === true) clientUs = ownUs() - beforeUs;
  });
  return perOperation({ ...usage, cpuUs: usage.cpuUs + clientUs }, operations);
}

/** The longest wait of another client during one operation. */
async function stallMs(meter: UsageMeter, load: Load): Promise<number> {
  await prepare(meter, load);
  const state = { isRunning: true, longestMs: 0 };
  const probe = async (): Promise<void> => {
    while (state.isRunning) {
      const startMs = performance.now();
      await load.probe?.();
      state.longestMs = Math.max(state.longestMs, performance.now() - startMs);
    }
  };
  await Promise.all([load.run(1, 0).finally(() => (state.isRunning = false)), probe()]);
  return state.longestMs;
}

/** Runs the warm-up of a cell that takes `ms`. Resolves to the number of operations that may be in flight. */
export async function warmUp(meter: UsageMeter, load: Load, ms: number): Promise<number> {
  let depth = 1;
  for (let step = 1; load.isSingle !== true && step < DEPTH_MAX; step *= DEPTH_STEP) {
    const { cpuUs } = await slice(meter, load, depth, 0);
    depth = Math.max(1, Math.min(step * DEPTH_STEP, Math.floor(FLIGHT_US / cpuUs)));
  }
  const warm = await slice(meter, load, depth, SHARE.warmUp * ms);
  return load.isSingle === true ? 1 : Math.max(1, Math.min(DEPTH_MAX, Math.floor(FLIGHT_US / warm.cpuUs)));
}

/** Takes about `ms`, unless single operations are slow. Each figure is a median. */
export async function measure(meter: UsageMeter, load: Load, ms: number): Promise<Cost> {
  const depth = await warmUp(meter, load, ms);
  const slices: Usage[] = [];
  while (slices.length < SLICES) slices.push(await slice(meter, load, depth, (SHARE.slices * ms) / SLICES));
  const middle = (field: keyof Usage): number => median(slices.map((usage) => usage[field]));
  const cost = { cpuUs: middle('cpuUs'), readBytes: middle('readBytes'), writtenBytes: middle('writtenBytes') };
  if (load.probe === undefined) return cost;
  const stalls: number[] = [];
  const endMs = performance.now() + SHARE.stall * ms;
  while (stalls.length < (performance.now() < endMs ? STALL_SAMPLES.max : STALL_SAMPLES.min))
    stalls.push(await stallMs(meter, load));
  return { ...cost, stallMs: median(stalls) };
}
