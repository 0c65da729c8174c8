import t from 'tap';
import { grow, holds, put, start, THREE } from './support.js';

const ORDERED = { orders: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } };
const ALL = { ...ORDERED, carts: { engine: 'lww' } };

void t.test('keyspaces that one topology adds begin on all voters, and outlast the founder’s disk', async (t) => {
  const first = { default: { engine: 'semisync', writeQuorum: 1 } };
  const cluster = await grow(t, first);
  await start(cluster, 'n1', { ...first, ...ALL });
  for (const name of Object.keys(ORDERED)) t.equal(await put(cluster, THREE, name), 'n1,n2,n3', name);
  t.strictSame(
    cluster.node('n1').replica.cluster.voting.map(({ group }) => group),
    ['~system/0'],
    'the first raft keyspace does not decide the members',
  );
  await put(cluster, ['n2'], 'carts');
  await start(cluster, 'n2', { ...first, ...ALL });
  await start(cluster, 'n3', first);
  await cluster.wipe('n1');
  await start(cluster, 'n1', first);
  await cluster.admit('n1');
  for (const id of THREE) for (const name of Object.keys(ALL)) await holds(cluster, id, name);
});
