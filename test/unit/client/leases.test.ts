/** Registrations, and the calls of leases beside other calls, against real replicas. */
import { once } from 'node:events';
import { connect as connectSocket, createServer, type AddressInfo, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { FRAME } from '../../../src/transfer/backup/format/frames.js';
import { readItems } from '../../../src/transfer/backup/format/items.js';
import { LIMITS } from '../../../src/base/limits.js';
import { readPart } from '../../../src/transfer/shared/cluster/parts.js';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil, until } from '../../fixtures/until.js';

/** Renewed every 5 s, which no load of the machine makes too late. */
const LONG_MS = 600_000;

async function started(
  t: Test,
  fields: Record<string, unknown> = {},
  ids = ['n1'],
): Promise<{ nodes: Nodes; url: string; kv: KvorumClient }> {
  const nodes = await Nodes.create(t, fields, ids);
  await nodes.start(...ids);
  const url = nodes.node('n1').endpoints.http ?? '';
  const kv = connect({ nodes: [url] });
  t.teardown(() => kv.close());
  await (await retryUntil('the feature level', () => kv.register('probe', ''))).release();
  return { nodes, url, kv };
}

async function post(url: string, body: object, more = {}): Promise<[number, Record<string, unknown>]> {
  const headers = { 'content-type': 'application/json', ...more };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  return [response.status, (await response.json()) as Record<string, unknown>];
}

async function renewalOf(kv: KvorumClient, key: string): Promise<void> {
  const before = (await kv.get(key))?.expiresAtMs ?? Infinity;
  await until(`a renewal of ${key}`, async () => ((await kv.get(key))?.expiresAtMs ?? 0) > before);
}

function namesOf({ items }: Awaited<ReturnType<KvorumClient['scan']>>): string[] {
  return items.map(({ key, revision }) => `${key}@${revision}`);
}

t.test('registrations', async (t) => {
  const { kv, url } = await started(t);

  await t.test('a watcher sees a key come and go, and none of its renewals', async (t) => {
    await using watch = kv.watch({ prefix: 'service/' });
    await watch.ready;
    const registration = await kv.register('service/a', { port: 1 }, { ttlMs: 3000 });
    await renewalOf(kv, 'service/a');
    t.hasStrict(await kv.get('service/a'), { value: '{"port":1}', revision: registration.revision });
    await registration.release();
    const owner = connect(url);
    const { lost } = await owner.register('service/b', 'b', { ttlMs: 1500 });
    owner.close();
    t.hasStrict(lost.reason, { code: 'lock_lost' });
    const seen: string[] = [];
    for await (const { changes } of watch)
      if (seen.push(...changes.map(({ key, type }) => `${type} ${key}`)) === 4) break;
    t.strictSame(seen, ['put service/a', 'delete service/a', 'put service/b', 'expire service/b']);
  });

  await t.test(
    'the initial state of a watch has no expiry for a registration, which a mirror would obey',
    async (t) => {
      await using registration = await kv.register('state/a', 'v', { ttlMs: LONG_MS });
      await kv.put('state/b', 'v', { ttlMs: LONG_MS });
      const items = [];
      for await (const { changes, synced } of kv.watch({ prefix: 'state/', state: true })) {
        items.push(...changes.map(({ item }) => [item?.revision, typeof item?.expiresAtMs === 'number']));
        if (synced === true) break;
      }
      t.strictSame(items, [
        [registration.revision, false],
        [registration.revision + 1, true],
      ]);
    },
  );

  await t.test('no renewal stores a large value anew, and an election with one renews by puts', async (t) => {
    const value = 'v'.repeat(LIMITS.leaseValueBytes + 1);
    await t.rejects(kv.register('large', value), { code: exactly('value_too_large') });
    await using largest = await kv.register('largest', value.slice(1), { ttlMs: LONG_MS });
    await using leadership = await kv.elect('large', { value, ttlMs: LONG_MS });
    const entries = [
      { key: 'largest', revision: largest.revision, ttl_ms: LONG_MS },
      { key: leadership.key, revision: (await kv.get(leadership.key))?.revision, ttl_ms: LONG_MS },
    ];
    t.strictSame(await post(`${url}/kv/renew`, { entries }), [200, { results: ['renewed', 'gone'] }]);
    t.equal((await kv.get(leadership.key))?.value, value);
  });

  await t.test('a key of any bytes is renewed below a keyPrefix, until it is replaced', async (t) => {
    using app = connect({ node: url, keyPrefix: 'app:' });
    const key = Uint8Array.of(0xff, 0x2f, 0);
    const registration = await app.register(key, 'mine', { ttlMs: 3000 });
    const before = (await app.get(key))?.expiresAtMs;
    await until('a renewal', async () => (await app.get(key))?.expiresAtMs !== before);
    await app.put(key, 'theirs');
    await once(registration.lost, 'abort');
    await registration.release();
    t.equal((await app.get(key))?.value, 'theirs');
    await t.rejects(app.register('', 'v'), { code: exactly('empty_key') });
    await t.rejects(app.register('k', 'v', { ttlMs: 2 ** 31 }), { code: exactly('usage') });
  });

  await t.test('an incremental backup has every lease, since a renewal takes no revision', async (t) => {
    await using registration = await kv.register('saved', 'v', { ttlMs: LONG_MS });
    const items = [];
    for await (const { body, kind } of readPart(kv, 'default', { since: registration.revision }))
      if (kind === FRAME.items) items.push(...readItems(body));
    t.hasStrict(items, [{ key: 'saved', values: [{ isLock: true }] }]);
  });

  await t.test('a cache keeps a registration, and a full keyspace renews it', async (t) => {
    for (const eviction of ['allkeys-lru', 'noeviction']) {
      await kv.createKeyspace(eviction, { maxBytes: 20_000, eviction });
      using bounded = connect({ node: url, keyspace: eviction });
      await using registration = await bounded.register('service', 'v', { ttlMs: LONG_MS });
      let written = 0;
      await until('the bound', async () => {
        const isRefused = await bounded.put(`k${written++}`, 'v'.repeat(5000)).then(
          () => false,
          () => true,
        );
        return isRefused || (written > 20 && (await bounded.get('k0')) === null);
      });
      const entries = [{ key: 'service', revision: registration.revision, ttl_ms: LONG_MS }];
      t.strictSame(await post(`${url}/keyspaces/${eviction}/kv/renew`, { entries }), [200, { results: ['renewed'] }]);
    }
  });

  await t.test('the routes', async (t) => {
    const [status, { revision }] = await post(`${url}/kv/own/lease`, { value: 'v', ttl_ms: LONG_MS });
    const entries = [revision, Number(revision) + 1].map((each) => ({ key: 'own', revision: each, ttl_ms: LONG_MS }));
    t.strictSame([status, await post(`${url}/kv/renew`, { entries })], [201, [200, { results: ['renewed', 'gone'] }]]);
    const [, queued] = await post(`${url}/kv/%7Bq%7D/lease`, { value: '', ttl_ms: LONG_MS, queued: true });
    t.equal(queued['key'], `{q}${String(queued['revision']).padStart(16, '0')}`);
    const refused: readonly (readonly [string, object])[] = [
      ['own/lease', { value: 'v' }],
      ['own/lease', { value: 'v', ttl_ms: 0 }],
      ['own/lease', { value: 'v', ttl_ms: 1, queued: true }],
      ['renew', { entries: [] }],
      ['renew', { entries: [null] }],
      ['renew', { entries: [{ key: 'own', revision }] }],
      ['renew', { entries: [{ key: 'own', revision: -1, ttl_ms: 1 }] }],
      ['renew', { entries: [{ revision, ttl_ms: 1 }] }],
    ];
    for (const [path, body] of refused) t.equal((await post(`${url}/kv/${path}`, body))[0], 400, JSON.stringify(body));
    await kv.put('renew', 'a key');
    t.equal((await kv.get('renew'))?.value, 'a key');
    t.strictSame(await post(`${url}/keyspaces/default.3/kv/renew`, { entries }), [200, { results: ['gone', 'gone'] }]);
  });

  await t.test('a lock is renewed, released and taken while all other calls of its client hang', async (t) => {
    const sockets = new Set<Socket>();
    const relay = createServer((near) => {
      const far = connectSocket(Number(new URL(url).port), '127.0.0.1');
      let isHung = false;
      near.on('data', (data: Buffer) => (isHung ||= data.includes('/kv/row')) || far.write(data));
      far.pipe(near);
      for (const socket of [near, far]) sockets.add(socket.on('error', () => undefined));
    }).listen(0, '127.0.0.1');
    await once(relay, 'listening');
    const busy = connect({ node: `http://127.0.0.1:${(relay.address() as AddressInfo).port}`, timeoutMs: LONG_MS });
    const writes = Promise.allSettled(Array.from({ length: 256 }, (_, at) => busy.put(`row${at}`, 'v')));
    const lock = await busy.lock('busy', { ttlMs: 3000 });
    await renewalOf(kv, lock.key);
    await lock.release();
    t.equal(await kv.get(lock.key), null);
    busy.close();
    for (const socket of sockets) socket.destroy();
    relay.close();
    await writes;
  });
});

t.test('a recreated keyspace ends the leases of its predecessor', { timeout: 120_000 }, async (t) => {
  const { kv: admin, nodes, url } = await started(t, {}, ['n1', 'n2', 'n3']);
  const recreate = async (keyspace: string): Promise<void> => {
    await admin.dropKeyspace(keyspace);
    await admin.createKeyspace(keyspace);
  };

  for (const [keyspace, take] of [
    ['locks', (kv: KvorumClient) => kv.lock('job', { ttlMs: LONG_MS })],
    ['services', (kv: KvorumClient) => kv.register('service', 'v', { ttlMs: LONG_MS })],
  ] as const) {
    await t.test(`the release of a former owner deletes nothing in ${keyspace}`, async (t) => {
      await admin.createKeyspace(keyspace);
      using former = connect({ nodes: [url], keyspace, session: false });
      using present = connect({ nodes: [url], keyspace });
      const old = await take(former);
      await admin.dropKeyspace(keyspace);
      await until('the loss', () => old.lost.aborted);
      await admin.createKeyspace(keyspace);
      await take(present);
      const keys = await present.scan();
      t.equal(keys.items.length, 1);
      await old.release();
      t.strictSame(namesOf(await present.scan()), namesOf(keys));
    });
  }

  await t.test('a holder that has missed the drop does not renew the lock of the next holder', async (t) => {
    const sockets = new Set<Socket>();
    let isCut = false;
    const relay = createServer((near) => {
      if (isCut) {
        near.destroy();
        return;
      }
      const far = connectSocket(Number(new URL(url).port), '127.0.0.1');
      near.pipe(far).pipe(near);
      for (const socket of [near, far]) sockets.add(socket.on('error', () => undefined));
    }).listen(0, '127.0.0.1');
    await once(relay, 'listening');
    const keyspace = 'missed';
    await admin.createKeyspace(keyspace);
    const node = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
    // A session token would be refused too, and hide a renewal without a history.
    using former = connect({ node, keyspace, session: false });
    using present = connect({ nodes: [url], keyspace });
    const old = await former.lock('job', { ttlMs: LONG_MS });
    isCut = true;
    for (const socket of sockets) socket.destroy();
    await recreate(keyspace);
    const next = await present.lock('job', { ttlMs: LONG_MS });
    t.ok(next.token > old.token);
    isCut = false;
    await until('the loss', () => old.lost.aborted);
    t.hasStrict(old.lost.reason, { code: 'lock_lost', cause: { code: 'causal_history_lost' } });
    t.equal(next.lost.aborted, false);
    for (const socket of sockets) socket.destroy();
    relay.close();
  });

  await t.test('every replica refuses the writes of a lease in another history', async (t) => {
    const lease = async (): Promise<Readonly<Record<string, unknown>>> =>
      (await post(`${url}/keyspaces/raw/kv/k/lease`, { value: 'v', ttl_ms: LONG_MS }))[1];
    await admin.createKeyspace('raw');
    const former = String((await lease())['history']);
    await recreate('raw');
    const { history, revision } = await lease();
    const present = String(history);
    const later = present.replace(/\d+$/, '999999');
    for (const id of ['n1', 'n2', 'n3']) {
      const root = `${nodes.node(id).endpoints.http}/keyspaces/raw/kv`;
      const entries = [{ key: 'k', revision, ttl_ms: LONG_MS }];
      const renew = async (named: string): Promise<unknown> => {
        const [, body] = await post(`${root}/renew`, { entries }, { 'x-kvorum-history': named });
        return body['code'] ?? String(body['results']);
      };
      await until(`the keyspace at ${id}`, async () => (await renew(present)) === 'renewed');
      t.strictSame(await Promise.all([former, `${present},${former}`, later, 'x'].map(renew)), [
        'causal_history_lost',
        'causal_history_lost',
        'dependencies_not_satisfied',
        'bad_request',
      ]);
      const headers = { 'x-kvorum-history': former };
      t.equal((await fetch(`${root}/k`, { method: 'PUT', headers, body: 'w' })).status, 410);
      t.equal((await fetch(`${root}/k`, { method: 'DELETE', headers })).status, 410);
    }
  });
});

t.test('a client that has used up its rate limit still renews', async (t) => {
  const { url } = await started(t, { api: { clientRequestsPerSecond: 5 } });
  const entries = [{ key: 'k', revision: 1, ttl_ms: 1 }];
  const statuses = await Promise.all(Array.from({ length: 40 }, async () => (await fetch(`${url}/kv/k`)).status));
  t.ok(statuses.includes(429));
  t.strictSame(await post(`${url}/kv/renew`, { entries }), [200, { results: ['gone'] }]);
});

t.test('renewals have a byte rate, too', async (t) => {
  const { url } = await started(t, { api: { clientBytesPerSecond: 10_000 } });
  const headers = { 'x-kvorum-lock': 'true', 'if-match': '*' };
  const rewrite = async (): Promise<number> =>
    (await fetch(`${url}/kv/k?ttl_ms=1000`, { method: 'PUT', headers, body: 'v'.repeat(900_000) })).status;
  t.equal(await rewrite(), 412);
  const entries = [{ key: 'k', revision: 1, ttl_ms: 1 }];
  t.equal((await post(`${url}/kv/renew`, { entries }))[0], 429);
  t.equal((await fetch(`${url}/kv/k`)).status, 404);
});

t.test('registrations in a placed keyspace', { timeout: 120_000 }, async (t) => {
  const {
    kv: admin,
    nodes,
    url,
  } = await started(t, { timing: { electionTimeoutMs: [500, 1000] } }, ['n1', 'n2', 'n3']);
  await admin.createKeyspace('placed', { partitions: 2, replicationFactor: 1 });
  using kv = connect({ nodes: [url], keyspace: 'placed' });
  const keys = Array.from({ length: 24 }, (_, at) => `service/${at}`);
  const all = await Promise.all(keys.map((key) => kv.register(key, key, { ttlMs: LONG_MS })));
  const entries = all.map(({ revision }, at) => ({ key: keys[at], revision, ttl_ms: LONG_MS }));
  const results = async (): Promise<Set<unknown>> =>
    new Set((await post(`${url}/keyspaces/placed/kv/renew`, { entries }))[1]['results'] as unknown[]);
  await admin.splitKeyspace('placed');
  t.strictSame(
    await until('the renewals', async () => {
      const found = await results();
      return found.size === 1 && found;
    }),
    new Set(['renewed']),
  );
  await nodes.stop('n3');
  t.strictSame(
    await until('an answer', async () => {
      const found = await results();
      return found.has('renewed') && found;
    }),
    new Set(['renewed', 'unknown']),
    'a partition that is down fails no other',
  );
});
