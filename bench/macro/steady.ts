// Rounds for published figures. The contenders take short turns, and each pass deals one turn to every round, so that
// all rounds see the same drift of the machine. A turn is dropped only for a disturbance, never for its result.
//
// 1. In a turn, each contender runs one slice: 0.5 s, or 1.5 s from 100 requests in flight, or 0.33 s for a microbenchmark.
// 2. While a round is disturbed, its most disturbed turn is repeated for all contenders, unless that turn had errors.
// 3. While a spread is 15 % or more, every round gets another turn.
// 4. Steps 2 and 3 end after the seconds of `--steady`. The spread leaves out the machine's drift.

import { DISTURBANCE_MAX, type Disturbance } from '../../src/lab/workload/disturbance.js';
import { mergeLatencies } from '../../src/lab/workload/latency.js';
import type { Metered } from '../../src/lab/workload/meter.js';
import { percentOf, spreadOf } from '../../src/lab/workload/spread.js';
import type { PeerSample } from './peers/contenders.js';
import { inTurn } from './rounds.js';
import { RATE } from './series.js';

/** A published figure has a smaller spread than this. */
export const SPREAD_PERCENT_LIMIT = 15;

/** One short run of one contender. */
export type Slice = Metered<PeerSample>;
/** A slice of each contender. */
type Turn = readonly Slice[];

export interface SteadyPlan {
  readonly rounds: number;
  /** The slices that a round has at least. */
  readonly slices: number;
  /** No repeat and no further pass begins once they have taken this long. */
  readonly extraSeconds: number;
  readonly nowMs?: () => number;
}

export interface SteadyRounds {
  /** By contender: a sample for each round, and all slices of those. */
  readonly measured: readonly { readonly samples: readonly Slice[]; readonly slices: readonly Slice[] }[];
  /** The number of turns that were repeated. */
  readonly repeats: number;
  readonly extraSeconds: number;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function disturbanceIn(slices: readonly Slice[]): Disturbance | null {
  const judged = slices.flatMap(({ cost }) => cost.disturbance ?? []);
  if (judged.length === 0) return null;
  const others = sum(judged.map((each) => each.others ?? 0)) / judged.length;
  const steal = sum(judged.map((each) => each.steal)) / judged.length;
  return { others, steal, isDisturbed: others + steal > DISTURBANCE_MAX };
}

/** Joins slices of equal length into one sample. */
export function pooled(slices: readonly Slice[]): Slice {
  const operations = sum(slices.map((slice) => slice.operations));
  const perOperation = (figure: (slice: Slice) => number | null | undefined): number | null => {
    const totals = slices.map((slice) =>
      slice.operations === 0 ? 0 : slice.operations * (figure(slice) ?? Number.NaN),
    );
    const mean = sum(totals) / operations;
    return Number.isFinite(mean) ? mean : null;
  };
  const logBytes = perOperation((slice) => slice.logBytes);
  return {
    operations,
    operationsPerSecond: sum(slices.map((slice) => slice.operationsPerSecond)) / slices.length,
    failed: sum(slices.map(({ failed = 0 }) => failed)),
    unknown: sum(slices.map(({ unknown = 0 }) => unknown)),
    invalid: slices.flatMap(({ invalid = [] }) => invalid),
    latencies: mergeLatencies(slices.flatMap(({ latencies }) => latencies ?? [])),
    ...(logBytes !== null && { logBytes }),
    cost: {
      serverUs: perOperation(({ cost }) => cost.serverUs),
      generatorUs: perOperation(({ cost }) => cost.generatorUs),
      disturbance: disturbanceIn(slices),
    },
  };
}

const slicesOf = (turns: readonly Turn[], contender: number): Slice[] => turns.flatMap((turn) => turn[contender] ?? []);

/** The most disturbed turn of the disturbed rounds. A turn with errors stays, so that the table reports them. */
function turnToRepeat(rounds: readonly Turn[][]): { readonly round: number; readonly pass: number } | null {
  let [worst, worstShare]: [ReturnType<typeof turnToRepeat>, number] = [null, DISTURBANCE_MAX];
  for (const [round, turns] of rounds.entries()) {
    for (const [pass, turn] of turns.entries()) {
      if (turn.some(({ failed = 0, unknown = 0 }) => failed + unknown > 0)) continue;
      for (const [contender, { cost }] of turn.entries()) {
        const share = (cost.disturbance?.others ?? 0) + (cost.disturbance?.steal ?? 0);
        if (share > worstShare && disturbanceIn(slicesOf(turns, contender))?.isDisturbed === true)
          [worst, worstShare] = [{ round, pass }, share];
      }
    }
  }
  return worst;
}

function isWide({ samples }: SteadyRounds['measured'][number]): boolean {
  const spread = spreadOf(samples.map(RATE));
  return ((spread && percentOf(spread)) ?? 0) >= SPREAD_PERCENT_LIMIT;
}

/** Measures until no round is disturbed and every spread is under the limit, or until the extra time is used up. */
export async function steadyRounds(
  contenders: readonly (() => Promise<Slice>)[],
  { nowMs = () => performance.now(), ...plan }: SteadyPlan,
): Promise<SteadyRounds> {
  const rounds = Array.from({ length: plan.rounds }, (): Turn[] => []);
  const measureTurn = async (round: number, pass: number): Promise<void> => {
    const turn: Slice[] = [];
    for (const [at, run] of inTurn([...contenders.entries()], round + pass)) turn[at] = await run();
    rounds[round]?.splice(pass, 1, turn);
  };
  const addPass = async (): Promise<void> => {
    for (const [round, turns] of rounds.entries()) await measureTurn(round, turns.length);
  };
  for (let pass = 0; pass < plan.slices; pass++) await addPass();
  const startMs = nowMs();
  for (let repeats = 0; ;) {
    const measured = contenders.map((_, at) => ({
      samples: rounds.map((turns) => pooled(slicesOf(turns, at))),
      slices: slicesOf(rounds.flat(), at),
    }));
    const [disturbed, extraSeconds] = [turnToRepeat(rounds), (nowMs() - startMs) / 1000];
    if (extraSeconds >= plan.extraSeconds || (disturbed === null && !measured.some(isWide)))
      return { measured, repeats, extraSeconds };
    if (disturbed === null) await addPass();
    else {
      await measureTurn(disturbed.round, disturbed.pass);
      repeats++;
    }
  }
}

/** The number and the range of single slices, which show the drift that the spread of the rounds leaves out. */
export function slicesCell(slices: readonly Slice[], repeats: number): string {
  const rates = slices.map(({ operationsPerSecond }) => Math.round(operationsPerSecond));
  const range = [Math.min(...rates), Math.max(...rates)].map((rate) => rate.toLocaleString('en')).join('–');
  return `${slices.length}${repeats === 0 ? '' : `+${repeats}`}: ${range}`;
}
