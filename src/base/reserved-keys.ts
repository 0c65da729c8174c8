/** Begins the private keys of a MOVE in progress. Replicas act on them, so no grant on a prefix may write them. */
export const MOVE_PREFIX = 'kvorum:move:';
/** The prefix of the keys under which collections are loaded in chunks (commands/chunks.ts). */
export const STAGING_PREFIX = 'kvorum:loading:';
/** The prefix of the markers of `import --follow`, which hold its offsets. Each followed partition has one. */
export const FOLLOW_PREFIX = `${STAGING_PREFIX}follow`;
