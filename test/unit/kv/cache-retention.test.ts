import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { CacheBudget } from '../../../src/kv/cache.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { retainedMemory } from '../../fixtures/retained-memory.js';
import { MapBase, one, put } from './support.js';

/** Fills both caches of a state, and lets go of it, as a dropped, moved or split partition does. */
function abandonedState(budget: CacheBudget): readonly WeakRef<object>[] {
  const base = new MapBase();
  const machine = KvStateMachine.open(base, null, undefined, budget);
  for (const key of ['read', 'written']) {
    one(machine, put(key, 'v'));
    base.flush(machine.freeze());
    machine.thaw();
  }
  machine.reader.get('read');
  return [new WeakRef(machine.reader), new WeakRef(base)];
}

t.test('the cache budget retains only the cached data of a state that is gone', async (t) => {
  const budget = new CacheBudget(1024 * 1024);
  const parts = abandonedState(budget);
  await setImmediate(); // A WeakRef keeps its target until the current job has ended.
  retainedMemory();
  t.strictSame(
    parts.map((part) => part.deref() === undefined),
    [true, true],
  );
  t.ok(budget.bytes > 0);
});
