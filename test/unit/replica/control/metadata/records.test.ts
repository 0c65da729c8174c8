import t from 'tap';
import { logIndex, term, type ReplicaId } from '../../../../../src/base/brand.js';
import type { KeyspaceConfig } from '../../../../../src/config/topology.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { arrived, begun, left } from '../../../../../src/replica/control/placement/moves.js';
import { startOf, type KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';

const [A, B, C, D] = ['a', 'b', 'c', 'd'] as [ReplicaId, ReplicaId, ReplicaId, ReplicaId];
const FLOOR = { index: logIndex(9), term: term(2) };

function recordOf(engine: 'raft' | 'semisync'): KeyspaceRecord {
  const config = { name: 'default', engine, partitions: 1, reads: 'linearizable' } as KeyspaceConfig;
  return { config, database: 0, membership: votersOnly([A, B, C, D]), assignment: [[A, B, C]] };
}

const votersAt = (record: KeyspaceRecord, self: ReplicaId): readonly ReplicaId[] =>
  startOf(record, 0, self, false).membership.voters.toSorted();

for (const engine of ['raft', 'semisync'] as const) {
  t.test(`${engine}: members that restart while one leaves know whom the group was created with`, (t) => {
    const leaving = begun(recordOf(engine), [{ partition: 0, from: B, to: null }]);
    t.strictSame(leaving.assignment, [[A, C]], 'it holds the partition no more');
    for (const self of [A, B, C]) t.strictSame(votersAt(leaving, self), [A, B, C], self);
    t.strictSame(votersAt(left(leaving, 1, FLOOR), A), [], 'the log says it from then on');
    t.end();
  });

  t.test(`${engine}: one that comes learns the members from the others`, (t) => {
    const coming = begun(recordOf(engine), [{ partition: 0, from: B, to: D }]);
    for (const self of [A, B, C]) t.strictSame(votersAt(coming, self), [A, B, C], self);
    t.strictSame(votersAt(coming, D), []);
    const there = arrived(coming, 1, FLOOR);
    for (const self of [A, B, C, D]) t.strictSame(votersAt(there, self), [], `the log says it: ${self}`);
    t.end();
  });
}
