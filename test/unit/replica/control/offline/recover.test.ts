import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { logIndex, replicaId, term, type GroupId } from '../../../../../src/base/brand.js';
import { describeLoss, mostComplete } from '../../../../../src/cli/commands/recover.js';
import { votersOnly, type Membership } from '../../../../../src/engines/raft/membership.js';
import { faultOf, mayFollow } from '../../../../../src/engines/raft/membership-rules.js';
import { declarationsPut } from '../../../../../src/replica/control/founding/declared/declarations.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import type { StoppedDirectory, StoppedGroup } from '../../../../../src/replica/control/offline/directory.js';
import {
  missingPartitions,
  outdatedPartitions,
  planRecovery,
  stepsTo,
  type GroupPlan,
} from '../../../../../src/replica/control/offline/recover.js';
import { BatchBuilder } from '../../../../../src/state-machine/index.js';
import { EMPTY, exactly } from '../../../../fixtures/patterns.js';

const [N1, N2, N3, N4, N5] = ['n1', 'n2', 'n3', 'n4', 'n5'].map(replicaId) as [never, never, never, never, never];

/** What `from` becomes for n1 alone; every step may follow the one before in a log. */
function lastOf(t: Test, from: Membership): Membership | undefined {
  let before = from;
  for (const step of stepsTo(N1, from, 'new')) {
    t.equal(faultOf(step), null);
    t.ok(mayFollow(before, step), 'any leader could have made it (rule M1)');
    before = step;
  }
  return before;
}

t.test('the survivor becomes the only voter by ordinary steps, whatever was in force', async (t) => {
  const five = votersOnly([N1, N2, N3, N4, N5]);
  const alone = { voters: [N1], outgoing: EMPTY, learners: EMPTY, members: [{ id: N1, folder: 'new' }] };
  t.hasStrict(lastOf(t, five), { ...alone, removed: [N2, N3, N4, N5] });
  t.hasStrict(lastOf(t, votersOnly([N1])), alone, 'once more: only the data directory has another name');
  t.hasStrict(lastOf(t, { ...five, voters: [N1, N2, N3], learners: [N4, N5] }), alone);
  t.hasStrict(
    lastOf(t, { ...five, voters: [N2, N3, N4, N5], learners: [N1] }),
    alone,
    'a learner has the data as well',
  );
  const adding = { ...five, voters: [N1, N2, N3, N4, N5], outgoing: [N1, N2, N3, N4] };
  t.hasStrict(lastOf(t, adding), alone, 'in the middle of a change');
  const leaving = { ...five, voters: [N2, N3, N4, N5], outgoing: [N1, N2, N3, N4, N5] };
  t.throws(() => stepsTo(N1, leaving, 'new'), { code: exactly('not_member') }, 'its removal was under way');
});

/** Plans the recovery of n1, which holds one partition with this initial membership. */
function plansWith(membership: Membership): readonly GroupPlan[] {
  const placed = { index: logIndex(0), membership };
  const log = {
    hardState: { term: term(1), vote: N1, commit: logIndex(0) },
    memberships: { committed: placed, latest: placed },
    baseIndex: logIndex(0),
    baseTerm: term(0),
    entries: [],
  };
  const group = 'orders~0/1' as GroupId;
  const groups: StoppedGroup[] = [{ group, keyspace: 'orders', engine: 'raft', log, store: null, mark: null }];
  const formation = { prepared: [N1, N2, N3].map((id) => ({ id, folder: id })), formed: true, joining: false };
  return planRecovery({ self: N1, identity: { formation }, groups } as unknown as StoppedDirectory);
}

t.test('the loss names the current members, and earlier ones stay removed', async (t) => {
  const groups = plansWith({ ...votersOnly([N1, N2, N4]), voters: [N1, N2], learners: [N4], removed: [N3] });
  const loss = describeLoss({
    dir: 'data/n1',
    replica: N1,
    cluster: 'c',
    writtenAt: '-',
    groups,
    missing: [],
    outdated: [],
    leaderless: [],
  });
  t.matchStrict(loss, /is only on n2, n4\.\n.*\nn2, n4 cannot come back/);
  t.strictSame(groups[0]?.others, [N2, N4, N3]);
});

t.test('a partition without a checkpoint begins with its own holders, not with all replicas', async (t) => {
  const [plan] = plansWith(votersOnly([N1, N2]));
  t.strictSame([plan?.voters, plan?.others, plan?.formedWith?.voters], [[N1, N2], [N2], [N1, N2]]);
});

t.test('an unfinished rebuild prevents a recovery, unless no topology declares its group', async (t) => {
  const plan = (rebuilt: string, keptBy?: readonly never[], hasSplitRecord = false): readonly GroupId[] => {
    const builder = new BatchBuilder();
    const config = { name: 'late', engine: 'raft', partitions: 1, reads: 'linearizable' } as const;
    const list = [{ name: 'late', config, founders: null, listedBy: [], keptBy }];
    builder.addCommand({ operations: [declarationsPut({ list, reported: [N1], revision: null })] });
    const value = Buffer.from(JSON.stringify({ config, isOfTopology: true }));
    if (hasSplitRecord) builder.addCommand({ operations: [{ op: 'put', key: 'keyspace/late', value }] });
    const entries = [{ index: 1, term: 1, kind: 'commands', payload: builder.take() }];
    const log = { hardState: { term: 1, vote: N1, commit: 1 }, baseIndex: 0, baseTerm: 0, entries };
    const groups = [{ group: SYSTEM_GROUP, engine: 'raft', log, store: null, mark: null }];
    const identity = { formation: { prepared: [{ id: N1 }] }, repair: { groups: { [rebuilt]: {} } } };
    return planRecovery({ self: N1, identity, groups } as unknown as StoppedDirectory).map(({ group }) => group);
  };
  t.throws(() => plan('late/0'), { code: exactly('not_member'), message: /was rebuilding late/ });
  t.throws(() => plan('late/0', [N1], true), { code: exactly('not_member') }, 'a cancelled split keeps the group open');
  for (const groups of [plan('late/0', [N1]), plan('late/1'), plan('other/0')]) t.strictSame(groups, [SYSTEM_GROUP]);
});

/** The directory of n1 after it has applied the split of `app`, with these groups beside the system group. */
function afterSplit(...stored: readonly object[]): StoppedDirectory {
  const builder = new BatchBuilder();
  const config = { name: 'app', engine: 'raft', partitions: 2, reads: 'linearizable' };
  const value = Buffer.from(JSON.stringify({ config, database: 1, isOfTopology: true, isSplit: true }));
  builder.addCommand({ operations: [{ op: 'put', key: 'keyspace/app', value }] });
  const entries = [{ index: 1, term: 1, kind: 'commands', payload: builder.take() }];
  const log = { hardState: { term: 1, vote: N1, commit: 1 }, baseIndex: 0, baseTerm: 0, entries };
  const groups = [{ group: SYSTEM_GROUP, engine: 'raft', log, store: null, mark: null }, ...stored];
  const identity = { formation: { prepared: [{ id: N1 }, { id: N2 }, { id: N3 }] } };
  return { self: N1, identity, groups } as unknown as StoppedDirectory;
}

t.test('the unfetched children of a split are given up only if the survivor has no older copy', async (t) => {
  const membership = { index: 0, membership: votersOnly([N1, N2, N3]) };
  const stored = (group: string, index: number) => {
    const engine = index === 0 ? 'leaderless' : 'raft'; // A pre-copy names no voters.
    return { group, keyspace: 'app', engine, mark: { index, term: 1, membership } };
  };
  const lossesIn = (stopped: StoppedDirectory) => [
    missingPartitions(stopped, planRecovery(stopped)),
    outdatedPartitions(stopped),
  ];
  const lacking = (partition: number) => ({ keyspace: 'app', partition, holders: [N1, N2, N3] });
  const [first, second] = ['app~0x2/0', 'app~0x2/1'];
  t.strictSame(lossesIn(afterSplit()), [[lacking(0), lacking(1)], []]);
  t.strictSame(lossesIn(afterSplit(stored('app/0', 7))), [[], [first, second]], 'the parent');
  t.strictSame(lossesIn(afterSplit(stored('app/0', 7), stored(first, 1))), [[], [second]]);
  t.strictSame(lossesIn(afterSplit(stored(first, 1), stored(second, 0))), [[], [second]], 'a pre-copy');
  t.strictSame(lossesIn(afterSplit(stored(first, 1), stored(second, 9))), [[], []]);
  const entries = [{ index: 1, term: 1, kind: 'commands', payload: new BatchBuilder().take() }];
  const log = { hardState: { term: 1, vote: N1, commit: 1 }, baseIndex: 0, baseTerm: 0, entries };
  const restarted = { group: first, keyspace: 'app', engine: 'raft', log, mark: null };
  t.strictSame(lossesIn(afterSplit(restarted)), [[lacking(1)], []], 'a child that a recovery has started empty');
});

t.test('a group whose deletion a crash has interrupted prevents no recovery', async (t) => {
  const log = { hardState: null, memberships: null, baseIndex: 43, baseTerm: 1, entries: [] };
  const cut = (group: string) => ({ group, keyspace: 'app', engine: 'raft', log, mark: { index: 42, term: 1 } });
  t.strictSame(
    planRecovery(afterSplit(cut('app/0'))).map(({ group }) => group),
    ['app~0x2/0', 'app~0x2/1', SYSTEM_GROUP],
  );
  t.throws(() => planRecovery(afterSplit(cut('app~0x2/0'))), { code: exactly('checkpoint_corrupt') }, 'a live group');
});

t.test('the most complete log is the one that raft would vote for', async (t) => {
  const survivor = (name: string, ...places: readonly (readonly [number, number])[]) => ({
    name,
    groups: places.map(([lastTerm, lastIndex], at) => ({ group: `k${at}/0`, lastTerm, lastIndex })) as never,
  });
  const older = survivor('older', [3, 900]);
  const newer = survivor('newer', [4, 20]);
  t.equal(mostComplete([older, newer])?.name, 'newer');
  t.equal(mostComplete([survivor('short', [4, 19]), newer])?.name, 'newer');
  t.equal(mostComplete([survivor('a', [1, 2], [1, 1]), survivor('b', [1, 1], [1, 2])]), null);
});
