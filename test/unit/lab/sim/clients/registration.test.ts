import t from 'tap';
import { createPrng } from '../../../../../src/base/prng.js';
import type { ClientParts } from '../../../../../src/lab/sim/clients/mixed/client.js';
import { RegistrationClient } from '../../../../../src/lab/sim/clients/mixed/registration.js';
import type { Violation } from '../../../../../src/lab/sim/world/types.js';

/** Lets the owner of a key with 3,000 ms to live die at time 0. Resolves to the violated invariant, or null. */
async function verdict(goneMs: number, tenureAt: (nowMs: number) => string | null): Promise<string | null> {
  const cluster = {
    nowMs: 0,
    statistics: { mixed: { registrations: 0 } },
    after: () => () => undefined,
    sleep: (delayMs: number) => Promise.resolve(void (cluster.nowMs += delayMs)),
    isDropped: () => false,
    tenureOf: () => tenureAt(cluster.nowMs),
  };
  const connection = {
    name: 'owner',
    nextSession: () => ({}),
    write: () => Promise.resolve({ history: 0, result: { operations: [{ revision: 1, status: 'created' }] } }),
    // Another history, so that the check of `lost` does not apply.
    read: () => Promise.resolve({ history: 1, items: { has: () => cluster.nowMs < goneMs } }),
    retryUntilDone: (attempt: () => Promise<boolean>) => attempt(),
  };
  const prng = { ...createPrng(1), between: (_least: number, most: number) => most };
  const client = new RegistrationClient({ cluster, connection, prng } as unknown as ClientParts);
  await client.round();
  return await client.finish().then(
    () => null,
    (error: Violation) => error.invariant,
  );
}

t.test("a dead owner's key goes within its time to live under one leader", async (t) => {
  t.equal(await verdict(3500, () => 'first'), null);
  t.equal(await verdict(4500, () => 'first'), 'dead-owner-gone');
});

t.test('a change of leader and a write stall each restart the time to live', async (t) => {
  const handedOver = (nowMs: number): string => (nowMs < 2000 ? 'first' : 'second');
  const stalled = (nowMs: number): string | null => (nowMs < 2000 ? null : 'first');
  for (const tenureAt of [handedOver, stalled]) {
    t.equal(await verdict(5500, tenureAt), null);
    t.equal(await verdict(6500, tenureAt), 'dead-owner-gone');
  }
});
