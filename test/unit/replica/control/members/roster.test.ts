import t from 'tap';
import type { GroupId } from '../../../../../src/base/brand.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { FirstKeyspace } from '../../../../../src/replica/control/legacy/first-keyspace.js';
import { Roster } from '../../../../../src/replica/control/members/roster.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { MemberMap, type AnyMember } from '../../../../../src/replica/groups/any-member.js';

const TOPOLOGY = { keyspaces: [{ name: 'orders', engine: 'raft' }], replicas: [] } as unknown as Topology;

function add(members: MemberMap, group: string, facts: object): void {
  members.set(group as GroupId, Object.assign(facts, { group }) as unknown as AnyMember);
}

function rosterOf(members: MemberMap, { rebuilt = [] as readonly string[], topology = TOPOLOGY } = {}): Roster {
  const groups = { members, topology, isRebuilding: (group: GroupId) => rebuilt.includes(group) };
  const firstKeyspace = new FirstKeyspace({ ...groups, isLate: () => false });
  return new Roster({ ...groups, firstKeyspace, isUnfounded: () => false });
}

/** A Raft member with these voters, whose facts a test may change. */
function voting(voters: readonly string[], removed: readonly string[] = []) {
  const latest = { membership: { voters, learners: [], removed } };
  return { engine: 'raft', membershipStatus: 'voter', revision: 1, caughtUp: false, memberships: { latest } };
}

t.test('the system group lists the members, once it is known to work', async (t) => {
  const idsAt = (revision: number): readonly string[] => {
    const members = new MemberMap();
    add(members, 'orders/0', voting(['n1', 'n4']));
    add(members, SYSTEM_GROUP, { ...voting(['n1', 'n2']), revision });
    return Object.assign(rosterOf(members), { system: members.get(SYSTEM_GROUP) }).ids;
  };
  t.strictSame(idsAt(1), ['n1', 'n2']);
  t.strictSame(idsAt(0), ['n1', 'n4'], 'after 0.1, the founders may be gone');
});

t.test('a replica that release 0.1 has added keeps its role while the system group does not know it', async (t) => {
  const members = new MemberMap();
  add(members, 'orders/0', voting(['n1', 'n4']));
  add(members, SYSTEM_GROUP, { ...voting([]), membershipStatus: 'unknown', revision: 0 });
  t.equal(Object.assign(rosterOf(members), { system: members.get(SYSTEM_GROUP) }).ownStatus, 'voter');
});

t.test('absence from a replayed membership is no removal', async (t) => {
  const system = voting(['n1', 'n2', 'n4', 'n5']);
  const roster = Object.assign(rosterOf(new MemberMap()), { system });
  t.strictSame(roster.ids, ['n1', 'n2', 'n4', 'n5']);
  system.memberships = voting(['n1', 'n2'], ['n5']).memberships;
  t.strictSame([roster.ids, roster.keepsAbsent], [['n1', 'n2', 'n4'], true]);
  t.equal(roster.ids, roster.ids, 'the array changes only with its content');
  system.caughtUp = true;
  t.strictSame([roster.ids, roster.keepsAbsent], [['n1', 'n2'], false]);
});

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
  const cluster = rosterOf(members);
  t.equal(cluster.ownStatus, 'learner');
  looks = 0;
  system.membershipStatus = 'voter';
  t.equal(cluster.ownStatus, 'voter', 'the status itself is not kept');
  t.equal(looks, 0);
});

t.test('the voting groups follow those that come and go', async (t) => {
  const members = new MemberMap();
  const cluster = rosterOf(members);
  const groups = (): string[][] => [cluster.voting, cluster.counting].map((each) => each.map(({ group }) => group));
  t.strictSame(groups(), [[], []]);
  add(members, 'carts/0', { engine: 'semisync', isPlaced: false });
  t.strictSame(groups(), [['carts/0'], ['carts/0']]);
  add(members, SYSTEM_GROUP, { engine: 'raft' });
  t.strictSame(groups(), [[SYSTEM_GROUP], ['carts/0', SYSTEM_GROUP]]);
  add(members, 'orders/0', { engine: 'raft' });
  add(members, 'created/0', { engine: 'raft' });
  add(members, 'placed/0', { engine: 'raft', isPlaced: true });
  t.strictSame(groups(), [['orders/0'], ['carts/0', SYSTEM_GROUP, 'orders/0', 'created/0']]);
  members.delete('created/0' as GroupId);
  members.delete('orders/0' as GroupId);
  t.strictSame(groups(), [[SYSTEM_GROUP], ['carts/0', SYSTEM_GROUP]]);
  members.clear();
  t.strictSame(groups(), [[], []]);
});

t.test('the system group stands in for the first keyspace, and a later keyspace does not', async (t) => {
  const keyspaces = ['orders', 'carts'].map((name) => ({ name, engine: 'raft' }));
  const members = new MemberMap();
  for (const group of ['carts/0', 'orders/0', 'orders/1', SYSTEM_GROUP]) add(members, group, { engine: 'raft' });
  const topology = { keyspaces, replicas: [] } as unknown as Topology;
  const votingWithout = (...rebuilt: string[]): string[] =>
    rosterOf(members, { topology, rebuilt }).voting.map(({ group }) => group);
  t.strictSame(
    votingWithout(),
    ['orders/0', 'orders/1', 'carts/0'],
    'the topology gives the order, also after a split',
  );
  t.strictSame(votingWithout('carts/0'), ['orders/0', 'orders/1']);
  t.strictSame(votingWithout('orders/0'), ['orders/1', 'carts/0']);
  t.strictSame(votingWithout('orders/0', 'orders/1'), [SYSTEM_GROUP]);
});
