import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { Departure, type Removals } from '../../../src/replica/departure.js';

const SELF = replicaId('n1');
const STAYING: Removals = { departing: [], fence: 'none', isLeading: false, isRemoved: false };
const DUE: Removals = { ...STAYING, departing: [SELF], fence: 'due' };

/** The stages and their start times, while the metadata is followed every 100 ms. */
function stagesOf(removalsAt: (nowMs: number) => Removals, isProbed = false): string {
  let nowMs = 0;
  const departure = new Departure(SELF, { monotonicMs: () => nowMs });
  const stages: string[] = [];
  for (; nowMs < 10_000; nowMs += 100) {
    const { stage } = departure;
    if (isProbed) departure.onProbe();
    departure.follow(removalsAt(nowMs));
    if (departure.stage !== stage) stages.push(`${departure.stage} ${nowMs}`);
  }
  return stages.join(', ');
}

t.test('the fence waits for arriving clients, a handover and a load balancer, within a bound', async (t) => {
  const ledUntil = (endMs: number) => (nowMs: number) =>
    nowMs < 1000 ? STAYING : { ...DUE, isLeading: nowMs <= endMs };
  t.equal(stagesOf(ledUntil(0)), 'leaving 1000, dismissing 3000, fenced 3500');
  t.equal(stagesOf(ledUntil(2000)), 'leaving 1000, dismissing 4000, fenced 4500');
  t.equal(stagesOf(ledUntil(Infinity)), 'leaving 1000, dismissing 6000, fenced 6500');
  t.equal(stagesOf(ledUntil(0), true), 'leaving 1000, dismissing 6000, fenced 6500');
});

t.test('a fence that the cluster may rely on holds at once, until the removal is withdrawn', async (t) => {
  t.equal(
    stagesOf((nowMs) => (nowMs < 8000 ? DUE : STAYING), true),
    'fenced 0, staying 8000',
    'after a restart',
  );
  t.equal(
    stagesOf((nowMs) => (nowMs < 1000 ? STAYING : { ...DUE, fence: 'binding' }), true),
    'fenced 1000',
  );
});
