import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import type { KvorumError } from '../../../../../src/base/errors/error.js';
import { PartitionedKeyspace } from '../../../../../src/replica/routing/partitioned/keyspace.js';
import type { Level } from '../../../../../src/replica/router.js';
import { FakeKeyspace } from '../../../../fixtures/fake-keyspace.js';

const [N1, N2] = ['n1', 'n2'] as [ReplicaId, ReplicaId];

t.test('a batch at a level that only leaders can report is refused whole where there are several', async (t) => {
  const groups = [N1, N2].map((leader) => {
    const group = new FakeKeyspace('default', N1, []);
    group.leaderId = leader;
    return group;
  });
  const keyspace = new PartitionedKeyspace({ name: 'default' }, groups);
  const operations = ['a', 'b', 'c', 'd'].map((key) => ({ op: 'delete', key }) as const);
  const submit = (level: Level): Promise<string> =>
    new Promise((resolve) => {
      const onError = (_token: number, { code }: KvorumError): void => resolve(code);
      const waiter = { onPut: () => resolve('ok'), onResult: () => resolve('ok'), onError };
      keyspace.submit({ operations }, waiter, 0, { level });
    });
  t.equal(await submit('each_quorum'), 'crosses_partitions');
  t.ok(
    groups.every(({ options }) => options.length === 0),
    'nothing was written',
  );
  t.equal(await submit('quorum'), 'ok', 'every partition commits by itself');
  for (const group of groups) group.leaderId = N2;
  t.equal(await submit('each_quorum'), 'ok');
});
