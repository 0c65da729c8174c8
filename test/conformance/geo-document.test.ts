import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { Server } from '../cli/program.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { EMPTY } from '../fixtures/patterns.js';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';

/** The geo document: its endpoints as written there, against the six replicas of configs/geo.yaml, on free ports. */
const REPLICAS = ['us1', 'us2', 'eu1', 'eu2', 'ap1', 'ap2'] as const;
type Replica = (typeof REPLICAS)[number];

interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

const folder = testDirectory(t);
const addresses = new Map<string, string>();
const ports = await portsBelowEphemeral(3 * REPLICAS.length);
const topology = readFileSync(join(projectRoot(), 'configs/geo.yaml'), 'utf8').replaceAll(
  /(peer|http|redis): (127\.0\.0\.1:\d+)/g,
  (_, name: string, address: string) => {
    const own = `127.0.0.1:${ports.pop()}`;
    addresses.set(address, own);
    return `${name}: ${own}`;
  },
);
const file = join(folder, 'geo.yaml');
writeFileSync(file, topology);

async function ask(method: string, replica: Replica, path: string, body?: object): Promise<Answer> {
  const address = addresses.get(`127.0.0.1:${8300 + REPLICAS.indexOf(replica)}`);
  const response = await fetch(`http://${address}${path}`, {
    method,
    ...(body !== undefined && { body: JSON.stringify(body), headers: { 'Content-Type': 'application/json' } }),
  });
  return { status: response.status, body: (await response.json()) as Answer['body'] };
}

t.test('the geo document', async (t) => {
  const server = new Server([file, '--data-dir', join(folder, 'data')]);
  t.teardown(() => server.kill());
  await server.ready();
  for (const id of REPLICAS) {
    await retryUntil(`${id} is ready`, () =>
      ask('GET', id, '/health/').then(({ body }) => body['ready'] === true || undefined),
    );
  }
  t.hasStrict(await ask('GET', 'us1', '/health/'), {
    status: 200,
    body: { status: 'ok', id: 'us1', region: 'us-east' },
  });

  const ada = { key: 'user:1', value: 'Ada' };
  t.hasStrict(await ask('POST', 'us1', '/kv/', ada), { status: 201, body: { result: 'created', key: 'user:1' } });
  t.hasStrict(await ask('POST', 'us1', '/kv/', ada), { status: 409, body: { code: 'key_exists' } });
  t.hasStrict(await ask('POST', 'us1', '/kv/', { key: 'user:2' }), { status: 400, body: { code: 'missing_value' } });
  t.hasStrict(await ask('GET', 'ap2', '/kv/user:1?consistency=quorum'), { status: 200, body: ada });
  const put = await ask('PUT', 'eu2', '/kv/user:1?consistency=each_quorum', { value: 'Eve' });
  const everywhere = { 'us-east': 1, 'eu-west': 1, 'ap-south': 1 };
  t.hasStrict(put, { status: 200, body: { result: 'replaced', required: 3, acks: 3, acks_by_region: everywhere } });
  for (const id of REPLICAS)
    t.hasStrict(await ask('GET', id, '/kv/user:1'), { status: 200, body: { value: 'Eve' } }, id);
  t.hasStrict(await ask('GET', 'us1', '/kv/user:1?consistency=strong'), {
    status: 400,
    body: { code: 'unsupported_consistency', ordered_keyspaces: ['orders'] },
  });
  t.hasStrict(await ask('DELETE', 'ap1', '/kv/user:1?consistency=quorum'), {
    status: 200,
    body: { result: 'deleted' },
  });
  t.hasStrict(await ask('GET', 'us1', '/kv/user:1?consistency=quorum'), {
    status: 404,
    body: { code: 'key_not_found' },
  });
  t.matchStrict(await ask('DELETE', 'us1', '/kv/user:1?consistency=quorum'), { status: 404 });

  const entries = ['a', 'b', 'c'].map((key) => ({ key, value: key }));
  const batch = await ask('POST', 'us2', '/replicate/', { entries });
  t.hasStrict(batch, { status: 200, body: { result: 'ok', entries: 3, acks_by_region: everywhere } });
  t.matchStrict(await ask('POST', 'us2', '/replicate/', { entries: [] }), { status: 400 });
  const sync = await ask('POST', 'ap1', '/replicate/sync');
  t.hasStrict(sync, {
    status: 200,
    body: { id: 'ap1', from: ['us1', 'us2', 'eu1', 'eu2'], equal: true, differing: EMPTY },
  });
  const near = await ask('POST', 'ap1', '/replicate/sync', { region: 'eu-west' });
  t.hasStrict(near, { status: 200, body: { from: ['eu1', 'eu2'], equal: true } });
  t.matchStrict(await ask('POST', 'ap1', '/replicate/sync', { region: 'moon' }), { status: 400 });

  const metrics = await ask('GET', 'eu1', '/admin/metrics');
  t.equal(metrics.status, 200);
  t.ok(JSON.stringify(metrics.body).includes('kvorum_uptime_seconds'));
  const rebalance = await ask('POST', 'eu1', '/admin/rebalance');
  t.hasStrict(rebalance, { status: 200, body: { moves: 0, keyspaces: [{ keyspace: 'default', violations: EMPTY }] } });
  t.matchStrict(await ask('GET', 'us1', '/admin/rebalance'), { status: 200, body: { done: true } });
  t.matchStrict(await ask('POST', 'eu1', '/admin/rebalance', { drain: ['us9'] }), { status: 404 });

  const levels = ['one', 'local_one', 'local_quorum', 'quorum', 'each_quorum', 'all'];
  for (const id of ['us1', 'ap2'] as const) {
    const regions = await ask('GET', id, '/admin/regions');
    t.hasStrict(regions, {
      status: 200,
      body: { regions: ['us-east', 'eu-west', 'ap-south'].map((region) => ({ region })) },
    });
    // Also in partitions that the replica does not hold. While one of them elects a leader, it takes no writes.
    await retryUntil(`${id} has all levels in all keyspaces`, async () => {
      const { body } = await ask('GET', id, '/admin/regions');
      const keyspaces = body['keyspaces'] as readonly { reads: string[]; writes: string[] }[];
      const isWhole = levels.every((level) =>
        keyspaces.every(({ reads, writes }) => reads.includes(level) && writes.includes(level)),
      );
      return keyspaces.length > 0 && isWhole;
    });
  }
});
