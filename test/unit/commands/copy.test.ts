import t from 'tap';
import { BUDGET, BudgetExceeded } from '../../../src/commands/budget.js';
import type { Collection } from '../../../src/kv/collections/collection.js';
import { CollectionState } from '../../fixtures/collection-state.js';

const MIB = 1024 * 1024;

/** A state whose key `from` has `count` records of 1 MiB. They share their bytes, so the test needs no memory. */
function withRecords(count: number): CollectionState {
  const state = new CollectionState();
  const value = new Uint8Array(MIB);
  state.transact((tx) => {
    const collection = tx.create('from', 'set');
    for (; collection.length < count; collection.length++) collection.set(String(collection.length), value);
    tx.store(collection);
  });
  return state;
}

t.test('a copy has the records of all its pages', async (t) => {
  withRecords(10).transact((tx) => {
    tx.copy('from', 'to');
    t.equal((tx.collection('to', 'set') as Collection).scan({ start: '', end: null, limit: 100 }).length, 10);
  });
});

t.test('a copy that is too large reads little more than it may write', async (t) => {
  const state = withRecords(1000);
  const { elements } = state.state;
  const scan = elements.scan.bind(elements);
  let read = 0;
  elements.scan = (...args) => {
    const records = scan(...args);
    read += records.length;
    return records;
  };
  t.throws(() => state.transact((tx) => tx.copy('from', 'to'), BUDGET), BudgetExceeded);
  t.ok(read * MIB < 1.1 * BUDGET.stagedBytes, `${read} MiB were read`);
});
