import t from 'tap';
import { createPrng } from '../../../../../src/base/prng.js';
import type { ClientParts } from '../../../../../src/lab/sim/clients/mixed/client.js';
import type { SimSocket } from '../../../../../src/lab/sim/clients/mixed/redis-socket.js';
import { RedisConnection } from '../../../../../src/lab/sim/clients/mixed/redis.js';
import { createStatistics } from '../../../../../src/lab/sim/runner/statistics.js';
import type { SimProcess, Violation } from '../../../../../src/lab/sim/world/types.js';

const now = (task: () => void): void => task();
const no = (): boolean => false;

/** The invariant that a simulated client reports when INCRBY is answered with the error `reply`; null if it accepts it. */
async function verdictOn(reply: string, mayAwaitMerge: boolean): Promise<string | null> {
  // Bytes arrive at once, and no timeout fires.
  const after = (ms: number, task: () => void): (() => void) => {
    if (ms < 1) queueMicrotask(task);
    return no;
  };
  const cluster = {
    nowMs: 0,
    attemptMs: 1000,
    after,
    guard: now,
    statistics: createStatistics(),
    clientNetwork: {
      links: { delayMeanMs: 0, delayMinMs: 0 },
      send: (_to: unknown, task: () => void) => after(0, task),
    },
    mayAwaitMergeAt: () => mayAwaitMerge,
    mayBeOldAt: no,
    isLastingDamage: no,
    isDropped: no,
  };
  const sockets: SimSocket[] = [];
  const accept = (socket: SimSocket): void => {
    sockets.push(socket);
    socket.write('+OK\r\n');
  };
  const replica = {
    request: now,
    served: { takesClients: true, redis: { accept, clients: () => [] } },
  } as unknown as SimProcess;
  const parts = { cluster, prng: createPrng(1), connection: { name: 'c1' } } as unknown as ClientParts;
  const sent = (await RedisConnection.open(parts, replica)).send([['incrby', 'k', '1']]);
  sockets[0]?.write(`-${reply}\r\n`);
  return await sent.then(
    () => null,
    (violation: Violation) => violation.invariant,
  );
}

t.test('an increment may be refused until the replica learns that its keyspace merges', async (t) => {
  const refusal = 'ERR unsupported_by_engine Any explanation';
  t.equal(await verdictOn(refusal, true), null, 'the code identifies the refusal');
  t.equal(await verdictOn(refusal, false), 'true-refusal');
  t.equal(await verdictOn('ERR syntax error', true), 'true-refusal');
});
