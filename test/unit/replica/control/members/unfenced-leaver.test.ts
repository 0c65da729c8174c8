import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { verdictOn } from '../../../../../src/replica/control/members/stages.js';
import { group, members, situation } from './situations.js';

t.test('a leaver that cannot record the fence is held only by leaderless keyspaces', async (t) => {
  const ordered = { ...situation(members('123'), [group('default')]), leaderless: [], isFull: () => true };
  const mixed = { ...ordered, leaderless: ['likes'] };
  const intent = { id: replicaId('n3'), state: 'leaving' } as const;
  t.hasStrict(verdictOn(mixed, { ...intent, stage: 'draining' }), { isBlocked: true });
  for (const stage of ['fenced', 'handedOver'] as const) {
    t.hasStrict(verdictOn(mixed, { ...intent, stage }), { next: { stage: 'draining' } }, stage);
    t.hasStrict(verdictOn(ordered, { ...intent, stage }), { next: { stage: 'removed' } }, stage);
  }
});
