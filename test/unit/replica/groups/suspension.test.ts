import t from 'tap';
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

for (const keyspace of [
  { engine: 'raft' },
  { engine: 'raft', reads: 'lease' },
  { engine: 'semisync' },
  { engine: 'lww' },
  { engine: 'causal', conflicts: 'merge' },
]) {
  t.test(
    `${Object.values(keyspace).join(', ')}: the first request after a night's sleep has the right time`,
    async (t) => {
      let asleepMs = 0;
      const cluster = await VirtualCluster.start(t, {
        topology: { timing: FEW_TICKS, keyspaces: { default: keyspace } },
        setup: (_id, { clock }) => ({
          clock: {
            monotonicMs: () => clock.monotonicMs(),
            wallMs: () => clock.wallMs() + asleepMs,
            asleepMs: () => asleepMs,
          },
        }),
      });
      const socket = connectTo(cluster.running.find((node) => node.keyspace.leader()?.isSelf) ?? cluster.node('n1'));
      const ask = (command: string): Promise<string> => {
        socket.send(command);
        return cluster.until('a reply', () => socket.take()[0]);
      };
      await ask('SET evening x EX 1800');
      await ask('SET weekly x EX 604800');
      await cluster.sleep(3000);
      asleepMs += NIGHT_MS;
      t.equal(await ask('EXISTS evening'), ':0');
      asleepMs += NIGHT_MS;
      t.equal(await ask('SET morning x EX 3600'), '+OK');
      await cluster.sleep(65_000);
      t.strictSame([await ask('TTL morning'), await ask('TTL weekly')], [':3535', `:${604_800 - 16 * 3600 - 68}`]);
    },
  );
}
