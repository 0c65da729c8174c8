import type { Test } from 'tap';
import { groupId, logIndex, originId, originLog, parseOriginLog, term, type OriginId } from '../../src/base/brand.js';
import type { CheckpointChange, CheckpointStore, LogRecord } from '../../src/storage/storage.js';
import { formedBy } from '../fixtures/membership.js';
import { entryRecord, GROUP, markAt, pairs, put, thousandPairs, type StorageUnderTest } from './storage-fixture.js';
import { quorumContract } from './storage-quorum.js';
import { snapshotContract } from './storage-snapshots.js';

/** What every storage does. `open` gives a fresh, empty one. */
export function storageContract(t: Test, open: (t: Test) => Promise<StorageUnderTest>): void {
  logContract(t, open);
  checkpointContract(t, open);
  snapshotContract(t, open);
  quorumContract(t, open);
  writingContract(t, open);
}

function logContract(t: Test, open: (t: Test) => Promise<StorageUnderTest>): void {
  t.test('log: done comes later, in order, also for an append without records', async (t) => {
    const { storage } = await open(t);
    const done: number[] = [];
    await new Promise<void>((resolve) => {
      storage.log.append([entryRecord(1)], true, () => done.push(1));
      storage.log.append([entryRecord(2)], false, () => done.push(2));
      storage.log.append([], true, () => done.push(3));
      storage.log.append([entryRecord(3)], true, () => {
        done.push(4);
        resolve();
      });
      t.strictSame(done, []);
    });
    t.strictSame(done, [1, 2, 3, 4]);
    t.equal(storage.log.failed, null);
    t.equal(storage.log.stalledMs(), 0);
    await storage.close();
  });

  t.test('log: close waits for what was appended', async (t) => {
    const { storage } = await open(t);
    let done = 0;
    for (const index of [1, 2, 3]) storage.log.append([entryRecord(index)], true, () => done++);
    storage.log.cut(GROUP, logIndex(2), term(1));
    await storage.close();
    t.equal(done, 3);
  });

  t.test('log: what was appended is recovered, less what was cut', async (t) => {
    const { storage, reopen } = await open(t);
    t.equal(storage.log.recovered.size, 0);
    for (const index of [1, 2, 3, 4]) storage.log.append([entryRecord(index)], true, () => undefined);
    storage.log.cut(GROUP, logIndex(2), term(1));
    if (reopen === null) return storage.close();
    const again = await reopen();
    const recovered = again.log.recovered.get(GROUP);
    t.equal(recovered?.baseIndex, 2);
    t.strictSame(
      recovered?.entries.map((entry) => [entry.index, Buffer.from(entry.payload).toString()]),
      [
        [3, 'p3'],
        [4, 'p4'],
      ],
    );
    return again.close();
  });
}

function checkpointContract(t: Test, open: (t: Test) => Promise<StorageUnderTest>): void {
  t.test('checkpoint: a fresh one is empty, and there is one per group', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    t.equal(store.mark, null);
    t.equal(store.get('a'), undefined);
    t.equal(store.has('a'), false);
    t.strictSame(pairs(store), []);
    t.equal(storage.checkpoint(GROUP), store);
    const other = storage.checkpoint(groupId('default', 1));
    await store.write(markAt(1), [put('a', '1')]);
    t.equal(other.get('a'), undefined);
    await storage.close();
  });

  t.test('checkpoint: changes and mark arrive together, and are found after a restart', async (t) => {
    const { storage, reopen } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(5, 'first'), [put('b', '2'), put('a', '1'), put('c', '')]);
    await store.write(markAt(9, 'second'), [put('a', 'one'), ['b', null], ['never', null], put('d', '4')]);
    const check = (store: CheckpointStore): void => {
      t.strictSame(pairs(store), [
        ['a', 'one'],
        ['c', ''],
        ['d', '4'],
      ]);
      t.equal(store.mark?.index, 9);
      t.equal(store.mark?.term, 2);
      t.strictSame(store.mark?.membership.membership.voters, ['n1', 'n2']);
      t.equal(Buffer.from(store.mark?.meta ?? []).toString(), 'second');
      t.equal(store.has('b'), false);
      t.equal(store.has('c'), true);
    };
    check(store);
    t.ok(store.bytes > 0);
    if (reopen === null) return storage.close();
    const again = await reopen();
    check(again.checkpoint(GROUP));
    return again.close();
  });

  t.test('checkpoint: keys are byte strings in byte order; ranges are half open', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    const keys = ['\0', '\0\0', 'a', 'a\0', 'a\0b', 'a\x7f', 'a\x80', 'a\xff', 'b', '\xc3\xa9', '\xff', '\xff\xff'];
    const long = 'k'.repeat(1901);
    await store.write(
      markAt(1),
      [...keys.toReversed(), long].map((key) => put(key, key)),
    );
    t.strictSame(
      pairs(store).map(([key]) => key),
      [...keys.slice(0, 9), long, ...keys.slice(9)],
    );
    t.strictSame(
      pairs(store, 'a', 'b').map(([key]) => key),
      keys.slice(2, 8),
    );
    t.strictSame(
      pairs(store, 'a\0', 'a\x80').map(([key]) => key),
      keys.slice(3, 6),
    );
    t.strictSame(
      pairs(store, '\xff').map(([key]) => key),
      ['\xff', '\xff\xff'],
    );
    t.strictSame(pairs(store, 'b', 'b'), []);
    t.strictSame(pairs(store, 'x', 'y'), []);
    t.equal(Buffer.from(store.get(long) ?? []).toString(), long);
    for (const [key] of store.range('', null)) if (key === 'a') break;
    await storage.close();
  });

  t.test('checkpoint: a reverse range has the keys of the forward range', async (t) => {
    const { storage } = await open(t);
    for (const size of [1, 300]) {
      const store = storage.checkpoint(groupId('sized', size));
      await store.write(markAt(1), [...thousandPairs(size), put('\0', 'first')]);
      await store.write(markAt(2), [['k0500', null], put('k0499x', 'new')]);
      const bounds = ['', '\0', 'k', 'k0000', 'k0499', 'k0500', 'k0501', 'k0999', 'z'];
      for (const start of bounds) {
        for (const end of [...bounds, null]) {
          const [forward, reverse] = [false, true].map((way) => [...store.range(start, end, way)].map(([key]) => key));
          if (reverse?.join() !== forward?.toReversed().join()) t.fail(JSON.stringify({ size, start, end }));
        }
      }
      t.strictSame(
        [...store.range('k0499', 'k0501', true)].map(([key]) => key),
        ['k0499x', 'k0499'],
      );
    }
    await storage.close();
  });

  t.test('checkpoint: ranges are dropped before the changes apply', async (t) => {
    const { storage, reopen } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), thousandPairs(300));
    await store.write(
      markAt(2),
      [put('k0005', 'kept'), put('z', 'early'), put('z', 'late')],
      [
        ['', 'k0001'],
        ['k0002', 'k0998'],
        ['k0999', null],
        ['x', 'a'],
      ],
    );
    const check = (store: CheckpointStore): void => {
      t.strictSame(
        pairs(store).map(([key, value]) => `${key}=${value.slice(0, 4)}`),
        ['k0001=vvvv', 'k0005=kept', 'k0998=vvvv', 'z=late'],
      );
      t.strictSame(
        ['k0000', 'k0002', 'k0997', 'k0998', 'k0999'].filter((key) => store.has(key)),
        ['k0998'],
      );
    };
    check(store);
    if (reopen === null) return storage.close();
    const again = await reopen();
    check(again.checkpoint(GROUP));
    return again.close();
  });

  t.test('checkpoint: the changes may share one buffer', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    const shared = Buffer.alloc(1);
    const changes = function* (): Iterable<CheckpointChange> {
      for (const key of 'ba') yield [key, shared.fill(key)];
    };
    await store.write(markAt(1), changes());
    t.strictSame(pairs(store).join(' '), 'a,a b,b');
    await storage.close();
  });

  t.test('checkpoint: what was read may be kept', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), [put('a', 'first'), put('b', 'x'.repeat(100_000))]);
    const [kept, large] = [store.get('a'), store.get('b')];
    const [[, ranged] = ['', Buffer.alloc(0)]] = [...store.range('', null)];
    await store.write(markAt(2), [put('a', 'other'), put('b', 'y'.repeat(100_000))]);
    store.get('b');
    t.equal(Buffer.from(kept ?? []).toString(), 'first');
    t.equal(Buffer.from(ranged).toString(), 'first');
    t.equal(Buffer.from(large ?? []).toString(), 'x'.repeat(100_000));
    await storage.close();
  });

  t.test('checkpoint: readers see the old state until the write resolves, and turns go on meanwhile', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), [put('k0000', 'old'), put('zz', 'stays')]);
    let turns = 0;
    let running = true;
    const seen = new Set<string>();
    const look = (): void => {
      if (!running) return;
      turns++;
      const value = Buffer.from(store.get('k0000') ?? []).toString();
      const [[, first] = ['', Buffer.alloc(0)]] = [...store.range('', 'k0001')];
      seen.add(
        `${value} ${Buffer.from(first).toString()} ${store.has('k0005')} ${pairs(store).length} ${store.mark?.index}`,
      );
      setImmediate(look);
    };
    setImmediate(look);
    const changes: CheckpointChange[] = Array.from({ length: 30_000 }, (_, at) =>
      put(`k${String(at).padStart(4, '0')}`, 'new'),
    );
    await store.write(markAt(2), changes);
    running = false;
    t.strictSame([...seen], ['old old false 2 1']);
    t.ok(turns > 3, `${turns} turns`);
    t.equal(Buffer.from(store.get('k0000') ?? []).toString(), 'new');
    t.equal(store.mark?.index, 2);
    t.equal(pairs(store).length, 30_001);
    await storage.close();
  });

  t.test('checkpoint: a write that fails half way changes nothing, and the next one works', async (t) => {
    const { storage } = await open(t);
    const store = storage.checkpoint(GROUP);
    await store.write(markAt(1), [put('a', '1')]);
    const broken = function* (): Iterable<CheckpointChange> {
      for (let at = 0; at < 5000; at++) yield put(`k${at}`, 'x');
      throw new Error('the source failed');
    };
    await t.rejects(store.write(markAt(2), broken()));
    t.strictSame(pairs(store), [['a', '1']]);
    t.equal(store.mark?.index, 1);
    await store.write(markAt(3), [put('b', '2')]);
    t.strictSame(pairs(store), [
      ['a', '1'],
      ['b', '2'],
    ]);
    await storage.close();
  });
}

function writingContract(t: Test, open: (t: Test) => Promise<StorageUnderTest>): void {
  t.test('writing: each start of a process is one boot of one incarnation (rule G1)', async (t) => {
    const { storage, reopen } = await open(t);
    const first = storage.beginWriting();
    t.matchStrict(first.incarnation, /^[0-9a-f]{16}$/);
    t.matchStrict(first, { boot: 1, fresh: true });
    t.strictSame(storage.beginWriting(), first, 'asking again begins nothing');
    if (reopen === null) return storage.close();
    const again = await reopen();
    t.strictSame(again.beginWriting(), { incarnation: first.incarnation, boot: 2, fresh: false });
    return again.close();
  });

  t.test('writing: a renewed incarnation is above all that are known of (rule G1)', async (t) => {
    const { storage, reopen } = await open(t);
    const first = storage.beginWriting();
    const second = storage.renewWriterId();
    t.ok(second.incarnation > first.incarnation);
    t.matchStrict(second, { boot: 1, fresh: true });
    t.strictSame(storage.beginWriting(), second);
    const above = ['n1~fffffffffff0fff0', 'n1~fffffffffff00000', 'n2~fffffffffffffffe', 'n1~strange'].map(originId);
    const third = storage.renewWriterId(above);
    t.matchStrict(
      third.incarnation,
      /^fffffffffff1[0-9a-f]{4}$/,
      'of the moment after the greatest, with digits of its own',
    );
    if (reopen === null) return storage.close();
    const again = await reopen();
    t.strictSame(again.beginWriting(), { incarnation: third.incarnation, boot: 2, fresh: false });
    return again.close();
  });

  t.test('log: origins have logs of their own, without a hard state and with long names', async (t) => {
    const { storage, reopen } = await open(t);
    const group = groupId('l'.repeat(64), 0);
    const [own, other] = ['1', '2'].map((n) => originId(`${n.repeat(64)}~0123456789abcdef`)) as [OriginId, OriginId];
    t.strictSame(parseOriginLog(originLog(group, own)), { group, origin: own });
    t.equal(parseOriginLog(group), null);
    const append = (
      origin: typeof own,
      ...records: [kind: 'entry' | 'checkpoint', seq: number, boot: number][]
    ): void => {
      const log = originLog(group, origin);
      const of = ([kind, seq, boot]: (typeof records)[number]): LogRecord => {
        const [index, boots] = [logIndex(seq), term(boot)];
        if (kind === 'checkpoint') return { kind, group: log, index, term: boots };
        return { kind, group: log, entry: { index, term: boots, kind: 'commands', payload: Buffer.from(`b${seq}`) } };
      };
      storage.log.append(records.map(of), true, () => undefined);
    };
    append(own, ['entry', 1, 1], ['entry', 2, 1], ['entry', 3, 4]);
    // A full sync: the state holds what the log never had, and the log begins after it.
    append(other, ['checkpoint', 70, 2], ['entry', 71, 3]);
    storage.log.cut(originLog(group, own), logIndex(2), term(1));
    const meta = { index: logIndex(1), term: term(0), membership: formedBy(), meta: Buffer.from('vector') };
    await storage.checkpoint(group, 'none').write(meta, [put('k', 'v')]);
    if (reopen === null) return storage.close();
    const again = await reopen();
    const seen = (origin: OriginId): unknown => {
      const log = again.log.recovered.get(originLog(group, origin));
      return {
        base: log?.baseIndex,
        boot: log?.baseTerm,
        entries: log?.entries.map(({ index, term }) => [index, term]),
      };
    };
    t.strictSame(seen(own), { base: 2, boot: 1, entries: [[3, 4]] });
    t.strictSame(seen(other), { base: 70, boot: 2, entries: [[71, 3]] });
    t.equal(again.checkpoint(group, 'none').mark?.index, 1);
    t.equal(again.log.recovered.has(group), false);
    await again.close();
    return undefined;
  });
}
