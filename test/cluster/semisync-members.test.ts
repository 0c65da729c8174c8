import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import type { KvorumClient } from '../../src/client/client.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { KeyWriter } from './key-writer.js';
import { addressesOf } from './network.js';
import { TestCluster } from './test-cluster.js';

/** Who decides about the members of the cluster: a raft keyspace, or the group that all clusters have. */
const KEYSPACES = {
  'beside a raft keyspace': { default: { engine: 'semisync' }, orders: { engine: 'raft' } },
  'with a write quorum only': { default: { engine: 'semisync' } },
};

for (const [name, keyspaces] of Object.entries(KEYSPACES)) {
  t.test(`replicas are added, removed and replaced under load, ${name}`, async (t) => {
    const cluster = await TestCluster.of(t, { replicas: 5, settings: { keyspaces } });
    // The topologies of the first replicas do not name those that join.
    const first = cluster.members.slice(0, 3).map(addressesOf);
    await Promise.all(first.map(({ id }) => cluster.start(id, { settings: { replicas: first } })));
    const client = (id: string): KvorumClient => cluster.client(id, { timeoutMs: 70_000 });
    const members = async (asked: string): Promise<readonly string[] | undefined> => {
      const { keyspaces: views } = await client(asked).members();
      return views.find(({ keyspace }) => keyspace === 'default')?.voters.toSorted();
    };
    const leader = (asked: string): Promise<string> =>
      retryUntil('a leader', async () => {
        const { keyspaces: views } = await client(asked).members();
        return views.find(({ keyspace }) => keyspace === 'default')?.leader ?? undefined;
      });
    const add = async (id: string, asked: string): Promise<void> => {
      const member = addressesOf(cluster.replica(id));
      await cluster.start(id, { settings: { replicas: [...first, { ...member, joining: true }] } });
      const added = await client(asked).addMember(member, { promote: true });
      t.ok(
        added.results.some(({ done, keyspace }) => keyspace === 'default' && done.includes('added')),
        `${id} is in`,
      );
    };
    await leader('n2');
    const writers = ['w1', 'w2', 'w3'].map((id) => new KeyWriter(cluster, id));
    const stop = (): Promise<unknown> => Promise.all(writers.map((writer) => writer.stop()));
    t.teardown(stop);
    const progress = async (): Promise<void> => {
      const enough = writers.map(({ acknowledged }) => acknowledged.length + 20);
      const all = (): boolean => writers.every(({ acknowledged }, at) => acknowledged.length >= (enough[at] ?? 0));
      await retryUntil('writes go on', () => all());
    };
    await progress();

    await add('n4', 'n1');
    t.strictSame(await members('n1'), ['n1', 'n2', 'n3', 'n4']);
    await progress();

    await cluster.kill('n3');
    cluster.wipe('n3');
    await client('n2').removeMember('n3', { timeoutMs: PATIENCE_MS });
    await add('n5', 'n4');
    t.strictSame(await members('n2'), ['n1', 'n2', 'n4', 'n5']);
    await progress();

    const led = await leader('n4');
    const others = ['n1', 'n2', 'n4', 'n5'].filter((id) => id !== led);
    const asked = assertDefined(others[0], 'others stay');
    await client(asked).removeMember(led, { timeoutMs: PATIENCE_MS });
    await cluster.process(led).kill();
    t.strictSame(await members(asked), others, 'a leader hands over before it leaves');
    await progress();

    const next = await leader(asked);
    await cluster.process(next).kill();
    await progress();
    await stop();
    const left = assertDefined(
      others.find((id) => id !== next),
      'two are left',
    );
    for (const { acknowledged } of writers) {
      const values = await retryUntil('a read of everything', async () =>
        client(await leader(left)).mget(acknowledged, { consistency: 'strong' }),
      );
      t.strictSame(
        acknowledged.filter((key, at) => String(values[at]?.value) !== key),
        [],
        `${acknowledged.length} acknowledged writes are there`,
      );
    }
  });
}

for (const [name, keyspaces] of Object.entries(KEYSPACES)) {
  t.test(`a follower redirects to a leader that its topology does not list, ${name}`, async (t) => {
    const cluster = await TestCluster.of(t, { replicas: 3, hosts: 'this thread', settings: { keyspaces } });
    const first = cluster.members.slice(0, 2).map(addressesOf);
    const added = addressesOf(cluster.replica('n3'));
    await Promise.all(first.map(({ id }) => cluster.start(id, { settings: { replicas: first } })));
    await cluster.ready(['n1', 'n2']);
    await cluster.start('n3', { settings: { replicas: [...first, { ...added, joining: true }] } });
    await cluster.client('n1').addMember(added, { promote: true });
    const redirect = () =>
      retryUntil('n1 follows n3', async () => {
        await cluster.client('n3').promote();
        const { body } = await cluster.ask('n1', 'POST', '/admin/quorum', { write_quorum: 1 });
        return body['leader'] === 'n3' ? body : undefined;
      });
    t.hasStrict(await redirect(), { code: 'not_leader', leader_http: `http://${added.http}` });

    const moved = { ...added, http: added.http.replace('127.0.0.1', 'localhost'), joining: true };
    await cluster.kill('n1');
    await cluster.start('n1', { settings: { replicas: [...first, moved] } });
    t.hasStrict(await redirect(), { leader_http: `http://${moved.http}` }, 'an address in the topology wins');
  });
}
