import t from 'tap';
import { connect, type Bytes, type ConnectOptions, type KvorumClient } from '../../../src/client/index.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { putEach } from '../../fixtures/put-each.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  parts: { engine: 'raft', partitions: 4 },
  placed: { engine: 'raft', partitions: 4, replicationFactor: 1 },
  feed: { engine: 'semisync' },
  likes: { engine: 'lww', partitions: 4, replicationFactor: 1 },
  carts: { engine: 'causal', conflicts: 'siblings' },
};
const ORDERED = ['default', 'parts', 'placed', 'feed'];

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

const hex = (key: Bytes): string => Buffer.from(key).toString('hex');

t.test('daily commands in a cluster of three', async (t) => {
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  const text = JSON.stringify({ cluster: 'ranges', memory: true, replicas, keyspaces: KEYSPACES, timing: CALM });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  const nodes = replicas.map(({ http }) => `http://${http}`).reverse();
  const clientOf = (keyspace: string, options: ConnectOptions = {}): KvorumClient =>
    connect({ nodes, keyspace, timeoutMs: 60_000, ...options });
  const ask = async (method: string, path: string): Promise<Record<string, unknown>> =>
    (await (await fetch(`${nodes[0]}${path}`, { method })).json()) as Record<string, unknown>;
  await untilReady(cluster.nodes);

  for (const keyspace of Object.keys(KEYSPACES)) {
    await t.test(`listing, counting and deleting in ${keyspace}`, async (t) => {
      using kv = clientOf(keyspace);
      const prefix = Buffer.of(0x61, 0xff);
      const inside = [prefix, ...Array.from({ length: 60 }, (_, at) => Buffer.of(...prefix, at * 4, at % 2))];
      const outside = [Buffer.of(0x61, 0xfe, 0xff), Buffer.from('b')];
      await Promise.all([...inside, ...outside].map((key) => kv.put(key, hex(key))));

      const listed: string[] = [];
      for (let cursor: string | null | undefined; cursor !== null;) {
        const page = await kv.scan({ prefix, reverse: true, limit: 17, ...(cursor && { cursor }) });
        listed.push(...page.items.map(({ value }) => value ?? ''));
        cursor = page.cursor;
      }
      t.strictSame(listed, inside.map(hex).reverse());
      const keys = await all(kv.keys({ prefix }));
      t.strictSame(
        keys.map(({ keyBytes }) => hex(keyBytes)),
        inside.map(hex),
      );
      t.notOk(keys.some((key) => 'value' in key));
      t.hasStrict(await all(kv.keys({ reverse: true, limit: 1 })), [{ key: 'b' }]);
      t.strictSame(
        [await kv.count({ prefix }), await kv.count(), await kv.count({ start: 'z', end: 'a' })],
        [61, 63, 0],
      );

      t.equal(await kv.deleteRange({ prefix, start: Buffer.of(...prefix, 120) }), 30);
      t.matchStrict(await ask('DELETE', `/keyspaces/${keyspace}/range?prefix=a%FF`), { deleted: 31, complete: true });
      t.equal(await kv.deleteRange({ all: true }), 2);
      t.equal(await kv.count(), 0);
    });
  }

  await t.test('a walk that runs out of time continues at its cursor', async (t) => {
    using kv = clientOf('parts');
    for (const tag of 'abcdefg') await kv.mput(Array.from({ length: 500 }, (_, at) => [`many:{${tag}}${at}`, '']));
    let deleted = 0;
    for (let cursor: unknown = ''; cursor !== null;) {
      const after = cursor === '' ? '' : `&cursor=${cursor as string}`;
      const answer = await ask('DELETE', `/keyspaces/parts/range?prefix=many:&end=many:%7Bf&max_ms=1${after}`);
      deleted += Number(answer['deleted']);
      cursor = answer['next_cursor'];
    }
    t.equal(deleted, 2500);
    t.equal(await kv.deleteRange({ prefix: 'many:' }), 1000);
  });

  for (const keyspace of ORDERED) {
    await t.test(`counters and times to live in ${keyspace}`, async (t) => {
      using kv = clientOf(keyspace);
      const expiry = async (key: string): Promise<number | undefined> => (await kv.get(key))?.expiresAtMs;
      const sums = await Promise.all(Array.from({ length: 20 }, () => kv.incr('n', 1, { ttlMs: 600_000 })));
      t.strictSame(
        sums.toSorted((a, b) => a - b),
        Array.from({ length: 20 }, (_, at) => at + 1),
      );
      const first = await expiry('n');
      t.equal(await kv.incr('n', -25, { ttlMs: 5_000_000 }), -5);
      t.ok(first !== undefined && first === (await expiry('n')), 'only the creation sets the time to live');
      t.equal(await kv.expire('n', 5_000_000), true);
      t.ok(((await expiry('n')) ?? 0) > (first ?? 0));
      t.strictSame([await kv.persist('n'), await kv.persist('n'), await expiry('n')], [true, true, undefined]);
      t.strictSame([await kv.expire('none', 1000), await kv.persist('none')], [false, false]);

      const session = { clientId: 'till', seq: 1 };
      t.strictSame([await kv.incr('n', 1, { session }), await kv.incr('n', 1, { session })], [-4, -4]);
      t.equal(await kv.incr('big', 2n ** 63n - 2n), 2n ** 63n - 2n);
      await t.rejects(kv.incr('big'), { code: exactly('usage'), extra: { value: exactly(String(2n ** 63n - 1n)) } });
      await t.rejects(kv.incr('big', 1n), { code: exactly('integer_overflow') });
      await kv.put('text', '1.5');
      await t.rejects(kv.incr('text'), { code: exactly('not_an_integer') });
    });
  }

  await t.test('refusals', async (t) => {
    using kv = clientOf('default');
    using likes = clientOf('likes');
    for (const call of [() => likes.incr('n'), () => likes.expire('n', 5), () => likes.persist('n')]) {
      await t.rejects(async () => void (await call()), { code: exactly('unsupported_by_engine') });
    }
    const unset = undefined as unknown as string;
    for (const range of [{}, { prefix: '' }, { start: 'a', end: unset }, { all: true, prefix: 'a' }]) {
      await t.rejects(kv.deleteRange(range), { code: exactly('usage') });
    }
    await t.rejects(kv.incr('n', 0.5), { code: exactly('usage') });
    await t.rejects(kv.expire('n', 0), { code: exactly('usage') });
    for (const query of ['', 'prefix=', 'start=a&end=', 'prefix=a&limit=1', 'all=true&prefix=a', 'key=a']) {
      t.hasStrict(await ask('DELETE', `/range?${query}`), { code: 'bad_request' }, query);
    }
    for (const path of [
      'incr?delta=5',
      'incr?by=1.5',
      'expire',
      'expire?ttl_ms=5&client_id=a&seq=1',
      'persist?ttl_ms=5',
    ]) {
      t.hasStrict(await ask('POST', `/kv/n/${path}`), { code: 'bad_request' }, path);
    }
    const { cursor } = await kv.scan({ limit: 1 });
    await t.rejects(kv.scan({ reverse: true, cursor: cursor ?? '' }), { code: exactly('bad_request') });
  });

  await t.test('a client with a key prefix sees only its own keys', async (t) => {
    using plain = clientOf('parts');
    using kv = clientOf('parts', { keyPrefix: 'app/' });
    await putEach(plain, [
      ['app', 'below'],
      ['app0', 'above'],
    ]);
    await using watch = kv.watch({ prefix: '' });
    await watch.ready;
    await kv.put('a', '1');
    t.matchStrict((await watch.next()).value, { changes: [{ key: /^a$/, item: { key: /^a$/ } }] });
    await putEach(kv, [
      ['b', '2'],
      [Buffer.of(0xff), '3'],
    ]);
    await kv.cas('a', '1', '4');
    t.equal(await kv.incr('a'), 5);
    t.equal((await plain.get('app/a'))?.value, '5');
    t.strictSame(
      (await all(kv.entries())).map(({ keyBytes }) => hex(keyBytes)),
      ['61', '62', 'ff'],
    );
    t.strictSame(
      (await all(kv.keys({ end: 'c', reverse: true }))).map(({ key }) => key),
      ['b', 'a'],
    );
    t.strictSame(
      (await kv.mget(['b', 'c'])).map((item) => item?.key),
      ['b', undefined],
    );

    const lock = await kv.tryLock('job');
    t.equal(await kv.tryLock('job'), null);
    await (await plain.tryLock('job'))?.release();
    const fenced = await kv.txn({
      if: [{ key: lock?.key ?? '', exists: true }],
      // oxlint-disable-next-line unicorn/no-thenable
      then: [{ op: 'get', key: lock?.key ?? '' }],
    });
    t.strictSame([fenced.succeeded, fenced.results[0]?.item?.key], [true, lock?.key]);
    await lock?.release();

    t.strictSame(
      [await kv.count(), await kv.deleteRange({ all: true }), await plain.count({ prefix: 'app' })],
      [3, 3, 2],
    );
    for (const keyPrefix of ['a{}', 'a{b'])
      t.throws(() => clientOf('parts', { keyPrefix }), { code: exactly('usage') });
  });
});
