import t from 'tap';
import { CALM } from '../../fixtures/calm.js';
import { ENGINES, startRegions } from '../../fixtures/region-cluster.js';

t.test('regions with a distance: every region gets a batch, and a replica catches up with the others', async (t) => {
  const cluster = await startRegions(t, ['a1', 'b1', 'c1'], {
    network: { regionDelayMs: [20, 20] },
    timing: { ...CALM, gossipMs: 60_000, requestTimeoutMs: 5000 },
  });
  for (const engine of ENGINES) {
    const keyspace = engine === 'raft' ? 'default' : engine;
    const entries = ['x', 'y'].map((key) => ({ key, value: engine }));
    const batch = await cluster.call('b1', 'POST', '/replicate/', { keyspace, entries });
    const regions = { a: 1, b: 1, c: 1 };
    t.hasStrict(batch, { status: 200, json: { keyspace, required: 3, acks: 3, acks_by_region: regions } }, engine);
    const put = await cluster.ask('a1', 'PUT', engine, '/z', { value: 'new' });
    t.equal(put.status, 201, JSON.stringify(put.json));
    const sync = await cluster.call('c1', 'POST', '/replicate/sync', { keyspace });
    t.hasStrict(sync, { status: 200, json: { id: 'c1', keyspace, from: ['a1', 'b1'], equal: true } }, engine);
    t.hasStrict((await cluster.ask('c1', 'GET', engine, '/z?consistency=one')).json, { value: 'new' }, engine);
  }
  const { json } = await cluster.call('c1', 'GET', '/admin/regions?region=a');
  const [region] = json['regions'] as readonly { replicas: readonly { id: string; round_trip_ms: number }[] }[];
  t.hasStrict(region, { region: 'a', replicas: [{ id: 'a1', connected: true }] });
  t.ok((region?.replicas[0]?.round_trip_ms ?? 0) >= 40, 'there and back');
});
