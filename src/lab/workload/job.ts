import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import type { MessagePort } from 'node:worker_threads';
import { systemClock } from '../../base/clock.js';
import { toKvorumError } from '../../base/errors/error.js';
import type { ErrorCode } from '../../base/errors/catalogue.js';
import { createPrng } from '../../base/prng.js';
import { systemScheduler } from '../../base/scheduler.js';
import { loadDriver } from './drivers.js';
import { Generator, type GeneratorOptions, type GeneratorResult } from './generator.js';
import { KeyCounter } from './keys/counter.js';
import type { LaneFactory } from './lane.js';
import type { Counts, SecondReport } from './recorder.js';
import { shareOf, type Endpoint, type WorkloadSettings } from './settings.js';
import { LoadSource, MixSource } from './source.js';
import { SleeperWaker, type Waker } from './waker.js';

/** The input of a worker thread. All fields are structured-cloneable. */
export interface GeneratorJob {
  readonly phase: 'load' | 'run';
  readonly settings: WorkloadSettings;
  readonly endpoints: readonly Endpoint[];
  readonly thread: number;
  readonly counter: SharedArrayBuffer;
  /** The port on which the thread sends `begin` and its SecondReports, and receives `stop`. */
  readonly port: MessagePort;
}

/** How busy the generator's own thread was during the measurement. */
export interface ThreadLoad {
  /** Event loop utilisation. Near 1, the generator is the bottleneck. */
  readonly busy: number;
  /** The p99 event loop delay; null if the run was too short to measure it. */
  readonly delayP99Ms: number | null;
}

export interface ThreadResult extends GeneratorResult, Counts, ThreadLoad {}

/** A thread's result or error. Errors travel as plain objects, because structured cloning drops their code. */
export type ThreadOutcome =
  | { readonly result: ThreadResult }
  | { readonly error: { readonly code: ErrorCode; readonly message: string; readonly stack: string | undefined } };

/** Sampling interval of the event loop delay. */
const RESOLUTION_MS = 10;
/** Minimum number of delay samples. With fewer, the p99 would be the maximum. */
const DELAYS_MIN = 150;
/** Requests that a connection keeps in flight while keys are loaded. */
const LOAD_PIPELINE = 32;

/** A no-op waker for the closed loop, which is driven by responses. */
const NEVER: Waker = { wake: () => undefined, cancel: () => undefined };

/** The entry point of a worker thread (run.ts). It runs one phase and owns its connections. */
export async function runGenerator(job: GeneratorJob): Promise<ThreadOutcome> {
  try {
    return { result: await generate(job) };
  } catch (error) {
    const { code, message, stack } = toKvorumError(error);
    return { error: { code, message, stack } };
  } finally {
    job.port.close();
  }
}

async function generate(job: GeneratorJob): Promise<ThreadResult> {
  const { port } = job;
  using waker = job.settings.rate === null ? null : new SleeperWaker();
  const meter = new LoadMeter();
  const generator = new Generator({
    ...(await optionsOf(job)),
    clock: systemClock,
    scheduler: systemScheduler,
    waker: waker ?? NEVER,
    onBegin: () => {
      meter.begin();
      port.postMessage('begin');
    },
    onEnd: () => meter.end(),
    onSecond: (second: SecondReport) => port.postMessage(second),
  });
  port.on('message', () => generator.stop());
  const result = await generator.run();
  return { ...result, ...generator.recorder.counts(), ...meter.load };
}

type Varying = Pick<
  GeneratorOptions,
  'lanes' | 'source' | 'rate' | 'phase' | 'warmUpMs' | 'durationMs' | 'operations' | 'timeoutMs'
>;

async function optionsOf({ counter, endpoints, phase, settings: given, thread }: GeneratorJob): Promise<Varying> {
  const loading = phase === 'load';
  const settings = loading ? { ...given, pipeline: Math.max(given.pipeline, LOAD_PIPELINE) } : given;
  const { clients, keys, operations, rate, seconds, seed, threads, timeoutMs, warmUpSeconds } = settings;
  const prng = createPrng(seed).fork(`${phase} ${thread}`);
  const laneFactories = await loadDriver({ settings, endpoints, prng });
  const lanes: LaneFactory[] = [];
  for (let lane = thread; lane < clients; lane += threads) lanes.push(laneFactories(lane));
  if (loading) {
    const source = new LoadSource(keys, thread, threads);
    const endless = { rate: null, phase: 0, warmUpMs: 0, durationMs: Infinity, operations: Infinity };
    return { lanes, source, ...endless, timeoutMs };
  }
  return {
    lanes,
    source: new MixSource(settings, prng, new KeyCounter(counter), thread),
    rate: rate === null ? null : rate / threads,
    phase: thread / threads,
    warmUpMs: warmUpSeconds * 1000,
    durationMs: seconds === null ? Infinity : seconds * 1000,
    operations: operations === null ? Infinity : shareOf(operations, thread, threads),
    timeoutMs,
  };
}

/** Measures event loop utilisation and delay during the measurement. */
class LoadMeter {
  readonly #delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  #before = performance.eventLoopUtilization();
  load: ThreadLoad = { busy: 0, delayP99Ms: 0 };

  begin(): void {
    this.#before = performance.eventLoopUtilization();
    this.#delays.enable();
  }

  end(): void {
    const { utilization } = performance.eventLoopUtilization(this.#before);
    this.#delays.disable();
    const enough = this.#delays.count >= DELAYS_MIN;
    const delayP99Ms = enough ? Math.max(0, this.#delays.percentile(99) / 1e6 - RESOLUTION_MS) : null;
    this.load = { busy: utilization, delayP99Ms };
  }
}
