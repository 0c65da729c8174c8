// Estimates the work of commands before they run. An entry is applied in one piece, so many calls must be spread over
// entries when they are batched. The leader ends an entry by the time and memory that heavier calls have taken.

import type { Command } from '../kv/types.js';

/** The weight at which a batch is closed: some milliseconds of light calls. */
export const BATCH_WEIGHT = 1024;

/** Estimates a command's work. Operations weigh nothing: the batch's bytes bound their work. */
export function weightOf({ calls }: Command): number {
  let weight = 0;
  if (calls !== undefined) for (const { args } of calls.list) weight += weightOfLight(args.length);
  return weight;
}

export function weightOfLight(argumentCount: number): number {
  return 1 + Math.floor(argumentCount / 4);
}
