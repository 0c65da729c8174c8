/** What holders and watchers learn when somebody else deletes their keys, against a real replica. */
import { once } from 'node:events';
import t from 'tap';
import { connect, isKvorumError, type KvorumClient, type Watch } from '../../../src/client/index.js';
import { LISTED_MAX } from '../../../src/kv/history.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil, until } from '../../fixtures/until.js';

const LONG_MS = 600_000;

// Small memtables put most keys of a large flush into the checkpoint.
const nodes = await Nodes.create(t, { storage: { checkpointBytes: 65_536 } }, ['n1']);
await nodes.start('n1');
const node = nodes.node('n1').endpoints.http ?? '';
const kv = connect({ node, timeoutMs: 60_000 });
t.teardown(() => kv.close());
await (await retryUntil('the feature level', () => kv.register('probe', ''))).release();

/** Writes more keys than a flush lists, all in one partition. */
async function fill(client: KvorumClient): Promise<string[]> {
  const keys = Array.from({ length: LISTED_MAX + 500 }, (_, at) => `{f}${at}`);
  for (let at = 0; at < keys.length; at += 3500) await client.mput(keys.slice(at, at + 3500).map((key) => [key, 'x']));
  return keys;
}

async function aborted(signal: AbortSignal): Promise<unknown> {
  if (!signal.aborted) await once(signal, 'abort');
  return signal.reason;
}

/** Applies a watch's events to a copy until `isDone`. */
async function follow(watch: Watch, copy: Set<string | null>, isDone: (synced: boolean) => boolean): Promise<void> {
  for (let synced = false; !isDone(synced);) {
    const { value } = await watch.next();
    if (value === undefined) throw new Error('the watch has ended');
    for (const { item, key } of value.changes) {
      if (item !== null) copy.add(key);
      else if (!copy.delete(key)) throw new Error(`${key} is deleted twice, or was never there`);
    }
    synced = value.synced === true;
  }
}

t.test('watches survive a large flush, and get a delete for each of their keys', async (t) => {
  await kv.createKeyspace('parted', { partitions: 2 });
  for (const keyspace of ['default', 'parted']) {
    using client = connect({ node, keyspace, timeoutMs: 60_000 });
    const filters = [{ prefix: '' }, { prefix: '{f}s' }, { key: '{f}7' }, { prefix: 'other' }];
    const changes = client.watch({ prefix: '{f}' });
    await changes.ready;
    const keys = await fill(client);
    await client.mput(['{f}s1', '{f}s2', '{f}stays'].map((key) => [key, 'x']));
    const states = filters.map((filter) => ({
      watch: client.watch({ ...filter, state: true }),
      copy: new Set<string>(),
    }));
    for (const { copy, watch } of states) await follow(watch, copy, (synced) => synced);
    // This watch has not been read, so it is still before the writes.
    const all = [...states, { watch: changes, copy: new Set<string>() }];
    t.strictSame(
      all.map(({ copy }) => copy.size),
      [keys.length + 3, 3, 1, 0, 0],
    );
    await nodes.pipeline('n1', ['FLUSHALL']);
    for (const key of ['{f}7', '{f}stays', 'other', '{f}stop']) await client.put(key, 'again');
    const isOver = [
      (copy: Set<string>) => copy.has('{f}stop') && copy.has('other'),
      '{f}stop',
      null,
      'other',
      '{f}stop',
    ];
    for (const [at, { copy, watch }] of all.entries()) {
      const last = isOver[at];
      if (last === null) await follow(watch, copy, () => copy.size === 0);
      await follow(watch, copy, () => (typeof last === 'function' ? last(copy) : copy.has(last ?? '{f}7')));
    }
    t.strictSame(
      all.map(({ copy }) => [...copy].sort()),
      [
        ['other', '{f}7', '{f}stays', '{f}stop'],
        ['{f}stays', '{f}stop'],
        ['{f}7'],
        ['other'],
        ['{f}7', '{f}stays', '{f}stop'],
      ],
      keyspace,
    );
  }
});

t.test('the pages of a flush resume before it, and the last one has what its transaction wrote', async (t) => {
  const keys = await fill(kv);
  await using watch = kv.watch({ prefix: '' });
  await watch.ready;
  const before = watch.id ?? '';
  await nodes.pipeline('n1', ['MULTI'], ['FLUSHDB'], ['SET', '{f}1', 'new'], ['EXEC']);
  const [ids, seen] = [[] as string[], [] as string[]];
  for await (const { changes, id } of watch) {
    ids.push(id);
    if (seen.push(...changes.map(({ key, type }) => `${type} ${key}`)) >= keys.length) break;
  }
  const deleted = keys.filter((key) => key !== '{f}1').sort();
  t.strictSame(seen, [...deleted.map((key) => `delete ${key}`), 'put {f}1']);
  t.strictSame(
    ids.map((id) => id === before),
    [...Array.from({ length: 10 }, () => true), false],
  );
  await t.rejects(
    kv.watch({ prefix: '', after: before }).ready,
    { code: exactly('compacted') },
    'nothing stays pinned',
  );
  await t.resolves(kv.watch({ prefix: '', after: ids.at(-1) ?? '' }).ready);
});

t.test('a holder learns without a renewal that its key is gone, and a waiter gets the lock', async (t) => {
  const deletions: Readonly<Record<string, (key: string) => Promise<unknown>>> = {
    DEL: (key) => nodes.pipeline('n1', ['DEL', key]),
    FLUSHDB: () => nodes.pipeline('n1', ['FLUSHDB']),
    'a large FLUSHALL': () => fill(kv).then(() => nodes.pipeline('n1', ['FLUSHALL'])),
    'a prefix': () => kv.deleteRange({ prefix: 'election:' }),
  };
  for (const [name, remove] of Object.entries(deletions)) {
    using holder = connect(node);
    const leadership = await holder.elect('job', { ttlMs: LONG_MS });
    const next = kv.elect('job', { ttlMs: LONG_MS });
    await until('the waiter', async () => (await kv.count({ prefix: 'election:' })) === 2);
    await remove(leadership.key);
    t.matchStrict(await aborted(leadership.lost), { code: exactly('lock_lost'), message: /deleted/ }, name);
    await using second = await next;
    t.equal((await kv.get(second.key))?.createRevision, second.token);
  }
});

t.test('a dropped keyspace and a closed client are told apart', async (t) => {
  await kv.createKeyspace('brief');
  using client = connect({ node, keyspace: 'brief' });
  const owned = [
    await client.lock('job', { ttlMs: LONG_MS }),
    await client.register('service', '', { ttlMs: LONG_MS }),
  ];
  await kv.dropKeyspace('brief');
  const closedOf = (reason: unknown): unknown => (isKvorumError(reason) ? reason.extra?.['closed'] : reason);
  for (const { lost } of owned) t.equal(closedOf(await aborted(lost)), undefined);
  const other = connect(node);
  const { lost } = await other.register('service', '');
  const pending = other.register('second', '').catch(closedOf);
  other.close();
  t.strictSame([closedOf(lost.reason), await pending], [true, true]);
});

t.test('a close in the moment of a loss shows in its reason, and the client reopens', async (t) => {
  using client = connect(node);
  const { lost } = await client.register('closing', '', { ttlMs: LONG_MS });
  lost.addEventListener('abort', () => client.close());
  await kv.delete('closing');
  t.matchStrict(await aborted(lost), { message: /was deleted/ });
  t.strictSame((lost.reason as { extra: unknown }).extra, { closed: true });
  const again = await client.register('closing', '', { ttlMs: LONG_MS });
  await kv.delete('closing');
  t.equal(((await aborted(again.lost)) as { extra: unknown }).extra, undefined);
});

t.test('the help of a lost lock covers a deletion', async (t) => {
  const lock = await kv.lock('helped', { ttlMs: LONG_MS });
  await kv.delete(lock.key);
  const reason = await aborted(lock.lost);
  t.matchStrict(isKvorumError(reason) && reason.spec.help, /key was deleted/);
});

t.test('a holder that writes its own key keeps the lock, which is a lease again after the next renewal', async (t) => {
  const lock = await kv.lock('own', { ttlMs: 3000 });
  for (const write of [() => kv.expire(lock.key, LONG_MS), () => kv.put(lock.key, 'mine')]) {
    await write();
    const { revision = 0 } = (await kv.get(lock.key)) ?? {};
    const item = await until('a renewal', async () => {
      const found = await kv.get(lock.key);
      return (lock.lost.aborted || found?.revision !== revision) && found;
    });
    t.strictSame([lock.lost.aborted, item.createRevision, typeof item.expiresAtMs], [false, lock.token, 'number']);
  }
  await lock.release();
  t.equal(await kv.get(lock.key), null);
});
