import t from 'tap';
import { run, type View } from '../../../../../../src/lab/sim/checks/merging/commands.js';

t.test('the reads of a transaction make no update, and an unknown command is refused', (t) => {
  const view: View = {
    nowMs: 1,
    ttlStartMs: 0,
    isLegacy: false,
    key: (name) => {
      throw new Error(`${name} is updated`);
    },
  };
  for (const name of ['get', 'exists']) t.doesNotThrow(() => run(view, [name, 'k']), name);
  t.throws(() => run(view, ['append', 'k', 'v']), /the specification knows append/);
  t.end();
});
