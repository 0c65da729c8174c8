import t from 'tap';
import { closingLevel } from '../../../src/kv/closing.js';
import { decodeMeta } from '../../../src/kv/records.js';
import { timeBatch, timeOf, withTime } from '../../../src/kv/batch-time.js';
import { sameCommands } from '../../../src/kv/compressed-batch.js';
import { KvStateMachine, type Command, type KeyString, type Operation } from '../../../src/state-machine/index.js';
import { keysOfRecords, metasOfParts, recordsOfPart } from '../../../src/kv/split.js';
import { applyAll, batchOf, bytes, fresh, MapBase, put, textOf } from './support.js';

const putFor = (key: string, ttlMs: number): Operation => ({ op: 'put', key, value: bytes('v'), ttlMs });

function apply(machine: KvStateMachine, timeMs: number, ...operations: readonly Operation[]): void {
  const commands = operations.map((operation): Command => ({ operations: [operation] }));
  machine.applyBatch(withTime(batchOf(...commands), timeMs), null);
}

/** Writes a checkpoint, and opens it beside the machine. */
function reopened(machine: KvStateMachine, base = new MapBase()): KvStateMachine {
  const frozen = machine.freeze();
  base.flush(frozen);
  machine.abandonFreeze();
  return KvStateMachine.open(base, frozen.meta);
}

t.test('time passes by entries alone, and never goes back', async (t) => {
  const machine = fresh();
  apply(machine, 1000, putFor('a', 50), put('b', 'stays'));
  t.equal(machine.reader.get('a')?.expiresAtMs, 1050);
  t.equal(machine.nextExpiryMs, 1050);
  apply(machine, 1049, put('c', ''));
  t.ok(machine.reader.has('a'));
  apply(machine, 900, put('c', ''));
  t.equal(machine.timeMs, 1049);
  machine.applyBatch(timeBatch(1050), null);
  t.notOk(machine.reader.has('a'));
  t.equal(machine.reader.get('a'), undefined);
  t.equal(machine.reader.size, 2);
  t.equal(machine.nextExpiryMs, null);
  t.equal(machine.reader.revision, 5, 'what expires is a change');
  t.equal(machine.reader.expiredKeys, 1);
});

t.test('a keyspace in which nothing expires has no time', async (t) => {
  const machine = fresh();
  apply(machine, 1000, put('a', '1'));
  const twin = fresh();
  twin.applyBatch(batchOf({ operations: [put('a', '1')] }), null);
  t.equal(machine.timeMs, 0);
  t.equal(machine.reader.nowMs, null);
  t.strictSame(machine.freeze().meta, twin.freeze().meta);
  t.equal(machine.digest(), twin.digest());
  const timed = fresh();
  apply(timed, 1000, putFor('a', 5));
  t.equal(decodeMeta(timed.freeze().meta).timeMs, 1000);
});

t.test('the time of a batch is filled in, and does not make it another one', async (t) => {
  const batch = batchOf({ operations: [put('a', '1')] });
  const [early, late] = [withTime(batch, 1), withTime(batch, 2 ** 40 + 7)];
  t.equal(timeOf(batch), 0);
  t.equal(timeOf(late), 2 ** 40 + 7);
  t.equal(withTime(early, 5), early, 'in place where there is one');
  t.equal(timeOf(early), 5);
  t.ok(sameCommands(early, late) && sameCommands(batch, late));
  t.notOk(sameCommands(early, withTime(batchOf({ operations: [put('a', '2')] }), 5)));
});

t.test('a put replaces the expiry, and what reads and writes keeps it', async (t) => {
  const machine = fresh();
  apply(machine, 1000, putFor('n', 50));
  apply(machine, 1001, { op: 'put', key: 'n', value: bytes('7'), keepsExpiry: true });
  apply(machine, 1002, { op: 'increment', key: 'n', delta: 1n });
  apply(machine, 1003, { op: 'append', key: 'n', value: bytes('0'), maxBytes: 9 });
  t.matchStrict(machine.reader.get('n'), { expiresAtMs: 1050, version: 4 });
  t.equal(textOf(machine.reader.get('n')), '80');
  apply(machine, 1004, put('n', 'plain'));
  t.equal(machine.reader.get('n')?.expiresAtMs, undefined);
  t.equal(machine.nextExpiryMs, null);
});

t.test('a value whose time is over leaves no key, and conditions see none', async (t) => {
  const machine = fresh();
  apply(machine, 1000, put('a', '1'), { op: 'put', key: 'a', value: bytes('2'), expiresAtMs: 1000 });
  t.notOk(machine.reader.has('a'));
  t.equal(machine.reader.revision, 2);
  apply(machine, 1000, putFor('b', 10));
  const ifAbsent: Operation = { op: 'put', key: 'b', value: bytes('new'), condition: { kind: 'absent' } };
  const [before] = applyAll(machine, withTime(batchOf({ operations: [ifAbsent] }), 1009));
  t.hasStrict(before, { operations: [{ status: 'unmet', previous: { expiresAtMs: 1010 } }] });
  const [after] = applyAll(machine, withTime(batchOf({ operations: [ifAbsent] }), 1010));
  t.hasStrict(after, { operations: [{ status: 'created' }] });
  t.matchStrict(machine.reader.get('b'), { version: 1, createRevision: 4 });
});

t.test(
  'many keys expire at once: all are hidden, some are removed with each entry, on every member the same',
  async (t) => {
    const COUNT = 5000;
    const machine = fresh();
    const keys = Array.from({ length: COUNT }, (_, at) => `k${at}`);
    apply(machine, 1000, ...keys.map((key, at) => putFor(key, 100 + (at % 7))), put('stays', ''));
    const twin = reopened(machine);
    for (const each of [machine, twin]) each.applyBatch(timeBatch(2000), null);
    t.equal(machine.reader.size, 1 + COUNT - 300, 'they are counted until they are removed, as Redis counts them');
    t.equal(machine.nextExpiryMs, null);
    t.strictSame(
      machine.reader.scan({ start: '', end: null, limit: 10, maxBytes: 1000 }).items.map(([key]) => key),
      ['stays'],
    );
    const bounded = machine.reader.scan({ start: '', end: null, limit: 10, maxBytes: 1000, expiredMax: 9 });
    t.strictSame(bounded.items, []);
    t.type(bounded.next, 'string', 'a page may end before the first key that is to be seen');
    t.equal(machine.digest(), twin.digest());
    const held = reopened(machine);
    t.equal(held.reader.size, machine.reader.size);
    let entries = 1;
    for (; machine.hasExpired; entries++) machine.applyBatch(timeBatch(2000), null);
    t.equal(entries, Math.ceil(COUNT / 300));
    t.equal(machine.reader.size, 1);
    t.equal(machine.reader.expiredKeys, COUNT);
    const base = new MapBase();
    t.equal(reopened(machine, base).digest(), machine.digest());
    t.strictSame(
      [...base.records].filter(([, value]) => value.length > 0).map(([key]) => key),
      ['dstays'],
    );
    t.equal(machine.reader.revision, COUNT + 1 + entries);
  },
);

t.test('a closed group stays as it is', async (t) => {
  const machine = fresh();
  apply(machine, 1000, putFor('a', 5));
  const closing: Command = { operations: [{ op: 'delete', key: 'none' }], closes: 1 };
  machine.applyBatch(withTime(batchOf(closing), 1001), null);
  machine.applyBatch(timeBatch(2000), null);
  apply(machine, 2001, { op: 'delete', key: 'a' }, putFor('b', 5));
  t.strictSame(
    ['a', 'b'].filter((key) => machine.reader.has(key)),
    ['a'],
  );
  t.equal(machine.timeMs, 1001);
});

t.test('a reopened group takes writes, whatever comes late of the cancelled split (rule P4)', async (t) => {
  const machine = fresh();
  const raise = (closes: number): void =>
    machine.applyBatch(batchOf({ operations: [{ op: 'delete', key: 'none' }], closes }), null);
  raise(closingLevel(99, 2));
  raise(closingLevel(100, 0));
  raise(closingLevel(99, 1));
  apply(machine, 1000, putFor('a', 5));
  t.ok(machine.reader.has('a'));
  raise(closingLevel(100, 1));
  raise(closingLevel(100, 0));
  apply(machine, 1001, putFor('b', 5));
  t.notOk(machine.reader.has('b'), 'a late reopening does not undo the next closing');
  t.equal(decodeMeta(machine.freeze().meta).closed, closingLevel(100, 1));
});

t.test('the parts of a group have its expiries', async (t) => {
  const machine = fresh();
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  apply(machine, 1000, ...keys.map((key, at) => putFor(key, 10 + at)));
  const base = new MapBase();
  const frozen = machine.freeze();
  base.flush(frozen);
  const partOf = (key: KeyString): number => key.length - 2;
  const steps = metasOfParts(base, frozen.meta, 2, partOf);
  const { value: metas = [] } = steps.next();
  for (const [part, meta] of metas.entries()) {
    const records = new MapBase();
    records.write(recordsOfPart(base, { keyOf: keysOfRecords(base), belongs: (key) => partOf(key) === part }));
    const half = KvStateMachine.open(records, meta);
    t.equal(half.reader.size, 10);
    t.equal(half.nextExpiryMs, part === 0 ? 1010 : 1020);
    for (let time = 0; time < 2; time++) half.applyBatch(timeBatch(3000), null);
    t.equal(half.reader.size, 0);
  }
});
