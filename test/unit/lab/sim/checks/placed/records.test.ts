import t from 'tap';
import type { GroupId, ReplicaId } from '../../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../../src/engines/raft/membership.js';
import { RecordChecks } from '../../../../../../src/lab/sim/checks/placed/records.js';
import type { SimProcess } from '../../../../../../src/lab/sim/world/types.js';
import type { CheckpointMark } from '../../../../../../src/storage/storage.js';

const GROUP = 'default~0x4/2' as GroupId;
const LATER_STAY = 'default~0x4.7/2' as GroupId;

const markOf = (...voters: string[]): CheckpointMark =>
  ({ membership: { index: 5, membership: votersOnly(voters as ReplicaId[]) } }) as unknown as CheckpointMark;

function processWith(group: GroupId, membershipStatus: string, index = 9): SimProcess {
  const member = { engine: 'raft', group, membershipStatus, memberships: { latest: { index } } };
  return { id: 'n3', memberOf: () => member } as unknown as SimProcess;
}

t.test('a read is answered by a voter: by what the engine knows, or the snapshot that it is about to learn of', (t) => {
  const unknown = processWith(GROUP, 'unknown');
  const checks = new RecordChecks();
  const isRefused = (process: SimProcess, about: string): void => {
    t.throws(() => checks.onServed(process, GROUP), /read-by-member/, about);
  };
  isRefused(unknown, 'no snapshot');
  checks.onCheckpoint(unknown, GROUP, markOf('n2', 'n3'), false);
  isRefused(unknown, 'a checkpoint of its own');
  checks.onCheckpoint(unknown, GROUP, markOf('n2', 'n4'), true);
  isRefused(unknown, 'a snapshot of a group without it');
  checks.onCheckpoint(unknown, GROUP, markOf('n2', 'n3'), true);
  t.doesNotThrow(() => checks.onServed(unknown, GROUP));
  t.doesNotThrow(() => checks.onServed(processWith(GROUP, 'learner', 4), GROUP), 'promoted before the snapshot');
  isRefused(processWith(GROUP, 'removed'), 'removed since');
  isRefused(processWith(LATER_STAY, 'unknown'), 'the snapshot was of an earlier stay');
  t.end();
});

t.test('the turn that removes a raft member may complete its reads, and no later turn may', async (t) => {
  const member = { engine: 'raft', group: GROUP, membershipStatus: 'voter' };
  const process = { id: 'n3', member: null, memberOf: () => member } as unknown as SimProcess;
  const checks = new RecordChecks();
  const sendAndEndTurn = (): void => {
    checks.onMessage(process, GROUP, { type: 'appendResponse' } as never);
    checks.onTurn(process);
  };
  sendAndEndTurn();
  member.membershipStatus = 'removed';
  t.doesNotThrow(() => checks.onServed(process, GROUP));
  sendAndEndTurn();
  t.throws(() => checks.onServed(process, GROUP), /read-by-member/);
});

t.test(
  'the destination of a semisync move may answer before it has read its addition, once it has arrived',
  async (t) => {
    const member = { engine: 'semisync', group: LATER_STAY, membershipStatus: 'unknown' };
    const process = { id: 'n3', memberOf: () => member } as unknown as SimProcess;
    const checks = new RecordChecks();
    t.throws(() => checks.onServed(process, GROUP), /read-by-member/, 'before the arrival');
    t.capture(checks, 'holders', () => ['n3']);
    t.doesNotThrow(() => checks.onServed(process, GROUP));
    member.group = GROUP;
    t.throws(() => checks.onServed(process, GROUP), /read-by-member/, 'without a move');
  },
);

t.test('a holder may serve a dropped keyspace until its next tick, however many revisions it applies', async (t) => {
  const group = 'app~8/0' as GroupId;
  const record = { config: { name: 'app', engine: 'lww', partitions: 1 }, database: 99, assignment: [['n3']] };
  const source = Buffer.from(JSON.stringify(record));
  const item = { source, start: 0, end: source.length, createRevision: 8, modRevision: 8 };
  const scan = ({ start }: { start: string }) => ({
    items: system.revision === 8 ? [[`${start}app`, item]] : [],
    next: null,
  });
  const system = { revision: 0, reader: { scan, get: () => undefined } };
  const process = { id: 'n3', member: system, memberOf: () => ({ engine: 'lww' }) } as unknown as SimProcess;
  let nowMs = 0;
  const checks = new RecordChecks({ nowMs: () => nowMs, tickMs: 10 });
  for (system.revision = 8; system.revision <= 11; system.revision++, nowMs++) checks.onTurn(process);
  t.doesNotThrow(() => checks.onServed(process, group));
  nowMs = 11;
  t.throws(() => checks.onServed(process, group), /read-by-member/);
});

t.test('a raft learner may serve a keyspace that every replica holds, but no placed partition', async (t) => {
  const group = 'app~8/0' as GroupId;
  const serve = (membershipStatus: string, placement?: object): void => {
    const record = { config: { name: 'app', engine: 'raft', partitions: 1, placement }, database: 99 };
    const source = Buffer.from(JSON.stringify(record));
    const item = { source, start: 0, end: source.length, createRevision: 8, modRevision: 8 };
    const scan = ({ start }: { start: string }) => ({ items: [[`${start}app`, item]], next: null });
    const member = { revision: 8, reader: { scan, get: () => undefined } };
    const process = { ...processWith(group, membershipStatus), member } as unknown as SimProcess;
    const checks = new RecordChecks();
    checks.onTurn(process);
    checks.onServed(process, group);
  };
  t.doesNotThrow(() => serve('learner'));
  t.throws(() => serve('learner', { copies: 2 }), /read-by-member/, 'placed');
  t.throws(() => serve('removed'), /read-by-member/, 'removed');
  t.throws(() => new RecordChecks().onServed(processWith(group, 'learner'), group), /read-by-member/, 'no record');
});
