import type { Closing } from './types.js';

/** Open, closed for writes, closed for reads as well. */
const STAGES = 3;

/**
 * A split closes a group, and its cancellation reopens it. Both raise one number, the closing level, which never falls: a delayed command of an
 * earlier attempt therefore changes nothing (rule P4). `attempt`: how many splits of the group were cancelled after they had begun to close it.
 */
export function closingLevel(attempt: number, stage: 0 | Closing): number {
  return STAGES * attempt + stage;
}

export function stageOf(level: number): 0 | Closing {
  return (level % STAGES) as 0 | Closing;
}
