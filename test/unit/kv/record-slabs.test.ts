import t from 'tap';
import { collectionLength } from '../../../src/kv/collections/header.js';
import { allocateRecord, renewSlabs } from '../../../src/kv/collections/record-slabs.js';
import type { Command } from '../../../src/state-machine/index.js';
import { batchOf, bytes, fresh } from './support.js';

function call(name: string, ...args: string[]): Command {
  return {
    operations: [],
    calls: { list: [{ name, args: args.map(bytes) }], level: 2, keyBytes: 99, valueBytes: 9999 },
  };
}

function isWhole(view: Uint8Array | undefined): boolean {
  return view !== undefined && view.length === view.buffer.byteLength;
}

t.test('after an entry, neither the memtables nor the history pin a slab', async (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  const pushes = Array.from({ length: 40 }, () => call('rpush', 'long', 'x'.repeat(300)));
  machine.applyBatch(batchOf(call('hset', 'short', 'f', 'v'), ...pushes), null);
  const { reader } = machine;
  t.ok(isWhole(reader.get('short')?.source) && isWhole(reader.get('long')?.source));
  const records = reader.elementsOf?.('long')?.scan({ start: '', end: null, limit: 100 }) ?? [];
  t.ok(records.length > 5 && records.every(([, value]) => isWhole(value)));
  const item = history.at(history.last)[0]?.item;
  t.ok(isWhole(item?.source));
  t.equal(item && collectionLength(item), 40);
});

t.test('one entry gets a bounded number of slabs', async (t) => {
  renewSlabs();
  const records = Array.from({ length: 5000 }, () => allocateRecord(4096));
  t.strictSame([isWhole(records[0]), isWhole(records.at(-1))], [false, true]);
  renewSlabs();
  t.notOk(isWhole(allocateRecord(4096)));
});

t.test('an invalid length does not make later records overlap earlier ones', async (t) => {
  renewSlabs();
  allocateRecord(4).fill(1);
  t.throws(() => allocateRecord(-4), RangeError);
  t.strictSame([...allocateRecord(4)], [0, 0, 0, 0]);
});
