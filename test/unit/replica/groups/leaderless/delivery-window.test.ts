import t from 'tap';
import { DeliveryWindow, Intake } from '../../../../../src/replica/groups/leaderless/delivery-window.js';

/** A group that admits batches of 10 bytes for as long as it may. */
function greedy(window: DeliveryWindow) {
  const group = { admitted: 0, isStalled: false };
  const fill = (): void => {
    while (intake.admits(10)) group.admitted += 10;
  };
  const intake = new Intake(window, () => group.isStalled, fill);
  fill();
  return Object.assign(group, { fill, intake });
}

t.test('groups take turns in one window, and a closed or stalled group holds none of it', async (t) => {
  const window = new DeliveryWindow({ min: 100, max: 100 });
  const [a, b] = [greedy(window), greedy(window)];
  t.strictSame([a.admitted, b.admitted], [100, 0]);
  for (const append of [1, 2]) {
    a.intake.onAppended(append);
    a.intake.onPersisted(append);
  }
  t.strictSame([a.admitted, b.admitted], [200, 100]);
  a.isStalled = b.isStalled = true;
  b.intake.close();
  t.equal(a.admitted, 200);
  a.isStalled = false;
  a.intake.check();
  t.equal(a.admitted, 300);
});

t.test('the window doubles while batches are cheap, and shrinks at once when they are not', async (t) => {
  const sizeAfter = (...samplesMs: number[]): number => {
    const window = new DeliveryWindow({ min: 100, max: 500 });
    for (const ms of samplesMs) window.onApplied(1000, ms);
    return greedy(window).admitted;
  };
  t.strictSame([sizeAfter(0), sizeAfter(1, 1, 1), sizeAfter(1, 1, 1, 100), sizeAfter(1, 9000)], [200, 500, 200, 100]);
});
