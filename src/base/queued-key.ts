/** The digits of the highest revision, 2^53 - 1. */
export const QUEUED_DIGITS = 16;

/** The key of the queued lease that `revision` creates. The keys of one prefix sort as their revisions do. */
export function queuedKey(prefix: string, revision: number): string {
  return prefix + String(revision).padStart(QUEUED_DIGITS, '0');
}

/** The mark before the revision in the key of a queued lease, which sorts after the random names of other leases. */
export const QUEUED_MARK = '~';
