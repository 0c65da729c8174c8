import t from 'tap';
import { revisionFloor } from '../../../src/base/revision-floor.js';
import { connect, type KvorumClient, type WatchEvent } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';
import { putEach } from '../../fixtures/put-each.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);
const closing: (() => unknown)[] = [];
t.teardown(async () => {
  for (const close of closing.toReversed()) await close();
});

/** A cluster of one replica. All have the same name, and so the same key for tokens. */
async function start(storage: object): Promise<string> {
  const [peer, http] = await portsBelowEphemeral(2);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` }];
  const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'positions', replicas, ...storage }) });
  const cluster = await createCluster({ topology });
  closing.push(() => cluster.close());
  await cluster.leader();
  return `http://127.0.0.1:${http}`;
}

const url = await start({ dataDir: testDirectory(t), storage: { fsync: false } });

function clientOf(keyspace: string, node = url, session: string | true = true): KvorumClient {
  const client = connect({ node, keyspace, session, timeoutMs: 60_000 });
  closing.push(() => client.close());
  return client;
}

const admin = clientOf('default');

async function created(name: string, options: Record<string, string | number | boolean> = {}): Promise<KvorumClient> {
  await admin.createKeyspace(name, options);
  return clientOf(name);
}

/** The next `count` changes, as `key=value`. */
async function take(watch: AsyncIterator<WatchEvent>, count: number): Promise<string[]> {
  const seen: string[] = [];
  while (seen.length < count) {
    const { changes } = (await watch.next()).value as WatchEvent;
    seen.push(...changes.map(({ item, key }) => `${key}=${item?.value}`));
  }
  return seen.sort();
}

function all(value: string, keys = KEYS): string[] {
  return keys.map((key) => `${key}=${value}`).sort();
}

function putAll(client: KvorumClient, value: string, keys = KEYS): Promise<unknown> {
  return putEach(
    client,
    keys.map((key) => [key, value] as const),
  );
}

for (const engine of ['raft', 'semisync']) {
  t.test(`${engine}: watches and listings go on across splits`, async (t) => {
    const kv = await created(engine, {
      engine,
      partitions: 2,
      ...(engine === 'semisync' && { writeQuorum: 0, allowAsync: true }),
    });
    await putAll(kv, '0');
    const after = (await kv.scan({ limit: 1 })).position ?? '';
    // Hash slots of b, c and a: 3300, 7365 and 15495.
    const half = kv.watch({ prefix: '', partition: 0 });
    await half.ready;
    await putAll(kv, '1', ['a', 'b', 'c']);
    await admin.splitKeyspace(engine);
    await putAll(kv, '2', ['a', 'b', 'c']);
    t.strictSame(await take(half, 4), ['b=1', 'b=2', 'c=1', 'c=2'], 'a partition stands for both halves');
    const whole = kv.watch({ prefix: '', after });
    t.strictSame(
      await take(whole, 6),
      ['a=1', 'a=2', 'b=1', 'b=2', 'c=1', 'c=2'],
      'from a position before the last writes of the parents',
    );
    t.strictSame(await take(kv.watch({ key: 'c', after }), 2), ['c=1', 'c=2']);
    t.strictSame(await take(kv.watch({ prefix: '', partition: 1, after }), 2), ['a=1', 'a=2']);
    await admin.splitKeyspace(engine);
    const late = kv.watch({ prefix: '', partition: 1, partitions: 2 });
    await late.ready;
    await putAll(kv, '3', ['a', 'b', 'c']);
    t.strictSame(await take(half, 2), ['b=3', 'c=3']);
    t.strictSame(await take(whole, 3), ['a=3', 'b=3', 'c=3']);
    t.strictSame(await take(late, 1), ['a=3']);
    await t.rejects(
      kv.watch({ prefix: '', after: half.id ?? '' }).ready,
      { code: exactly('bad_request') },
      'it lacks partitions',
    );
    const { revision } = await kv.scan();
    await t.rejects(kv.watch({ prefix: '', from: revision + 1 }).ready, { message: /revision is their sum/ });
  });
}

t.test('a watch begins with the state, while keys change and partitions are split', async (t) => {
  const kv = await created('state', { partitions: 2 });
  const keys = Array.from({ length: 48 }, (_, at) => `s:${String(at).padStart(2, '0')}`);
  const padding = 'x'.repeat(400_000); // More than the sockets hold: the watch is blocked in between.
  for (const key of [...keys, 't']) await kv.put(key, `0${padding}`);
  const copy = new Map<string, number>();
  let watch = kv.watch({ prefix: 's:', state: true });
  let pages = 0;
  for (let synced = false; !synced; pages++) {
    const event = (await watch.next()).value as WatchEvent;
    for (const { item, key } of event.changes) {
      if (item === null) t.ok(copy.delete(key ?? ''), 'only a key that came is deleted');
      else if (item.revision <= (copy.get(key ?? '') ?? 0)) t.fail(`${key} went back in time`);
      if (item !== null) copy.set(key ?? '', item.revision);
    }
    synced = event.synced ?? !t.fail('an event before the state is whole');
    if (pages !== 1) continue;
    watch.close();
    await putAll(kv, '1', ['s:00', 's:47', 's:99']);
    await kv.mdelete(['s:01', 's:46']);
    await admin.splitKeyspace('state');
    await putAll(kv, '2', ['s:02', 's:45']);
    watch = kv.watch({ prefix: 's:', state: true, after: event.id });
  }
  const listed = new Map<string, number>();
  for await (const { key, revision } of kv.entries({ prefix: 's:' })) listed.set(key ?? '', revision);
  t.ok(pages > 20, 'in bounded pages');
  t.strictSame(copy, listed);
  await kv.put('s:03', '3');
  t.hasStrict((await watch.next()).value, { synced: undefined, changes: [{ key: 's:03' }] });
  t.matchStrict((await kv.watch({ key: 'none', state: true }).next()).value, { synced: true, changes: { length: 0 } });
});

for (const engine of ['lww', 'causal']) {
  t.test(`${engine}: a session goes on across a split, and not into another creation`, async (t) => {
    const kv = await created(engine, { engine, partitions: 2 });
    await Promise.all(KEYS.map((key) => kv.put(key, '1')));
    const session = kv.sessionToken ?? '';
    await admin.splitKeyspace(engine);
    t.equal((await clientOf(engine, url, session).scan()).items.length, KEYS.length);
    const unlisted = clientOf(engine, url, `${session},~`);
    await unlisted.put('k0', '2');
    t.equal((await unlisted.get('k0'))?.value, '2', 'also one that has seen more than it lists');
    await admin.dropKeyspace(engine);
    await created(engine, { engine });
    await t.rejects(kv.get('k0'), { code: exactly('causal_history_lost'), message: /dropped and created again/ });
    t.equal(await kv.get('k0'), null);
  });
}

t.test('a keyspace that is created again refuses the positions of its predecessor', async (t) => {
  const kv = await created('again');
  const watch = kv.watch({ prefix: '' });
  await watch.ready;
  await putAll(kv, 'old');
  t.strictSame(await take(watch, KEYS.length), all('old'));
  const { cursor } = await kv.scan({ limit: 1 });
  await admin.dropKeyspace('again');
  const next = await created('again');
  for (const value of ['a', 'b', 'new']) await next.mput(KEYS.map((key) => [key, value] as const));
  await t.rejects(watch.next(), { code: exactly('unknown_keyspace') });
  const lost = { code: exactly('causal_history_lost'), message: /dropped and created again/ };
  await t.rejects(next.watch({ prefix: '', after: watch.id ?? '' }).ready, lost);
  await t.rejects(next.scan({ cursor: cursor ?? '' }), lost);
  await t.rejects(kv.get('k0'), lost);
  t.equal((await kv.get('k0'))?.value, 'new', 'the session was told, and goes on');
  t.strictSame(await take(next.watch({ prefix: '', after: '2' }), KEYS.length), all('a'), 'a bare id is taken');
});

t.test('a name that is created again goes on from the revision floor, and a watch passes the jump', async (t) => {
  const first = await created('jumps');
  t.equal((await first.put('k0', 'old')).revision, 1, 'a new name begins with small revisions');
  await admin.dropKeyspace('jumps');
  const floor = revisionFloor(Date.now() - 60_000, 0);
  const kv = await created('jumps', { partitions: 32 });
  const watch = kv.watch({ prefix: '' });
  await watch.ready;
  await putAll(kv, 'new');
  t.strictSame(await take(watch, KEYS.length), all('new'));
  const { items, revision } = await kv.scan();
  t.ok(items.every((item) => item.revision > floor));
  t.ok(Number.isSafeInteger(revision) && revision > floor, 'the sum of the revisions stays exact');
});

t.test('another cluster refuses positions, although it has reached their revisions', async (t) => {
  await admin.put('a', '1');
  const { position } = await admin.scan();
  const other = await start({ memory: true });
  await putAll(clientOf('default', other), '1');
  await putAll(clientOf('default', other), '2');
  const lost = { code: exactly('causal_history_lost'), message: /another cluster/ };
  await t.rejects(clientOf('default', other).watch({ prefix: '', after: position ?? '' }).ready, lost);
  await t.rejects(clientOf('default', other, admin.sessionToken ?? true).get('a'), lost);
});
