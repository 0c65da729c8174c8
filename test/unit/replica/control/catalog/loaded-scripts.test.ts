import { Buffer } from 'node:buffer';
import t from 'tap';
import { ScriptCache } from '../../../../../src/lua/cache.js';
import type { Script } from '../../../../../src/lua/index.js';
import { LoadedScripts } from '../../../../../src/replica/control/catalog/loaded-scripts.js';
import { startRaft, type RaftNode } from '../../../../fixtures/replica/engine-clusters.js';

function scriptOf(source: string): Script {
  return new ScriptCache().add(Buffer.from(source));
}

function scriptsAt({ keyspace, member }: RaftNode): LoadedScripts {
  return new LoadedScripts({
    store: keyspace,
    member,
    cache: new ScriptCache(),
    awaitPropagation: () => Promise.resolve(),
    cachedAtPeers: () => Promise.resolve([]),
    bounds: { count: 3, bytes: 100 },
  });
}

t.test('the oldest scripts are evicted beyond the bounds of count and bytes', async (t) => {
  const leader = await (await startRaft(t)).leader();
  const scripts = scriptsAt(leader);
  const small = ['1', '2', '3', '4', '5'].map(scriptOf);
  for (const script of small) await scripts.load(script);
  await scripts.evict();
  t.strictSame(
    small.map(({ sha }) => scripts.has(sha)),
    [false, false, true, true, true],
  );
  const large = scriptOf('x'.repeat(99));
  await scripts.load(large);
  await scripts.evict();
  t.strictSame(
    [...small, large].map(({ sha }) => scripts.has(sha)),
    [false, false, false, false, true, true],
  );
});

t.test('a flush voids all scripts at once, and eviction deletes only those that were not loaded again', async (t) => {
  const leader = await (await startRaft(t)).leader();
  const scripts = scriptsAt(leader);
  const [gone, again] = [scriptOf('1'), scriptOf('2')];
  for (const script of [gone, again]) await scripts.load(script);
  await scripts.flush();
  t.strictSame([scripts.fetch(gone.sha), scripts.has(again.sha)], [false, false]);
  await Promise.all([scripts.load(again), scripts.evict()]);
  await scripts.evict();
  t.strictSame([leader.member.reader.has(`script/${gone.sha}`), scripts.has(again.sha)], [false, true]);
});

t.test('a replica that has missed a load finds the script after it has caught up', async (t) => {
  const cluster = await startRaft(t);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const script = scriptOf('1');
  const behind = scriptsAt(follower);
  cluster.isolate(follower.id);
  await scriptsAt(leader).load(script);
  t.notOk(behind.has(script.sha));
  cluster.isolate(follower.id, false);
  await behind.catchUp();
  t.ok(behind.fetch(script.sha));
});

t.test('the cache keeps a script in use while others pass through it', async (t) => {
  const cache = new ScriptCache();
  const [used, unused] = [cache.add(Buffer.from('used')), cache.add(Buffer.from('unused'))];
  for (let count = 0; count < 40; count++) {
    cache.add(Buffer.alloc(1024 * 1024, count));
    t.equal(cache.get(used.sha), used);
  }
  t.equal(cache.get(unused.sha), undefined);
  t.ok(cache.size <= 17);
});
