// Estimates the work of commands before they run. An entry is applied in one piece, so heavy commands must be spread
// over entries when they are batched, before any budget has metered them.

import { ADMISSION_LEVEL } from '../kv/feature-level.js';
import type { CallRequest, Command } from '../kv/types.js';
import { isScript } from './scripts.js';
import { ALL_CALLS } from './table.js';

/** The weight at which a batch is closed: some milliseconds of ordinary calls, or one command of unbounded work. */
export const BATCH_WEIGHT = 1024;

/** The weight of a command by its `work` class. A pass over a whole value of 1 MiB takes up to a millisecond. */
const WEIGHTS = { value: BATCH_WEIGHT / 128, unbounded: BATCH_WEIGHT } as const;
/** The weight of a logged script (feature level 0), which every replica runs for up to 50 ms. */
const LOGGED_SCRIPT_WEIGHT = BATCH_WEIGHT / 16;

/** Estimates a command's work. Operations other than `append` weigh nothing: the batch's bytes bound their work. */
export function weightOf({ calls, operations }: Command): number {
  let weight = 0;
  for (const { op } of operations) if (op === 'append') weight += WEIGHTS.value;
  if (calls !== undefined) for (const call of calls.list) weight += weightOfCall(call, calls.level ?? 0);
  return weight;
}

export function weightOfLight(argumentCount: number): number {
  return 1 + Math.floor(argumentCount / 4);
}

function weightOfCall({ args, name }: CallRequest, level: number): number {
  // The leader ends an entry by the time and memory that its calls have taken. Light calls grow with their arguments.
  if (level >= ADMISSION_LEVEL) return weightOfLight(args.length);
  const spec = ALL_CALLS.get(name);
  if (spec?.work !== undefined) return WEIGHTS[spec.work] + Math.floor(BATCH_WEIGHT * (spec.workShare?.(args) ?? 0));
  // Above level 0, the leader runs scripts and ends each entry by the time that they have taken.
  return level === 0 && isScript(name) ? LOGGED_SCRIPT_WEIGHT : 1;
}
