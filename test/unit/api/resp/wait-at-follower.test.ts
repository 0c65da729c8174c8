import t from 'tap';
import { DiscoveredCluster } from '../../../fixtures/discovering-clients.js';

for (const partitions of [1, 4]) {
  t.test(`WAIT counts alike at every member of ${partitions} raft partitions`, async (t) => {
    const world = await DiscoveredCluster.start(t, { keyspaces: { default: { engine: 'raft', partitions } } });
    const { cluster } = world;
    const after = async (id: string, wait: string): Promise<string> => {
      const socket = world.connect(id);
      t.equal(await world.ask(socket, 'SET k v'), '+OK');
      return await world.ask(socket, wait);
    };
    for (const id of cluster.ids)
      t.strictSame([await after(id, 'WAIT 2 0'), await after(id, 'WAITAOF 1 2 0')], [':2', '*2 :1 :2']);
    t.equal(await after('n2', 'WAIT 3 100'), ':2');
    await cluster.stop('n3');
    await cluster.ready();
    for (const id of ['n1', 'n2']) t.equal(await after(id, 'WAIT 2 100'), ':1');
  });
}
