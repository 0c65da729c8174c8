import t from 'tap';
import { inSlices } from '../../../../src/storage/checkpoint/time-slices.js';
import { Pacer, rest } from '../../../../src/storage/runs/pacer.js';

const DAY_MS = 86_400_000;

t.test('work rests only during the window, which a second flush does not extend', async (t) => {
  const timers = new Set<() => void>();
  const after = (_delayMs: number, task: () => void) => {
    timers.add(task);
    return () => timers.delete(task);
  };
  const pacer = new Pacer({ after });
  t.equal(await rest(pacer.flag, DAY_MS), false);
  for (const end of [() => pacer.end(), () => timers.forEach((task) => task())]) {
    pacer.begin();
    pacer.begin();
    t.equal(timers.size, 1);
    t.equal(await rest(undefined, DAY_MS), false, 'the work of another store');
    const resting = rest(pacer.flag, DAY_MS);
    end();
    t.strictSame([await resting, timers.size], [true, 0]);
  }
});

t.test('a paced copy rests between its slices, and takes every change', async (t) => {
  let [rests, given, taken] = [0, 0, 0];
  function* changes() {
    for (;;) {
      if (rests === 3) return;
      yield given++;
    }
  }
  await inSlices(
    changes(),
    () => taken++,
    async () => ++rests > 0,
  );
  t.equal(taken, given);
});
