import type { Mutant } from '../mutant.js';

/** Bugs in rolling upgrades between protocol versions and feature levels. */
export const UPGRADE_MUTANTS: readonly Mutant[] = [];
