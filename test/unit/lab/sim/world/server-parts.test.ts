import t from 'tap';
import { besideSystemGroup } from '../../../../../src/lab/sim/checks/beside-system-group.js';
import { DEFAULT_DRAW, drawPlan } from '../../../../../src/lab/sim/plan/draw/index.js';
import { SIMULATED_ENGINES } from '../../../../../src/lab/sim/plan/plan.js';
import type { WorldOptions } from '../../../../../src/lab/sim/world/options.js';
import type { Process } from '../../../../../src/lab/sim/world/process.js';
import type { Observer } from '../../../../../src/lab/sim/world/types.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { KNOBS, leader, processOf, put, runUntil, started, worldOf } from './fixture.js';

const AS_SERVER = { knobs: { ...KNOBS, asServer: true } };
const SAVED = { knobs: { ...KNOBS, asServer: false } };
const LWW = { engine: 'lww', conflicts: 'lww', gossipMs: 50, sessionWaitMs: 200, limits: {} } as const;

async function partsOf(options: Partial<WorldOptions>, prepare?: (process: Process) => void): Promise<string[]> {
  const world = worldOf(1, options);
  const process = processOf(world, 'n1') as Process;
  prepare?.(process);
  process.start();
  const { keyspace, replica, served } = await runUntil(world, () => process.run);
  const parts = {
    'system group': replica.system !== null,
    'address exchange': replica.moveGuard !== null,
    router: keyspace === served.router.defaultKeyspace,
  };
  return Object.entries(parts).flatMap(([name, isPresent]) => (isPresent ? name : []));
}

t.test('every drawn plan has the knob asServer', async (t) => {
  for (const engine of SIMULATED_ENGINES) {
    for (const mode of ['idle', 'placed', 'splits', 'mixed', 'repair']) {
      t.equal(drawPlan(1, { ...DEFAULT_DRAW, engine, [mode]: true }).knobs.asServer, true, `${engine} ${mode}`);
    }
  }
});

t.test('a replica has the parts of a server, unless its plan predates them', async (t) => {
  t.strictSame(await partsOf(AS_SERVER), ['system group', 'address exchange', 'router']);
  t.strictSame(await partsOf({ ...AS_SERVER, leaderless: LWW }), ['address exchange', 'router'], 'no keyspace votes');
  t.strictSame(await partsOf(SAVED), []);
});

t.test('the observers of a single group see none of the system group’s events', async (t) => {
  const [all, beside] = [new Set<string>(), new Set<string>()];
  const noting = (seen: Set<string>): Observer => ({
    onApplied: (_process, group) => seen.add(group),
    onMessage: (_process, group, { type }) => type === 'appendRequest' && seen.add(group),
    onDurable: (_process, records) => records.map(({ group }) => seen.add(group)),
  });
  const world = started(1, { ...AS_SERVER, observers: [...besideSystemGroup([noting(beside)]), noting(all)] });
  t.equal(await put(world, await leader(world), 'key', 'value'), null);
  await runUntil(world, () => processOf(world, 'n1').memberOf(SYSTEM_GROUP)?.reader.revision || null);
  t.strictSame([[...all].sort(), [...beside]], [['default/0', '~system/0'], ['default/0']]);
});
