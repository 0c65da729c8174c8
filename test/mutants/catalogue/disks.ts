import type { Mutant } from '../mutant.js';

/** Bugs in the handling of full disks and write stalls. */
export const DISK_MUTANTS: readonly Mutant[] = [];
