import t from 'tap';
import { membersDocument } from '../../../../../src/api/http/views/members.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import type { ReplicaSetup, VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, found, holders, put, remove, REPLICAS, settle, voters } from './support.js';

const LIKES = { likes: { engine: 'lww' } };
const FEED = { feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 } };
const PLACED = {
  orders: { partitions: 2, replicationFactor: 3 },
  carts: { engine: 'lww', partitions: 2, replicationFactor: 3 },
};

function has(cluster: VirtualCluster, id: string, key: string): boolean {
  return controlOf(cluster, id).replica.leaderlessMember(groupId('likes', 0)).reader.has(key);
}

/** The setup of a replica whose topology lacks `id`. */
function unlisting(id: string): ReplicaSetup {
  return { topology: { replicas: REPLICAS.filter((each) => each.id !== id) } };
}

t.test('an addition that precedes the start reaches a keyspace created meanwhile, and brings a share', async (t) => {
  const cluster = await found(t, { ...FEED, ...PLACED });
  t.matchStrict(
    await change(cluster, 'n1', add('n4'), 1000),
    /^not_caught_up: .*goes on by itself. It waits for n4 to run/,
  );
  await controlOf(cluster, 'n2').system.create('later', {});
  await cluster.start('n4');
  const { members, router } = controlOf(cluster, 'n2');
  await cluster.until('the end of the intent', () => members.changes.length === 0);
  t.equal(membersDocument(router)['moves'], 2, 'the share is reported as soon as the intent has ended');
  await settle(cluster, 'n2');
  t.equal(membersDocument(router)['moves'], 0);
  t.strictSame([voters(cluster, 'n2'), holders(cluster, 'n2')], [['n1,n2,n3,n4'], 'n1,n2,n3,n4']);
  t.equal(await change(cluster, 'n3', add('n4')), 'ok', 'a repetition');
});

t.test('a detached addition counts in no group before the start, and its withdrawal leaves the id free', async (t) => {
  const cluster = await found(t);
  await change(cluster, 'n1', add('n4'), null);
  await cluster.sleep(1000);
  t.hasStrict(controlOf(cluster, 'n2').members.changes, [{ id: 'n4', state: 'joining', isBlocked: false }]);
  t.strictSame(controlOf(cluster, 'n2').replica.cluster.ids, ['n1', 'n2', 'n3']);
  await controlOf(cluster, 'n2').members.cancel(replicaId('n4'));
  await cluster.start('n4');
  await cluster.sleep(2000);
  t.strictSame(controlOf(cluster, 'n2').replica.cluster.ids, ['n1', 'n2', 'n3']);
  t.equal(await change(cluster, 'n1', add('n4')), 'ok');
});

t.test('a replica that replaces itself keeps every write that it has acknowledged', async (t) => {
  const cluster = await found(t, { ...LIKES, ...FEED, ...PLACED });
  await cluster.start('n4');
  const replaced = change(cluster, 'n1', add('n4', 'n1'));
  const replies: Promise<string>[] = [];
  let fewest = Infinity;
  const stopWriting = cluster.time.scheduler.every(10, () =>
    replies.push(put(cluster, 'n1', 'likes', `k${replies.length}`)),
  );
  await cluster
    .until('the removal of n1', () => {
      fewest = Math.min(fewest, controlOf(cluster, 'n2').reconciler.cluster.voters.length);
      return controlOf(cluster, 'n1').replica.cluster.ownStatus === 'removed';
    })
    .finally(stopWriting);
  t.equal(await replaced, 'ok');
  await settle(cluster, 'n2');
  const answers = await Promise.all(replies);
  t.strictSame(new Set(answers.filter((answer) => answer !== 'not_member')), new Set(['ok', 'draining']));
  t.ok(answers.every((answer, at) => has(cluster, 'n4', `k${at}`) === (answer === 'ok')));
  t.strictSame([voters(cluster, 'n2'), holders(cluster, 'n2'), fewest], [['n2,n3,n4'], 'n2,n3,n4', 3]);
  t.equal(await change(cluster, 'n1', remove('n1')), 'ok', 'the removed replica answers a repetition');
});

t.test('a replica that is cut off during its removal is awaited, also by a repeated request', async (t) => {
  const cluster = await found(t, LIKES);
  await change(cluster, 'n1', remove('n3'), null);
  cluster.isolate('n3');
  t.equal(await put(cluster, 'n3', 'likes', 'lone'), 'ok');
  await cluster.sleep(8000);
  t.matchStrict(controlOf(cluster, 'n1').members.changes[0]?.waitsFor, /^n3 to return.*To discard them/);
  t.matchStrict(await change(cluster, 'n1', remove('n3'), 5000), /^change_pending: .*absence of 30 s/);
  cluster.isolate('n3', false);
  await settle(cluster, 'n1');
  t.strictSame([voters(cluster, 'n1'), has(cluster, 'n1', 'lone')], [['n1,n2'], true]);
});

for (const [keyspaces, most] of [
  [{ ...LIKES, ...FEED }, 3],
  [{ ...LIKES, ...PLACED }, 4],
] as const) {
  t.test(
    `the replacement of a dead replica of ${Object.keys(keyspaces).join()} has at most ${most} voters`,
    async (t) => {
      const cluster = await found(t, keyspaces);
      cluster.isolate('n1');
      await cluster.sleep(4000);
      await change(cluster, 'n2', add('n4', 'n1'), null);
      t.ok(
        controlOf(cluster, 'n2')
          .members.changes.find(({ id }) => id === 'n1')
          ?.mayLose.includes('likes'),
      );
      await cluster.start('n4');
      const sizes: number[] = [];
      await cluster.until(
        'the replacement',
        () =>
          sizes.push(controlOf(cluster, 'n2').reconciler.cluster.voters.length) > 0 &&
          controlOf(cluster, 'n2').members.changes.length === 0,
      );
      await settle(cluster, 'n2');
      t.strictSame(
        [voters(cluster, 'n2'), Math.max(...sizes), holders(cluster, 'n2').includes('n1')],
        [['n2,n3,n4'], most, false],
      );
    },
  );
}

t.test('a withdrawn removal gives the replica its partitions back, and two removals run in turn', async (t) => {
  const cluster = await found(t, { ...LIKES, ...PLACED });
  t.matchStrict(await change(cluster, 'n1', remove('n3')), /^unsupported_operation: Each partition of orders needs 3/);
  for (const id of ['n4', 'n5']) await cluster.start(id);
  t.strictSame(await Promise.all(['n4', 'n5'].map((id) => change(cluster, 'n1', add(id)))), ['ok', 'ok']);
  await settle(cluster, 'n1');
  const removal = change(cluster, 'n1', remove('n5'));
  await cluster.until('a move', () => controlOf(cluster, 'n1').records.some(({ target }) => target !== undefined));
  for (const id of ['n2', 'n3']) await controlOf(cluster, id).members.cancel(replicaId('n5'));
  t.matchStrict(await removal, /withdrawn/);
  await settle(cluster, 'n1');
  t.strictSame([holders(cluster, 'n1'), await put(cluster, 'n5', 'likes', 'k')], ['n1,n2,n3,n4,n5', 'ok']);
  t.strictSame(await Promise.all(['n4', 'n5'].map((id) => change(cluster, 'n1', remove(id)))), ['ok', 'ok']);
  t.strictSame([voters(cluster, 'n1'), holders(cluster, 'n1')], [['n1,n2,n3'], 'n1,n2,n3']);
  await t.rejects(controlOf(cluster, 'n1').members.cancel(replicaId('n5')), { code: /^id_removed$/ });
});

t.test('a removal that a quorum cannot spare changes no group', async (t) => {
  const cluster = await found(t, { feed: { ...FEED.feed, writeQuorum: 2 } });
  t.matchStrict(await change(cluster, 'n1', remove('n3')), /^would_lose_quorum: .*kvorum quorum 1 --keyspace feed/);
  t.matchStrict(await change(cluster, 'n1', remove('n9')), /^unknown_member/);
  cluster.isolate('n3');
  await cluster.sleep(4000);
  t.matchStrict(await change(cluster, 'n1', remove('n2')), /^would_lose_quorum: .*no response from n3/);
  t.strictSame(controlOf(cluster, 'n1').members.changes, []);
  t.matchStrict(await change(cluster, 'n1', remove('n3')), /^change_pending: .*--force --write-quorum 1/);
  await cluster.sleep(4000);
  t.strictSame(voters(cluster, 'n1'), ['n1,n2,n3']);
});

t.test('replicas whose link is older than their membership gossip with each other', async (t) => {
  const cluster = await found(t, LIKES);
  await put(cluster, 'n1', 'likes', 'k');
  await cluster.start('n4', unlisting('n5'));
  await change(cluster, 'n1', add('n4'));
  await cluster.start('n5', unlisting('n4'));
  await change(cluster, 'n1', add('n5'), null);
  await settle(cluster, 'n1');
  t.equal(await change(cluster, 'n1', remove('n5'), 10_000), 'ok');
});
