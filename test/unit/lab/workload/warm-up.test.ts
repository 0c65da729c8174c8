import t from 'tap';
import { warmUp, warmUpLimitSeconds, type WarmUpPlan } from '../../../../src/lab/workload/warm-up.js';

/** A load on virtual time with these rates in its successive steps. The last rate repeats. */
function load(...rates: number[]): WarmUpPlan {
  let [nowMs, steps] = [0, 0];
  return {
    limitSeconds: 30,
    nowMs: () => nowMs,
    step: async (seconds) => {
      const rate = rates[steps++] ?? rates.at(-1) ?? 0;
      nowMs += 1000 * seconds;
      const cost = { serverUs: 1e6 / rate, generatorUs: 1, disturbance: null };
      return { operations: rate * seconds, operationsPerSecond: rate, cost };
    },
  };
}

t.test('a warm-up ends by count, and keeps its first second apart', async (t) => {
  t.strictSame(await warmUp(load(4000, 50_000)), {
    operations: 104_000,
    seconds: 3,
    isWarm: true,
    first: { operationsPerSecond: 4000, serverUs: 250 },
  });
  t.matchStrict(await warmUp(load(5000)), { seconds: 20, isWarm: true });
  t.matchStrict(await warmUp({ ...load(5000), operations: 10_000 }), { seconds: 2, isWarm: true });
});

t.test('writes go on until the first flush, and a flush does not replace the count', async (t) => {
  const plan = load(100_000);
  t.matchStrict(await warmUp({ ...plan, hasFlushed: async () => plan.nowMs!() >= 4000 }), { seconds: 4, isWarm: true });
  t.matchStrict(await warmUp({ ...load(10_000), hasFlushed: async () => true }), { seconds: 10, isWarm: true });
  t.matchStrict(await warmUp({ ...load(100_000), hasFlushed: async () => false }), { seconds: 30, isWarm: false });
});

t.test('the time limit or an abort leaves the servers cold', async (t) => {
  t.matchStrict(await warmUp(load(100)), { operations: 3000, seconds: 30, isWarm: false });
  t.matchStrict(await warmUp({ ...load(100), limitSeconds: 0.3 }), { seconds: 0.3, isWarm: false });
  t.matchStrict(await warmUp({ ...load(100), signal: AbortSignal.abort() }), { seconds: 1, isWarm: false });
  t.strictSame([0.5, 10, 3600].map(warmUpLimitSeconds), [1.5, 30, 60]);
});

t.test('a later warm-up continues a cold one, and is skipped after a warm one', async (t) => {
  const cold = await warmUp(load(3000));
  const warm = await warmUp({ ...load(10_000), earlier: cold });
  t.strictSame(warm, { operations: 100_000, seconds: 31, isWarm: true, first: cold.first });
  t.equal(await warmUp({ ...load(1), earlier: warm }), warm);
});
