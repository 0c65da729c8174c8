import t from 'tap';
import { FRAME } from '../../../src/transfer/backup/format/frames.js';
import { readItems } from '../../../src/transfer/backup/format/items.js';
import { readPart } from '../../../src/transfer/shared/cluster/parts.js';
import type { Leader, Lock } from '../../../src/client/client.js';
import { createCluster } from '../../../src/host/cluster.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil, until } from '../../fixtures/until.js';

t.test('locks and elections', async (t) => {
  await using cluster = await createCluster({ replicas: 1 });
  await cluster.leader();
  using kv = cluster.client();
  const keys = async (): Promise<number> => (await kv.scan()).items.length;

  await t.test('those who wait get the lock in the order in which they came', async (t) => {
    const first = await kv.lock('a');
    const got: number[] = [];
    const waiting: Promise<void>[] = [];
    for (const name of [1, 2, 3]) {
      const hold = async (): Promise<void> => {
        await using lock = await kv.lock('a');
        got.push(name);
        t.ok(lock.token > first.token);
        t.equal((await kv.get(lock.key))?.createRevision, lock.token);
      };
      waiting.push(hold());
      await until('a queued contender', async () => (await keys()) >= name + 1);
    }
    t.strictSame(got, []);
    t.ok(await kv.lock('b'), 'another name is another lock');
    await first.release();
    await Promise.all(waiting);
    t.strictSame(got, [1, 2, 3]);
    t.equal(first.lost.aborted, false);
  });

  await t.test('the mark of a lease survives a backup and its restore', async (t) => {
    const saved = async (keyspace: string): Promise<Uint8Array> => {
      const bodies: Uint8Array[] = [];
      for await (const { body, kind } of readPart(kv, keyspace)) if (kind === FRAME.items) bodies.push(body);
      return Buffer.concat(bodies);
    };
    const isMarked = (items: Uint8Array, name: string): boolean =>
      [...readItems(items)].some(({ key, values }) => key === name && values[0]?.isLock === true);
    await retryUntil('leases are marked', async () => {
      await using probe = await kv.lock('probe');
      return isMarked(await saved('default'), probe.key);
    });
    await using leader = await kv.elect('saved', { value: 'me', ttlMs: 600_000 });
    const items = await saved('default');
    await leader.release();
    await kv.restoreItems('default', items);
    t.ok(isMarked(await saved('default'), leader.key));
    await kv.delete(leader.key);

    const { endpoints } = await cluster.leader();
    const put = async (query: string, mark: string): Promise<number> => {
      const headers = { 'if-none-match': '*', 'x-kvorum-lock': mark };
      return (await fetch(`${endpoints.http}/kv/own${query}`, { method: 'PUT', body: 'me', headers })).status;
    };
    t.strictSame(
      [await put('', 'true'), await put('?ttl_ms=600000', '1'), await put('?ttl_ms=600000', 'true')],
      [400, 400, 201],
    );
    t.ok(isMarked(await saved('default'), 'own'), 'the header marks a key of any name');
  });

  await t.test('who does not wait any more is out of the way', async (t) => {
    await using held = await kv.lock('c');
    const before = await keys();
    await t.rejects(kv.lock('c', { timeoutMs: 50 }), { code: exactly('lock_timeout') });
    const controller = new AbortController();
    const waiting = kv.lock('c', { signal: controller.signal });
    controller.abort(new Error('enough'));
    await t.rejects(waiting, { message: exactly('enough') });
    await until('the withdrawal', async () => (await keys()) <= before);
    await held.release();
    await (await kv.lock('c')).release();
  });

  await t.test('a lock is renewed, and its loss is noticed', async (t) => {
    const lock = await kv.lock('d', { ttlMs: 1500 });
    const created = await kv.get(lock.key);
    const renewed = await until('a renewal', async () => {
      const item = await kv.get(lock.key);
      return item?.expiresAtMs !== created?.expiresAtMs && { item };
    });
    t.matchStrict(renewed.item, { createRevision: created?.createRevision, value: '' });
    const lost = new Promise((resolve) => lock.lost.addEventListener('abort', resolve));
    await kv.delete(lock.key);
    await lost;
    t.hasStrict(lock.lost.reason, { code: 'lock_lost' });
  });

  await t.test('the lock of a client that is gone becomes free', async (t) => {
    const other = cluster.client();
    const lock = await other.lock('e', { ttlMs: 300 });
    other.close();
    t.hasStrict(lock.lost.reason, { code: 'lock_lost' });
    await t.rejects(other.lock('e', { timeoutMs: 1 }), { code: exactly('lock_timeout') });
    const next = await kv.lock('e');
    t.ok(next.token > lock.token);
    await next.release();
  });

  await t.test('everybody sees who leads', async (t) => {
    const leaders = kv.leaders('f');
    const seen = async (): Promise<Leader | null | undefined> => (await leaders.next()).value ?? null;
    t.equal(await seen(), null);
    const one = await kv.elect('f', { value: 'one' });
    t.strictSame(await seen(), { value: 'one', token: one.token });
    const electing: Promise<Lock> = kv.elect('f', { value: 'two' });
    await one.release();
    const two = await electing;
    let leader = await seen();
    // Between the two there may have been nobody.
    if (leader === null) leader = await seen();
    t.strictSame(leader, { value: 'two', token: two.token });
    await two.release();
    t.equal(await seen(), null);
    await leaders.return();
  });

  await t.test('names', async (t) => {
    for (const name of ['', 'a{b', 'a}b']) await t.rejects(kv.lock(name), { code: exactly('usage') }, name);
    await t.rejects(kv.lock('a', { ttl: 5 } as object), { code: exactly('usage') });
  });
});
