import t, { type Test } from 'tap';
import type { KvorumError } from '../../../../../src/base/errors/error.js';
import type { WriteWaiter } from '../../../../../src/replica/router.js';
import { bytes } from '../../../../fixtures/replica/caller.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';
import { SemisyncMembers } from '../../../../fixtures/replica/semisync-members.js';

const FOLLOWERS = ['n2', 'n3'];
/** Of three writes that n1 has appended when it learns that it was deposed. */
const UNKNOWN = ['1 outcome_unknown', '2 outcome_unknown', '3 outcome_unknown'];
/** Longer than any of them may take. */
const LATE_MS = 5000;

/** Answered at once, and not with the next turn of the event loop. */
class RecordedAnswers implements WriteWaiter {
  readonly answers: string[] = [];
  readonly details = new Set<string>();

  onPut(token: number): void {
    this.answers.push(`${token} ok`);
  }
  onResult(token: number): void {
    this.answers.push(`${token} ok`);
  }
  onError(token: number, { code, message }: KvorumError): void {
    this.answers.push(`${token} ${code}`);
    this.details.add(message);
  }
}

/** n1 has appended writes that no other member has; n2 leads a newer epoch with n3, and its messages wait for n1. */
async function deposed(t: Test) {
  const members = await SemisyncMembers.start({ writeQuorum: 1 });
  const before = put(members.keyspace('n1'), 'a', 'before');
  members.runUntil(() => FOLLOWERS.every((id) => members.member(id).reader.size === 1));
  t.matchStrict(await before, { ok: true });
  members.cut.add('n1');
  const recorded = new RecordedAnswers();
  for (const token of [1, 2, 3]) {
    members.keyspace('n1').put(bytes('a'), bytes(`lost ${token}`), recorded, token);
    members.turn('n1');
  }
  const leader = members.member('n1');
  t.equal(leader.core?.lastIndex, leader.appliedIndex + 3, 'they are in its log alone');
  void members.keyspace('n2').semisync.promote(false);
  members.runUntil(() => members.member('n2').started, FOLLOWERS);
  const after = put(members.keyspace('n2'), 'b', 'after');
  members.runUntil(() => members.member('n3').reader.size === 2, FOLLOWERS);
  t.matchStrict(await after, { ok: true });
  t.strictSame(recorded.answers, [], 'n1 knows of nothing');
  members.cut.delete('n1');
  return { leader, members, recorded };
}

/** Whatever is asked of n1 now, and later: nothing of its suffix is seen. */
async function servesNothingOfIt(t: Test, members: SemisyncMembers): Promise<void> {
  const n1 = members.keyspace('n1');
  t.hasStrict(await get(n1, 'a', 'follower'), { value: 'before' });
  t.hasStrict(await get(n1, 'a', 'leader'), { ok: false, code: 'not_leader', error: { extra: { leader: 'n2' } } });
  const strong = get(n1, 'a', 'strong');
  members.turn('n1');
  t.hasStrict(await strong, { ok: false, code: 'not_leader' });
  t.hasStrict(await put(n1, 'a', 'late'), { ok: false, code: 'not_leader' });
  members.runUntil(() => members.member('n1').reader.size === 2);
  t.hasStrict(await get(n1, 'a', 'follower'), { value: 'before' });
  t.hasStrict(await get(n1, 'b', 'follower'), { value: 'after' });
  t.equal(members.member('n1').digest(), members.member('n2').digest());
}

t.test(
  'a leader that receives a higher epoch answers every write under way in that turn (rule Q4, fencing)',
  async (t) => {
    const { leader, members, recorded } = await deposed(t);
    members.deliver('n1');
    members.turn('n1');
    t.strictSame(recorded.answers, UNKNOWN, 'no time has passed');
    t.matchStrict([...recorded.details], [/stopped leading/]);
    t.equal(leader.stats.proposalsUnknown, 3);
    t.equal(leader.writes.pendingBatches, 0);
    await servesNothingOfIt(t, members);
  },
);

t.test('also where deadlines pass between the message and its drain, and its log has lost them already', async (t) => {
  const { leader, members, recorded } = await deposed(t);
  const appended = leader.core?.lastIndex ?? 0;
  members.deliver('n1');
  t.equal(leader.core?.role, 'follower');
  t.ok((leader.core?.lastIndex ?? 0) < appended, 'entries of n2 took their place');
  t.doesNotThrow(() => members.tick('n1', 0, LATE_MS));
  t.strictSame(recorded.answers, UNKNOWN);
  t.matchStrict([...recorded.details], [/stopped leading/], 'not with acknowledgements of entries that are gone');
  members.turn('n1');
  t.strictSame(recorded.answers, UNKNOWN, 'once');
  await servesNothingOfIt(t, members);
});

t.test('while it leads, a deadline reports how many have it (rule Q1)', async (t) => {
  const members = await SemisyncMembers.start({ writeQuorum: 1 });
  for (const id of FOLLOWERS) members.cut.add(id);
  const recorded = new RecordedAnswers();
  members.keyspace('n1').put(bytes('a'), bytes('1'), recorded, 1);
  members.turn('n1');
  members.tick('n1', 0, LATE_MS);
  t.strictSame(recorded.answers, ['1 outcome_unknown']);
  t.matchStrict([...recorded.details], [/0 of 1 followers have acknowledged it/]);
});
