import t from 'tap';
import { disturbanceOf, parseMachineTime } from '../../../../src/lab/workload/disturbance.js';
import { costBetween, type Reading } from '../../../../src/lab/workload/meter.js';

const BOOT = { totalUs: 0, userUs: 0, stealUs: 0 };
const after = (userUs: number, stealUs = 0) => ({ totalUs: 2e6, userUs, stealUs });

t.test('/proc/stat: niced time is user time, and guest time is not counted twice', async (t) => {
  const time = parseMachineTime('cpu  100 20 30 400 5 0 2 3 50 10\ncpu0 1 2 3 4 5 6 7 8 9 10\n');
  t.strictSame(time, { totalUs: 5_600_000, userUs: 1_200_000, stealUs: 30_000 });
  t.equal(parseMachineTime('cpu 1 2 3 4\n'), null);
});

t.test('other processes and steal time together disturb a run beyond a tenth of the machine', async (t) => {
  t.strictSame(disturbanceOf(BOOT, after(1.6e6), 1.5e6), { others: 0.05, steal: 0, isDisturbed: false });
  t.strictSame(disturbanceOf(BOOT, after(1.6e6), 1e6), { others: 0.3, steal: 0, isDisturbed: true });
  t.strictSame(disturbanceOf(BOOT, after(1.6e6, 0.12e6), 1.5e6), { others: 0.05, steal: 0.06, isDisturbed: true });
  t.matchStrict(
    disturbanceOf(BOOT, after(1e6, 0.3e6), 1.5e6),
    { others: 0, isDisturbed: true },
    'rounding hides no steal',
  );
});

t.test('what cannot be known is not judged', async (t) => {
  t.strictSame(disturbanceOf(BOOT, after(1.6e6), null), { others: null, steal: 0, isDisturbed: false });
  t.equal(disturbanceOf(BOOT, { totalUs: 100_000, userUs: 100_000, stealUs: 0 }, 0), null);
});

t.test('a cost counts all servers, but only local ones explain the time of this machine', async (t) => {
  const before: Reading = { servers: { totalUs: 1e6, localUserUs: 0 }, own: { user: 0, system: 0 }, machine: BOOT };
  const reading = (servers: Reading['servers']): Reading => {
    return { servers, own: { user: 0.4e6, system: 0.1e6 }, machine: after(1.4e6) };
  };
  t.strictSame(costBetween(before, reading({ totalUs: 3e6, localUserUs: 1e6 }), 100_000), {
    serverUs: 20,
    generatorUs: 5,
    disturbance: { others: 0, steal: 0, isDisturbed: false },
  });
  const remote = costBetween(before, reading({ totalUs: 3e6, localUserUs: 0 }), 100_000);
  t.matchStrict(remote, { serverUs: 20, disturbance: { others: 0.5, isDisturbed: true } });
  for (const servers of [null, { totalUs: 10, localUserUs: 10 }]) {
    t.matchStrict(costBetween(before, reading(servers), 1), { serverUs: null, disturbance: { others: null } });
  }
  t.matchStrict(costBetween(before, reading(before.servers), 0), { serverUs: null, generatorUs: null });
});
