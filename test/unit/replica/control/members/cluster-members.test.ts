import t from 'tap';
import type { GroupId } from '../../../../../src/base/brand.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { ClusterMembers } from '../../../../../src/replica/control/members/cluster-members.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { MemberMap, type AnyMember } from '../../../../../src/replica/groups/any-member.js';

const TOPOLOGY = { keyspaces: [{ name: 'orders', engine: 'raft' }], replicas: [] } as unknown as Topology;

function add(members: MemberMap, group: string, facts: object): void {
  members.set(group as GroupId, Object.assign(facts, { group }) as unknown as AnyMember);
}

t.test('the groups are looked through once, and not for every request', async (t) => {
  const members = new MemberMap();
  let looks = 0;
  const leaderless = (): object => ({
    get engine() {
      looks++;
      return 'lww';
    },
  });
  for (let partition = 0; partition < 100; partition++) add(members, `likes/${partition}`, leaderless());
  const system = { engine: 'raft', membershipStatus: 'learner' };
  add(members, SYSTEM_GROUP, system);
  const cluster = new ClusterMembers(members, TOPOLOGY);
  t.equal(cluster.ownStatus, 'learner');
  looks = 0;
  system.membershipStatus = 'voter';
  t.equal(cluster.ownStatus, 'voter', 'the status itself is not kept');
  t.equal(looks, 0);
});

t.test('the voting groups follow those that come and go', async (t) => {
  const members = new MemberMap();
  const cluster = new ClusterMembers(members, TOPOLOGY);
  const groups = (): string[][] => [cluster.voting, cluster.counting].map((each) => each.map(({ group }) => group));
  t.strictSame(groups(), [[], []]);
  add(members, 'carts/0', { engine: 'semisync', isPlaced: false });
  t.strictSame(groups(), [['carts/0'], ['carts/0']]);
  add(members, SYSTEM_GROUP, { engine: 'raft' });
  t.strictSame(groups(), [[SYSTEM_GROUP], [SYSTEM_GROUP, 'carts/0']]);
  add(members, 'orders/0', { engine: 'raft' });
  add(members, 'created/0', { engine: 'raft' });
  add(members, 'placed/0', { engine: 'raft', isPlaced: true });
  t.strictSame(groups(), [['orders/0'], ['orders/0', 'carts/0', SYSTEM_GROUP, 'created/0']]);
  members.delete('created/0' as GroupId);
  members.delete('orders/0' as GroupId);
  t.strictSame(groups(), [[SYSTEM_GROUP], [SYSTEM_GROUP, 'carts/0']]);
  members.clear();
  t.strictSame(groups(), [[], []]);
});

t.test('the system group stands in for the first keyspace, and a later keyspace does not', async (t) => {
  const keyspaces = ['orders', 'carts'].map((name) => ({ name, engine: 'raft' }));
  const members = new MemberMap();
  for (const group of ['carts/0', 'orders/0', 'orders/1', SYSTEM_GROUP]) add(members, group, { engine: 'raft' });
  const topology = { keyspaces, replicas: [] } as unknown as Topology;
  const votingWithout = (...rebuilt: string[]): string[] =>
    new ClusterMembers(members, topology, (group) => rebuilt.includes(group)).voting.map(({ group }) => group);
  t.strictSame(
    votingWithout(),
    ['orders/0', 'orders/1', 'carts/0'],
    'the topology gives the order, also after a split',
  );
  t.strictSame(votingWithout('carts/0'), ['orders/0', 'orders/1']);
  t.strictSame(votingWithout('orders/0'), ['orders/1', 'carts/0']);
  t.strictSame(votingWithout('orders/0', 'orders/1'), [SYSTEM_GROUP]);
});
