import t from 'tap';
import { TrackingCheck } from '../../../../../../src/lab/sim/checks/mixed/tracking.js';
import { exactly } from '../../../../../fixtures/patterns.js';

const violation = (invariant: string) => ({ message: /k is cached/, invariant: exactly(invariant) });

t.test('a replaced value must go within its bound, which a pause restarts', async (t) => {
  const cache = new TrackingCheck();
  cache.store('k', 'old', 4000);
  const acknowledge = cache.beforeWrite('k');
  acknowledge(1000);
  t.doesNotThrow(() => cache.answered(5000, 0));
  t.doesNotThrow(() => cache.answered(6000, 2000));
  t.throws(() => cache.answered(5001, 0), violation('cached-in-time'));
  t.equal(cache.invalidate(null), 1);
  cache.store('k', 'new', 4000);
  acknowledge(1000);
  t.notOk(cache.isStale('k'), 'a value that was read during the write may be its own');
});

t.test('a value must not go on differing from that of the cluster', async (t) => {
  const cache = new TrackingCheck();
  cache.store('k', 'a', 4000);
  cache.compare('k', 'b', 0);
  t.throws(() => cache.answered(4001, 0), violation('cached-current'));
  cache.compare('k', 'a', 100);
  t.doesNotThrow(() => cache.answered(9000, 0));
});

t.test("a value must not outlast the client's own write", async (t) => {
  const cache = new TrackingCheck();
  cache.store('k', 'old', 4000);
  t.throws(() => cache.afterOwnWrite('k'), violation('cached-own-write'));
  cache.invalidate(['k']);
  t.doesNotThrow(() => cache.afterOwnWrite('k'));
});
