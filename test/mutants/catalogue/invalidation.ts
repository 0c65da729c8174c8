import { DAMAGE, LEADERLESS, tracking } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const FRESHNESS = 'replica/routing/freshness';
const SOURCE = 'replica/streams/invalidation/group-source';
const INVALIDATIONS = 'replica/streams/invalidation/invalidations';
const KEY_LOGS = 'replica/routing/forwarding/key-logs';
const ORDERED_FEED = 'replica/groups/ordered/key-feed';
const LEADERLESS_FEED = 'replica/groups/leaderless/key-feed';

const SIMULATED = { rule: 'none', by: ['cached-current', 'cached-in-time', 'cached-own-write'] } as const;

function unit(name: string): Pick<Mutant, 'rule' | 'test'> {
  return { rule: 'none', test: `test/unit/replica/streams/invalidation/${name}.test.ts` };
}

/** Bugs in the sources of client tracking. */
export const INVALIDATION_MUTANTS: readonly Mutant[] = [
  {
    ...SIMULATED,
    plan: tracking([['isolate', { target: 'follower', direction: 'both', durationMs: 9000, silent: true }]], {
      everyMs: 9000,
    }),
    name: 'cut-off-member-keeps-caches',
    title: 'a member without a read barrier reports no gap',
    edits: [edit(FRESHNESS, 'nowMs - this.#provenMs < OUTDATED_MS', 'true')],
  },
  {
    ...SIMULATED,
    plan: tracking([], {}, 1),
    name: 'polled-keys-dropped',
    title: 'only the first key of a poll is reported',
    edits: [edit(SOURCE, 'of changed.keys)', 'of changed.keys.slice(0, 1))')],
  },
  {
    ...SIMULATED,
    plan: tracking([['checkpoint', { target: 'all' }], 'split'], LEADERLESS),
    name: 'split-keeps-sources',
    title: 'the parents of a split remain the only sources',
    edits: [
      edit(
        INVALIDATIONS,
        'const groups = new Map();',
        'const groups = new Map(); if (this.#followed.size > 0) return gaps;',
      ),
    ],
  },
  {
    ...SIMULATED,
    plan: tracking([DAMAGE], { everyMs: 2000 }),
    name: 'repair-keeps-source',
    title: 'a source stays with the feed of a replaced member',
    edits: [edit(INVALIDATIONS, ' && group.feed === feed', '')],
  },
  {
    ...SIMULATED,
    plan: tracking([], LEADERLESS),
    name: 'plain-item-unreported',
    title: 'the write of a plain leaderless item is not reported',
    edits: [
      edit(
        'replica/groups/leaderless/changes',
        'onItem(key, before, stamp) {',
        'onItem(key, before, stamp) { if (!this.#isRecording) return;',
      ),
    ],
  },
  {
    ...SIMULATED,
    mixed: true,
    name: 'removal-unreported',
    title: 'deleted, expired and evicted keys are not reported',
    edits: [edit('kv/history', 'item === null && revision === this.flushed', 'item === null')],
  },
  {
    ...unit('ordered'),
    name: 'semisync-barrier-is-local',
    title: 'a semisync member proves its freshness by a local read',
    edits: [edit(FRESHNESS, "group.read('bounded'", "group.read('follower'")],
  },
  {
    ...unit('ordered'),
    name: 'promotion-is-no-gap',
    title: 'caches outlive a semisync epoch',
    edits: [edit(FRESHNESS, 'return isSameEpoch &&', 'return')],
  },
  {
    ...unit('ordered'),
    name: 'snapshot-is-no-gap',
    title: 'caches outlive a snapshot or a rollback',
    edits: [edit(ORDERED_FEED, 'observer.onGap();', ';')],
  },
  {
    ...unit('ordered'),
    name: 'bypass-is-no-gap',
    title: 'a read from another follower stays cached',
    edits: [edit(SOURCE, ' && !isBypassed', '')],
  },
  {
    ...unit('ordered'),
    name: 'tracked-read-without-floor',
    title: 'a semisync leader shows a value that the tracking follower has replaced',
    edits: [edit('replica/routing/route/group-route', 'this.remote.isObserved', 'false')],
  },
  {
    ...unit('ordered'),
    name: 'unwritten-database-stays-cached',
    title: 'a cut-off replica vouches for an unwritten database',
    edits: [edit(INVALIDATIONS, 'gaps.add(UNWRITTEN);', ';')],
  },
  {
    ...unit('placed'),
    name: 'new-route-is-no-gap',
    title: 'caches outlive a move or a split',
    edits: [edit(INVALIDATIONS, 'this.#onGaps(this.#follow())', 'this.#follow()')],
  },
  {
    ...unit('placed'),
    name: 'failed-poll-is-no-gap',
    title: 'caches outlive a silent holder',
    edits: [edit(SOURCE, 'return isComplete;', 'return true;')],
  },
  {
    ...unit('placed'),
    name: 'outdated-holder-is-no-gap',
    title: 'a holder without a read barrier reports no gap',
    edits: [edit(KEY_LOGS, '!this.#freshness.tick()', 'false')],
  },
  {
    ...unit('placed'),
    name: 'one-holder-polled',
    title: 'a holder that has served a read is not polled',
    edits: [edit(SOURCE, 'this.#holders.has(holder)', 'this.#holders.size > 0')],
  },
  {
    ...unit('leaderless'),
    name: 'sibling-expires-unreported',
    title: 'the deadline of a sibling is not kept',
    edits: [edit('kv/merged/reader', 'versionsOf(plain).map', '[].map')],
  },
  {
    ...unit('leaderless'),
    name: 'generation-expires-unreported',
    title: 'the deadline of a generation is not kept',
    edits: [edit('kv/merged/reader', 'deadlineOf(each)', '0')],
  },
  {
    ...unit('leaderless'),
    name: 'synced-key-unreported',
    title: 'the merged keys of a full sync are not reported',
    edits: [edit('kv/dotted/changed-keys', 'observer.onCommand(merged, null);', '')],
  },
  {
    ...unit('leaderless'),
    name: 'large-sync-is-no-gap',
    title: 'caches outlive a full sync that lists no keys',
    edits: [edit('replica/groups/leaderless/changes', 'this.keys.onGap();', '')],
  },
  {
    ...unit('bounds'),
    name: 'first-poll-is-no-gap',
    title: 'a key log accepts the position of another',
    edits: [edit(KEY_LOGS, 'log !== this.#id || ', '')],
  },
  {
    ...unit('bounds'),
    name: 'dropped-position-is-no-gap',
    title: 'a key log skips the keys that it has dropped',
    edits: [edit(KEY_LOGS, 'isGap: true', 'isGap: log !== this.#id')],
  },
  {
    ...unit('bounds'),
    name: 'deadlines-unbounded',
    title: 'a feed keeps any number of deadlines',
    edits: [edit(LEADERLESS_FEED, 'this.#bytes <= bytesMax', 'true')],
  },
  {
    ...unit('bounds'),
    name: 'step-back-is-no-gap',
    title: 'a key stays cached as expired after the time has stepped back',
    edits: [edit(LEADERLESS_FEED, 'nowMs < this.#latestMs - STEP_BACK_MS', 'false')],
  },
];
