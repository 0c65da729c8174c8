import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { partitionOf } from '../../../../src/base/hash-slot.js';
import { connectTo, startVirtualRedis } from '../../../fixtures/virtual-redis.js';

const KEYS = Array.from({ length: 24 }, (_, at) => `key${at}`);

for (const [moment, partitions] of [
  ['during the hold', 4],
  ['just after the switch', 8],
] as const) {
  t.test(`a holder that stops ${moment} of a split delays the other partitions for under a second`, async (t) => {
    const { cluster } = await startVirtualRedis(t, {
      replicas: 3,
      keyspaces: { default: { engine: 'lww', partitions: 4, replicationFactor: 2 }, voting: {} },
    });
    const node = await cluster.until('a leader', () =>
      cluster.running.find(({ replica }) => replica.system?.store.leads),
    );
    const lost = node.id === 'n3' ? 'n2' : 'n3';
    const record = () => assertDefined(node.replica.system?.records[0], 'the keyspace is placed');
    node.router.system?.split('default').catch(() => undefined);
    await cluster.until(moment, () =>
      partitions === 4 ? record().splitting?.isHeld : record().config.partitions === partitions,
    );
    await cluster.stop(lost);
    const { assignment, config } = record();
    const writers = KEYS.map((key) => {
      const socket = connectTo(node);
      socket.send(`SET ${key} v`);
      const holders = assignment?.[partitionOf(key, partitions, config.hashSeed)];
      return { socket, isHealthy: holders?.every((id) => id !== lost) };
    });
    await cluster.sleep(900);
    const replies = writers.filter(({ isHealthy }) => isHealthy).map(({ socket }) => socket.take().join());
    t.strictSame(new Set(replies), new Set(['+OK']));
  });
}
