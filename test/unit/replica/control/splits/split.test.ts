import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import type { KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';
import { awaitedBy, mayCancel } from '../../../../../src/replica/control/splits/split.js';
import type { SplitReports } from '../../../../../src/replica/control/splits/split-reports.js';

const VOTERS = ['n1', 'n2', 'n3'].map(replicaId);
const NOTHING: SplitReports = {
  copied: [],
  holding: [],
  settled: {},
  memberships: {},
  prepared: {},
  closed: [],
  keys: [],
};

function recordOf(engine: string, more: object = {}): KeyspaceRecord {
  return { config: { engine, partitions: 1 }, splitting: { isHeld: false }, ...more } as unknown as KeyspaceRecord;
}

/** While n3 is down. */
function awaited(record: KeyspaceRecord, reports: Partial<SplitReports>, learners: readonly string[] = []): string {
  const replicas = { voters: VOTERS, learners: learners.map(replicaId), isUp: (id: string) => id !== 'n3' };
  return awaitedBy(record, { ...NOTHING, ...reports }, replicas).join();
}

t.test('writes are held only when the split can end without the replicas that are down', async (t) => {
  const copied = VOTERS;
  t.equal(awaited(recordOf('raft'), { copied: VOTERS.slice(0, 1) }), 'n2');
  t.equal(awaited(recordOf('raft'), { copied }), '');
  for (const engine of ['semisync', 'lww', 'causal']) t.equal(awaited(recordOf(engine), { copied }), 'n3', engine);
  t.equal(
    awaited(recordOf('raft', { assignment: [['n2', 'n3']] }), { copied }),
    'n3',
    'a partition without a majority',
  );
  t.equal(awaited(recordOf('lww', { assignment: [['n1', 'n2']] }), { copied }), '', 'it holds no partition');
  const cancelledSplit = { partitions: 1, count: 1, rollbacks: 1 };
  t.equal(
    awaited(recordOf('raft', { cancelledSplit }), { copied }, ['n4']),
    'n3,n4',
    'they may keep outdated children',
  );
});

t.test('learners of a leaderless group take writes, so the split waits for them', async (t) => {
  const record = recordOf('lww', { splitting: { isHeld: true } });
  t.equal(awaited(record, { prepared: { 0: VOTERS } }), '');
  t.not(awaited(record, { prepared: { 0: VOTERS } }, ['n4']), '');
});

t.test('a hold that began with replicas of an older version cannot be cancelled', async (t) => {
  t.ok(mayCancel(recordOf('lww')));
  t.notOk(mayCancel(recordOf('lww', { splitting: { isHeld: true } })));
  t.ok(mayCancel(recordOf('lww', { splitting: { isHeld: true, mayRollBack: true } })));
});
