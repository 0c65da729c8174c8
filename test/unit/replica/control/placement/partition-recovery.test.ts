import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { PartitionRecovery } from '../../../../../src/replica/control/placement/partition-recovery.js';
import { groupBetween, type PlacedRecord } from '../../../../../src/replica/control/metadata/records.js';

const SELF = replicaId('n1');

/** Whether a member without a leader is reported as stalled while the other holder of its partition is absent. */
function isReported(engine: string, role: string, voters: string[], outgoing: string[] = []): boolean {
  const config = { name: 'k', engine, partitions: 1 };
  const record = { config, created: 1, assignment: [['n1', 'n2']] } as unknown as PlacedRecord;
  const member = {
    engine,
    group: groupBetween(record, 0, SELF),
    core: { role },
    leader: null,
    logEnd: { index: 5, term: 2 },
    membershipStatus: voters.includes(SELF) ? 'voter' : 'unknown',
    memberships: { latest: { membership: { voters, outgoing } } },
  };
  let reports = 0;
  const recovery = new PartitionRecovery({
    self: SELF,
    system: { caughtUp: true, reader: new Map(), writes: { submit: () => reports++ } },
    members: new Map([[groupBetween(record, 0, SELF), member]]),
    topology: { timing: { electionTimeoutMs: [500, 1000] } },
    cluster: () => ({ voters: [SELF] }),
    hasOnlyParent: () => false,
    isUp: (id: string) => id === SELF,
  } as never);
  for (const nowMs of [1000, 2000]) recovery.check([record], nowMs);
  return reports > 0;
}

for (const engine of ['raft', 'semisync']) {
  t.test(`${engine}: a slow election is reported only if it needs a peer`, async (t) => {
    t.equal(isReported(engine, 'candidate', ['n1']), false, 'a sole voter, as after kvorum recover');
    t.equal(isReported(engine, 'candidate', ['n1', 'n2']), true);
    t.equal(isReported(engine, 'candidate', ['n1'], ['n1', 'n2']), true, 'a joint membership');
    t.equal(isReported(engine, 'follower', ['n2']), true, 'the sole voter is the absent holder');
  });
}

t.test('a sole voter that does not campaign', async (t) => {
  t.equal(isReported('raft', 'follower', ['n1']), false, 'raft waits for its election timeout');
  t.equal(isReported('semisync', 'follower', ['n1']), true, 'semisync may wait for an operator');
});

t.test('a damaged system group leaves the last diagnosis in use', async (t) => {
  const config = { name: 'k', engine: 'raft', partitions: 1 };
  const records = ['n2', SELF].map(
    (id, created) => ({ config, created, assignment: [[id]] }) as unknown as PlacedRecord,
  );
  let failure: Error | null = null;
  const get = (): undefined => {
    if (failure !== null) throw failure;
  };
  const recovery = new PartitionRecovery({
    self: SELF,
    system: { caughtUp: true, reader: { get } },
    lost: { isEmpty: () => true },
    cluster: () => ({ removed: [] }),
    isUp: (id: string) => id === SELF,
  } as never);
  const diagnosis = recovery.unavailable(records);
  t.strictSame(
    diagnosis.map(({ lost }) => lost),
    [['n2']],
  );
  failure = new KvorumError('checkpoint_corrupt', 'A block has a wrong checksum');
  t.strictSame(recovery.unavailable(records), diagnosis);
  t.throws(() => recovery.diagnose(records), failure, 'a recovery is not planned from it');
  failure = new Error('no damage');
  t.throws(() => recovery.unavailable(records), failure);
});
