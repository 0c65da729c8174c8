/** One machine's clocks claim a sleep. Only the peers can tell whether the time has passed. */
import t, { type Test } from 'tap';
import type { RememberedTime } from '../../../../src/base/clock.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../fixtures/virtual-redis.js';

const HOUR_MS = 3_600_000;
const MONTH_MS = 720 * HOUR_MS;
const KEYSPACES = [
  { engine: 'raft' },
  { engine: 'raft', reads: 'lease' },
  { engine: 'semisync' },
  { engine: 'lww' },
  { engine: 'causal', conflicts: 'merge' },
];

async function start(t: Test, keyspace: object, replicas = 3) {
  const ahead = new Map<string, readonly [uptimeMs: number, wallMs: number]>();
  const cluster = await VirtualCluster.start(t, {
    hasDisks: true,
    topology: { replicas, keyspaces: { default: keyspace } },
    setup: (id, { clock }) => ({
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs() + (ahead.get(id)?.[1] ?? 0),
        asleepMs: () => ahead.get(id)?.[0] ?? 0,
      },
    }),
  });
  const ask = (id: string, command: string): Promise<string> => {
    const socket = connectTo(cluster.node(id));
    socket.send(command);
    return cluster.until('a reply', () => socket.take()[0]);
  };
  const leader: string = cluster.running.find((node) => node.keyspace.leader()?.isSelf)?.id ?? 'n1';
  const [follower = '', third = ''] = cluster.ids.filter((id) => id !== leader);
  await ask(leader, 'SET session x EX 3600');
  await cluster.sleep(3000);
  return { ahead, ask, cluster, follower, leader, third };
}

for (const keyspace of KEYSPACES) {
  const name = Object.values(keyspace).join(', ');
  const isLeaderless = keyspace.engine === 'lww' || keyspace.engine === 'causal';

  t.test(`${name}: no jump of one machine's uptime expires a key`, async (t) => {
    const { ahead, ask, cluster, follower, leader } = await start(t, keyspace);
    for (const id of [leader, follower]) {
      const asked = isLeaderless ? id : leader;
      for (const wallMs of [0, MONTH_MS]) {
        for (const sign of [1, 0, -1, 0]) {
          ahead.set(id, [sign * MONTH_MS, sign * wallMs]);
          const what = `${id}: uptime ${sign} months ahead, ${wallMs === 0 ? 'alone' : 'with the wall clock'}`;
          t.equal(await ask(asked, 'EXISTS session'), ':1', what);
          t.equal(await ask(asked, 'SET other x EX 60'), '+OK');
          await cluster.sleep(4000);
          t.matchStrict(await ask(asked, 'TTL other'), /^:5[56]$/, `${what}, later`);
        }
      }
    }
  });

  t.test(`${name}: a false sleep of a replica that is cut off loses no key`, async (t) => {
    const { ahead, ask, cluster, leader } = await start(t, keyspace);
    cluster.isolate(leader);
    ahead.set(leader, [MONTH_MS, MONTH_MS]);
    await cluster.sleep(8000);
    cluster.isolate(leader, false);
    await cluster.sleep(3000);
    await cluster.ready();
    const asked = cluster.running.filter((node) => isLeaderless || node.keyspace.leader()?.isSelf);
    t.not(asked.length, 0);
    for (const { id } of asked) t.equal(await ask(id, 'EXISTS session'), ':1', id);
  });

  t.test(`${name}: the sleep of all running replicas counts at once`, async (t) => {
    const { ahead, ask, cluster, leader, third } = await start(t, keyspace);
    await cluster.stop(third);
    for (const id of cluster.ids) ahead.set(id, [2 * HOUR_MS, 2 * HOUR_MS]);
    t.equal(await ask(leader, 'EXISTS session'), ':0');
  });
}

for (const engine of ['raft', 'lww']) {
  t.test(`${engine}: a single replica counts a sleep at once, and no jump of the uptime`, async (t) => {
    const { ahead, ask } = await start(t, { engine }, 1);
    ahead.set('n1', [MONTH_MS, 0]);
    t.equal(await ask('n1', 'EXISTS session'), ':1');
    ahead.set('n1', [MONTH_MS + 2 * HOUR_MS, 2 * HOUR_MS]);
    t.equal(await ask('n1', 'EXISTS session'), ':0');
  });
}

t.test('a lock is not passed on by a write that directly follows a false sleep of the leader', async (t) => {
  const { ahead, ask, leader } = await start(t, { engine: 'raft' });
  ahead.set(leader, [MONTH_MS, MONTH_MS]);
  t.equal(await ask(leader, 'SETNX session y'), ':0');
});

t.test('two of five replicas do not confirm each other', async (t) => {
  const { ahead, ask, cluster, follower, leader } = await start(t, { engine: 'raft' }, 5);
  for (const id of [leader, follower]) ahead.set(id, [MONTH_MS, MONTH_MS]);
  await cluster.sleep(8000);
  t.equal(await ask(leader, 'EXISTS session'), ':1');
});

t.test('a leaderless replica without a connected peer goes by its own sleep', async (t) => {
  const { ahead, ask, cluster, follower, third } = await start(t, { engine: 'lww' });
  for (const id of [follower, third]) await cluster.stop(id);
  await cluster.sleep(100);
  ahead.set('n1', [2 * HOUR_MS, 2 * HOUR_MS]);
  t.strictSame([await ask('n1', 'EXISTS session'), await ask('n1', 'SET later x EX 60')], [':0', '+OK']);
  t.equal(await ask('n1', 'TTL later'), ':60');
});

t.test('a sleep while the process was down needs a confirmation too', async (t) => {
  const { ahead, ask, cluster, follower, third } = await start(t, { engine: 'lww' });
  const agreedMs = cluster.node('n1').replica.time.agreedMs();
  const saved: RememberedTime = { agreedMs, floorMs: agreedMs, sleptMs: MONTH_MS };
  await cluster.stop(third);
  ahead.set('n1', [MONTH_MS, MONTH_MS]);
  await cluster.restart('n1', { clockMemory: { load: () => saved, save: () => undefined } });
  await cluster.sleep(2000);
  for (const id of ['n1', follower]) t.equal(await ask(id, 'EXISTS session'), ':1', id);
});
