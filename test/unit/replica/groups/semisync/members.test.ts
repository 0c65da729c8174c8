import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import type { MembershipRequest, MembershipResult } from '../../../../../src/replica/router.js';
import { EMPTY, exactly } from '../../../../fixtures/patterns.js';
import { put } from '../../../../fixtures/replica/semisync-caller.js';
import { SemisyncMembers } from '../../../../fixtures/replica/semisync-members.js';

const LONG_MS = 60_000;

function adding(id: string): MembershipRequest {
  const [member] = votersOnly([id as ReplicaId]).members;
  if (member === undefined) throw new Error('it is a member');
  return { op: 'add', member };
}

const removing = (id: string): MembershipRequest => ({ op: 'remove', replica: id as ReplicaId });

/** What `n1` answers, with all members at work meanwhile. */
async function change(members: SemisyncMembers, request: MembershipRequest, by = 'n1'): Promise<MembershipResult> {
  const answer = members.member(by).changeMembership(request, LONG_MS);
  const answered = answer.then(
    () => true,
    () => true,
  );
  for (let round = 0; round < 100; round++) {
    let ticks = 0;
    members.runUntil(() => ticks++ > 5);
    if (await Promise.race([answered, Promise.resolve(false)])) break;
  }
  return answer;
}

t.test('a replica joins with everything, leaves, and comes back with nothing', async (t) => {
  const members = await SemisyncMembers.start({ writeQuorum: 1 });
  const written = put(members.keyspace('n1'), 'a', '1');
  members.runUntil(() => members.member('n2').reader.size === 1);
  t.matchStrict(await written, { ok: true });
  for (const stay of [1, 2]) {
    await members.join('n4');
    t.equal(members.member('n4').membershipStatus, 'unknown');
    const added = await change(members, adding('n4'));
    t.hasStrict(
      added,
      { changed: true, membership: { voters: ['n1', 'n2', 'n3', 'n4'], outgoing: EMPTY } },
      `stay ${stay}`,
    );
    members.runUntil(() => members.member('n4').reader.size === 1);
    t.equal(members.member('n4').membershipStatus, 'voter');
    t.equal(members.keyspace('n1').semisync.followers, 3);
    t.matchStrict(await change(members, adding('n4')), { changed: false }, 'it is done already');
    t.matchStrict(await change(members, { op: 'promote', replica: 'n4' as ReplicaId, untilCaughtUp: true }), {
      changed: false,
    });
    t.hasStrict(await change(members, removing('n4')), { changed: true, membership: { voters: ['n1', 'n2', 'n3'] } });
    members.remove('n4');
  }
  t.matchStrict(await change(members, removing('n4')), { changed: false });
});

t.test('a change that cannot be made is refused', async (t) => {
  const members = await SemisyncMembers.start({ writeQuorum: 2 });
  await t.rejects(change(members, removing('n3'), 'n2'), {
    code: exactly('not_leader'),
    extra: { leader: exactly('n1') },
  });
  await t.rejects(change(members, removing('n1')), {
    code: exactly('change_pending'),
    message: /promote another member/,
  });
  await t.rejects(change(members, removing('n3')), { code: exactly('would_lose_quorum') });
  await t.rejects(change(members, { op: 'promote', replica: 'n4' as ReplicaId, untilCaughtUp: true }), {
    code: exactly('unknown_member'),
  });
});

t.test('one who stops leading, or the replica, answers what is open', async (t) => {
  const members = await SemisyncMembers.start({ writeQuorum: 1 });
  const { member } = { member: members.member('n1') };
  const waits = member.changeMembership(adding('n4'), LONG_MS);
  members.turn('n1');
  members.tick('n1', 0, 2 * LONG_MS);
  await t.rejects(waits, { code: exactly('not_caught_up') }, 'it does not run');
  members.runUntil(() => member.core?.matchOf('n2' as ReplicaId) === member.logEnd.index);
  for (const id of ['n2', 'n3']) members.cut.add(id);
  const begun = member.changeMembership(removing('n3'), LONG_MS);
  members.turn('n1');
  members.tick('n1', 0, 2 * LONG_MS);
  await t.rejects(begun, { code: exactly('outcome_unknown') });
});
