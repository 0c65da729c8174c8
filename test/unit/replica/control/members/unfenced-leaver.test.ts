import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { verdictOn } from '../../../../../src/replica/control/members/stages.js';
import { group, members, situation } from './situations.js';
import { change, controlOf, found, OF_0_5, put, remove, voters } from './support.js';

t.test('a leaver of 0.5 loses no leaderless write, and leaves only when it is given up', async (t) => {
  const cluster = await found(t, { likes: { engine: 'lww' } }, OF_0_5);
  Object.assign(controlOf(cluster, 'n3').reconciler, { follow: () => false, check() {} });
  await change(cluster, 'n1', remove('n3'), null);
  await cluster.sleep(5000);
  t.matchStrict(controlOf(cluster, 'n1').members.changes, [{ waitsFor: /^the upgrade of n3.* keyspace likes/ }]);

  const { transport } = controlOf(cluster, 'n3').replica;
  const send = transport.send.bind(transport);
  transport.send = (to, envelopes) => {
    const passing = envelopes.filter(({ group }) => !group.startsWith('likes'));
    return passing.length === 0 || send(to, passing);
  };
  t.equal(await put(cluster, 'n3', 'likes', 'late'), 'ok');
  await cluster.sleep(5000);
  transport.send = send;
  await cluster.until(
    'the late write',
    () => controlOf(cluster, 'n1').replica.leaderlessMembers[0]?.reader.get('late') !== undefined,
  );
  t.strictSame(voters(cluster, 'n1'), ['n1,n2,n3']);

  cluster.isolate('n3');
  await cluster.sleep(5000);
  t.equal(await change(cluster, 'n1', remove('n3')), 'ok');
  t.strictSame(voters(cluster, 'n1'), ['n1,n2']);
});

t.test('a leaver that cannot record the fence is held only by leaderless keyspaces', async (t) => {
  for (const cause of ['isFull', 'isOlder']) {
    const ordered = { ...situation(members('123'), [group('default')]), leaderless: [], [cause]: () => true };
    const mixed = { ...ordered, leaderless: ['likes'] };
    const intent = { id: replicaId('n3'), state: 'leaving' } as const;
    t.hasStrict(verdictOn(mixed, { ...intent, stage: 'draining' }), { isBlocked: true }, cause);
    for (const stage of ['fenced', 'handedOver'] as const) {
      t.hasStrict(verdictOn(mixed, { ...intent, stage }), { next: { stage: 'draining' } }, `${cause}, ${stage}`);
      t.hasStrict(verdictOn(ordered, { ...intent, stage }), { next: { stage: 'removed' } }, `${cause}, ${stage}`);
    }
  }
});
