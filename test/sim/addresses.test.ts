import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import type { Observer } from '../../src/lab/sim/world/types.js';
import { readdressing } from '../mutants/directed.js';

t.test('replicas move while the majority needs them, and a disk is lost', async (t) => {
  const move = ['readdress', { target: 'leader', restartMs: 2, otherDownMs: 500 }] as const;
  const loss = ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }] as const;
  const addresses = new Set<string>();
  const observer: Observer = { onMessage: ({ address, id }) => addresses.add(`${id}:${address.port}`) };
  const { statistics, violation } = await runPlan(readdressing([move, move, loss]), { observers: [observer] });
  t.strictSame([violation, addresses.size, statistics.repair.replacements], [null, 5, 1]);
});
