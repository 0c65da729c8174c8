import t from 'tap';
import { catchUp } from '../../../../src/api/http/operations/catch-up.js';
import { replicaId } from '../../../../src/base/brand.js';
import { statusOf } from '../../../../src/replica/routing/keyspace-admin.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';

t.test('a copy names the silent members only if they can alone have acknowledged a write', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces: { default: { engine: 'lww' } } } });
  const unheard = async (): Promise<readonly (readonly string[])[]> => {
    const group = cluster.node('n1').router.defaultKeyspace;
    const { engine } = statusOf(group);
    const members = engine.engine === 'lww' ? engine.members : [];
    const levels = ['one', 'quorum', 'all'] as const;
    return await Promise.all(levels.map((writes) => catchUp(group, replicaId('n1'), members, writes)));
  };
  const stop = async (id: string): Promise<void> => {
    await cluster.stop(id);
    await cluster.sleep(10_000);
  };
  await cluster.sleep(2000);
  t.strictSame(await unheard(), [[], [], []]);
  await stop('n3');
  t.strictSame(await unheard(), [['n3'], [], []]);
  await stop('n2');
  t.strictSame(await unheard(), [['n2', 'n3'], ['n2', 'n3'], []]);
});
