import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { RELEASE_0_5 } from '../../../../../src/base/releases.js';
import { Reconciler, type ReconcilerOptions } from '../../../../../src/replica/control/members/reconciler.js';
import { verdictOn } from '../../../../../src/replica/control/members/stages.js';
import { GrowingCluster, remove } from './cluster.js';
import { group, members, situation } from './situations.js';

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

t.test('a leaver with a full disk needs no report once its writes have arrived', async (t) => {
  const intent = { id: replicaId('n3'), state: 'leaving', stage: 'fenced' } as const;
  const full = { ...situation(members('123'), [group('default')]), leaderless: ['likes'], isFull: () => true };
  t.match(verdictOn(full, intent), { waitsFor: /full disk/ });
  t.has(verdictOn({ ...full, isQuiet: () => true }, intent), { next: { stage: 'removed' } });
});

t.test('a replica that has missed system entries for lack of room takes no write until it has them', async (t) => {
  const memberships = { committed: { membership: members('123') } };
  const system = { appliedIndex: 5, raft: { groupCommitIndex: 7 }, reader: new Map(), memberships };
  let room = 1;
  const none = {
    members: new Map(),
    records: () => [],
    candidates: () => [],
    isOlder: () => false,
    clusterMembership: () => null,
  };
  const reconciler = new Reconciler({
    ...none,
    system,
    disks: { bytesOf: () => room },
  } as unknown as ReconcilerOptions);
  const seen = [1, 0, 1].map((bytes, step) => {
    room = bytes;
    reconciler.check(1000 * (step + 1));
    return reconciler.mayBeFenced;
  });
  t.same(seen, [false, true, true]);

  const cluster = await GrowingCluster.found(t, { likes: { engine: 'lww' } });
  Object.defineProperty(cluster.at('n3').reconciler, 'mayBeFenced', { get: () => reconciler.mayBeFenced });
  t.equal(await cluster.put('n3', 'likes', 'k'), 'disk_full');
  system.appliedIndex = 7;
  t.equal(await cluster.put('n3', 'likes', 'k'), 'ok');
});
