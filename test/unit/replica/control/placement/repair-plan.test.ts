import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { GroupNames } from '../../../../../src/replica/control/metadata/group-names.js';
import { arrived, begun, left, resumed, stranded } from '../../../../../src/replica/control/placement/moves.js';
import {
  groupBetween,
  participantsOf,
  type PlacedRecord,
} from '../../../../../src/replica/control/metadata/records.js';
import { Rebalancer, type RebalancerOptions } from '../../../../../src/replica/control/placement/rebalancer.js';
import { planRepair, type Liveness } from '../../../../../src/replica/control/placement/repair-plan.js';

/** Replicas are single letters. */
const ids = (letters: string): ReplicaId[] => letters.split('').map(replicaId);
const [A, B, D] = ids('abd') as [ReplicaId, ReplicaId, ReplicaId];

function recordOf(engine: string, partitions: readonly string[], perRegion = false): PlacedRecord {
  const config = { name: 'k', engine, partitions: partitions.length, placement: { perRegion } };
  return { config, created: 1, database: 99, assignment: partitions.map(ids) } as unknown as PlacedRecord;
}

/** `places` has a region and an optional rack for a, b, c and so on. */
function cluster(
  dead: string,
  places: readonly string[] = ['', '', '', '', ''],
  more: Partial<Liveness> = {},
): Liveness {
  const voters = places.map((place, at) => ({
    id: replicaId('abcdef'.charAt(at)),
    region: place[0] ?? null,
    rack: place[1] ?? null,
  }));
  return { dead: ids(dead), voters, drained: [], led: new Set(), isUp: (id) => !dead.includes(id), ...more };
}

function planned(record: PlacedRecord, liveness: Liveness): { target: string | undefined; reasons: string } {
  const { next, staying } = planRepair(record, liveness);
  return {
    target: next?.target?.map((each) => each.join('')).join(' '),
    reasons: staying.map(({ reason }) => reason).join(),
  };
}

t.test('only the copies of dead replicas move, to the least loaded replicas', async (t) => {
  t.strictSame(planned(recordOf('raft', ['abc', 'bcd', 'bcd']), cluster('a')), { target: 'ebc bcd bcd', reasons: '' });
  t.strictSame(
    planned(recordOf('raft', ['abc']), cluster('a', undefined, { drained: ids('de') })).reasons,
    'no_replica',
  );
  t.equal(planRepair(recordOf('raft', ['bcd']), cluster('a')).next, null);
});

t.test('a partition keeps its regions and racks', async (t) => {
  const record = recordOf('raft', ['abc']);
  t.equal(planned(record, cluster('a', ['x', 'y', 'z', 'y', 'x'])).target, 'ebc');
  t.equal(planned(record, cluster('a', ['x', 'y', 'z', 'y'])).reasons, 'placement_rules');
  t.equal(planned(record, cluster('a', ['x1', 'x2', 'x3', 'x2'])).reasons, 'placement_rules');
  t.equal(planned(record, cluster('a', ['x1', 'x1', 'x2', 'x2'])).target, 'dbc');
  t.equal(planned(recordOf('raft', ['abc'], true), cluster('a', ['x', 'y', 'z', 'w'])).reasons, 'placement_rules');
});

t.test('a partition without a quorum stays', async (t) => {
  t.strictSame(planned(recordOf('raft', ['abc', 'acd']), cluster('ab')), {
    target: 'abc ecd',
    reasons: 'no_quorum,no_quorum',
  });
  t.equal(planned(recordOf('raft', ['ab']), cluster('a')).reasons, 'no_quorum');
  t.equal(planned(recordOf('lww', ['ab']), cluster('a')).reasons, '', 'b has every write of a quorum');
  t.equal(planned(recordOf('lww', ['abc']), cluster('ab')).reasons, 'no_quorum,no_quorum');
  const semisync = recordOf('semisync', ['abc', 'abc']);
  t.strictSame(planned(semisync, cluster('a', ['', '', '', ''], { led: new Set(['1/1']) })), {
    target: 'abc dbc',
    reasons: 'no_quorum',
  });
});

t.test('a rebalance goes on without its dead destination', async (t) => {
  const record = { ...recordOf('raft', ['abc', 'abc']), target: ['dbc', 'abe'].map(ids) };
  t.equal(planned(record, cluster('d')).target, 'abc abe');
});

t.test('moves that have not begun are withdrawn when the replica returns', async (t) => {
  const four = ['', '', '', ''];
  const next = assertDefined(planRepair(recordOf('raft', ['abc', 'abc']), cluster('a', four)).next, 'a plan');
  t.equal(planRepair(next, cluster('a', four)).next, null, 'the plan is stable');
  t.matchStrict(planRepair(next, cluster('', four)).next, { target: undefined, repairs: undefined });
  const running = { ...next, ...begun(next, [{ partition: 0, from: A, to: D }]) };
  t.equal(planned(running, cluster('', four)).target, 'dbc abc');
  t.equal(planned(running, cluster('ad')).target, 'ebc ebc', 'a dead destination is replaced');
});

t.test('a source that has replaced another dead replica is not planned twice', async (t) => {
  const four = ['', '', '', ''];
  const first = assertDefined(planRepair(recordOf('raft', ['abc']), cluster('a', four)).next, 'a plan');
  const running = { ...first, ...begun(first, [{ partition: 0, from: A, to: D }]) };
  const second = assertDefined(planRepair(running, cluster('b', four)).next, 'a plan');
  t.strictSame(second.target, [ids('dac')]);
  t.equal(planned(second, cluster('d', four)).target, 'abc');
  t.equal(planned({ ...recordOf('raft', ['ac']), target: [ids('aac')] }, cluster('d', four)).target, 'bac');
});

t.test('a move that has lost its quorum does not hold up the others', async (t) => {
  const record = { ...recordOf('raft', ['abc', 'ace']), target: ['dbc', 'dce'].map(ids) };
  const running = { ...record, ...begun(record, [{ partition: 0, from: A, to: D }]) };
  let moves: unknown;
  new Rebalancer({
    store: { leads: true, replace: async (_: unknown, next: PlacedRecord) => (moves = next.moves) },
    dead: { ids: [A, B], stuck: () => (_: unknown, partition: number) => partition === 0 },
    isUp: () => true,
    candidates: () => [],
  } as unknown as RebalancerOptions).check([running]);
  t.hasStrict(moves, [{ partition: 0 }, { partition: 1, from: A, to: D }]);
});

t.test('a stranded copy stays a member that is not heard, until its move is resumed', async (t) => {
  const record = recordOf('lww', ['abc']);
  const running = begun(record, [{ partition: 0, from: A, to: D }]);
  const moved = { ...record, ...arrived(stranded(running, running.moves ?? []), 1) };
  t.strictSame([moved.assignment, moved.moves, participantsOf(moved, 0)], [[ids('bcd')], [], ids('bcda')]);
  const group = groupBetween(moved, 0, B);
  const names = new GroupNames();
  names.follow([moved], B);
  t.strictSame([names.sentTo(A, group), names.receivedFrom(A, group)], [null, null]);

  const back = { ...record, ...resumed(moved, moved.stranded ?? []) };
  names.follow([back], B);
  t.strictSame([names.sentTo(A, group), names.receivedFrom(A, group)], [group, group]);
  t.strictSame(participantsOf(left(back, 2), 0), ids('bcd'));
});
