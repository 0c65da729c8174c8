import t from 'tap';
import { ownTime } from '../../../../../src/replica/groups/common/agreed-time.js';
import { GroupTime } from '../../../../../src/replica/groups/ordered/group-time.js';

const START_MS = 1_700_000_000_000;

/** A group whose log says `START_MS`, on a replica that has just started and knows that the clocks of most are ahead of that. */
function groupTime(aheadMs: number, floorAheadMs = aheadMs) {
  const at = { monotonicMs: 0, aheadMs };
  const agreedMs = () => START_MS + at.monotonicMs + at.aheadMs;
  const clock = { monotonicMs: () => at.monotonicMs, wallMs: agreedMs };
  const agreed = { ...ownTime(clock), floorMs: () => START_MS + at.monotonicMs + floorAheadMs };
  const state = { index: 0, kv: { timeMs: START_MS, lag: 0, nextExpiryMs: START_MS + 1 } } as never;
  return { at, time: new GroupTime({ clock, agreed, state, lastIndex: () => 0 }) };
}

t.test('what right clocks differ by is made up for gradually, in both directions', async (t) => {
  for (const aheadMs of [-2000, 2000]) {
    const { at, time } = groupTime(aheadMs, Math.min(0, aheadMs));
    t.equal(time.take(), START_MS);
    at.monotonicMs = 1000;
    t.equal(time.nowMs(), START_MS + 1000 + Math.sign(aheadMs) * 100);
    for (; at.monotonicMs <= 30_000; at.monotonicMs += 50) time.take();
    t.equal(time.nowMs(), START_MS + at.monotonicMs + aheadMs);
  }
});

t.test('after a stop of all replicas the time is right at once', async (t) => {
  const { at, time } = groupTime(3_600_000);
  t.equal(time.nowMs(), START_MS + 3_600_000);
  at.monotonicMs = 10;
  t.equal(time.take(), START_MS + 3_600_010);
});
