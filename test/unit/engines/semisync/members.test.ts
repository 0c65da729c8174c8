import t, { type Test } from 'tap';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { MEMBERS_MAX } from '../../../../src/engines/semisync/ballot.js';
import {
  changed,
  formedWith,
  idsOf,
  readMembers,
  writeMembers,
  type MemberChange,
  type Members,
} from '../../../../src/engines/semisync/members.js';
import { Network } from './network.js';

const ids = (text: string): ReplicaId[] => text.split('') as ReplicaId[];
const add = (id: string): MemberChange => ({ op: 'add', replica: id as ReplicaId });
const remove = (id: string): MemberChange => ({ op: 'remove', replica: id as ReplicaId });

/** `a` leads. */
function group(members: string, writeQuorum = 1): Network {
  const network = new Network(members.split(''), 1, { writeQuorum });
  network.run(6);
  return network;
}

/** Asks until it is no longer refused for now. */
function change(t: Test, network: Network, asked: MemberChange, leader = 'a'): void {
  for (let round = 0; round < 50; round++) {
    const { refused = null } = network.changeMembers(leader, asked) ?? {};
    if (refused === null) return network.run(3);
    if (refused !== 'not_caught_up') return void t.fail(refused);
    network.run(1);
  }
  t.fail('it never catches up');
}

const committed = (network: Network, id: string): Members | null => network.engine(id).members().committed.members;

t.test('a replica with nothing joins, has everything, and can lead', async (t) => {
  const network = group('abc');
  network.propose('a');
  network.join('d');
  network.run(30);
  t.equal(network.engine('d').term, 0, 'nobody asked for it');
  change(t, network, add('d'));
  t.strictSame(committed(network, 'd'), { slots: ids('abcd'), formed: 3, left: [], changing: [] });
  t.equal(network.engine('a').status().followers.length, 3);
  t.equal(network.member('d').state.length, network.member('a').state.length);
  network.promote('d');
  network.run(5);
  t.equal(network.leader?.id, 'd');
  t.equal(network.engine('d').term % 64, 3, 'with ballots of its own slot');
  t.strictSame(
    network
      .engine('b')
      .epochs()
      .map(({ leader }) => leader),
    ['a', 'd'],
  );
});

t.test('a founder that first opens the group after a change of members needs no invitation', async (t) => {
  const network = new Network(ids('abcd'), 1, { writeQuorum: 1 });
  network.forget('c');
  network.run(6);
  change(t, network, remove('d'));
  network.propose('a');
  network.join('c', { isFounder: true });
  network.run(30);
  t.strictSame(idsOf(committed(network, 'c') ?? formedWith([])), ids('abc'));
  t.equal(network.member('c').state.length, network.member('a').state.length);
});

t.test('while a new member catches up nothing changes for the others', async (t) => {
  const network = group('abc');
  network.join('d');
  t.equal(network.changeMembers('a', add('d'))?.refused, 'not_caught_up');
  t.equal(network.engine('a').status().promises, 2);
  t.equal(network.engine('a').status().followers.length, 2, 'it counts for nothing');
  t.equal(network.engine('a').members().latest.index, 0);
});

t.test('a member that comes back with nothing is another one', async (t) => {
  const network = group('abcd');
  change(t, network, remove('d'));
  t.strictSame(idsOf(committed(network, 'a') as Members), ids('abc'));
  t.equal(network.engine('d').role, 'follower', 'it knows that it has left');
  network.promote('d');
  network.run(3);
  t.equal(network.member('d').promotions.at(-1)?.refused, 'not_member');
  network.forget('d');
  network.join('d');
  change(t, network, add('d'));
  t.strictSame(committed(network, 'd'), { slots: ids('abcdd'), formed: 4, left: [3], changing: [] });
  network.promote('d');
  network.run(5);
  t.equal(network.engine('d').term % 64, 4);
});

t.test('a change is refused where it would do harm', async (t) => {
  const network = group('abc', 2);
  const refusal = (asked: MemberChange, id = 'a') => network.changeMembers(id, asked)?.refused;
  t.equal(refusal(remove('b'), 'b'), 'not_leader');
  t.equal(refusal(remove('a')), 'is_leader');
  t.equal(refusal(remove('x')), 'unknown_member');
  t.equal(refusal(add('b')), 'already_member');
  t.equal(refusal(remove('b')), 'would_lose_quorum', 'the write quorum is two followers');
  network.setQuorum('a', 1);
  network.run(2);
  network.isolate('c');
  network.run(15);
  t.equal(refusal(remove('b')), 'would_lose_quorum', 'the other one does not respond');
  t.equal(refusal(remove('c')), null, 'one that does not respond can go');
  t.equal(refusal(remove('b')), 'change_pending');
});

t.test('a removal that leaves one follower waits until that follower may lead', async (t) => {
  const network = group('ab');
  network.join('c');
  network.lost = ({ to }) => to === 'c' && network.engine('a').members().latest.index > 0;
  change(t, network, add('c'));
  t.strictSame(committed(network, 'a'), { slots: ids('abc'), formed: 2, left: [], changing: [] });
  network.checkpoint('a', 10);
  t.equal(network.changeMembers('a', remove('b'))?.refused, 'change_pending');
  network.heal();
  network.run(15);
  t.equal(network.changeMembers('a', remove('b'))?.refused, null);
});

t.test('a change is done once the group has committed that it is committed', async (t) => {
  const network = group('abc');
  network.changeMembers('a', remove('c'));
  t.strictSame(network.engine('a').members().latest.members, {
    slots: ids('abc'),
    formed: 3,
    left: [2],
    changing: [2],
  });
  network.run(3);
  const done = network.engine('b').members();
  t.strictSame(done.committed, done.latest);
  t.strictSame(done.committed.members?.changing, []);
  network.crash('a');
  network.restart('a');
  t.strictSame(network.engine('a').members().latest, done.latest, 'the log says so');
  network.run(10);
  network.checkpoint('a');
  network.crash('a');
  network.restart('a');
  t.strictSame(network.engine('a').members().latest, done.latest, 'and the checkpoint');
});

t.test('members are written as text, and read with suspicion', async (t) => {
  const before = changed(formedWith(ids('abc')), remove('b')) as Members;
  const members = changed({ ...before, changing: [] }, add('b')) as Members;
  t.equal(Buffer.from(writeMembers(members)).toString(), '3 1 3 a b c b');
  t.strictSame(readMembers(writeMembers(members)), members);
  for (const wrong of ['', '3', '0   a', '2   a', '1 1  a', '1  1 a', '1 0  a', '1 0,0  a b', '1   a a', '1 x  a b']) {
    t.equal(readMembers(Buffer.from(wrong)), null, wrong);
  }
  const all = formedWith(Array.from({ length: MEMBERS_MAX }, (_, at) => `n${at}` as ReplicaId));
  t.equal(changed(all, add('x')), null, 'no slot is left');
});
