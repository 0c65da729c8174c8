/**
 * The keys of a lock's queue. The holder and each waiter of a lock or an election own one **queued lease**: a key that
 * expires unless its client renews it, such as `lock:{jobs}:~0000000000000042`. The first key of the queue holds the lock.
 * The state machine ends each key in the revision that creates it, so the order of the keys is the order of arrival.
 */

/** The digits of the highest revision, 2^53 - 1. */
export const QUEUED_DIGITS = 16;

/**
 * The key of the queued lease that `revision` creates. The padding makes the keys of one prefix sort as their revisions do.
 * A request carries revision 0 as a placeholder, since only the log decides the revision.
 */
export function queuedKey(prefix: string, revision: number): string {
  return prefix + String(revision).padStart(QUEUED_DIGITS, '0');
}

/** The mark before the revision in the key of a queued lease, which sorts after the random names of other leases. */
export const QUEUED_MARK = '~';
