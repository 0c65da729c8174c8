import t from 'tap';
import { CALLS } from '../../../src/commands/table.js';
import { LARGE_CALLS } from './large-calls.js';

t.test('every command of the table has a large call', async (t) => {
  const covered = new Set(LARGE_CALLS.map((line) => line.split(' ')[0]));
  t.strictSame(
    [...CALLS.keys()].filter((name) => !covered.has(name)),
    [],
  );
});
