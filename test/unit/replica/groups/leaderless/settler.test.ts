/** Merging groups of whole replicas in virtual time: what they drop, and what a partition holds back. */
import t, { type Test } from 'tap';
import { converged, prepareLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { read, submit } from '../../../../fixtures/replica/leaderless-caller.js';

async function start(t: Test) {
  const cluster = prepareLeaderless(t, { keyspace: { conflicts: 'merge' } });
  await cluster.startAll();
  const all = (what: string, holds: (member: (typeof cluster.running)[number]['member']) => boolean) =>
    cluster.until(what, () => cluster.running.every(({ member }) => holds(member)));
  const ready = () => all('merging', (member) => member.merges && member.caughtUp);
  await ready();
  const run = async (id: string, ...lines: string[]) => {
    const list = lines
      .map((line) => line.split(' '))
      .map(([name = '', ...words]) => ({ name, args: words.map((word) => Buffer.from(word)) }));
    const { error, result } = await submit(cluster.node(id).keyspace, {
      operations: [],
      calls: { list, keyBytes: 99, valueBytes: 99 },
    });
    if (error !== null) throw error;
    return result?.replies?.[0];
  };
  const get = async (id: string, key: string) => (await read(cluster.node(id).keyspace, key)).value;
  return { all, cluster, get, ready, run };
}

t.test('queued increments see each other, and add up', async (t) => {
  const { cluster, get, run } = await start(t);
  const replies = await Promise.all(cluster.ids.flatMap((id) => [run(id, 'incr k'), run(id, 'incr k')]));
  t.strictSame(replies.slice(0, 2), [1n, 2n]);
  await converged(cluster);
  for (const id of cluster.ids) t.equal(await get(id, 'k'), '6');
});

t.test('a long pass refuses only its key, and ends without further requests', async (t) => {
  const { cluster, run } = await start(t);
  const sadd = (prefix: string) => `sadd k ${Array.from({ length: 1500 }, (_, at) => prefix + at).join(' ')}`;
  await Promise.all([run('n1', sadd('a')), run('n2', sadd('b'), 'pexpire k 3000')]);
  await converged(cluster);
  t.equal(await run('n1', 'scard k'), 3000);
  await cluster.sleep(3000);
  const { member } = cluster.node('n1');
  const [refused, other] = await Promise.allSettled([run('n1', 'incr n', 'sadd k late'), run('n1', 'incr n')]);
  t.hasStrict(refused, { reason: { code: 'busy' } });
  t.strictSame(other, { status: 'fulfilled', value: 1n });
  await cluster.until('the pass', () => member.kv.merged.isArranged('k', member.reader.nowMs));
  t.equal(await run('n1', 'scard k'), 1500);
});

t.test('deleted and expired keys are dropped, and the group then rests', async (t) => {
  const { all, cluster, run } = await start(t);
  await run('n2', 'incr gone', 'hincrby expiring f 1', 'pexpire expiring 3000');
  await converged(cluster);
  await run('n3', 'del gone');
  await all('the collection', ({ kv, quiescent }) => kv.merged.counts.size + kv.tombstones.count === 0 && quiescent);
  const { counter } = cluster.node('n1').member.kv;
  await cluster.sleep(10_000);
  t.equal(cluster.node('n1').member.kv.counter, counter);
});

t.test('an expired key is kept while a member that may have renewed it is cut off', async (t) => {
  const { cluster, get, run } = await start(t);
  await run('n1', 'set session v px 1000');
  await cluster.sleep(950);
  cluster.isolate('n3');
  await run('n3', 'expire session 600');
  await cluster.sleep(20_000);
  t.equal(await get('n1', 'session'), null);
  cluster.isolate('n3', false);
  await cluster.sleep(10_000);
  for (const id of cluster.ids) t.equal(await get(id, 'session'), 'v');
});

t.test('the shares of replaced disks are folded', async (t) => {
  const { all, cluster, get, ready, run } = await start(t);
  for (let disks = 1; disks <= 4; disks++) {
    await run('n3', 'incr k');
    await converged(cluster);
    await cluster.stop('n3');
    await cluster.start('n3');
    await ready();
    await all('the settled origin', ({ kv }) => kv.merged.settledOrigins.size === disks);
  }
  await run('n2', 'incr k');
  await converged(cluster);
  for (const { id, member } of cluster.running)
    t.strictSame([await get(id, 'k'), member.reader.stored('k')?.generations[0]?.shares.length], ['5', 2]);
});

t.test('in lww, a removal waits for the addition that it has seen', async (t) => {
  const { cluster, run } = await start(t);
  cluster.network.cut('n1', 'n3');
  await run('n1', 'sadd k m');
  await cluster.until('the member at n2', () => cluster.node('n2').member.reader.has('k'));
  t.equal(await run('n2', 'srem k m'), 1);
  await converged(cluster);
  t.notOk(cluster.node('n3').member.reader.has('k'));
});
