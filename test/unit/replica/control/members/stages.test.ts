import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { NO_INTENTS, type Intent, type Leaving } from '../../../../../src/replica/control/members/intents.js';
import { foundingMembership, type Situation } from '../../../../../src/replica/control/members/situation.js';
import { verdictOn } from '../../../../../src/replica/control/members/stages.js';
import type { PlacedRecord } from '../../../../../src/replica/control/metadata/records.js';
import { group, ids, members, situation } from './situations.js';

function leaving(stage: Leaving['stage'], more: Partial<Leaving> = {}): Leaving {
  return { id: replicaId('n3'), state: 'leaving', stage, ...more };
}

/** The successor of the first intent, or what that intent waits for. */
function next(list: readonly [Intent, ...Intent[]], down: string, more: Partial<Situation> = {}) {
  const three = situation(members('123'), [group('~system')], down);
  const verdict = verdictOn({ ...three, leaderless: ['likes'], intents: { ...NO_INTENTS, list }, ...more }, list[0]);
  return 'next' in verdict ? verdict.next : verdict.waitsFor;
}

t.test('the return of a replica voids the order to give it up', async (t) => {
  const ordered = leaving('fenced', { givesUpAfterMs: 3000 });
  t.strictSame(next([ordered], '3', { absentMs: () => 3000 }), { ...ordered, stage: 'removed' });
  t.strictSame(next([ordered], ''), { ...ordered, givesUpAfterMs: undefined });
});

t.test('the quorums are checked again after the handover', async (t) => {
  t.strictSame(next([leaving('handedOver')], ''), leaving('removed'));
  t.strictSame(next([leaving('handedOver')], '2'), leaving('waiting'));
});

t.test('a removal is not final while a semisync group may need the replica for a promotion', async (t) => {
  const groups = [group('~system'), { ...group('feed'), leader: null }];
  t.equal(next([leaving('handedOver')], '', { groups }), 'a leader in keyspace feed');
});

t.test('the source of a leaderless move is awaited although it has reported its handover', async (t) => {
  const moves = [{ number: 1, partition: 0, from: 'n3', to: 'n2', arrived: true }];
  const record = {
    config: { name: 'likes', engine: 'lww' },
    assignment: [ids('12')],
    moves,
  } as unknown as PlacedRecord;
  t.strictSame(next([leaving('handedOver')], '3'), leaving('removed'));
  t.matchStrict(next([leaving('handedOver')], '3', { records: [record] }), /^n3 to return/);
});

t.test('an unreachable replica leaves before its successor votes', async (t) => {
  const member = { id: replicaId('n4'), folder: null, peer: null, http: null, redis: null, region: null };
  const successor: Intent = { id: member.id, state: 'joining', stage: 'caughtUp', member, votes: true };
  const replaced = leaving('waiting', { replacedBy: member.id, givesUpAfterMs: 3000 });
  t.matchStrict(next([successor, replaced], '3'), /^the removal of n3/);
  t.strictSame(next([successor, replaced], ''), { ...successor, stage: 'voter' });
});

t.test('no group starts with a voter whose removal is final', async (t) => {
  const votersAt = (stage: Leaving['stage']) =>
    foundingMembership(members('123'), { ...NO_INTENTS, list: [leaving(stage)] }).voters;
  t.strictSame([votersAt('handedOver'), votersAt('removed')], [ids('123'), ids('12')]);
});
