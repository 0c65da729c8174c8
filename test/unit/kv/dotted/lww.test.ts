import t from 'tap';
import type { Revision } from '../../../../src/base/brand.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { DottedKv, validateDottedBatch } from '../../../../src/kv/dotted/index.js';
import { decodePiece } from '../../../../src/kv/dotted/pieces.js';
import type { KvBase } from '../../../../src/state-machine/index.js';
import { exactly } from '../../../fixtures/patterns.js';
import { batchOf, MapBase } from '../support.js';
import {
  applyAll,
  batch,
  contents,
  del,
  fresh,
  fullSync,
  LWW,
  origin,
  put,
  SIBLINGS,
  valueOf,
  Writer,
} from './support.js';
import { joinAll, sentBy } from '../../../fixtures/full-sync.js';

t.test('the greater timestamp wins, whatever came first; ties by origin (rule G2)', async (t) => {
  const older = batch({ from: 'b', seq: 1, counter: 3, operations: [put('k', 'older')] });
  const newer = batch({ from: 'a', seq: 1, counter: 4, operations: [put('k', 'newer')] });
  const tied = batch({ from: 'c', seq: 1, counter: 4, operations: [put('k', 'tied')] });
  for (const order of [
    [older, newer, tied],
    [tied, newer, older],
    [newer, older, tied],
  ]) {
    const kv = fresh();
    for (const each of order) kv.apply(each, null);
    t.equal(valueOf(kv, 'k'), 'tied', 'c is after a');
    t.strictSame([...kv.vector.values()], [1, 1, 1], 'a loser advances the vector too');
  }
});

t.test('results have the state before, the counter of the command and the dot', async (t) => {
  const kv = fresh();
  const first = batch({
    from: 'a',
    seq: 1,
    counter: 5,
    operations: [put('x', '1'), put('x', '2'), del('x'), del('y')],
  });
  const dot = { origin: origin('a'), seq: 1 };
  const results = applyAll(kv, first);
  t.strictSame(results[0], { created: true, revision: 5, dot });
  t.strictSame(results[1], { created: false, revision: 6, dot });
  t.hasStrict(results[2], { revision: 7, dot, operations: [{ status: 'deleted', revision: 7 }] });
  t.hasStrict(results[3], { revision: 8, dot, operations: [{ status: 'absent', revision: 8 }] });
  t.equal(kv.counter, 8);
  t.equal(kv.reader.revision, 8 as Revision);
  t.strictSame(kv.tombstones.count, 2);
});

t.test('a batch with a hole before it is a bug', async (t) => {
  const kv = fresh();
  t.throws(() => kv.apply(batch({ from: 'a', seq: 2, counter: 1, operations: [put('k', 'v')] }), null), {
    name: exactly('InvariantViolation'),
  });
});

t.test('one timestamp for two writes: what was here stays, and it is counted (rule G2)', async (t) => {
  const kv = fresh();
  kv.apply(batch({ from: 'a', seq: 1, counter: 1, operations: [put('k', 'first')] }), null);
  kv.apply(batch({ from: 'a', seq: 2, counter: 1, operations: [put('k', 'second')] }), null);
  t.equal(valueOf(kv, 'k'), 'first');
  t.equal(kv.quarantined, 1);
});

t.test('what has expired is absent for readers, and keeps its dot (rule G6)', async (t) => {
  const kv = fresh();
  const a = new Writer('a', kv);
  a.write(put('k', 'v', { expiresAtMs: 1000 }), put('l', 'w'));
  kv.reader.nowMs = 999;
  t.equal(valueOf(kv, 'k'), 'v');
  t.equal(kv.reader.get('k')?.expiresAtMs, 1000);
  kv.reader.nowMs = 1000;
  t.equal(valueOf(kv, 'k'), null);
  t.notOk(kv.reader.has('k'));
  t.strictSame(contents(kv), { l: 'w' });
  t.strictSame(kv.reader.version('k'), { dots: [{ origin: origin('a'), seq: 1 }], counter: 1 });
  t.equal(kv.reader.version('never'), null);
});

t.test('collecting takes what is stable and over, and no more (rule G6)', async (t) => {
  const kv = fresh();
  const a = new Writer('a', kv);
  a.write(put('gone', '1'), del('gone'), put('soon', 'x', { expiresAtMs: 50 }), put('late', 'y', { expiresAtMs: 500 }));
  a.write(del('later'));
  t.equal(kv.tombstones.count, 2);
  t.ok(kv.tombstones.bytes > 0);
  t.ok(kv.collect(4, 100, 100));
  t.equal(kv.collectedTo, 4);
  t.equal(kv.reader.version('gone'), null);
  t.equal(kv.reader.version('soon'), null, 'expired and stable');
  t.not(kv.reader.version('late'), null, 'stable and not expired');
  t.not(kv.reader.version('later'), null, 'not stable');
  t.equal(kv.tombstones.count, 1);
  t.ok(kv.collect(4, 500, 100));
  t.equal(kv.reader.version('late'), null);
  t.ok(kv.collect(9, 500, 100));
  t.strictSame(kv.tombstones, { count: 0, bytes: 0 });
  t.equal(kv.reader.size, 0);
});

t.test('what had expired by a certain time may be kept, and does not count as a key', async (t) => {
  const kv = fresh();
  const a = new Writer('a', kv);
  a.write(put('old', '1', { expiresAtMs: 50 }), put('new', '2', { expiresAtMs: 80 }), put('lasting', '3'));
  const versions = (): readonly boolean[] => ['old', 'new', 'lasting'].map((key) => kv.reader.version(key) !== null);
  t.equal(kv.reader.size, 3);
  kv.reader.nowMs = 60;
  t.equal(kv.reader.size, 2, 'before it is stable');
  t.ok(kv.collect(2, 90, 100, 60), 'while it becomes stable');
  t.strictSame(versions(), [true, false, true]);
  t.ok(kv.collect(3, 90, 100, 60), 'and later');
  t.strictSame(versions(), [true, false, true]);
  kv.reader.nowMs = 90;
  t.equal(kv.reader.size, 1);
  kv.reader.nowMs = 40;
  t.strictSame(contents(kv), { old: '1', lasting: '3' }, 'it is there when the clock is right again');
  t.ok(kv.collect(3, 90, 100));
  t.strictSame(versions(), [false, false, true]);
  t.equal(kv.reader.size, 1);
});

t.test('an expired key in a damaged block counts as live, and other errors are not hidden', async (t) => {
  const written = fresh();
  new Writer('a', written).write(put('first', '1', { expiresAtMs: 50 }), put('second', '2', { expiresAtMs: 60 }));
  const frozen = written.freeze();
  const base = new MapBase();
  base.flush(frozen);
  const sizeWith = (error: Error, fails: 'item' | 'index'): number => {
    const fail = (): never => {
      throw error;
    };
    const damaged: KvBase = {
      has: (key) => base.has(key),
      get: (key) => (key.endsWith('second') ? fail() : base.get(key)),
      range: (start, end, isReverse) => (fails === 'index' ? fail() : base.range(start, end, isReverse)),
    };
    const { reader } = DottedKv.open(damaged, frozen.meta, LWW);
    reader.nowMs = 100;
    return reader.size;
  };
  t.equal(sizeWith(new KvorumError('checkpoint_corrupt'), 'item'), 1);
  t.equal(sizeWith(new KvorumError('checkpoint_corrupt'), 'index'), 2);
  t.throws(() => sizeWith(new KvorumError('storage_failed'), 'item'), { code: exactly('storage_failed') });
  t.equal(base.openRanges, 0);
});

t.test('a write that meets a damaged block is skipped on request, and its key stays unreadable', async (t) => {
  const written = fresh();
  new Writer('a', written).write(put('lost', 'old'), put('intact', 'old'));
  const frozen = written.freeze();
  const base = new MapBase();
  base.flush(frozen);
  const get = base.get.bind(base);
  const damaged = t.capture(base, 'get', (key: string) => {
    if (key.endsWith('lost')) throw new KvorumError('checkpoint_corrupt');
    return get(key);
  });
  const writes = batch({ from: 'b', seq: 1, counter: 5, operations: [put('lost', 'new'), put('intact', 'new')] });
  const damage = { code: exactly('checkpoint_corrupt') };
  t.throws(() => DottedKv.open(base, frozen.meta, LWW).apply(writes, null), damage);

  const kv = DottedKv.open(base, frozen.meta, LWW);
  kv.skips = () => true;
  const created: boolean[] = [];
  kv.apply(writes, { onPut: (_at, isNew) => created.push(isNew), onResult: () => t.fail('a put') });
  t.strictSame(created, [false, false]);
  t.equal(valueOf(kv, 'intact'), 'new');
  const rewrites = [{ op: 'delete', key: 'lost' } as const, put('lost', 'again')];
  const sink = { onPut: (_at: number, isNew: boolean) => created.push(isNew), onResult: () => undefined };
  kv.apply(batch({ from: 'b', seq: 2, counter: 7, operations: rewrites }), sink);
  t.equal(created.at(-1), true, 'a skipped delete counts for the next write');
  damaged.restore();
  t.throws(() => kv.reader.get('lost'), damage, 'the old value is not shown if the block becomes readable');
  t.throws(() => kv.reader.version?.('lost'), damage);
  t.throws(() => contents(kv), damage);
  t.throws(() => kv.freeze(), damage, 'the state is never stored');
  t.throws(() => kv.openItems(new Map()), damage, 'nor sent');
});

t.test('collecting in pieces ends, and rises as far as it came', async (t) => {
  const kv = fresh();
  const a = new Writer('a', kv);
  for (let at = 0; at < 10; at++) a.write(del(`k${at}`));
  t.notOk(kv.collect(10, 0, 4));
  t.equal(kv.collectedTo, 4);
  t.notOk(kv.collect(10, 0, 4));
  t.ok(kv.collect(10, 0, 4));
  t.equal(kv.collectedTo, 10);
});

t.test('an overwritten concurrent value is remembered, one that was seen is not (rule G9)', async (t) => {
  const [left, right] = [fresh(), fresh()];
  const [a, b] = [new Writer('a', left), new Writer('b', right)];
  right.apply(a.write(put('k', 'first')), null);
  const seen = b.write(put('k', 'has seen first'));
  t.equal(right.overwritten(9).total, 0);
  const lost = a.write(put('k', 'x'.repeat(3000)));
  const winner = b.write(put('k', 'has not'));
  right.apply(lost, null);
  t.equal(right.overwritten(9).total, 1, 'the loser came after its winner');
  for (const each of [seen, winner]) left.apply(each, null);
  for (const kv of [left, right]) {
    const last = kv.overwritten(1).entries[0];
    t.hasStrict(last, {
      key: 'k',
      winner: { origin: origin('b') },
      loser: { origin: origin('a'), seq: 2, counter: 2 },
    });
    t.equal(last?.valueBytes, 3000);
    t.equal(last?.value?.length, 1024, 'enough to recognise it');
  }
  t.equal(left.digest(), right.digest());
});

t.test('the log of overwritten values is a ring, and can be none', async (t) => {
  const kv = DottedKv.open(new MapBase(), null, { conflicts: 'lww', conflictLog: 2 });
  const none = DottedKv.open(new MapBase(), null, { conflicts: 'lww', conflictLog: 0 });
  for (let seq = 1; seq <= 5; seq++) {
    const from = seq % 2 === 0 ? 'a' : 'b';
    const made = batch({ from, seq: Math.ceil(seq / 2), counter: seq, operations: [put('k', String(seq))] });
    for (const each of [kv, none]) each.apply(made, null);
  }
  t.strictSame(
    kv.overwritten(9).entries.map(({ loser }) => loser.counter),
    [4, 3],
  );
  t.equal(kv.overwritten(1).entries.length, 1);
  t.equal(none.overwritten(9).total, 4);
  t.strictSame(none.overwritten(9).entries, []);
});

t.test('a full sync brings the difference, deletes included (rule G5)', async (t) => {
  const [left, right] = [fresh(), fresh()];
  const [a, b] = [new Writer('a', left), new Writer('b', right)];
  right.apply(a.write(put('both', '1'), put('dropped', '2')), null);
  a.write(del('dropped'), put('new', '3'));
  b.write(put('mine', '4'));
  const source = sentBy(left.openItems(right.vector), 16);
  a.write(put('after', 'the pin'), put('both', 'changed'));
  joinAll(right, source.pieces, source);
  t.strictSame(contents(right), { both: '1', new: '3', mine: '4' });
  t.equal(right.vector.get(origin('a')), 2);
  fullSync(right, left);
  fullSync(left, right);
  t.equal(left.digest(), right.digest());
  t.strictSame(left.root(), right.root());
});

t.test('a stream that ends late brings nothing back: the dot filter (rule G5)', async (t) => {
  const [left, right] = [fresh(), fresh()];
  const a = new Writer('a', left);
  const first = a.write(put('k', 'v'));
  const source = sentBy(left.openItems(right.vector));
  const deleted = a.write(del('k'));
  for (const each of [first, deleted]) right.apply(each, null);
  for (const kv of [left, right]) kv.collect(2, 0, 10);
  const { pieces } = source;
  const naive = new Map(
    pieces.flatMap((piece) => decodePiece(piece).items).filter(([key]) => right.reader.version(key) === null),
  );
  t.strictSame([...naive.keys()], ['k'], 'absent here, so who merges by timestamps alone takes it');
  joinAll(right, pieces, source);
  t.strictSame(contents(right), {});
  t.equal(left.digest(), right.digest());
});

t.test('who missed what was collected takes the whole state: nothing comes back (rule G5)', async (t) => {
  const [left, right] = [fresh(), fresh()];
  const a = new Writer('a', left);
  right.apply(a.write(put('k', 'v'), put('l', 'w')), null);
  a.write(del('k'));
  left.collect(left.counter, 0, 100);
  fullSync(left, right);
  t.strictSame(
    contents(right),
    { k: 'v', l: 'w' },
    'the difference alone does not show the delete: such a data directory was not in the group',
  );
  fullSync(left, right, true);
  t.strictSame(contents(right), { l: 'w' });
  t.equal(left.digest(), right.digest());
});

t.test('a keyspace does not change its way with conflicts', async (t) => {
  const { meta } = fresh().freeze();
  t.throws(() => DottedKv.open(new MapBase(), meta, SIBLINGS), { code: exactly('config_invalid') });
  const later = Uint8Array.from(meta);
  later[0] = 2;
  t.throws(() => DottedKv.open(new MapBase(), later, LWW), { code: exactly('checkpoint_corrupt') });
});

t.test('only single unconditional puts and deletes are taken', async (t) => {
  const good = batchOf({ operations: [put('k', 'v')] }, { operations: [del('k')] });
  t.ok(validateDottedBatch(good, 2));
  t.notOk(validateDottedBatch(good, 1), 'the header has another count');
  t.notOk(validateDottedBatch(good.subarray(1), 2));
  t.notOk(validateDottedBatch(new Uint8Array(0), 0));
  t.notOk(validateDottedBatch(batchOf({ operations: [put('k', 'v'), put('l', 'v')] }), 1));
  t.notOk(validateDottedBatch(batchOf({ operations: [put('k', 'v')], session: { clientId: 'c', seq: 1 } }), 1));
  t.notOk(validateDottedBatch(batchOf({ operations: [{ op: 'increment', key: 'k', delta: 1n }] }), 1));
  t.notOk(
    validateDottedBatch(batchOf({ operations: [{ op: 'delete', key: 'k', condition: { kind: 'present' } }] }), 1),
  );
});
