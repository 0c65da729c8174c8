import t from 'tap';
import { replicaId } from '../../../../../../src/base/brand.js';
import type { KeyspaceConfig } from '../../../../../../src/config/topology.js';
import { withReport, type Declarations } from '../../../../../../src/replica/control/founding/declared/declarations.js';
import { members } from '../../members/situations.js';

const ORDERS: KeyspaceConfig = { name: 'orders', engine: 'raft', partitions: 1, reads: 'linearizable' };

interface Step {
  readonly by: string;
  readonly lists?: boolean;
  readonly rebuiltDirectoryId?: string;
  readonly cluster?: ReturnType<typeof members>;
}

/** Whether `orders`, which n1 to n3 have listed, is retired after these reports. */
function isRetiredAfter(...steps: readonly Step[]): boolean {
  let record: Declarations = { list: [], reported: [], revision: null };
  const listing = ['n1', 'n2', 'n3'].map((by): Step => ({ by, lists: true }));
  for (const { by, cluster = members('123'), lists = false, rebuiltDirectoryId = null } of [...listing, ...steps]) {
    const report = { self: replicaId(by), cluster, rebuiltDirectoryId, listed: lists ? [ORDERS] : [] };
    record = withReport(record, { ...report, begun: ['orders'], isAsFounded: true, statesOptions: false }) ?? record;
  }
  return record.list[0]?.keptBy !== undefined;
}

t.test('a keyspace is retired when it was deleted from every topology', async (t) => {
  t.equal(isRetiredAfter({ by: 'n1' }, { by: 'n2' }), false);
  t.equal(isRetiredAfter({ by: 'n1' }, { by: 'n2' }, { by: 'n3' }), true);
  const rebuilt = { by: 'n3', rebuiltDirectoryId: 'a' };
  t.equal(
    isRetiredAfter({ ...rebuilt, lists: true }, { by: 'n1' }, { by: 'n2' }, rebuilt),
    true,
    'an edit after a rebuild',
  );
});

t.test('the topology with which a rebuilt replica starts is no edit', async (t) => {
  const rebuilds = ['n1', 'n2', 'n3'].map((by) => ({ by, rebuiltDirectoryId: by }));
  t.equal(isRetiredAfter(...rebuilds, ...rebuilds), false);
  const again = [
    { by: 'n3', rebuiltDirectoryId: 'a', lists: true },
    { by: 'n1' },
    { by: 'n2' },
    { by: 'n3', rebuiltDirectoryId: 'b' },
  ];
  t.equal(isRetiredAfter(...again), false, 'nor that of a second rebuild');
});

t.test('the removal of the last member that lists a keyspace completes no withdrawal', async (t) => {
  const later = { by: 'n1', cluster: members('145', '23') };
  t.equal(isRetiredAfter({ by: 'n1' }, later, later), false);
});

t.test('a report clears the mark by which a replica of 0.6 would let a removal retire a keyspace', async (t) => {
  const listedBy = ['n2', 'n3'].map(replicaId);
  const list = [{ name: 'orders', config: ORDERS, founders: null, listedBy, isWithdrawn: true as const }];
  const report = {
    cluster: members('123'),
    rebuiltDirectoryId: null,
    begun: [],
    isAsFounded: true,
    statesOptions: false,
  };
  for (const listed of [[ORDERS], []]) {
    const after = withReport(
      { list, reported: listedBy, revision: null },
      { ...report, self: replicaId('n2'), listed },
    );
    t.strictSame(
      after?.list.map(({ isWithdrawn }) => isWithdrawn),
      [undefined],
    );
  }
});
