import t from 'tap';
import { Budget } from '../../../src/commands/budget.js';
import { StagedElements } from '../../../src/commands/metered-elements.js';
import { ElementStore } from '../../../src/kv/collections/element-store.js';
import { prefixOf } from '../../../src/kv/collections/elements.js';
import { MapBase } from '../kv/support.js';

t.test('a scan sees the staged records of each collection that has some', async (t) => {
  const ignore = (): void => undefined;
  const staged = new StagedElements(
    new ElementStore(new MapBase(), ignore),
    { budget: new Budget(), level: 0 },
    () => 0,
    ignore,
  );
  const ids = [1, 2 ** 40 + 1, 257];
  for (const id of ids) staged.set(`${prefixOf(id)}a`, Uint8Array.of(1));
  const countOf = (id: number): number => staged.scan({ start: prefixOf(id), end: prefixOf(id + 1), limit: 9 }).length;
  t.strictSame([...ids, 2].map(countOf), [1, 1, 1, 0]);
});
