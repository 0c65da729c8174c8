/** Begins the private keys of a MOVE in progress. Replicas act on them, so no grant on a prefix may write them. */
export const MOVE_PREFIX = 'kvorum:move:';
/** The prefix of the keys under which collections are loaded in chunks (commands/chunks.ts). */
export const STAGING_PREFIX = 'kvorum:loading:';
/** The prefix of the markers of `import --follow`, which hold its offsets. Each followed partition has one. */
export const FOLLOW_PREFIX = `${STAGING_PREFIX}follow`;

const LOCK_KEY = /(?:lock|election):\{[^{}]+\}:[\w-]{12}$/;
/** An application's key, such as `block:{7}:transactions`: the kind ends a word, and the id is a word or hexadecimal. */
const SIMILAR_KEY = /\b(?:block|clock|selection):\{[^{}]+\}:(?:[a-z_]+|[\da-f]+)$/;

/** Whether a key belongs to a lock or an election (client/lock.ts): any `keyPrefix`, the kind, the name and a random id. */
export function isLockKey(key: string): boolean {
  return LOCK_KEY.test(key) && !SIMILAR_KEY.test(key);
}
