import { join } from 'node:path';
import t, { type Test } from 'tap';
import { silentLogger, type Logger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster, type Cluster } from '../../../src/host/cluster.js';
import { requestAdminReset } from '../../../src/host/first-user.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';
import { basic, PASSWORD } from '../../fixtures/users.js';

async function topologyWith(options: object, replicas = 3): Promise<Topology> {
  const ports = await portsBelowEphemeral(3 * replicas);
  const address = (): string => `127.0.0.1:${ports.pop()}`;
  const all = Array.from({ length: replicas }, (_, at) => ({
    id: `n${at + 1}`,
    peer: address(),
    http: address(),
    redis: address(),
  }));
  return loadTopology({
    text: JSON.stringify({ cluster: 'users', replicas: all, timing: CALM, ...options }),
  }).topology;
}

interface Answer {
  readonly status: number;
  readonly json: Record<string, unknown>;
}

async function ask(node: ReplicaNode, line: string, headers: object = {}, body?: unknown): Promise<Answer> {
  const [method = '', path = ''] = line.split(' ');
  const type = body === undefined ? {} : { 'content-type': 'application/json' };
  const init = {
    method,
    headers: { ...type, ...headers },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  };
  const answer = await fetch(`${node.endpoints.http}${path}`, init);
  return {
    status: answer.status,
    json: (await answer.json()) as Record<string, unknown>,
  };
}

function nodesOf({ nodes }: Cluster): readonly [ReplicaNode, ReplicaNode, ReplicaNode] {
  return nodes as unknown as [ReplicaNode, ReplicaNode, ReplicaNode];
}

t.test('ACL SETUSER creates the first user, if that is an administrator', async (t) => {
  const cluster = await createCluster({ topology: await topologyWith({ dataDir: testDirectory(t) }, 1) });
  t.teardown(() => cluster.close());
  const { endpoints } = await cluster.leader();
  const redis = await RawClient.open(Number(endpoints.redis?.split(':').at(-1)));
  const setUser = ['ACL', 'SETUSER', 'ann', 'on', `>${PASSWORD}`, '~*'];
  t.matchStrict(await redis.ask(...setUser, '+@read'), /^-ERR The first user needs the role admin/);
  t.equal(await redis.ask(...setUser, '+@all'), '+OK\r\n');
  t.equal(await redis.ask('AUTH', 'ann', PASSWORD), '+OK\r\n');
  redis.close();
});

t.test('CLIENT PAUSE refuses HTTP writes at another replica, and a new password ends a watch there', async (t) => {
  const options = { dataDir: testDirectory(t), auth: { password: PASSWORD } };
  await using cluster = await createCluster({ topology: await topologyWith(options, 2) });
  await untilReady(cluster.nodes);
  const [first, second] = nodesOf(cluster);
  const admin = basic('admin');
  const redis = await RawClient.open(Number(first.endpoints.redis?.split(':').at(-1)));
  t.teardown(() => redis.close());
  await redis.ask('AUTH', 'admin', PASSWORD);
  const statuses = async (): Promise<readonly number[]> => [
    (await ask(second, 'PUT /kv/k', admin, { value: 'v' })).status,
    (await ask(second, 'POST /commands', admin, { command: ['STRLEN', 'k'] })).status,
  ];
  t.strictSame(await statuses(), [201, 200]);
  t.equal(await redis.ask('CLIENT', 'PAUSE', '60000', 'WRITE'), '+OK\r\n');
  t.strictSame(await statuses(), [503, 200]);
  t.equal(await redis.ask('CLIENT', 'UNPAUSE'), '+OK\r\n');
  t.strictSame(await statuses(), [200, 200]);

  await ask(first, 'POST /admin/users', admin, { name: 'bob', password: PASSWORD });
  const watch = await fetch(`${second.endpoints.http}/watch?prefix=k`, { headers: basic('bob') });
  t.equal(watch.status, 200);
  t.equal(await redis.ask('ACL', 'SETUSER', 'bob', 'resetpass', '>another one'), '+OK\r\n');
  t.matchStrict(await watch.text(), /forbidden/);
  t.equal(await redis.ask('ACL', 'SETUSER', 'admin', `>${PASSWORD}`), '+OK\r\n', 'the same password closes nothing');
  t.equal(
    await redis.ask('ACL', 'SETUSER', 'admin', 'resetpass', '>another one'),
    '+OK\r\n',
    'its own connection gets the reply',
  );
  t.equal(await redis.untilClosed(), '');
});

t.test('the first user closes the cluster, and a change holds on every replica', async (t) => {
  const topology = await topologyWith({ dataDir: testDirectory(t) });
  const cluster = await createCluster({ topology });
  await untilReady(cluster.nodes);
  const [first, second, third] = nodesOf(cluster);
  t.equal((await ask(second, 'PUT /kv/k', {}, { value: '1' })).status, 201, 'without users everybody may write');
  const weak = { name: 'ann', password: PASSWORD, role: 'write' };
  t.hasStrict(await ask(first, 'POST /admin/users', {}, weak), {
    status: 409,
    json: { code: 'last_admin' },
  });
  const created = await ask(first, 'POST /admin/users', {}, { name: 'ann', password: PASSWORD });
  t.hasStrict(created, {
    status: 201,
    json: { user: 'ann', grants: [{ role: 'admin' }], first: true },
  });
  t.hasStrict(await ask(third, 'GET /kv/k'), {
    status: 401,
    json: { code: 'unauthenticated' },
  });
  const ann = basic('ann');
  t.equal((await ask(third, 'GET /kv/k', ann)).status, 200);

  const bob = {
    name: 'bob',
    password: PASSWORD,
    role: 'write',
    prefix: 'bob-',
  };
  t.equal((await ask(second, 'POST /admin/users', ann, bob)).status, 201);
  t.hasStrict(await ask(second, 'POST /admin/users', ann, bob), {
    status: 409,
    json: { code: 'user_exists' },
  });
  const redis = await RawClient.open(Number(third.endpoints.redis?.split(':')[1]));
  t.teardown(() => redis.close());
  t.equal(await redis.ask('AUTH', 'bob', PASSWORD), '+OK\r\n');
  t.equal(await redis.ask('SET', 'bob-1', 'x'), '+OK\r\n');
  t.matchStrict(await redis.ask('SET', 'ann-1', 'x'), /^-NOPERM/);
  const grant = { role: 'write', prefix: 'ann-' };
  t.hasStrict(await ask(first, 'POST /admin/users/bob/grants', ann, grant), {
    json: { grants: [bob, grant].map(({ prefix }) => ({ prefix })) },
  });
  t.equal(await redis.ask('SET', 'ann-1', 'x'), '+OK\r\n');

  const minted = await ask(first, 'POST /admin/tokens', ann, {
    user: 'bob',
    label: 'app',
  });
  const bearer = { authorization: `Bearer ${String(minted.json['token'])}` };
  t.equal((await ask(second, 'GET /kv/bob-1', bearer)).status, 200);
  t.matchStrict(
    await ask(second, 'PUT /admin/users/bob/password', bearer, {
      password: 'another one',
    }),
    { status: 403 },
  );
  t.equal(
    (
      await ask(second, 'PUT /admin/users/bob/password', basic('bob'), {
        password: 'another one',
      })
    ).status,
    200,
  );
  t.hasStrict(await ask(second, 'DELETE /admin/users/ann', ann), {
    status: 409,
    json: { code: 'last_admin' },
  });
  t.hasStrict(await ask(second, 'DELETE /admin/users/ann/grants?role=admin', ann), { json: { code: 'last_admin' } });
  t.equal((await ask(second, 'DELETE /admin/users/bob', ann)).status, 200);
  await t.rejects(redis.ask('GET', 'bob-1'), /closed/);
  t.equal((await ask(second, 'GET /kv/bob-1', bearer)).status, 401, 'his tokens are gone as well');
  await cluster.close();

  await using again = await createCluster({ topology });
  const [node] = nodesOf(again);
  t.equal((await ask(node, 'GET /kv/k')).status, 401, 'after a restart from the first moment on');
  await untilReady(again.nodes);
  t.matchStrict(await redisUsers(node, t), /^\+OK\r\n\*2\r\n\$3\r\nann\r\n/);
});

async function redisUsers(node: ReplicaNode, t: Test): Promise<string> {
  const redis = await RawClient.open(Number(node.endpoints.redis?.split(':')[1]));
  t.teardown(() => redis.close());
  const login = await redis.ask('AUTH', 'ann', PASSWORD);
  return login + (await redis.ask('ACL', 'USERS'));
}

t.test('what was answered holds at every replica, whichever was asked', async (t) => {
  await using cluster = await createCluster({
    topology: await topologyWith({ memory: true }),
  });
  await untilReady(cluster.nodes);
  const ann = basic('ann');
  const nodes = nodesOf(cluster);
  t.equal((await ask(nodes[0], 'POST /admin/users', {}, { name: 'ann', password: PASSWORD })).status, 201);
  const redis = await Promise.all(nodes.map(({ endpoints }) => RawClient.open(Number(endpoints.redis?.split(':')[1]))));
  t.teardown(() => redis.forEach((client) => client.close()));
  for (const client of redis) t.equal(await client.ask('AUTH', 'ann', PASSWORD), '+OK\r\n');
  /** First answers of all replicas. */
  const statuses = (line: string, headers: object, body?: object): Promise<readonly number[]> =>
    Promise.all(nodes.map(async (node) => (await ask(node, line, headers, body)).status));

  for (let round = 0; round < 30; round++) {
    const [one, two] = [nodes[round % 3], nodes[(round + 1) % 3]] as [ReplicaNode, ReplicaNode];
    const { json } = await ask(one, 'POST /admin/tokens', ann, {
      user: 'ann',
    });
    const bearer = { authorization: `Bearer ${String(json['token'])}` };
    t.strictSame(await statuses('GET /status', bearer), [200, 200, 200], `round ${round}: a new token`);
    await ask(two, `DELETE /admin/tokens/${String(json['id'])}`, ann);
    t.strictSame(await statuses('GET /status', bearer), [401, 401, 401], `round ${round}: a revoked token`);
  }
  for (const engine of ['raft', 'semisync', 'causal', 'lww', 'raft', 'lww']) {
    for (const [at, node] of nodes.entries()) {
      const name = `${engine}-${at}`;
      t.equal(
        (
          await ask(node, 'POST /admin/keyspaces', ann, {
            name,
            options: { engine },
          })
        ).status,
        201,
      );
      const [written] = await Promise.all([
        statuses(`PUT /keyspaces/${name}/kv/k`, ann, {
          value: 'x',
        }),
        untilReady(nodes),
      ]);
      t.ok(written.every((status) => status === 200 || status === 201), `${name}, written to: ${written.join()}`); // prettier-ignore
      t.equal((await ask(node, `DELETE /admin/keyspaces/${name}`, ann)).status, 200);
      t.strictSame(await statuses(`GET /keyspaces/${name}/kv/k`, ann), [404, 404, 404], `${name}, dropped`);
    }
  }
  for (const [at, client] of redis.entries()) {
    t.equal(await client.ask('ACL', 'SETUSER', 'bob', 'on', `>${PASSWORD}`, '~*', '+@read'), '+OK\r\n');
    t.strictSame(await statuses('GET /kv/k', basic('bob')), [404, 404, 404], `n${at + 1}: a new user`);
    t.equal(await client.ask('ACL', 'SETUSER', 'bob', `<${PASSWORD}`, '>another one'), '+OK\r\n');
    t.strictSame(await statuses('GET /kv/k', basic('bob')), [401, 401, 401], `n${at + 1}: another password`);
    t.equal(await client.ask('ACL', 'DELUSER', 'bob'), ':1\r\n');
    t.strictSame(
      await statuses('GET /kv/k', basic('bob', 'another one')),
      [401, 401, 401],
      `n${at + 1}: a deleted user`,
    );
  }
  await nodes[2].close();
  await untilReady(nodes.slice(0, 2));
  const bob = { name: 'bob', password: PASSWORD };
  t.equal((await ask(nodes[0], 'POST /admin/users', ann, bob)).status, 201, 'while a replica is down');
  t.equal((await ask(nodes[1], 'GET /kv/k', basic('bob'))).status, 404);
});

t.test('the first user of the topology, and a lost password', async (t) => {
  const dataDir = testDirectory(t, { password: `${PASSWORD}\n` });
  const lines: unknown[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (event, fields) => void lines.push([event, fields]),
  };
  const auth = { user: 'boss', passwordFile: join(dataDir, 'password') };
  const topology = await topologyWith({ dataDir, auth }, 1);
  await using cluster = await createCluster({ topology, logger });
  const [node] = nodesOf(cluster);
  t.equal((await ask(node, 'GET /status')).status, 401, 'nobody gets in before the cluster has formed');
  t.equal((await ask(node, 'GET /status', basic('boss'))).status, 200);
  await until('the stored user', () => node.router.system?.users.known.users.length === 1);
  t.equal(
    (
      await ask(node, 'PUT /admin/users/boss/password', basic('boss'), {
        password: 'forgotten',
      })
    ).status,
    200,
  );
  t.equal((await ask(node, 'GET /status', basic('boss'))).status, 401, 'the topology is not looked at any more');
  await requestAdminReset(join(dataDir, 'n1'), 'boss', 'found again');
  await until('a login', async () => (await ask(node, 'GET /status', basic('boss', 'found again'))).status === 200);
  t.hasStrict(lines.filter((line) => JSON.stringify(line).includes('resetAdmin')), [['audit', { target: 'boss', result: 'ok' }]]); // prettier-ignore
  t.notMatch(JSON.stringify(lines), /found again|forgotten|correct horse/);
});

t.test('a replica that was down does not go by the users of before', async (t) => {
  const topology = await topologyWith({ dataDir: testDirectory(t) });
  const start = (id: string, requestTimeoutMs = 60_000): Promise<Cluster> =>
    createCluster({
      topology: {
        ...topology,
        timing: { ...topology.timing, requestTimeoutMs },
        local: topology.replicas.flatMap((each) => (each.id === id ? each.id : [])),
      },
    });
  const [one, two, three] = await Promise.all(['n1', 'n2', 'n3'].map((id) => start(id))) as [Cluster, Cluster, Cluster]; // prettier-ignore
  let cluster = three;
  t.teardown(() => Promise.all([one, two, cluster].map((each) => each.close())));
  const [node] = nodesOf(one);
  const ann = basic('ann');
  await untilReady([one, two, three].flatMap(({ nodes }) => nodes)); // n1 leads.
  // The first user needs all replicas.
  await until(
    'the first user',
    async () => (await ask(node, 'POST /admin/users', {}, { name: 'ann', password: PASSWORD })).status === 201,
  );
  const mint = async (): Promise<{
    readonly id: string;
    readonly bearer: object;
  }> => {
    const { json } = await ask(node, 'POST /admin/tokens', ann, {
      user: 'ann',
    });
    return {
      id: String(json['id']),
      bearer: { authorization: `Bearer ${String(json['token'])}` },
    };
  };
  let before = await mint();
  for (let round = 0; round < 3; round++) {
    await cluster.close();
    await ask(node, `DELETE /admin/tokens/${before.id}`, ann);
    const after = await mint();
    cluster = await start('n3');
    const asked = [before, after].map(({ bearer }) => ask(nodesOf(cluster)[0], 'GET /status', bearer));
    t.matchStrict(await Promise.all(asked), [{ status: 401 }, { status: 200 }], 'its first answers');
    before = after;
  }
  const system = nodesOf(cluster)[0].replica.system?.member;
  await until('a checkpoint', () => system?.checkpointIndex === system?.appliedIndex); // Without a leader it knows no more after a restart.
  await Promise.all([one, two, cluster].map((each) => each.close()));
  await using alone = await start('n3', 1000);
  t.equal((await ask(nodesOf(alone)[0], 'GET /status', before.bearer)).status, 200, 'without a leader it does');
});

t.test('a new replica answers no client before it knows the users', async (t) => {
  const topology = await topologyWith({ dataDir: testDirectory(t) }, 2);
  const [one, two] = topology.replicas;
  const replicas = [one, { ...two, joining: true }] as Topology['replicas'];
  const start = (id: string): Promise<Cluster> =>
    createCluster({
      topology: {
        ...topology,
        replicas,
        local: replicas.flatMap((each) => (each.id === id ? each.id : [])),
      },
    });
  await using present = await start('n1');
  await present.leader();
  const [node] = nodesOf(present);
  // So much that the new replica is not done at once.
  for (let at = 0; at < 20; at++) await ask(node, 'PUT /kv/k', {}, { value: 'x'.repeat(500_000) });
  t.equal((await ask(node, 'POST /admin/users', {}, { name: 'ann', password: PASSWORD })).status, 201);
  await using added = await start('n2');
  const [newcomer] = nodesOf(added);
  const redis = await RawClient.open(Number(newcomer.endpoints.redis?.split(':')[1]));
  t.teardown(() => redis.close());
  const seen = new Set<string>();
  const replies = new Set<string>();
  const isAdded = new AbortController();
  const asking = (async () => {
    while (!isAdded.signal.aborted || !seen.has('unauthenticated')) {
      const { json, status } = await ask(newcomer, 'GET /kv/k?consistency=stale&forward=false');
      seen.add(status === 200 ? 'served' : String(json['code']));
      replies.add((await redis.ask('GET', 'k')).split(' ', 1)[0] ?? '');
    }
  })();
  const member = { id: 'n2', promote: true, timeout_ms: 60_000 };
  t.matchStrict(await ask(node, 'POST /admin/members', basic('ann'), member), {
    status: 201,
  });
  isAdded.abort();
  await asking;
  t.notOk(seen.has('served'), [...seen].join());
  t.ok([...replies].every((reply) => reply.startsWith('-')) && replies.has('-NOAUTH'), [...replies].join());
  t.equal((await ask(newcomer, 'GET /kv/k', basic('ann'))).status, 200);
});

t.test('where no keyspace votes the topology has the only user', async (t) => {
  const options = {
    memory: true,
    keyspaces: { default: { engine: 'lww' } },
    auth: { password: PASSWORD },
  };
  await using cluster = await createCluster({
    topology: await topologyWith(options, 1),
  });
  const [node] = nodesOf(cluster);
  t.equal((await ask(node, 'PUT /kv/k', {}, { value: '1' })).status, 401);
  t.equal((await ask(node, 'PUT /kv/k', basic('admin'), { value: '1' })).status, 201);
  const refused = await ask(node, 'POST /admin/users', basic('admin'), {
    name: 'bob',
    password: PASSWORD,
  });
  t.matchStrict(refused.json, {
    code: exactly('unsupported_operation'),
    detail: /auth\.password/,
  });
});

t.test('a password file that cannot be used ends the start', async (t) => {
  const dir = testDirectory(t, { short: 'x\n' });
  for (const name of ['short', 'absent']) {
    const topology = await topologyWith({ memory: true, auth: { passwordFile: join(dir, name) } }, 1);
    await t.rejects(
      createCluster({ topology }),
      { code: exactly('config_invalid'), message: /auth\.passwordFile/ },
      name,
    );
  }
});
