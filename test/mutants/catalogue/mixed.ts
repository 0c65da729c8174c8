import type { Plan } from '../../../src/lab/sim/plan/plan.js';
import { directed, repeated } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** Slow sessions return when busy ones have taken a recreated keyspace beyond their revisions. Earlier, the revision alone refuses them. */
const RECREATED: Plan = directed(repeated(6, ['recreate', { absentMs: 0 }]), {
  everyMs: 600,
  expected: 0,
  clients: 0,
  mixed: {
    isCreated: true,
    partitions: 1,
    clocksAheadMs: [],
    clients: [20, 20, 400, 400, 400, 400, 400, 400].map((thinkMeanMs, seed) => ({
      kind: 'session',
      seed,
      fromMs: 0,
      thinkMeanMs,
    })),
  },
});

/** Clients whose keys expire, under the given actions. */
function expiring(actions: Parameters<typeof directed>[0]): Plan {
  return directed(actions, {
    everyMs: 9000,
    expected: 0,
    clients: 0,
    mixed: {
      isCreated: false,
      partitions: 1,
      clocksAheadMs: [0, 0, 0],
      clients: [1, 2, 3].map((seed) => ({ kind: 'expiry', seed, fromMs: 0, thinkMeanMs: 40 })),
    },
  });
}

/** All machines sleep for longer than the TTLs of their keys. */
const SUSPENDED = expiring(repeated(2, ['suspend', { target: 'all', durationMs: 7000 }]));
const WOKEN = { ...expiring([['wake-vm', { jumpMs: 3_600_000 }]]), livenessMs: 90_000 };
/** One clock at a time is an hour ahead, and the machine's uptime with it. */
const FALSE_SLEEPS = expiring(
  [0, 1, 2].flatMap((replica) =>
    [3_600_000, -3_600_000].flatMap((jumpMs) => repeated(1, ['false-sleep', { replica, jumpMs }])),
  ),
);

/** Mistakes that show only where features meet: in the mixed workload. */
export const MIXED_MUTANTS: readonly Mutant[] = [
  {
    name: 'sleep-taken-for-a-jump',
    title: 'the cluster time stands still while all machines are suspended',
    rule: 'none',
    plan: SUSPENDED,
    edits: [{ file: 'src/base/suspensions.js', find: 'sleepMsOf(jumpMs, this.#wallAheadMs - beforeMs)', replace: '0' }],
  },
  {
    name: 'step-not-in-ttl',
    title: 'a key that is set after a virtual machine has woken expires when the time follows the clocks',
    rule: 'none',
    plan: WOKEN,
    edits: [{ file: 'src/replica/groups/leaderless/cluster-time.js', find: 'hasStepped ?', replace: 'false ?' }],
  },
  {
    name: 'sleep-unconfirmed',
    title: 'one replica whose uptime follows a wrong wall clock moves the time',
    rule: 'none',
    plan: FALSE_SLEEPS,
    edits: [{ file: 'src/replica/groups/leaderless/cluster-time.js', find: 'if (hasOneClock)', replace: 'if (true)' }],
  },
  {
    name: 'new-leader-commit-trusted',
    title:
      "a restarted replica catches up with a new leader's outdated commit index, and deletes a group that it holds",
    rule: 'none',
    plan: 'test/mutants/plans/new-leader-commit-trusted.json',
    edits: [{ file: 'src/replica/groups/ordered/catch-up.js', find: '!mayTrail', replace: 'true' }],
  },
  {
    name: 'lag-not-logged',
    title: 'a rebooted leader takes the lag of a group that began on a slow clock for downtime',
    rule: 'none',
    plan: 'test/mutants/plans/lag-not-logged.json',
    edits: [{ file: 'src/replica/groups/ordered/time-entries.js', find: 'lagCodeOf(lagMs)', replace: '0' }],
  },
  {
    name: 'step-counts-as-downtime',
    title: 'rebooted replicas trust that their clocks were not stepped during the outage',
    rule: 'none',
    plan: 'test/mutants/plans/step-counts-as-downtime.json',
    edits: [
      { file: 'src/replica/groups/leaderless/cluster-time.js', find: 'target - this.#doubtMs', replace: 'target' },
    ],
  },
  {
    name: 'time-runs-fast-after-failover',
    title: 'a leader that applied the log late catches up by running a tenth fast over new keys',
    rule: 'none',
    plan: 'test/mutants/plans/time-runs-fast-after-failover.json',
    edits: [
      { file: 'src/replica/groups/ordered/group-time.js', find: 'targetMs - doubtMs - this.#lagMs', replace: '0' },
    ],
  },
  {
    name: 'lease-ignores-fast-time',
    title: 'the holder of a lock counts on its whole time to live',
    rule: 'none',
    test: 'test/unit/client/lock-timing.test.ts',
    edits: [{ file: 'src/client/lease.js', find: 'ttlMs * (1 - TIME_DRIFT_MAX)', replace: 'ttlMs' }],
  },
  {
    name: 'watch-keeps-partition-number',
    title: 'after a split, a watch of one partition goes on with the half that has its number',
    rule: 'none',
    mixed: true,
    edits: [
      {
        file: 'src/replica/streams/watch/start.js',
        find: 'named ?? layoutOfPartition(id) ?? layout',
        replace: 'named ?? layout',
      },
      {
        file: 'src/replica/streams/watch/start.js',
        find: 'located.get(first + at)',
        replace: '(located.get(first + at) ?? id.marks[0])',
      },
    ],
  },
  {
    name: 'session-ignored-across-split',
    title: 'a replica that has not learned of a split passes over the session tokens of the children',
    rule: 'D4',
    mixed: true,
    edits: [
      {
        file: 'src/replica/routing/position/position.js',
        find: 'if (partitions > lineage.partitions) {',
        replace: "if (partitions > lineage.partitions) { return { kind: 'here', marks: NO_MARKS };",
      },
    ],
  },
  {
    name: 'position-outlives-keyspace',
    title: 'a keyspace that was created again takes the positions of the earlier one',
    rule: 'D4',
    mixed: true,
    plan: RECREATED,
    edits: [
      {
        file: 'src/replica/routing/position/position.js',
        find: 'if (position.created === known.created)',
        replace: 'if (position.created <= known.created)',
      },
    ],
  },
  {
    name: 'split-misses-renamed-collection',
    title: 'a collection that is renamed into the other child during a split arrives without its elements',
    rule: 'none',
    test: 'test/unit/kv/collections/renamed-in-split.test.ts',
    edits: [
      {
        file: 'src/kv/split.js',
        find: 'for (const [start, end] of arrived)',
        replace: 'for (const [start, end] of [])',
      },
    ],
  },
  {
    name: 'rename-keeps-owner',
    title: 'a split gives the elements of a renamed collection to the child of its former key',
    rule: 'none',
    test: 'test/unit/kv/collections/renamed-in-split.test.ts',
    edits: [{ file: 'src/commands/transaction.js', find: '.setOwner(to);', replace: '.setOwner(from);' }],
  },
];
