import type { Closing } from './types.js';

/** The number of closing stages of a group: open, closed for writes, and closed for reads as well. */
const STAGES = 3;

/**
 * A split closes a group, and cancelling the split reopens it. Both raise the closing level, which never falls, so a
 * delayed command of an earlier attempt changes nothing (rule P4). `attempt` counts the splits that were cancelled
 * after they had begun to close the group.
 */
export function closingLevel(attempt: number, stage: 0 | Closing): number {
  return STAGES * attempt + stage;
}

export function stageOf(level: number): 0 | Closing {
  return (level % STAGES) as 0 | Closing;
}

/** The level that reopens a group which is closed at `level`. */
export function reopenedLevel(level: number): number {
  return closingLevel(Math.ceil(level / STAGES), 0);
}
