import t from 'tap';
import { DECLARATIONS_LEVEL } from '../../../../../../src/kv/feature-level.js';
import { grow, holds, put, start, THREE } from './support.js';

const ORDERED = { orders: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } };
const BELOW = DECLARATIONS_LEVEL - 1;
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
  for (const id of THREE) for (const name of Object.keys(ALL)) await holds(cluster, id, name);
});

void t.test(
  'below the feature level a keyspace begins with the founders, and takes writes once it has grown',
  async (t) => {
    const cluster = await grow(t, {}, BELOW);
    await start(cluster, 'n1', ORDERED, BELOW);
    const writes = Object.keys(ORDERED).map((name) => put(cluster, ['n1'], name));
    await cluster.sleep(4000);
    await start(cluster, 'n2', ORDERED, BELOW);
    t.strictSame(await Promise.all(writes), ['n1,n2', 'n1,n2']);
    for (const id of ['n1', 'n2']) await start(cluster, id, {}, DECLARATIONS_LEVEL);
    await start(cluster, 'n3', ORDERED, DECLARATIONS_LEVEL);
    // Only n3 lists the keyspaces now, and must not begin them a second time.
    for (const name of Object.keys(ORDERED)) await holds(cluster, 'n3', name);
  },
);
