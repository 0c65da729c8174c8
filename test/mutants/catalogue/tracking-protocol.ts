import { tracking } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const UNIT = { rule: 'none', test: 'test/unit/api/resp/tracking.test.ts' } as const;

/** Bugs in the order, bounds and rights of client tracking. */
export const TRACKING_PROTOCOL_MUTANTS: readonly Mutant[] = [
  {
    ...UNIT,
    name: 'delayed-reply-misses-change',
    title: 'a key that changes before its reply is written stays cached',
    edits: [edit('api/resp/tracking/tracked-request', '!isCurrent && recent', 'false && recent')],
  },
  {
    ...UNIT,
    name: 'delayed-reply-misses-flush',
    title: 'a key that is flushed before its reply is written stays cached',
    edits: [edit('api/resp/tracking/tracked-request', '= hasGap ||', '=')],
  },
  {
    rule: 'none',
    by: ['cached-own-write'],
    plan: tracking([['checkpoint', { target: 'all' }]], { everyMs: 2000 }, 1),
    name: 'own-write-awaits-its-poll',
    title: 'a client reads its own write to a remote partition stale from its cache',
    edits: [edit('api/resp/tracking/tracked-request', 'this.#changed?.invalidate(tracker, isError);', '')],
  },
  {
    ...UNIT,
    name: 'extra-invalidation-ends-tracking',
    title: 'a value that is stored after an extra invalidation stays stale',
    edits: [edit('api/resp/tracking/tracker', 'STORING_TICKS = 2', 'STORING_TICKS = -1')],
  },
  {
    ...UNIT,
    name: 'noloop-owns-idle-call',
    title: 'a call that changes nothing hides the foreign write before it',
    edits: [edit('api/resp/tracking/tracked-request', 'footprint?.hasWritten === true &&', 'footprint !== null &&')],
  },
  {
    ...UNIT,
    name: 'noloop-owns-idle-operation',
    title: 'a deletion of a missing key hides the foreign write before it',
    edits: [
      edit(
        'api/resp/tracking/tracked-request',
        'if (operation.revision > 0)',
        'this.#addStamp(key, revision, dot); if (operation.revision > 0)',
      ),
    ],
  },
  {
    ...UNIT,
    name: 'source-counts-as-overwritten',
    title: 'under NOLOOP, a key that a request writes, reads and copies is not tracked',
    edits: [edit('commands/footprint', '!wasChanged || keys.length === 1', 'true')],
  },
  {
    ...UNIT,
    name: 'tracking-table-unbounded',
    title: 'the table of tracked keys outgrows its bytes',
    edits: [edit('api/resp/tracking/tracking', 'table.bytes > limits.trackingBytes ||', '')],
  },
  {
    ...UNIT,
    name: 'closed-client-tracks',
    title: 'a closed connection keeps its prefixes',
    edits: [edit('api/resp/tracking/tracking', 'client.closed ||', '')],
  },
  {
    ...UNIT,
    name: 'invalidations-pile-up',
    title: 'a client that reads no invalidations stays connected',
    edits: [edit('api/resp/connection', 'this.#pushLimit.messageBytes += bytes.length;', '')],
  },
  {
    ...UNIT,
    name: 'reply-counts-as-messages',
    title: 'an invalidation behind a large reply closes the connection',
    edits: [
      edit('api/resp/connection', 'Math.min(replies.unsentBytes, this.#pushLimit.messageBytes)', 'replies.unsentBytes'),
    ],
  },
  {
    ...UNIT,
    name: 'broadcast-ignores-rights',
    title: 'BCAST names keys that the user may not read',
    edits: [edit('api/resp/tracking/tracker', 'mayRead(this.#client, change) &&', '')],
  },
  {
    ...UNIT,
    name: 'table-ignores-rights',
    title: 'a tracked name reveals changes in a forbidden database',
    edits: [edit('api/resp/tracking/tracker', 'if (!mayRead(this.#client, change))', 'if (false)')],
  },
  {
    ...UNIT,
    name: 'pending-read-ignores-database',
    title: 'a blocked read reveals changes in a forbidden database',
    edits: [edit('api/resp/tracking/recent-changes', 'keyHash(keyspace, this.#seed)', '0')],
  },
  {
    ...UNIT,
    name: 'redirect-ignores-rights',
    title: 'the target of a redirection learns keys that it may not read',
    edits: [edit('api/resp/tracking/tracker', 'mayLearn ? keys : null', 'keys')],
  },
  {
    ...UNIT,
    name: 'redirect-to-any-user',
    title: "a user redirects to another user's connection",
    edits: [edit('api/resp/commands/tracking', 'shareName(target) === shareName(client)', 'true')],
  },
  {
    ...UNIT,
    name: 'revoked-keys-stay-cached',
    title: 'a client keeps keys of whose changes it is no longer told',
    edits: [edit('api/resp/tracking/tracker', '!isDeepStrictEqual(before.selectors, this.#rights.selectors)', 'false')],
  },
  {
    ...UNIT,
    name: 'revoked-reply-stays-cached',
    title: 'a client keeps a reply that follows a revocation',
    edits: [edit('api/resp/tracking/tracker', 'isRevoked = !mayRead(this.#client, named)', 'isRevoked = false')],
  },
  {
    ...UNIT,
    name: 'gap-names-no-keys',
    title: 'a gap is a null, which leaves stale values in node-redis 5',
    edits: [edit('api/resp/tracking/tracker', '#emptyCache(!isFlush)', '#emptyCache(false)')],
  },
];
