import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { begin, block, CUT_OFF_MS, entriesIn, nodeFor, start, TIMING, write } from './support.js';

for (const engine of ['raft', 'semisync']) {
  t.test(`partitions of ${engine}`, async (t) => {
    const [cluster, nodes] = await start(t, { engine, partitions: 2, replicationFactor: 2 });
    // With two partitions, `a` is in the second and `b` in the first.
    const [near, far] = [nodeFor(nodes, 'a', true), nodeFor(nodes, 'a', false)];
    const system = assertDefined(near.router.system, 'the cluster has a system group');

    t.test('each replica is woken by the change, also after its held read was renewed', async (t) => {
      await cluster.sleep(5000); // Each transfer to a preferred leader appends an entry.
      for (const node of nodes) {
        const entries = entriesIn(cluster);
        const waiters = [await block(node, 'BLPOP a 0'), await block(node, 'BLPOP a 0')];
        await cluster.sleep(TIMING.requestTimeoutMs + 300);
        t.equal(entriesIn(cluster), entries);
        for (const [at, waiter] of waiters.entries()) {
          const { nowMs } = cluster;
          await write(near, `RPUSH a ${at}`);
          t.equal(await waiter.ended, `a ${at}`);
          t.ok(cluster.nowMs - nowMs < TIMING.heartbeatMs);
        }
        t.equal(entriesIn(cluster), entries + 4);
      }
    });

    t.test('a remote backlog is popped without a read for each element', async (t) => {
      await write(near, 'RPUSH a 1 2 3');
      const reads = t.capture(far.keyspace, 'read', far.keyspace.read.bind(far.keyspace));
      t.equal(await begin(far, 'BLPOP a 1').ended, 'a 1');
      reads();
      for (const element of ['2', '3']) t.equal(await begin(far, 'BLPOP a 1').ended, `a ${element}`);
      t.strictSame(reads(), []);
      t.equal(await begin(far, 'BLPOP a 0.1').ended, 'nil');
    });

    t.test('keys in several partitions are served in their order', async (t) => {
      for (const node of nodes) {
        await write(near, 'RPUSH b 1');
        await write(near, 'RPUSH a 2');
        t.strictSame([await begin(node, 'BRPOP a b 1').ended, await begin(node, 'BRPOP a b 1').ended], ['a 2', 'b 1']);
        const waiter = await block(node, 'BLMPOP 0 2 a b LEFT COUNT 5');
        await Promise.all([write(near, 'RPUSH b 3'), write(near, 'RPUSH a 3')]);
        const [key] = (await waiter.ended).split(' ');
        t.equal(await write(near, `LPOP ${key === 'a' ? 'b' : 'a'}`), '3', 'one call takes from one key');
      }
      t.equal(await begin(far, 'BLMOVE a b LEFT LEFT 0').ended, 'error crosses_partitions');
      await write(near, 'SET b text');
      t.matchStrict(await begin(far, 'BLPOP a b 0').ended, /^WRONGTYPE/);
      await write(near, 'DEL b');
    });

    t.test('streams are read at a replica that does not hold them', async (t) => {
      await write(near, 'XADD {a}s 1 f v', 'XGROUP CREATE {a}s g $');
      const group = 'XREADGROUP GROUP g c BLOCK 0 STREAMS {a}s >';
      const waiters = [
        await block(far, 'XREAD BLOCK 0 STREAMS {a}s $'),
        await block(far, group),
        await block(far, group),
      ];
      await write(near, 'XADD {a}s 2 f v');
      for (const waiter of waiters.slice(0, 2)) t.equal(await waiter.ended, '{a}s 2-0 f v');
      await write(near, 'XGROUP DESTROY {a}s g');
      t.matchStrict(await waiters[2]?.ended, /^NOGROUP/);
    });

    for (const [name, change] of Object.entries({
      move: async () => {
        await system.placement.rebalance({ drain: [near.id], undrain: [], dryRun: false });
        await cluster.until('the move', () =>
          nodes.every((node) => node.keyspace.partitions?.isHere(1) === (node !== near)),
        );
        await cluster.until('the end of all moves', () => system.placement.progress.keyspaces.length === 0);
      },
      split: () => system.split('default'),
    })) {
      t.test(`calls wait through a ${name}`, async (t) => {
        const waiters = await Promise.all(nodes.map((node) => block(node, 'BLPOP b a 0')));
        await change();
        t.equal(await write(near, 'RPUSH a 1 2 3'), '3');
        t.strictSame((await Promise.all(waiters.map(({ ended }) => ended))).sort(), ['a 1', 'a 2', 'a 3']);
      });
    }
  });
}

t.test('a replica that reaches no holder sends its clients away, but not after a shorter break', async (t) => {
  const [cluster, nodes] = await start(t, { engine: 'raft', partitions: 2, replicationFactor: 2 });
  const far = nodeFor(nodes, 'a', false);
  const waiter = await block(far, 'BLPOP a 0');
  cluster.isolate(far.id);
  await cluster.sleep(CUT_OFF_MS);
  cluster.isolate(far.id, false);
  await cluster.sleep(CUT_OFF_MS / 2);
  t.notOk(waiter.hasEnded);
  cluster.isolate(far.id);
  t.equal(await waiter.ended, 'unavailable no_leader');
});

t.test('calls wait through the first split of a keyspace, and end with its deletion', async (t) => {
  const [, [node]] = await start(t);
  const system = assertDefined(node.router.system, 'the cluster has a system group');
  const waiter = await block(node, 'BLPOP a b 0');
  await system.split('default');
  await write(node, 'RPUSH b 1');
  t.equal(await waiter.ended, 'b 1');

  const orphan = await block(
    { calls: node.calls, keyspace: await system.create('jobs', { engine: 'raft' }) },
    'BLPOP a 0',
  );
  await system.drop('jobs');
  t.equal(await orphan.ended, 'error unknown_keyspace');
});
