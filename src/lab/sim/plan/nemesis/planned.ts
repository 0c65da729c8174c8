import { nemesis, PLANNED_OPERATIONS, type Nemesis } from './stage.js';

/** The only action of calm worlds: one piece of an operator's planned work. */
export const PLANNED: Nemesis = nemesis(
  'planned',
  [],
  { operation: PLANNED_OPERATIONS, target: ['leader', 'any'], waitMs: [0, 0, 200, 200, 1500] },
  (stage, order, prng) => stage.planned?.begin(order, prng),
);
