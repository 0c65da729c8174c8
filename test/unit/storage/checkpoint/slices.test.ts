import t from 'tap';
import { performance } from '../../../../src/base/timers.js';
import { inSlices } from '../../../../src/storage/checkpoint/time-slices.js';

const ITEMS = 10_000;
const ITEM_MS = 0.01;
const TURN_MS = 20;

t.test('a checkpoint takes more of each turn when the event loop is busy', async (t) => {
  let nowMs = 0;
  t.intercept(performance, 'now', { value: () => nowMs });
  let turns = 0;
  let running = true;
  const turn = (): void => {
    if (!running) return;
    turns++;
    nowMs += TURN_MS;
    setImmediate(turn);
  };
  setImmediate(turn);
  const slices = new Map<number, number>();
  await inSlices({ [Symbol.iterator]: () => Array(ITEMS).keys() }, () => {
    nowMs += ITEM_MS;
    slices.set(turns, (slices.get(turns) ?? 0) + ITEM_MS);
  });
  running = false;
  const totalMs = [...slices.values()].reduce((sum, milliseconds) => sum + milliseconds, 0);
  t.ok(totalMs / slices.size > 2.5, `${slices.size} slices in ${totalMs} ms`);
  t.ok(slices.size > 2, 'others have their turns meanwhile');
});
