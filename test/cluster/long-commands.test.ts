/** A command that blocks the leader for longer than every timeout only delays the other clients. */
import { randomBytes } from 'node:crypto';
import { Redis } from 'ioredis';
import t from 'tap';
import { TestAuthority } from '../fixtures/certificates.js';
import { effort, IS_LONG } from '../fixtures/effort.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { termsOf } from './queues/replicas.js';
import { TestCluster } from './test-cluster.js';

/** In the long tier, the block also outlasts the silence timeout of the peer links. */
const COMMAND_TIME_MS = effort(4000, 8000);
const SETTINGS = {
  timing: { electionTimeoutMs: [1000, 1500], requestTimeoutMs: 2500 },
  limits: { commandTimeMs: COMMAND_TIME_MS },
};
const ENGINES = {
  raft: { engine: 'raft' },
  ...(IS_LONG && { semisync: { engine: 'semisync', leader: 'n1', writeQuorum: 1, promotion: 'auto' } }),
};
const authority = new TestAuthority(testDirectory(t));

for (const [engine, keyspace] of Object.entries(ENGINES)) {
  for (const isEncrypted of [false, true]) {
    t.test(`${engine}, ${isEncrypted ? 'TLS' : 'plain'} links: no term rises and no request fails`, async (t) => {
      const tlsOf = (id: string): object => (isEncrypted ? { tls: { peer: authority.files(id) } } : {});
      const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces: { default: keyspace } } });
      await Promise.all(cluster.ids.map((id) => cluster.start(id, { settings: tlsOf(id) })));
      await cluster.ready();
      const connect = (port: number): Redis => {
        const client = new Redis({ host: '127.0.0.1', port });
        t.teardown(() => client.disconnect());
        return client;
      };
      const leader = await cluster.leader();
      const runaway = connect(leader.redisPort);
      await runaway.set('k', 'before');
      const terms = await termsOf(cluster);

      const ended = new AbortController();
      // The followers of a semisync keyspace refuse Redis writes.
      const others = (engine === 'raft' ? cluster.members : [leader]).flatMap(({ redisPort }) =>
        [
          ['set', 'other', '1'],
          ['incr', 'n'],
          ['get', 'other'],
        ].map(async ([name = '', ...args]) => {
          const client = connect(redisPort);
          while (!ended.signal.aborted) await client.call(name, ...args);
        }),
      );
      const refused = runaway.eval("redis.call('SET', 'k', 'after') while true do end", 0).finally(() => ended.abort());
      await Promise.all([t.rejects(refused, /limits\.commandTimeMs/), t.resolves(Promise.all(others))]);
      t.equal(await runaway.get('k'), 'before');
      t.strictSame(await termsOf(cluster), terms);
    });
  }
}

t.test('values at the default limit depose no semisync leader at the default timing', async (t) => {
  const keyspaces = { default: { engine: 'semisync', leader: 'n1', writeQuorum: 1, promotion: 'auto' } };
  const cluster = await TestCluster.start(t, { settings: { timing: {}, keyspaces } });
  const { redisPort } = await cluster.leader();
  const value = randomBytes(8 * 1024 * 1024);
  const terms = await termsOf(cluster);
  const write = async (key: string): Promise<void> => {
    const client = new Redis({ host: '127.0.0.1', port: redisPort });
    t.teardown(() => client.disconnect());
    for (let count = 0; count < 4; count++) await client.set(key, value);
  };
  await t.resolves(Promise.all(['a', 'b', 'c', 'd'].map(write)));
  t.strictSame(await termsOf(cluster), terms);
});
