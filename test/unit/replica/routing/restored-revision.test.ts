import t from 'tap';
import { revision } from '../../../../src/base/brand.js';
import type { CommandResult } from '../../../../src/kv/types.js';
import { raiseForRestore } from '../../../../src/replica/routing/restored-revision.js';
import { submit } from '../../../fixtures/replica/scripts.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { controlOf } from '../control/members/support.js';

t.test('a restore at the very start of a cluster makes later keyspaces begin at the revision floor', async (t) => {
  const cluster = new VirtualCluster(t, { hasDisks: true });
  await cluster.startAll();
  const { router, system } = controlOf(cluster, 'n1');
  const raise = (): Promise<boolean> =>
    new Promise((resolve) => {
      const [keyspace, done] = [router.keyspace('default'), (): void => resolve(true)];
      if (keyspace === undefined) return resolve(false);
      raiseForRestore(router, keyspace, revision(1000), { onPut: done, onResult: done, onError: () => resolve(false) });
    });
  while (!(await raise())) await cluster.sleep(1);
  await cluster.ready();
  const later = await system.create('later', {});
  const put = { op: 'put', key: 'k', value: new Uint8Array(1), returnPrevious: true } as const;
  const written = (await submit(later, { operations: [put] })) as CommandResult;
  t.ok(written.revision > 1000, `revision ${written.revision}`);
});
