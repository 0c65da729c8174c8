import t from 'tap';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../fixtures/virtual-redis.js';

const IDS = ['n1', 'n2', 'n3'];

/** The ways in which n1 ceases to lead, with the replicas that tell ioredis and those that tell another library. */
const CASES: readonly (readonly [string, (cluster: VirtualCluster) => unknown, string[], string[]])[] = [
  ['exits', (cluster) => cluster.stop('n1'), [], ['n2', 'n3']],
  ['hands over', (cluster) => cluster.lead('n2'), ['n1'], IDS],
  [
    'hands over and leaves',
    (cluster) => {
      cluster.node('n1').router.leaving = true;
      return cluster.lead('n2');
    },
    [],
    IDS,
  ],
];

for (const [what, depose, toIoredis, toOthers] of CASES) {
  t.test(`+switch-master after a master ${what}`, async (t) => {
    const replicas = [1, 2, 3].map((number) => ({ redis: `127.0.0.1:610${number}` }));
    const cluster = await VirtualCluster.start(t, { topology: { replicas } });
    await cluster.lead('n1');
    const libraries = ['ioredis', 'jedis'].map((name) =>
      IDS.map((id) => {
        const socket = connectTo(cluster.node(id));
        socket.send(`CLIENT SETINFO LIB-NAME ${name}`, 'SUBSCRIBE +switch-master');
        return socket;
      }),
    );
    await cluster.sleep(500);
    await depose(cluster);
    await cluster.sleep(10_000);
    const told = libraries.map((sockets) =>
      IDS.filter((_, at) => sockets[at]?.take().some((reply) => reply.includes('mymaster'))),
    );
    t.strictSame(told, [toIoredis, toOthers]);
  });
}
