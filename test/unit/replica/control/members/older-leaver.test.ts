import t from 'tap';
import { RELEASE_0_5 } from '../../../../../src/base/releases.js';
import { GrowingCluster, remove } from './cluster.js';

t.test('a leaver of 0.5 stays while it takes leaderless writes, and until they have arrived', async (t) => {
  const cluster = await GrowingCluster.found(t, { likes: { engine: 'lww' } }, RELEASE_0_5);
  const { reconciler, replica } = cluster.at('n3');
  Object.assign(reconciler, { follow: () => false, check() {} });
  const stage = () => cluster.at('n1').reconciler.intents.list[0]?.stage;
  await cluster.change('n1', remove('n3'), null);
  const outcomes = new Set<string>();
  for (let write = 0; write < 10; write++) {
    outcomes.add(await cluster.put('n3', 'likes', `k${write}`));
    await cluster.sleep(300);
  }
  t.strictSame([...outcomes], ['ok']);
  t.match(cluster.at('n1').members.changes, [{ waitsFor: /n3 to take no more writes in keyspace likes/ }]);

  const { transport } = replica;
  const send = transport.send.bind(transport);
  transport.send = (to, envelopes) => {
    const passing = envelopes.filter(({ group, message }) => !group.startsWith('likes') || 'answers' in message);
    return passing.length === 0 || send(to, passing);
  };
  t.equal(await cluster.put('n3', 'likes', 'last'), 'ok');
  await cluster.sleep(3000);
  t.equal(stage(), 'fenced', 'only its digests arrive');
  transport.send = send;
  await cluster.settle('n1');
  t.strictSame(cluster.voters('n1'), ['n1,n2']);
  await cluster.until(() => cluster.at('n1').replica.leaderlessMembers[0]?.reader.get('last') !== undefined);
});
