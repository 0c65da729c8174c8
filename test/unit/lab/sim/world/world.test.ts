import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { get, KNOBS, leader, put, runUntil, started, worldOf } from './fixture.js';

t.test('three replicas form a cluster, elect a leader, and serve a write and a read', async (t) => {
  const world = started(1);
  const first = await leader(world);
  t.equal(await put(world, first, 'a', '1'), null);
  for (const process of world.processes.values()) t.equal(await get(world, process, 'a'), '1');
});

t.test('what was acknowledged outlives a power loss of all (rule F4)', async (t) => {
  for (const loss of ['nothing', 'unsynced', 'sectors', 'bytes'] as const) {
    const world = started(2);
    const first = await leader(world);
    for (let count = 0; count < 50; count++) t.equal(await put(world, first, `k${count % 5}`, `${count}`), null);
    for (const process of world.processes.values()) process.crash(loss);
    t.strictSame(
      [...world.processes.values()].map(({ state }) => state),
      ['down', 'down', 'down'],
    );
    for (const process of world.processes.values()) process.start();
    const next = await leader(world);
    for (let key = 0; key < 5; key++) t.equal(await get(world, next, `k${key}`), `${45 + key}`, loss);
  }
});

t.test('clocks are right to within 2 s, also those of replicas that are added', async (t) => {
  const world = worldOf(1);
  for (let number = 4; number <= 12; number++) world.addProcess(replicaId(`n${number}`));
  const shown = [...world.processes.values()].map(({ wallMs }) => wallMs);
  t.equal(shown.length, 12);
  t.equal(Math.max(...shown) - Math.min(...shown), 2000);
});

t.test('a full disk refuses a new data directory, whose creation is completed once there is room', async (t) => {
  const world = worldOf(3, { knobs: { ...KNOBS, smallDisks: true } });
  const processes = [...world.processes.values()];
  for (const process of processes) {
    process.disk.fill(0);
    process.start();
  }
  await runUntil(world, () => processes.every(({ failure }) => failure !== null) || null);
  for (const process of processes) {
    t.matchStrict(process.failure, { code: /^storage_failed$/, detail: /cannot be opened: ENOSPC/ });
    process.disk.fill(Number.POSITIVE_INFINITY);
    process.start();
  }
  t.equal(await put(world, await leader(world), 'a', '1'), null);
});
