import type { Test } from 'tap';
import { groupId } from '../../src/base/brand.js';
import { compressChunk } from '../../src/storage/checkpoint/snapshot-chunks.js';
import type { CheckpointChange } from '../../src/storage/storage.js';
import { exactly } from '../fixtures/patterns.js';
import { GROUP, markAt, pairs, pieces, put, thousandPairs, type StorageUnderTest } from './storage-fixture.js';

function bytesOf(all: readonly Uint8Array[]): number {
  return all.reduce((sum, { length }) => sum + length, 0);
}

/** Of snapshots, whatever keeps them. */
export function snapshotContract(t: Test, open: (t: Test) => Promise<StorageUnderTest>): void {
  t.test('snapshot: keys on both sides of 64 KiB arrive whole', async (t) => {
    const { storage } = await open(t);
    const [from, to] = [storage.checkpoint(GROUP), storage.checkpoint(groupId('copy', 0))];
    const keys = [65_535, 65_536, 65_545].map((length) => '\xff'.repeat(length));
    await from.write(
      markAt(1),
      keys.map((key) => put(key, `of ${key.length}`)),
    );
    const sink = to.openInstall();
    for (const piece of pieces(from, 4096)) sink.write(piece);
    await sink.finish();
    t.strictSame(
      keys.map((key) => Buffer.from(to.get(key) ?? []).toString()),
      ['of 65535', 'of 65536', 'of 65545'],
    );
    t.strictSame(
      [...to.range(keys[1] ?? '', null)].map(([key]) => key.length),
      [65_536, 65_545],
    );
  });

  t.test('snapshot: pieces rebuild the state elsewhere, replacing what was there', async (t) => {
    const { storage, reopen } = await open(t);
    const from = storage.checkpoint(GROUP);
    await from.write(markAt(70, 'the meta'), [...thousandPairs(300), put('zero', ''), put('\xff\0', '\0\xff')]);
    const expected = pairs(from);
    for (const [maxBytes, packs] of [[1], [4096], [4095, true], [1_000_000]] as const) {
      const group = groupId('copy', maxBytes);
      const to = storage.checkpoint(group);
      await to.write(markAt(3), [put('stale', 'x'), put('k0001', 'stale')]);
      const plain = pieces(from, maxBytes);
      const all = packs === true ? plain.map(compressChunk) : plain;
      if (packs === true) t.ok(bytesOf(all) < 0.8 * bytesOf(plain), 'what is sent to another replica is compressed');
      const sink = to.openInstall();
      for (const piece of all) {
        const reused = Buffer.from(piece);
        sink.write(reused);
        reused.fill(0);
      }
      t.equal(to.mark?.index, 3, 'nothing changes before finish');
      t.equal(Buffer.from(to.get('stale') ?? []).toString(), 'x');
      const mark = await sink.finish();
      t.equal(mark.index, 70);
      t.equal(Buffer.from(mark.meta).toString(), 'the meta');
      t.strictSame(pairs(to), expected);
      t.equal(to.mark?.index, 70);
      await to.write(markAt(71), [['k0001', null]]);
      t.equal(to.has('k0001'), false);
    }
    if (reopen === null) return storage.close();
    const again = await reopen();
    const copy = again.checkpoint(groupId('copy', 4096));
    t.equal(copy.mark?.index, 71);
    t.equal(pairs(copy).length, expected.length - 1);
    return again.close();
  });

  t.test('snapshot: does not change while checkpoints go on', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), thousandPairs(100));
    const source = store.openSnapshot();
    t.equal(source.mark.index, 1);
    const all = [source.next(2000), source.next(2000)];
    for (let round = 2; round < 6; round++) {
      const changes = thousandPairs(50 * round).map(([key]): CheckpointChange => [
        key,
        round === 4 ? null : Buffer.from('new'),
      ]);
      await store.write(markAt(round), changes);
    }
    const [first, second] = thousandPairs(100);
    const textOf = (value: Uint8Array | null | undefined): string => Buffer.from(value ?? []).toString();
    t.equal(textOf(source.reader?.get(second?.[0] ?? '')), textOf(second?.[1]), 'point reads see the same checkpoint');
    t.strictSame([source.reader?.has(second?.[0] ?? ''), source.reader?.has('absent')], [true, false]);
    t.strictSame(
      [...(source.reader?.range(first?.[0] ?? '', null) ?? [])].map(([, value]) => textOf(value)),
      thousandPairs(100).map(([, value]) => textOf(value)),
    );
    for (let piece = source.next(2000); piece !== null; piece = source.next(2000)) all.push(piece);
    source.close();
    source.close();
    const copy = storage.checkpoint(groupId('copy', 0));
    const sink = copy.openInstall();
    for (const piece of all) if (piece !== null) sink.write(piece);
    t.equal((await sink.finish()).index, 1);
    t.strictSame(
      pairs(copy).map(([key, value]) => `${key}=${value}`),
      thousandPairs(100).map(([key, value]) => `${key}=${Buffer.from(value ?? []).toString()}`),
    );
    await storage.close();
  });

  t.test(
    'snapshot: a damaged, missing, repeated or early-ended piece is refused; abort leaves the old state',
    async (t) => {
      const { storage } = await open(t);
      const store = storage.checkpoint(GROUP);
      await store.write(markAt(1), thousandPairs(20));
      const all = pieces(store, 4000);
      t.ok(all.length > 5);
      const to = storage.checkpoint(groupId('copy', 0));
      await to.write(markAt(1, 'kept'), [put('a', '1')]);
      for (let at = 0; at < all.length; at++) {
        const piece = Buffer.from(all[at] ?? []);
        for (const byte of [0, 4, 8, piece.length - 1, Math.floor(piece.length / 2)]) {
          const damaged = Buffer.from(piece);
          damaged[byte] = (damaged[byte] ?? 0) ^ 0x10;
          const sink = to.openInstall();
          for (const good of all.slice(0, at)) sink.write(good);
          t.throws(() => sink.write(damaged), { code: exactly('checkpoint_corrupt') });
          sink.abort();
        }
      }
      for (const wrong of [
        all.slice(1),
        [...all.slice(0, 2), ...all.slice(3)],
        [...all.slice(0, 2), ...all.slice(1)],
      ]) {
        const sink = to.openInstall();
        t.throws(() => wrong.forEach((piece) => sink.write(piece)), { code: exactly('checkpoint_corrupt') });
        sink.abort();
      }
      const early = to.openInstall();
      for (const piece of all.slice(0, -1)) early.write(piece);
      await t.rejects(early.finish(), { code: exactly('checkpoint_corrupt') });
      early.abort();
      t.strictSame(pairs(to), [['a', '1']]);
      t.equal(to.mark?.index, 1);
      await to.write(markAt(2), [put('b', '2')]);
      t.strictSame(pairs(to).length, 2);
      await storage.close();
    },
  );

  t.test('snapshot: one that is being streamed survives an install over it', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), thousandPairs(20));
    const all = pieces(store, 4000);
    const source = store.openSnapshot();
    const streamed = [source.next(4000)];
    store.openInstall().abort();
    const other = storage.checkpoint(groupId('other', 0));
    await other.write(markAt(8), [put('new', 'state')]);
    const sink = store.openInstall();
    for (const piece of pieces(other, 100)) sink.write(piece);
    await sink.finish();
    t.strictSame(pairs(store), [['new', 'state']]);
    for (let piece = source.next(4000); piece !== null; piece = source.next(4000)) streamed.push(piece);
    t.strictSame(streamed, all);
    source.close();
    await storage.close();
  });

  t.test('snapshot: close with one still open', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), thousandPairs(20));
    const source = store.openSnapshot();
    source.next(100);
    store.openInstall().write(pieces(store, 100)[0] ?? Buffer.alloc(0));
    await storage.close();
  });
}
