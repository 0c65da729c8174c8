import t from 'tap';
import { groupId, type LogIndex } from '../../../../../src/base/brand.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../../fixtures/virtual-redis.js';
import { add, change, REPLICAS } from './support.js';

function askerOf(cluster: VirtualCluster) {
  return async (id: string, command: string): Promise<readonly string[]> => {
    const client = connectTo(cluster.node(id));
    client.send(command);
    await cluster.sleep(1000);
    return client.take();
  };
}

t.test('a joiner that learns late of another joiner takes all writes of that replica', async (t) => {
  const keyspaces = { default: { engine: 'lww' }, orders: { engine: 'raft' } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces } });
  const ask = askerOf(cluster);
  const raftAt = (id: string) =>
    [...cluster.node(id).replica.members.values()].filter((each) => each.engine === 'raft');
  await ask('n1', 'SET a 1');
  for (const id of ['n4', 'n5']) await cluster.start(id, { topology: { keyspaces, replicas: REPLICAS } });
  /** The last index of each Raft group that reaches n4; null lets all entries pass. */
  let bounds: Map<string, LogIndex> | null = new Map();
  for (const member of raftAt('n4')) {
    const deliver = member.onMessage.bind(member);
    member.onMessage = (message) => {
      if (bounds === null || message.type !== 'appendRequest') return deliver(message);
      const commit = bounds.get(member.group);
      if (commit === undefined || message.prevIndex > commit) return;
      deliver({ ...message, commit, entries: message.entries.filter(({ index }) => index <= commit) });
    };
  }
  await change(cluster, 'n1', add('n4'), null);
  await cluster.sleep(3000);
  const withoutN5 = new Map(raftAt('n1').map(({ appliedIndex, group }) => [group, appliedIndex]));
  await change(cluster, 'n1', add('n5'), null);
  await cluster.sleep(12_000);
  bounds = withoutN5;
  await cluster.sleep(6000);
  t.strictSame(cluster.node('n4').replica.cluster.ids, ['n1', 'n2', 'n3', 'n4']);
  cluster.isolate('n5');
  t.strictSame(await ask('n5', 'SET x 5'), ['+OK']);
  for (const command of ['SET k 1', 'SET k 2', 'DEL k']) await ask('n1', command);
  await cluster.sleep(15_000); // The time in which n4 could collect beyond the counter of that write.
  bounds = null;
  cluster.isolate('n5', false);
  await cluster.sleep(10_000);
  t.strictSame(await ask('n4', 'GET x'), ['5']);
});

t.test('two joiners that outnumber the founder write only above its collection point', async (t) => {
  const topology = { replicas: 1, keyspaces: { default: { engine: 'lww' }, orders: { engine: 'raft' } } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  const ask = askerOf(cluster);
  for (const command of ['SET k 1', 'SET k 2', 'DEL k']) await ask('n1', command);
  const replicas = [{}, { joining: true }, { joining: true }];
  for (const id of ['n2', 'n3']) await cluster.start(id, { topology: { replicas } });
  await cluster.sleep(30_000);
  const delayed = t.capture(cluster.node('n2').replica.leaderlessMember(groupId('default', 0)), 'onMessage');
  await change(cluster, 'n1', add('n2'), null);
  await cluster.sleep(3000);
  const client = connectTo(cluster.node('n2'));
  client.send('SET x 2');
  await cluster.sleep(100);
  delayed.restore();
  await cluster.sleep(5000);
  t.strictSame([client.take(), await ask('n1', 'GET x')], [['+OK'], ['2']]);
  const { kv } = cluster.node('n1').replica.leaderlessMember(groupId('default', 0));
  t.equal(kv.counter, 4, 'the joiner has waited for the clock of the founder');
});

t.test('a joiner counts for quorum writes while it still copies the first raft keyspace', async (t) => {
  const keyspaces = { default: { engine: 'lww', writes: 'quorum' }, orders: { engine: 'raft' } };
  const cluster = await VirtualCluster.start(t, { topology: { replicas: 1, keyspaces } });
  const { replica } = await cluster.start('n2', { topology: { replicas: [{}, { joining: true }] } });
  replica.raftMember(groupId('orders', 0)).onMessage = () => undefined;
  await change(cluster, 'n1', add('n2'), null);
  await cluster.sleep(8000);
  t.strictSame(cluster.node('n1').replica.cluster.ids, ['n1', 'n2']);
  t.strictSame(await askerOf(cluster)('n1', 'SET a 1'), ['+OK']);
});

t.test(
  'a leaderless group keeps a peer that a replayed membership omits, until the replica has caught up',
  async (t) => {
    const cluster = await VirtualCluster.start(t, {
      topology: { replicas: 4, keyspaces: { default: {}, likes: { engine: 'lww' } } },
    });
    const { replica } = cluster.node('n1');
    const { core } = replica.leaderlessMember(groupId('likes', 0));
    await cluster.sleep(3000);
    const { memberships } = replica.raftMember(SYSTEM_GROUP);
    const membership = { ...memberships.latest.membership, voters: ['n1', 'n2'], removed: ['n4'] };
    const replaying = { revision: 1, membershipStatus: 'voter', caughtUp: false, raft: { leader: 'n2' } };
    Object.assign(replaying, { memberships: { ...memberships, latest: { membership } } });
    Object.assign(replica.cluster, { system: replaying });
    await cluster.sleep(1000);
    t.strictSame(core.members, ['n1', 'n2', 'n3'], 'only the removed replica is dropped');
    replaying.caughtUp = true;
    await cluster.sleep(1000);
    t.strictSame(core.members, ['n1', 'n2']);
  },
);

for (const conflicts of ['lww', 'merge']) {
  t.test(`with conflicts: ${conflicts}, a group recovers from the retirement of live origins`, async (t) => {
    const topology = { replicas: 4, keyspaces: { default: { engine: 'causal', conflicts } } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
    const ids = cluster.running.map(({ id }) => id);
    const first = () => cluster.node('n1').replica.leaderlessMember(groupId('default', 0));
    const ask = askerOf(cluster);
    const deliver = first().onMessage.bind(first());
    first().onMessage = (message) => {
      Reflect.deleteProperty(message, 'membersHash'); // As 0.6, which compares no memberships.
      deliver(message);
    };
    for (const id of ids) await ask(id, conflicts === 'merge' ? 'INCR w' : 'SET w 1');
    first().onMembers(ids.slice(0, 2));
    await cluster.sleep(12_000);
    t.equal(first().kv.retired.size, 2);
    await first().checkpointNow();
    first().onMembers(ids);
    for (const id of ids.slice(2)) first().onPeerUp(id);
    await cluster.sleep(4000);
    if (conflicts === 'lww') {
      for (const id of ids) await cluster.stop(id);
      await cluster.restart('n1');
      t.strictSame(first().core.retired, [], 'the reinstatement is durable');
      return;
    }
    await ask('n3', 'INCRBY k 10');
    cluster.isolate('n2');
    await ask('n2', 'DEL k');
    await ask('n4', 'INCR k');
    cluster.isolate('n2', false);
    await cluster.sleep(3000);
    for (const id of ids) t.strictSame(await ask(id, 'GET k'), ['1'], id);
  });
}
