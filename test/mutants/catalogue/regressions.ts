import type { Mutant } from '../mutant.js';

/** Each mutant reverts the fix that a plan of test/regressions guards. */
export const REGRESSION_MUTANTS: readonly Mutant[] = [];
