/** Every reader of a key's expiry (src/kv/LEASES.md) takes a renewed key for alive, and a dead owner's key for gone. */
import { join } from 'node:path';
import pg from 'pg';
import t, { type Test } from 'tap';
import { FRAME } from '../../../src/transfer/backup/format/frames.js';
import { readItems, type BackupItem } from '../../../src/transfer/backup/format/items.js';
import { assertDefined } from '../../../src/base/assert.js';
import { exportCluster } from '../../../src/transfer/export/export-source.js';
import type { MirrorTarget, TargetOptions } from '../../../src/transfer/mirror/mirror-target.js';
import { runMirror } from '../../../src/transfer/mirror/mirror.js';
import { readPart } from '../../../src/transfer/shared/cluster/parts.js';
import { PostgresTarget } from '../../../src/transfer/mirror/postgres-target.js';
import { RedisTarget } from '../../../src/transfer/mirror/redis-target.js';
import { connect, type WatchOptions } from '../../../src/client/client.js';
import { StoppedDirectory } from '../../../src/replica/control/offline/directory.js';
import { itemsOf, stateOf } from '../../../src/replica/control/offline/state.js';
import { redisAddress } from '../../../src/transfer/shared/redis.js';
import { Nodes } from '../../fixtures/nodes.js';
import { startPostgres } from '../../fixtures/postgres-server.js';
import { startRedisServer } from '../../fixtures/redis-server.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { PATIENCE_MS, retryUntil, until } from '../../fixtures/until.js';

/** The leases are taken this long ago, and the replica is down from then until now. */
const OUTAGE_MS = 3_600_000;
const FIRST_TTL_MS = OUTAGE_MS / 6;
const RENEWED_TTL_MS = 2 * OUTAGE_MS;

/** A key as a reader has it, with the expiry that it states. */
type Seen = readonly [key: string | null, expiresAtMs: number | null | undefined];

const dataDir = testDirectory(t);
const nodes = await Nodes.create(t, { dataDir }, ['n1']);
nodes.clock = { ...THREAD_CLOCK, wallMs: () => THREAD_CLOCK.wallMs() - OUTAGE_MS };
await nodes.start('n1');
const url = nodes.node('n1').endpoints.http ?? '';
const redisPort = Number(nodes.node('n1').endpoints.redis?.split(':')[1]);
const kv = connect({ node: url });
t.teardown(() => kv.close());

async function ask<Body>(path: string, body?: object): Promise<Body> {
  const posted = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(url + path, { ...posted, headers: { 'content-type': 'application/json' } });
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as Body;
}

interface Lease {
  readonly key: string;
  readonly revision: number;
}

function take(key: string): Promise<Lease> {
  const body = { value: 'v', ttl_ms: FIRST_TTL_MS, queued: key.endsWith('~') };
  return ask(`/kv/${encodeURIComponent(key)}/lease`, body);
}

function renew(leases: readonly Lease[]): Promise<unknown> {
  return ask('/kv/renew', { entries: leases.map(({ key, revision }) => ({ key, revision, ttl_ms: RENEWED_TTL_MS })) });
}

async function watched(options: WatchOptions, isLast: (seen: readonly Seen[]) => boolean): Promise<readonly Seen[]> {
  const seen: Seen[] = [];
  for await (const { changes, synced } of kv.watch({ prefix: '', ...options })) {
    seen.push(...changes.map(({ item, key }): Seen => [key, item?.expiresAtMs]));
    if (synced === true || isLast(seen)) break;
  }
  return seen;
}

/** Starts a mirror, and resolves once its target has a first copy. */
async function mirrored(t: Test, to: string, targetOf: (options: TargetOptions) => MirrorTarget): Promise<void> {
  const ending = new AbortController();
  const { signal } = ending;
  const ignore = (): void => undefined;
  const said = { onNotice: ignore, onLeftOut: ignore, onApplied: ignore, onOutage: ignore, onTrouble: ignore };
  const target = targetOf({ ...said, url: to, source: 'nodes/default', silenceMs: PATIENCE_MS, signal });
  await new Promise((onCopied, reject) => {
    const running = runMirror({
      ...said,
      source: kv,
      target,
      full: false,
      signal,
      onCopied,
      probe: () => kv.get('none'),
    });
    running.catch(reject);
    t.teardown(() => (ending.abort(), running));
  });
}

type Reader = () => Promise<readonly Seen[]>;

async function redisMirror(t: Test): Promise<Reader | null> {
  const server = await startRedisServer();
  if (server === null) return null;
  t.teardown(() => server.stop());
  const redis = await RawClient.open(server.port);
  t.teardown(() => redis.close());
  await mirrored(
    t,
    `redis://127.0.0.1:${server.port}`,
    (options) => new RedisTarget(redisAddress(options.url), { ...options, prefix: '' }),
  );
  return () => byCommand(redis, 'PEXPIRETIME', (reply) => (reply === -1 ? null : reply));
}

async function postgresMirror(t: Test): Promise<Reader | null> {
  const server = await startPostgres();
  if (server === null) return null;
  t.teardown(() => server.stop());
  const database = new pg.Client(server.url);
  await database.connect();
  t.teardown(() => database.end());
  await mirrored(t, server.url, (options) => new PostgresTarget({ ...options, table: 'copy', text: true }));
  return async () => {
    const { rows } = await database.query<{ key: string; expires_at: Date | null }>('SELECT * FROM copy');
    return rows.map(({ expires_at: expiry, key }) => [key, expiry?.getTime()]);
  };
}

async function byCommand(client: RawClient, name: string, expiryOf: (reply: number) => number | null): Promise<Seen[]> {
  const seen: Seen[] = [];
  for (const key of ALL) {
    const reply = Number((await client.ask(name, key)).slice(1));
    if (reply !== -2) seen.push([key, expiryOf(reply)]);
  }
  return seen;
}

function seenOf({ key, values }: BackupItem): Seen {
  return [key, values[0]?.expiresAtMs];
}

async function backedUp(options: { readonly since?: number }): Promise<readonly Seen[]> {
  const seen: Seen[] = [];
  for await (const { body, kind } of readPart(kv, 'default', options))
    if (kind === FRAME.items) seen.push(...[...readItems(body)].map(seenOf));
  return seen;
}

async function exportedOffline(): Promise<readonly Seen[]> {
  const stopped = await StoppedDirectory.open(join(dataDir, 'n1'));
  try {
    return stopped.groups.flatMap((group) => {
      if (group.keyspace !== 'default') return [];
      const { reader } = stateOf(stopped, group, { committedOnly: false, nowMs: Date.now() });
      return [...itemsOf(reader)].map(([key, item]): Seen => [key, item.expiresAtMs]);
    });
  } finally {
    await stopped.close();
  }
}

/** The keys that a reader has, and whose stated expiry has not passed. */
function aliveIn(seen: readonly Seen[]): readonly string[] {
  return seen.flatMap(([key, expiresAtMs]) => ((expiresAtMs ?? Infinity) > Date.now() ? [String(key)] : [])).toSorted();
}

const mirrors = { 'mirror to Redis': await redisMirror(t), 'mirror to PostgreSQL': await postgresMirror(t) };
const renewed = [
  await retryUntil('the feature level', () => take('lock:{held}:~')),
  await take('election:{led}:~'),
  await take('renewed'),
];
await renew(renewed);
/** Its stored expiry passes during the outage, which does not count against it. */
const credited = await take('credited');
const dead = await take('lock:{dead}:~');
const LIVING = [...renewed, credited].map(({ key }) => key).toSorted();
const ALL = [...LIVING, dead.key];

const events = await watched({ from: 1 }, (seen) => seen.length === ALL.length);
for (const [name, read] of Object.entries(mirrors))
  if (read !== null) await until(`the ${name}`, async () => (await read()).length === ALL.length);
await nodes.stop('n1');
const offline = await exportedOffline();
nodes.clock = THREAD_CLOCK;
await nodes.start('n1');
await retryUntil('the end of the dead lock', async () => (await kv.get(dead.key)) === null);

const READERS: Readonly<Record<string, Reader>> = {
  async get() {
    const items = await Promise.all(ALL.map((key) => kv.get(key)));
    return items.flatMap((item): Seen[] => (item === null ? [] : [[item.key, item.expiresAtMs]]));
  },
  async listing() {
    const { items } = await ask<{ items: { key: string; expires_at_ms: number }[] }>('/kv?prefix=');
    return items.map(({ expires_at_ms: expiresAtMs, key }) => [key, expiresAtMs]);
  },
  TTL: () => byCommand(nodes.client('n1'), 'TTL', (seconds) => Date.now() + 1000 * seconds),
  PEXPIRETIME: () => byCommand(nodes.client('n1'), 'PEXPIRETIME', (atMs) => atMs),
  'the events of a watch': () => Promise.resolve(events.filter(([key]) => key !== dead.key)),
  'the state of a watch': () => watched({ state: true }, () => false),
  backup: () => backedUp({}),
  'incremental backup': () => backedUp({ since: dead.revision }),
  async export() {
    const seen: Seen[] = [];
    for await (const { items } of exportCluster(kv, ['default'])) seen.push(...items.map(seenOf));
    return seen;
  },
  'export of a data directory during the outage': () => Promise.resolve(offline),
};

for (const [name, read] of Object.entries({ ...READERS, ...mirrors })) {
  t.test(name, async (t) => {
    if (read === null) return t.plan(0, 'the server is not installed');
    if (name in mirrors) await until('the removal', async () => (await read()).every(([key]) => key !== dead.key));
    t.strictSame(aliveIn(await read()), LIVING);
  });
}

t.test('a listing names the kind of each lease, as the web page needs', async (t) => {
  const { items } = await ask<{ items: { key: string; lease: string }[] }>('/kv?prefix=&keys_only=true');
  t.strictSame(
    items.map(({ lease }) => lease),
    ['registration', 'lock', 'lock', 'registration'],
  );
});

t.test('a replica that lacks the partition names the kinds too', async (t) => {
  const cluster = await Nodes.create(t, {}, ['n1', 'n2']);
  await cluster.start('n1', 'n2');
  const urls = ['n1', 'n2'].map((id) => cluster.node(id).endpoints.http ?? '');
  using admin = connect({ nodes: urls });
  await retryUntil('the keyspace', () => admin.createKeyspace('placed', { partitions: 2, replicationFactor: 1 }));
  using placed = connect({ nodes: urls, keyspace: 'placed' });
  await retryUntil('the feature level', () => placed.register('service', 'v', { ttlMs: FIRST_TTL_MS }));
  await placed.lock('held', { ttlMs: FIRST_TTL_MS });
  for (const base of urls) {
    const { items } = (await (await fetch(`${base}/keyspaces/placed/kv?prefix=`)).json()) as {
      items: { lease: string }[];
    };
    t.strictSame(
      items.map(({ lease }) => lease),
      ['lock', 'registration'],
    );
  }
});

t.test('a leaderless keyspace refuses a lease in a whole sentence', async (t) => {
  await kv.createKeyspace('likes', { engine: 'lww' });
  await t.rejects(
    ask('/keyspaces/likes/kv/k/lease', { value: 'v', ttl_ms: 1 }),
    /A lease gives a key to one owner: two members may do so/,
  );
});

t.test('INFO keyspace', async (t) => {
  t.matchStrict(await nodes.client('n1').ask('INFO', 'keyspace'), /db0:keys=4,expires=4,/);
});

const LISTENERS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'keyspace events': [
    ['CONFIG', 'SET', 'notify-keyspace-events', 'KA'],
    ['PSUBSCRIBE', '__keyspace@0__:*'],
  ],
  'client tracking': [
    ['HELLO', '3'],
    ['CLIENT', 'TRACKING', 'ON'],
    ['MGET', ...LIVING, 'last'],
  ],
};

for (const [name, commands] of Object.entries(LISTENERS)) {
  t.test(`${name}: a renewal is no change`, async (t) => {
    const client = await RawClient.open(redisPort);
    t.teardown(() => client.close());
    for (const words of commands) await client.ask(...words);
    await renew([...renewed, credited]);
    await kv.put('last', 'v');
    const first = await client.reply();
    t.strictSame(
      [...LIVING, 'last'].filter((key) => first.includes(key)),
      ['last'],
    );
  });
}

t.test('the overview counts a renewal as a write', async (t) => {
  const writes = async (): Promise<number> =>
    (await ask<{ requests: { writes: number } }>('/admin/sample')).requests.writes;
  const before = await writes();
  await renew(renewed);
  t.equal(await writes(), before + 1);
});

const RENEWED_WITH_PUTS: Readonly<Record<string, readonly [key: string, value: string]>> = {
  'a lock with a random name': ['lock:{released}:AAAAAAAAAAAA', ''],
  'a key of any name': ['session:7', 'v'],
  'a key that only looks queued': ['lock:{restored}:~0000000000000001', ''],
};

for (const [name, [key, value]] of Object.entries(RENEWED_WITH_PUTS)) {
  t.test(`${name}, written with X-Kvorum-Lock, keeps its expiry in a watch`, async (t) => {
    const headers = { 'x-kvorum-lock': 'true', 'if-none-match': '*' };
    const path = `/kv/${encodeURIComponent(key)}?ttl_ms=${FIRST_TTL_MS}`;
    t.equal((await fetch(url + path, { method: 'PUT', headers, body: value })).status, 201);
    const { expiresAtMs, revision } = assertDefined(await kv.get(key), 'the key was written');
    t.type(expiresAtMs, 'number');
    t.strictSame(await watched({ from: revision }, (seen) => seen.length > 0), [[key, expiresAtMs]], 'in its event');
    t.strictSame(await watched({ prefix: key, state: true }, () => false), [[key, expiresAtMs]], 'in the state');
  });
}
