import t from 'tap';
import { DECLARATIONS_LEVEL } from '../../../../../src/kv/feature-level.js';
import { GrownCluster, THREE } from './cluster.js';

const ORDERED = { orders: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } };
const ALL = { ...ORDERED, carts: { engine: 'lww' } };

void t.test('keyspaces that one topology adds begin on all voters, and outlast the founder’s disk', async (t) => {
  const first = { default: { engine: 'semisync', writeQuorum: 1 } };
  const cluster = await GrownCluster.grow(t, first);
  await cluster.start('n1', { ...first, ...ALL });
  for (const name of Object.keys(ORDERED)) t.equal(await cluster.put(THREE, name), 'n1,n2,n3', name);
  t.strictSame(
    cluster.at('n1').cluster.voting.map(({ group }) => group),
    ['~system/0'],
    'the first raft keyspace does not decide the members',
  );
  await cluster.put(['n2'], 'carts');
  await cluster.start('n2', { ...first, ...ALL });
  await cluster.start('n3', first);
  await cluster.wipe('n1');
  await cluster.start('n1', first);
  for (const id of THREE) for (const name of Object.keys(ALL)) await cluster.holds(id, name);
});

void t.test(
  'below the feature level a keyspace begins with the founders, and takes writes once it has grown',
  async (t) => {
    const cluster = await GrownCluster.grow(t, {}, DECLARATIONS_LEVEL - 1);
    await cluster.start('n1', ORDERED);
    const writes = Object.keys(ORDERED).map((name) => cluster.put(['n1'], name));
    await cluster.sleep(4000);
    await cluster.start('n2', ORDERED);
    t.strictSame(await Promise.all(writes), ['n1,n2', 'n1,n2']);
    cluster.level = DECLARATIONS_LEVEL;
    for (const id of ['n1', 'n2']) await cluster.start(id);
    await cluster.start('n3', ORDERED);
    // Only n3 lists the keyspaces now, and must not begin them a second time.
    for (const name of Object.keys(ORDERED)) await cluster.holds('n3', name);
  },
);
