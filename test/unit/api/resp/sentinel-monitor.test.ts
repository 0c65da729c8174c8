import t, { type Test } from 'tap';
import { SentinelMonitor, type MonitorHost } from '../../../../src/api/resp/sentinel-monitor.js';
import { replicaId } from '../../../../src/base/brand.js';
import { ARRIVAL_MS } from '../../../../src/replica/departure.js';
import { PubSub } from '../../../../src/replica/streams/pubsub/pubsub.js';
import { createFakeRouter } from '../../../fixtures/fake-router-resp.js';

/** The monitor of n1, with one connected client, `early`, of a semisync keyspace. */
function start(t: Test) {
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
  const state = { nowMs: 0, endedEpoch: null as number | null };
  Object.defineProperty(fake.feed, 'semisync', { value: state });
  const idle = () => () => undefined;
  const monitor = new SentinelMonitor(
    { router, pubsub: new PubSub(), clients: () => [early] } as unknown as MonitorHost,
    {
      clock: { monotonicMs: () => state.nowMs },
      scheduler: { after: idle, every: idle },
      downAfterMs: 5000,
    },
  );
  const elect = (id: string): void => {
    fake.feed.leader = () => ({ id: replicaId(id), http: null, isSelf: id === 'n1' });
    monitor.onRequest();
    t.equal(monitor.masterOf(fake.feed).instance.id, id);
  };
  return { connect, early, elect, monitor, state };
}

t.test('a deposed semisync leader knows its misled clients through further elections', async (t) => {
  const { connect, early, elect, monitor, state } = start(t);
  elect('n1');
  elect('n2');
  state.nowMs = ARRIVAL_MS - 1;
  elect('n3');
  t.equal(monitor.hasMisled(connect()), true, 'a client may still be on its way');
  state.nowMs = ARRIVAL_MS;
  t.equal(monitor.hasMisled(connect()), false);
  t.equal(monitor.hasMisled(early), true, 'the pipeline of a released client may still be waiting');
});

t.test('a leadership between two checks misleads clients too', async (t) => {
  const { connect, early, elect, monitor, state } = start(t);
  elect('n2');
  t.equal(monitor.hasMisled(early), false);
  state.endedEpoch = 128;
  t.equal(monitor.hasMisled(early), true, 'before the next check');
  elect('n2');
  t.equal(monitor.hasMisled(connect()), true);
  state.nowMs = ARRIVAL_MS;
  elect('n2');
  t.strictSame([monitor.hasMisled(early), monitor.hasMisled(connect())], [true, false]);
});
