import t from 'tap';
import { SentinelMonitor, type MonitorHost } from '../../../../src/api/resp/sentinel-monitor.js';
import { replicaId } from '../../../../src/base/brand.js';
import { ARRIVAL_MS } from '../../../../src/replica/departure.js';
import { PubSub } from '../../../../src/replica/streams/pubsub/pubsub.js';
import { createFakeRouter } from '../../../fixtures/fake-router-resp.js';

t.test('a deposed semisync leader knows its misled clients through further elections', async (t) => {
  const fake = createFakeRouter({ semisync: true });
  const replicas = [1, 2, 3].map((at) => ({ id: replicaId(`n${at}`), redis: `127.0.0.1:610${at}` }));
  const router = { ...fake, replicas, links: () => replicas.slice(1).map(({ id }) => ({ peer: id, connected: true })) };
  const connect = () =>
    ({
      keyspace: fake.feed,
      lastCommand: 'set',
      libName: '',
      subscriber: { names: () => [] },
      release: () => undefined,
    }) as never;
  const early = connect();
  let clients = [early];
  let nowMs = 0;
  const idle = () => () => undefined;
  const monitor = new SentinelMonitor(
    { router, pubsub: new PubSub(), clients: () => clients } as unknown as MonitorHost,
    {
      clock: { monotonicMs: () => nowMs },
      scheduler: { after: idle, every: idle },
      downAfterMs: 5000,
    },
  );
  const elect = (id: string): void => {
    fake.feed.leader = () => ({ id: replicaId(id), http: null, isSelf: id === 'n1' });
    monitor.onRequest();
    t.equal(monitor.masterOf(fake.feed).instance.id, id);
  };
  elect('n1');
  elect('n2');
  clients = [];
  nowMs = ARRIVAL_MS - 1;
  elect('n3');
  t.equal(monitor.hasMisled(connect()), true, 'a client may still be on its way');
  nowMs = ARRIVAL_MS;
  t.equal(monitor.hasMisled(connect()), false);
  t.equal(monitor.hasMisled(early), true, 'the pipeline of a released client may still be waiting');
});
