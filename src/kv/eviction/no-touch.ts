/** Lookups reach a state through readers, transactions and projections. All are synchronous, so one flag serves them. */
let isSuspended = false;

/** Runs `look` so that its lookups do not count as uses of their keys. Writes always count. */
export function withoutUses<T>(look: () => T): T {
  const before = isSuspended;
  isSuspended = true;
  try {
    return look();
  } finally {
    isSuspended = before;
  }
}

export function countsUses(): boolean {
  return !isSuspended;
}
