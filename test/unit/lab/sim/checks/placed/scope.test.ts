import t from 'tap';
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../../../../src/base/brand.js';
import { Scope } from '../../../../../../src/lab/sim/checks/placed/scope.js';
import { Facts as RaftFacts } from '../../../../../../src/lab/sim/checks/raft/facts.js';
import { Facts as SemisyncFacts } from '../../../../../../src/lab/sim/checks/semisync/facts.js';
import type { Observer, SimProcess } from '../../../../../../src/lab/sim/world/types.js';
import type { StoredRecord } from '../../../../../../src/storage/wal/unit-encoder.js';

const GROUP = 'default~0/0' as GroupId;
const ID = 'n1' as ReplicaId;
const TERM = 64 as Term;

const entryAt = (index: number, group = GROUP): StoredRecord => ({
  kind: 'entry',
  group,
  entry: { index: index as LogIndex, term: TERM, kind: 'noop', payload: new Uint8Array() },
});

/** Entry 1 becomes durable; then the replica leaves the group, while entry 2 is being written. */
function leave(to: Observer, engine: string): void {
  let member: object | null = { group: GROUP, engine, core: null, raft: { termOf: () => null, membership: {} } };
  const process = { id: ID, state: 'running', memberOf: () => member } as unknown as SimProcess;
  const scoped = new Scope(GROUP).observe(to);
  scoped.onTurn?.(process);
  scoped.onDurable?.(process, [entryAt(1)]);
  member = null;
  scoped.onTurn?.(process);
  scoped.onDurable?.(process, [entryAt(2), entryAt(3, 'default~0/1' as GroupId)]);
}

t.test('what a replica was writing when it left a group counts as durable, and is not on its next disk', (t) => {
  const raft = new RaftFacts();
  leave(raft, 'raft');
  const isInRaft = (index: number): boolean => raft.isDurable(ID, index as LogIndex, TERM);
  t.strictSame([1, 2, 3].map(isInRaft), [true, true, false], 'raft');
  t.equal(raft.of(ID).image.lastIndex, 0);

  const options = { followers: 1, formedWith: 1, nowMs: () => 0, tick: () => 0, isDamaged: () => false };
  const semisync = new SemisyncFacts(options);
  leave(semisync, 'semisync');
  const isInSemisync = (index: number): boolean => semisync.isDurable(ID, { index: index as LogIndex, term: TERM });
  t.strictSame([1, 2, 3].map(isInSemisync), [true, true, false], 'semisync');
  t.equal(semisync.of(ID).image.lastIndex, 0);
  t.end();
});
