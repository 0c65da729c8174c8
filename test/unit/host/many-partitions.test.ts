import t, { type Test } from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { Caller } from '../../fixtures/replica/caller.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { until } from '../../fixtures/until.js';

const PARTITIONS = 64;
const KEYS = 100;

/** The only replica of a cluster, without a disk. */
async function start(t: Test, engine: string, partitions: number): Promise<ReplicaNode> {
  const { topology } = loadTopology({
    text: JSON.stringify({
      cluster: 'c',
      memory: true,
      replicas: [{ id: 'n1', peer: '127.0.0.1:0' }],
      keyspaces: { default: { engine, partitions } },
    }),
  });
  const node = await startNode({
    topology,
    replica: replicaId('n1'),
    incarnation: 1,
    logger: silentLogger,
    clock: THREAD_CLOCK,
  });
  t.teardown(() => node.close());
  await until('it serves', () => node.router.readiness().every(({ ok }) => ok));
  const caller = new Caller();
  await Promise.all(
    Array.from({ length: KEYS }, (_, at) => caller.put(node.router.defaultKeyspace, `key${at}`, 'value')),
  );
  return node;
}

for (const engine of ['raft', 'lww']) {
  t.test(`${engine}: partitions share the metrics and the readiness check of their keyspace`, async (t) => {
    const one = await start(t, engine, 1);
    const many = await start(t, engine, PARTITIONS);
    const seriesOf = async ({ router }: ReplicaNode): Promise<Map<string, number>> => {
      const lines = (await router.metricsText()).split('\n').filter((line) => /^kvorum_.*keyspace=/.test(line));
      return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]));
    };
    const [single, shared] = [await seriesOf(one), await seriesOf(many)];
    const named = (series: Map<string, number>): string[] => [...series.keys()].map((name) => name.replace(/~\w+/, ''));
    t.strictSame(named(shared), named(single), 'no series more');
    const valueOf = (name: string): number | undefined => shared.get(`${name}{keyspace="default",replica="n1"}`);
    t.equal(valueOf('kvorum_keys'), KEYS);
    t.equal(valueOf('kvorum_commands_applied_total'), KEYS);
    if (engine === 'raft') {
      t.equal(valueOf('kvorum_raft_is_leader'), PARTITIONS);
      t.equal(valueOf('kvorum_raft_has_leader'), 1);
      t.equal(valueOf('kvorum_raft_voters'), 1);
    }
    const checkOf = ({ router }: ReplicaNode, name: string): unknown =>
      router.readiness().filter((check) => check.name.startsWith(name));
    t.hasStrict(checkOf(one, 'group '), [{ name: 'group default/0', ok: true }]);
    t.matchStrict(checkOf(many, 'keyspace '), [
      { name: exactly('keyspace default'), ok: true, detail: containing(`${PARTITIONS} partitions`) },
    ]);
    t.strictSame(checkOf(many, 'group '), []);
  });
}
