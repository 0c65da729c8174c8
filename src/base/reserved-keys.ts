/** Begins the private keys of a MOVE in progress. Replicas act on them, so no grant on a prefix may write them. */
export const MOVE_PREFIX = 'kvorum:move:';
