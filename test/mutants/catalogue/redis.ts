import type { Mutant } from '../mutant.js';

/** Bugs in connections to the Redis port. */
export const REDIS_MUTANTS: readonly Mutant[] = [];
