let count = 0;

/** Counts the random seeds that this thread's reads and scripts derive, so that two in one millisecond differ. */
export function countSeed(): number {
  return ++count;
}

/** Restarts the count for a simulated world, which must not depend on the worlds that ran before it (rule T1). */
export function resetSeedCount(): void {
  count = 0;
}
