import t, { type Test } from 'tap';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../fixtures/virtual-redis.js';

const NIGHT_MS = 8 * 3_600_000;
const FEW_TICKS = {
  tickMs: 250,
  heartbeatMs: 500,
  electionTimeoutMs: [4000, 8000],
  diskStallMs: 20_000,
  gossipMs: 2000,
};
const ORDERED = [{ engine: 'raft' }, { engine: 'semisync' }];
const KEYSPACES: readonly object[] = [...ORDERED, { engine: 'lww' }, { engine: 'causal', conflicts: 'merge' }];
/** Commands that give the key `k` an hour to live, in the order of what they need from a keyspace. */
const SETTERS = [
  ['SET k x EX 3600'],
  [`SET k ${'x'.repeat(4000)} EX 3600`],
  ['SET k x', 'PEXPIRE k 3600000'],
  ['EVAL return(redis.call("SETEX",KEYS[1],3600,"x")) 1 k'],
  ['SET k x NX EX 3600'],
];

async function start(test: Test, keyspace: object, replicas: number) {
  const aheadMs = new Map<string, number>();
  const cluster = await VirtualCluster.start(test, {
    topology: { replicas, timing: FEW_TICKS, keyspaces: { default: keyspace } },
    setup: (id, { clock }) => ({
      clock: { monotonicMs: () => clock.monotonicMs(), wallMs: () => clock.wallMs() + (aheadMs.get(id) ?? 0) },
    }),
  });
  const leader = cluster.running.find((node) => node.keyspace.leader()?.isSelf) ?? cluster.node('n1');
  const sockets = [leader, cluster.running.find((node) => node !== leader) ?? leader].map((node) => connectTo(node));
  const ask = (command: string, at = 0): Promise<string> => {
    sockets[at]?.send(command);
    return cluster.until('a reply', () => sockets[at]?.take()[0]);
  };
  /** The seconds that a key with an hour to live has used up. */
  const ageOf = async (command: string): Promise<number> => 3600 - Number(/:(-?\d+)/.exec(await ask(command))?.[1]);
  const step = (ms: number, nodes = cluster.running): void => {
    for (const { id } of nodes) aheadMs.set(id, ms);
  };
  await ask('SET evening x EX 1800');
  await cluster.sleep(3000);
  return { ageOf, ask, cluster, leader, step };
}

for (const [keyspace, replicas] of [...KEYSPACES.map((each) => [each, 3] as const), [{}, 1], [{}, 5]] as const) {
  const name = `${replicas} replicas of ${JSON.stringify(keyspace)}`;
  t.test(`${name}: keys that are set after all wall clocks have stepped get their whole time to live`, async (t) => {
    const { ageOf, ask, cluster, step } = await start(t, keyspace, replicas);
    const isMerging = 'conflicts' in keyspace;
    const isPlain = !isMerging && Object.values(keyspace).includes('lww');
    step(NIGHT_MS);
    const startMs = cluster.nowMs;
    const reads: string[] = [];
    for (const commands of SETTERS.slice(0, isPlain ? 2 : isMerging ? 4 : undefined)) {
      for (const at of Object.values(keyspace).includes('semisync') ? [0] : [0, 1]) {
        const key = `k${reads.length}`;
        for (const command of commands)
          t.matchStrict(await ask(command.replace(/ k\b/, ` ${key}`), at), /^(?:\+OK|:1)$/);
        reads.push(`TTL ${key}`);
      }
    }
    if (!isPlain && !isMerging) {
      await ask('HSETEX hash EX 3600 FIELDS 2 a 1 b 2');
      t.equal(await ask('HEXPIRE hash 0 FIELDS 1 b'), '*1 :2', 'a time to live of 0 deletes at once');
      reads.push('HTTL hash FIELDS 1 a');
    }
    t.equal(await ask('EXISTS evening'), ':1', 'the step expires nothing for a minute');
    await cluster.sleep(startMs + 65_000 - cluster.nowMs);
    t.equal(await ask('EXISTS evening'), ':0');
    for (const read of reads) {
      const age = await ageOf(read);
      t.ok(age >= 60 && age <= 66, `${read}: ${age} s old`);
    }
  });
}

for (const keyspace of KEYSPACES) {
  t.test(`${JSON.stringify(keyspace)}: the step of one clock changes no time to live`, async (t) => {
    const { ageOf, ask, cluster, leader, step } = await start(t, keyspace, 3);
    step(NIGHT_MS, [leader]);
    t.equal(await ask('SET k x EX 3600'), '+OK');
    t.equal(await ageOf('TTL k'), 0);
    await cluster.sleep(65_000);
    t.strictSame([await ageOf('TTL k'), await ask('EXISTS evening')], [65, ':1']);
  });
}

t.test('clocks that go back within the minute have expired nothing', async (t) => {
  const { ageOf, ask, cluster, step } = await start(t, {}, 3);
  step(NIGHT_MS);
  await ask('SET during x EX 3600');
  await cluster.sleep(10_000);
  step(0);
  await cluster.sleep(5000);
  await ask('SET after x EX 3600');
  await cluster.sleep(60_000);
  t.strictSame([await ask('EXISTS evening during'), await ageOf('TTL after')], [':2', 60]);
});
