import { assertDefined } from '../../../src/base/assert.js';
import { HEALED_LINKS } from '../../../src/lab/sim/plan/healed.js';
import { HOUR_MS } from '../../../src/lab/sim/plan/nemesis/mixed.js';
import type { ArchivePlan, Plan } from '../../../src/lab/sim/plan/plan.js';
import { directed, LEADERLESS, repeated, type Action } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

/** A small archived cluster, to which two sessions write. */
function archived(actions: readonly Action[], archive: ArchivePlan, clocksAheadMs: readonly number[] = []): Plan {
  const clients = [1, 2].map((seed) => ({ kind: 'session' as const, seed, fromMs: 0, thinkMeanMs: 30 }));
  const mixed = { isCreated: true, partitions: 1, clocksAheadMs, clients, archive };
  return directed(actions, { expected: 0, clients: 0, mixed });
}

const HANDOVER: Action = ['transfer', { to: 'anybody' }];
const HANDOVERS = archived(repeated(2, HANDOVER), { seed: 7, archivers: 1, keepMs: 1500 });

/** With this seed, the archiver that has the claim is cut off from the cluster for longer than the claim lasts. */
const DEPOSED = archived([HANDOVER], { seed: 622, archivers: 2, keepMs: 1500 });

const POWER: Action = ['power', { target: 'all', loss: 'unsynced', restartMs: 20 }];
const KEEPING: ArchivePlan = { seed: 7, archivers: 1, keepMs: 600_000 };

/** A keyspace is created again while only two replicas run, which go by the clock that is an hour behind. */
const BEHIND = archived(
  [
    ...repeated(3, HANDOVER),
    ['lose-right-clock', { replica: 1, restartMs: 4000 }],
    POWER,
    ['recreate', { absentMs: 0 }],
    HANDOVER,
  ],
  KEEPING,
  [-HOUR_MS, 0, 0],
);

/** Sessions write to a leaderless keyspace whose replicas are far apart. */
const DELTAS: Plan = {
  ...archived([], KEEPING),
  engine: 'lww',
  leaderless: assertDefined(LEADERLESS.leaderless, 'the setting has no leader'),
  network: { ...HEALED_LINKS, delayMinMs: 20, delayMeanMs: 10 },
  safetyMs: 2500,
};

/** A client moves keys between databases. */
const MOVING = directed(repeated(3, HANDOVER), {
  expected: 0,
  clients: 0,
  mixed: {
    isCreated: false,
    partitions: 1,
    clocksAheadMs: [],
    clients: [{ kind: 'databases', seed: 1, fromMs: 0, thinkMeanMs: 60 }],
    archive: KEEPING,
  },
});

const LEADERLESS_TEST = 'test/unit/transfer/archive/leaderless.test.ts';
const CONTINUITY = 'test/unit/transfer/archive/continuity.test.ts';

export const ARCHIVE_MUTANTS: readonly Mutant[] = [
  {
    name: 'replay-one-batch-too-far',
    title: 'a restore applies the first batch after its time',
    rule: 'none',
    plan: HANDOVERS,
    by: ['restore-not-later'],
    edits: [
      edit(
        'transfer/archive/replay',
        'of batchesOf(block)) {',
        'of batchesOf(block)) { if (timeMs > atMs) partition.apply(payload);',
      ),
    ],
  },
  {
    name: 'chain-complete-too-long',
    title: 'a chain counts as complete for some time after its last read',
    rule: 'none',
    plan: HANDOVERS,
    by: ['restore-complete'],
    edits: [edit('transfer/archive/timeline', 'Math.floor(page.completeMs)', 'Math.floor(page.completeMs) + 100')],
  },
  {
    name: 'needed-chain-expires',
    title: 'a chain expires when its snapshot is older than the window, although its log reaches into it',
    rule: 'none',
    plan: HANDOVERS,
    by: ['archive-keeps', 'archive-without-gap'],
    edits: [edit('transfer/archive/retention', '(record.toMs < startMs ||', '(record.fromMs < startMs ||')],
  },
  {
    name: 'archive-checksum-ignored',
    title: 'an object of an archive is read without a check of its checksum',
    rule: 'none',
    plan: HANDOVERS,
    by: ['damage-named', 'archive-restorable', 'restore-committed'],
    edits: [edit('transfer/archive/objects', '!isIntact(name, object) || ', '')],
  },
  {
    name: 'deposed-archiver-writes',
    title: 'an archiver that is cut off from the cluster writes and deletes beside its successor',
    rule: 'none',
    plan: DEPOSED,
    by: ['archive-keeps', 'archive-restorable'],
    edits: [edit('transfer/archive/archiver', 'clock.monotonicMs() - claimedMs < CLAIM_MS', 'true')],
  },
  {
    name: 'complete-by-own-clock',
    title: 'a replica that has just started states by its own clock up to when a page of its log is complete',
    rule: 'none',
    test: 'test/unit/api/archive-source.test.ts',
    edits: [edit('api/archive-source', 'Math.min(askedMs, router.nowMs())', 'askedMs')],
  },
  {
    name: 'snapshot-serves-the-past',
    title: 'a new chain begins at the time of a replica whose clock is behind',
    rule: 'none',
    plan: BEHIND,
    by: ['restore-not-later', 'restore-complete'],
    edits: [edit('transfer/archive/chains', 'this.#add(id, page, passedMs)', 'this.#add(id, page, 0)')],
  },
  {
    name: 'unseen-keyspace-ignored',
    title: 'a keyspace that was created and dropped while no archiver ran is left out of a restore without an error',
    rule: 'none',
    test: CONTINUITY,
    edits: [edit('transfer/archive/catalog', 'for (const keyspace of unseen)', 'for (const keyspace of [])')],
  },
  {
    name: 'log-tail-forgotten',
    title: 'a replica forgets the last entries of a group that is split or dropped',
    rule: 'none',
    test: CONTINUITY,
    edits: [edit('replica/control/metadata/system-group', 'this.#keepTail(member, closing.length);', '')],
  },
  {
    name: 'first-writes-untimed',
    title: 'the first writes to a new keyspace of an archived cluster have no timestamps',
    rule: 'none',
    test: CONTINUITY,
    edits: [edit('replica/groups/ordered/ordered-writes', 'time.isWanted', 'time.isUsed')],
  },
  {
    name: 'batch-added-to-complete-time',
    title: 'a batch that commits late is dated at a time for which its chain was complete',
    rule: 'none',
    test: 'test/unit/transfer/archive/timeline.test.ts',
    edits: [edit('transfer/archive/timeline', 'chain.toMs + 1, lastMs', 'lastMs')],
  },
  {
    name: 'fast-timestamp-trusted',
    title: 'the writes of a group whose time is far ahead are dated to the end of an outage of the archiver',
    rule: 'none',
    test: 'test/unit/transfer/archive/timeline.test.ts',
    edits: [edit('transfer/archive/timeline', 'Math.max(stampMs, page.groupMs)', 'stampMs')],
  },
  {
    name: 'deltas-without-peers',
    title: 'a leaderless member calls its page complete without the writes that its live peers have acknowledged',
    rule: 'none',
    plan: DELTAS,
    by: ['restore-complete'],
    edits: [
      edit('replica/groups/leaderless/delta-reader', 'readAfterAlive(sinceMs,', 'readAfterAlive(-Infinity,'),
      edit('replica/groups/leaderless/delta-reader', 'Math.min(askedMs, bounded.freshness.sinceMs(heard))', 'askedMs'),
      edit('transfer/archive/unheard', 'page.unheard.length > 0', 'false'),
    ],
  },
  {
    name: 'deltas-by-counter',
    title: 'the batches of different origins are archived by their Lamport counters, so that some are dated late',
    rule: 'none',
    test: LEADERLESS_TEST,
    edits: [edit('replica/groups/leaderless/delta-order', 'one.wallMs - other.wallMs || ', '')],
  },
  {
    name: 'deltas-dated-early',
    title: 'the batches of a leaderless page are dated at the previous read',
    rule: 'none',
    plan: DELTAS,
    by: ['restore-not-later'],
    edits: [edit('replica/groups/leaderless/delta-order', 'timeMs: wallMs', 'timeMs: 2')],
  },
  {
    name: 'deltas-not-flushed',
    title: 'a restore of a leaderless partition copies its snapshot without the replayed batches',
    rule: 'none',
    plan: DELTAS,
    by: ['restore-committed'],
    edits: [edit('transfer/archive/leaderless-replay', 'await this.flush();', '')],
  },
  {
    name: 'unheard-members-unread',
    title: 'the archiver reads only one side of a network partition, although it reaches both',
    rule: 'none',
    test: LEADERLESS_TEST,
    edits: [edit('transfer/archive/unheard', 'page.unheard.length > 0', 'false')],
  },
  {
    name: 'delivered-key-stays-in-source',
    title: 'a restore keeps a key in its source although the destination is replayed past its arrival',
    rule: 'none',
    plan: MOVING,
    by: ['restore-moved-once'],
    edits: [edit('transfer/archive/moves', 'departures > arrivals.length', 'false')],
  },
  {
    name: 'key-in-transit-left-out',
    title: 'a restore leaves out a key that has left its source and not reached its destination',
    rule: 'none',
    plan: MOVING,
    by: ['restore-moved-once'],
    edits: [edit('transfer/archive/moves', 'departures < arrivals.length', 'false')],
  },
  {
    name: 'retention-taken-for-damage',
    title: 'a reader reports the segments that retention has deleted since its listing as missing',
    rule: 'none',
    test: 'test/unit/transfer/archive/verify.test.ts',
    edits: [edit('transfer/archive/segments', 'before.has(name) && !after.has(name)', 'false')],
  },
];
