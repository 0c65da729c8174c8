// The method that all comparisons share: a warm-up by count, then rounds in which the contenders take turns.

import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError } from '../../src/base/errors/error.js';
import { meter, meterRun, type Metered, type MeteredRun, type Sample } from '../../src/lab/workload/meter.js';
import type { LoadGenerator } from '../../src/lab/workload/run.js';
import { hasWrites, type Endpoint, type WorkloadSettings } from '../../src/lab/workload/settings.js';
import { WARM_UP_STEP_SECONDS, warmUp } from '../../src/lab/workload/warm-up.js';
import { numberArgument } from '../arguments.js';
import { processClock, serversUs } from './processes.js';
import type { Series } from './series.js';

/** The usage of a program that warms up: the limit of a warm-up, in seconds. */
export const WARM_UP_OPTION = '[--warmup 60]';
/** The usage of a program that also measures each figure in rounds. */
export const ROUND_OPTIONS = `[--rounds 5] [--seconds 3] ${WARM_UP_OPTION}`;

export const ROUNDS = numberArgument('rounds', 5);
export const SECONDS = numberArgument('seconds', 3);
const WARM_UP_LIMIT_SECONDS = numberArgument('warmup', 60);
/** Servers count as quiet once they use at most `usMax` of CPU time within `pollMs`. */
const QUIET = { pollMs: 100, usMax: 30_000, pollsMax: 30 } as const;
const ELECTION = { pollMs: 100, pollsMax: 100 } as const;

/** The processes of a system under load. */
export interface Servers {
  readonly pids: readonly number[];
  /** Absent for a system whose code does not depend on a flush. */
  readonly hasFlushed?: (() => Promise<boolean>) | undefined;
  /** Writes a checkpoint at each replica, for a load that would take minutes to cause one. */
  readonly checkpoint?: (() => Promise<void>) | undefined;
  /** The count of a warm-up, if it is not the usual one. */
  readonly warmUpOperations?: number | undefined;
}

/** One load on one system. */
export interface Contender<T extends Sample> extends Servers {
  readonly name: string;
  readonly run: (seconds: number) => Promise<Metered<T>>;
}

/** Each run has a seed of its own. A repeated sequence would touch fewer keys than the load names. */
let seed = 0;

/** Repeats `resolve` while a keyspace has no leader, so that one election does not end a long program. */
async function afterElection(resolve: () => Promise<readonly Endpoint[]>): Promise<readonly Endpoint[]> {
  for (let poll = 0; ; poll++) {
    try {
      return await resolve();
    } catch (error) {
      if (!isKvorumError(error) || error.code !== 'no_leader' || poll === ELECTION.pollsMax) throw error;
      await sleep(ELECTION.pollMs);
    }
  }
}

/** A load of the generator. The endpoints are resolved for each run, because leaders move. */
export function generated(
  name: string,
  generator: LoadGenerator,
  { hasFlushed, ...servers }: Servers,
  settings: WorkloadSettings,
  endpoints: () => Promise<readonly Endpoint[]>,
): Contender<MeteredRun> {
  const run = async (seconds: number): Promise<MeteredRun> => {
    const load = { ...settings, seconds, warmUpSeconds: 0, seed: ++seed };
    const result = await meterRun(processClock(servers.pids), generator, load, await afterElection(endpoints));
    if (result.errors[0] !== undefined) process.stderr.write(`${name}: ${result.errors[0].example}\n`);
    return result;
  };
  return { ...servers, name, run, hasFlushed: hasWrites(settings.mix) ? hasFlushed : undefined };
}

/** A load of this process: `lanes` loops that each repeat `call`, which counts as `operationsPerCall`. */
export function looped(
  name: string,
  servers: Servers,
  { lanes, operationsPerCall = 1 }: { readonly lanes: number; readonly operationsPerCall?: number },
  call: (lane: number) => Promise<unknown>,
): Contender<Sample> {
  const load = async (seconds: number): Promise<Sample> => {
    const startMs = performance.now();
    let operations = 0;
    const repeat = async (_: unknown, lane: number): Promise<void> => {
      for (; performance.now() - startMs < 1000 * seconds; operations += operationsPerCall) await call(lane);
    };
    await Promise.all(Array.from({ length: lanes }, repeat));
    return { operations, operationsPerSecond: (1000 * operations) / (performance.now() - startMs) };
  };
  return { ...servers, name, run: (seconds) => meter(processClock(servers.pids), () => load(seconds)) };
}

/** Warms up one contender after the other, and returns the names of those that stayed cold. */
export async function warm(contenders: readonly Contender<Sample>[]): Promise<string[]> {
  const cold: string[] = [];
  for (const { checkpoint, hasFlushed, name, pids, run, warmUpOperations: operations } of contenders) {
    if (checkpoint !== undefined) {
      await run(WARM_UP_STEP_SECONDS); // Creates the data of the load.
      await checkpoint();
    }
    const done = await warmUp({ step: run, hasFlushed, operations, limitSeconds: WARM_UP_LIMIT_SECONDS });
    process.stderr.write(
      `  ${name}: warm-up of ${done.operations} in ${done.seconds} s${done.isWarm ? '' : ', COLD'}\n`,
    );
    if (!done.isWarm) cold.push(name);
    await quiet(pids);
  }
  return cold;
}

/** The contenders in the order of a round. It reverses each time, so that a drift of the machine favours none. */
export function inTurn<T>(contenders: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? contenders : contenders.toReversed();
}

/** Measures warm contenders in turns. A short round before is discarded, because each concurrency takes paths of its own. */
export async function alternate<T extends Sample>(
  contenders: readonly Contender<T>[],
  cold: readonly string[],
  seconds = SECONDS,
): Promise<Series<T>[]> {
  const all = contenders.map((contender) => ({ contender, samples: [] as Metered<T>[] }));
  for (let round = -1; round < ROUNDS; round++) {
    for (const { contender, samples } of inTurn(all, round)) {
      const sample = await contender.run(round < 0 ? Math.min(seconds, WARM_UP_STEP_SECONDS) : seconds);
      await quiet(contender.pids);
      if (round >= 0) samples.push(sample);
    }
  }
  return all.map(({ contender: { name }, samples }) => {
    process.stderr.write(`  ${name}: ${samples.map((each) => Math.round(each.operationsPerSecond)).join(' ')}\n`);
    return { name, samples, isCold: cold.includes(name) };
  });
}

/** Waits for the flushes and merges that a run left behind, which would slow the next contender. */
export async function quiet(pids: readonly number[]): Promise<void> {
  for (let poll = 0; poll < QUIET.pollsMax; poll++) {
    const beforeUs = serversUs(pids);
    await sleep(QUIET.pollMs);
    if (serversUs(pids) - beforeUs <= QUIET.usMax) return;
  }
}
