import { directed, repeated, SLOW_DISKS } from '../directed.js';
import type { Edit, Mutant } from '../mutant.js';

function edit(file: string, find: string, replace: string): Edit {
  return { file: `src/${file}.js`, find, replace };
}

/** Each mutant reverts the fix of a bug that the simulator found. Its plan or its unit test must then fail. */
export const REGRESSION_MUTANTS: readonly Mutant[] = [
  {
    name: 'acknowledged-and-overwritten',
    title: 'a follower acknowledges entries to an older leader after a newer one has overwritten them',
    rule: 'R1',
    test: 'test/unit/engines/raft/follower.test.ts',
    edits: [edit('engines/raft/follower', 'withdrawAcknowledgements(state, entry.index);', '')],
  },
  {
    name: 'batch-on-its-way-while-merged',
    title: 'a batch is applied again when a full sync that contains it was merged during its fsync',
    rule: 'G5',
    test: 'test/unit/replica/groups/leaderless/merging.test.ts',
    edits: [edit('replica/groups/leaderless/member', 'if (covers(this.#kv.vector, batch))', 'if (false)')],
  },
  {
    name: 'expiry-by-clock-of-forwarder',
    title: "a replica that forwards a leaderless write computes its expiry from its own clock, not the cluster's time",
    rule: 'none',
    plan: 'test/regressions/expiry-by-clock-of-forwarder.json',
    by: ['expires'],
    edits: [edit('replica/routing/forwarding/remote-partition', 'options.expiryMs?.(ttlMs) ?? ', '')],
  },
  {
    name: 'failed-sync-then-power',
    title: 'after a failed sync and a restart, the hard state in the page cache counts as durable',
    rule: 'F1',
    plan: 'test/regressions/failed-sync-then-power.json',
    by: ['durable-log-lost'],
    edits: [edit('storage/wal/open-segments', 'rewrite(file, last.provenBytes, last.endBytes);', '')],
  },
  {
    name: 'forward-overtaken',
    title: "a forwarded proposal waits for more than its term's fsync, and the next proposal overtakes it",
    rule: 'none',
    plan: directed(repeated(12, ['transfer', { to: 'follower' }]), {
      ...SLOW_DISKS,
      everyMs: 200,
      clients: 12,
      client: { keys: 30, thinkMeanMs: 20 },
    }),
    by: ['forward-order'],
    edits: [edit('engines/raft/forwards', 'isSent || term > state.persistence.durableTerm', 'isSent')],
  },
  {
    name: 'forged-digest-to-an-empty-replica',
    title: 'a digest with a rejected clock lets a new incarnation begin to write',
    rule: 'G6',
    plan: 'test/regressions/forged-digest-to-an-empty-replica.json',
    by: ['above-what-was-collected'],
    edits: [
      edit('engines/leaderless/digest', 'if (isAdmitted)', 'if (true)'),
      edit('engines/leaderless/start', 'known && row !== null && !syncing', 'known && !syncing'),
    ],
  },
  {
    name: 'founder-opens-after-a-move',
    title: 'a founder that first opens a semisync partition after a move waits for an invitation',
    rule: 'none',
    plan: 'test/regressions/founder-opens-after-a-move.json',
    by: ['convergence'],
    edits: [edit('engines/semisync/state', 'options.isFounder === true', 'false')],
  },
  {
    name: 'full-sync-from-a-dead-member',
    title: 'a full sync waits for a dead member whose link is still open',
    rule: 'G5',
    test: 'test/unit/replica/groups/leaderless/full-sync.test.ts',
    edits: [edit('replica/groups/leaderless/full-sync-receiver', '!this.#options.isAlive(incoming.from)', 'false')],
  },
  {
    name: 'full-sync-from-the-same-one-again',
    title: 'a failed full sync is requested from the same member again',
    rule: 'G5',
    test: 'test/unit/engines/leaderless/full-sync.test.ts',
    edits: [edit('engines/leaderless/full-sync', 'a.syncFailures - b.syncFailures || ', '')],
  },
  {
    name: 'half-without-its-record',
    title: "after a crash, a split's child has a checkpoint that its log does not record",
    rule: 'none',
    test: 'test/unit/storage/disk-storage.test.ts',
    edits: [
      edit(
        'storage/disk-storage',
        'const store = this.#checkpoints.get(group) ?? this.#open(group);',
        'if (this.#checkpoints.has(group)) return this.#checkpoints.get(group); const store = this.#open(group);',
      ),
    ],
  },
  {
    name: 'halves-without-a-late-write',
    title: 'a leaderless member writes the children of a split before all members have replicated their writes',
    rule: 'none',
    test: 'test/unit/replica/control/system/split-children.test.ts',
    edits: [
      edit('replica/control/system/splitter', ' || !holders.every((id) => settled[partition]?.includes(id))', ''),
    ],
  },
  {
    name: 'halves-written-late',
    title: "the member of a split's child starts while its first state is being written",
    rule: 'none',
    test: 'test/unit/replica/control/system/split-children.test.ts',
    edits: [edit('replica/control/system/system-group', 'isNew && !this.#isPreparing()', 'isNew')],
  },
  {
    name: 'keyspace-created-in-bootstrap',
    title: 'a keyspace that is created during the bootstrap records an empty membership',
    rule: 'none',
    plan: 'test/regressions/keyspace-created-in-bootstrap.json',
    by: ['convergence'],
    edits: [
      edit(
        'replica/control/runtime-keyspaces',
        'if (!membership?.voters.length)\n                throw',
        'if (membership === null) throw',
      ),
    ],
  },
  {
    name: 'late-write-after-demotion',
    title: 'a deposed semisync leader looks up an expired write in its truncated log',
    rule: 'none',
    test: 'test/unit/replica/groups/semisync/demotion.test.ts',
    edits: [edit('replica/groups/semisync/member', 'this.#noticeDemotion();', '')],
  },
  {
    name: 'lost-while-on-its-way',
    title: 'a write counts as lost while another member is writing it to its disk',
    rule: 'none',
    test: 'test/unit/engines/leaderless/ensures.test.ts',
    edits: [edit('engines/leaderless/replication-waits', ' && hasReportedAll(state, peer, origin)', '')],
  },
  {
    name: 'merged-and-lost-at-its-sender',
    title: 'digests do not list the origins of a full sync that is merged and not yet durable',
    rule: 'G1',
    test: 'test/unit/engines/leaderless/full-sync.test.ts',
    edits: [
      edit('engines/leaderless/stability', 'positionOf(sync?.received ?? NOTHING, origin) > log.durable', 'false'),
    ],
  },
  {
    name: 'merged-state-passed-on',
    title: 'the state of a full sync is passed on before it is durable',
    rule: 'R9',
    test: 'test/unit/replica/groups/leaderless/merging.test.ts',
    edits: [edit('replica/groups/leaderless/transfers', 'if (this.finishing)', 'if (false)')],
  },
  {
    name: 'partition-watched-beside-an-old-release',
    title: 'beside a replica of release 0.2, the event ids of one partition lack the partition count',
    rule: 'none',
    plan: 'test/regressions/partition-watched-beside-an-old-release.json',
    by: ['true-refusal', 'watch-complete', 'watch-own-keys'],
    edits: [
      edit('replica/streams/watch/keyspace-watch', 'paddedId(marks, this.#lineage.partitions)', 'marks'),
      edit('replica/streams/watch/start', 'named === undefined && mayBeOfParent(id, keyspace, partition)', 'false'),
    ],
  },
  {
    name: 'rebalanced-while-split',
    title: 'a rebalance plans moves for the partitions of a keyspace that is being split',
    rule: 'none',
    test: 'test/unit/replica/control/placement-control.test.ts',
    edits: [
      edit('replica/control/placement-control', 'throw isSplitting(splitting);', ';'),
      edit('replica/control/placement-control', 'throw isSplitting(record);', ';'),
    ],
  },
  {
    name: 'short-chunks-charged-in-full',
    title: 'the rate limit counts every snapshot chunk as a full one, so a lagging member stays behind for seconds',
    rule: 'none',
    plan: 'test/regressions/short-chunks-charged-in-full.json',
    by: ['convergence'],
    edits: [edit('replica/groups/common/chunk-streams', 'charge(bytes)', 'charge(256 * 1024)')],
  },
  {
    name: 'split-before-placement',
    title: 'a keyspace is split before its partitions are placed, and every replica gets all of them',
    rule: 'none',
    plan: 'test/regressions/split-before-placement.json',
    by: ['read-by-member'],
    edits: [
      edit('replica/control/runtime-keyspaces', 'if (config?.placement !== undefined)', 'if (false)'),
      edit('replica/control/runtime-keyspaces', ' || (config.placement !== undefined && before === undefined)', ''),
    ],
  },
  {
    name: 'watched-across-a-split',
    title: 'a simulated watcher stays with the parent group after a split',
    rule: 'none',
    plan: 'test/regressions/watched-across-a-split.json',
    by: ['watch-complete'],
    edits: [
      edit('lab/sim/clients/watching/client', 'function hasGone({ key,', 'function hasGone({ group,'),
      edit('lab/sim/clients/watching/client', 'groupOf(keyspace, key).feed !==', 'group.feed !=='),
    ],
  },
  {
    name: 'wiped-during-first-batch',
    title: 'tombstones are collected while a peer writes the first batch of an unknown origin',
    rule: 'G6',
    test: 'test/unit/engines/leaderless/first-batch.test.ts',
    edits: [edit('engines/leaderless/stability', ' || isWritingUnknown(state, peer)', '')],
  },
  {
    name: 'wiped-one-after-the-other',
    title: 'wiped replicas that the cluster has refused form a second cluster',
    rule: 'M4',
    test: 'test/unit/replica/control/bootstrap.test.ts',
    edits: [edit('replica/control/bootstrap', 'this.#refused ??= text;', ';')],
  },
];
