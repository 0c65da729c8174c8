import type { Mutant } from '../mutant.js';

function mutant(
  name: string,
  title: string,
  noticed: { readonly test: string } | { readonly by: readonly string[]; readonly mixed: true },
  ...[file, find, replace]: readonly [string, string, string]
): Mutant {
  return { name, title, rule: 'none', ...noticed, edits: [{ file: `src/${file}.js`, find, replace }] };
}

const CLOSING = { test: 'test/unit/api/resp/closing-client.test.ts' };
const GAPS = { test: 'test/unit/host/subscriber-gaps.test.ts' };

/** Bugs by which a client misses something unawares. */
export const MISSED_MUTANTS: readonly Mutant[] = [
  mutant(
    'subscriber-stays-after-gap',
    'a subscriber that has missed a message stays connected',
    { mixed: true, by: ['pubsub-gap'] },
    'api/resp/subscriber',
    'this.#target.onMissedMessages();',
    '',
  ),
  mutant(
    'crash-loses-no-message',
    "a publishing replica's crash closes no subscriber",
    GAPS,
    'replica/streams/pubsub/gaps',
    'if (hasSentEvents || hasSentMessages)',
    'if (false)',
  ),
  mutant(
    'late-peer-closes-nobody',
    'a subscriber stays connected although a peer has read its subscription late',
    GAPS,
    'replica/streams/pubsub/gaps',
    'if (unacknowledged !== null)',
    'if (false)',
  ),
  mutant(
    'backlog-lapses-unreported',
    'a message leaves the backlog without a trace',
    GAPS,
    'replica/streams/pubsub/backlog',
    'this.#host.recent.onUnlisted(kept.sent);',
    ';',
  ),
  mutant(
    'large-flush-drops-events',
    'the writes around a large flush have no events',
    GAPS,
    'replica/groups/execution/entry-events',
    'feed.firstWithEvents',
    'feed.first',
  ),
  mutant(
    'late-pop-of-closed-client',
    "a closed client's pop begins however long it has waited",
    CLOSING,
    'api/resp/connection',
    'nowMs - this.#wentOnMs > CLOSED_POP_MS',
    'false',
  ),
  mutant(
    'pop-not-withdrawn',
    'a batch is proposed again with the pop of a closed client',
    CLOSING,
    'replica/groups/ordered/ordered-writes',
    'batch.mayBeWithdrawn === true',
    'false',
  ),
  mutant(
    'stall-hides-close',
    'a replica takes a close for recent after it has stood still',
    CLOSING,
    'replica/loop/replica',
    'this.#timer.followsStall',
    'false',
  ),
  mutant(
    'push-answered-before-pop',
    'an awaited push is answered before the blocked client is served',
    { test: 'test/unit/api/resp/awaited-pushes.test.ts' },
    'api/resp/data-commands',
    'if (settled.length > 0)',
    'if (false)',
  ),
  mutant(
    'edit-charged-whole',
    'each edit of a large string is charged its length',
    { test: 'test/unit/commands/large-strings.test.ts' },
    'kv/history',
    'bytes += version.bytes;',
    'bytes += item.end;',
  ),
  mutant(
    'import-ignores-writers',
    'an import does not look whether its source has stood still',
    { test: 'test/conformance/redis-import.test.ts' },
    'transfer/import/redis/redis-source',
    'mustStandStill === true',
    'false',
  ),
];
