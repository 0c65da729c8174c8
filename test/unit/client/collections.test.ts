import t from 'tap';
import { connect, type Command, type ElementPage, type KvorumClient } from '../../../src/client/index.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { arrayWith, exactly } from '../../fixtures/patterns.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  placed: { engine: 'raft', partitions: 4, replicationFactor: 1 },
  feed: { engine: 'semisync' },
  likes: { engine: 'lww' },
};
const LENGTH = 120;
/** Long enough for each collection to leave its key's value, so that only a holder of the key can read it. */
const NAMES = Array.from({ length: LENGTH }, (_, at) => String(at).padStart(70, '0'));

const FILLS: Readonly<Record<string, readonly Command[]>> = {
  hash: [['HSET', 'hash', ...NAMES.flatMap((name) => [name, name])]],
  list: [['RPUSH', 'list', ...NAMES]],
  set: [['SADD', 'set', ...NAMES]],
  zset: [['ZADD', 'zset', ...NAMES.flatMap((name, at) => [at, name])]],
  stream: NAMES.map((name) => ['XADD', 'stream', '*', 'f', name]),
};

function nameOf(element: ElementPage['elements'][number]): string | null | undefined {
  return 'fields' in element ? element.fields[0]?.value : 'member' in element ? element.member : element.value;
}

async function namesIn(kv: KvorumClient, key: string): Promise<unknown[]> {
  const names: unknown[] = [];
  for (let page = await kv.scanElements(key, { limit: 50 }); page !== null;) {
    names.push(...page.elements.map(nameOf));
    page = page.cursor === null ? null : await kv.scanElements(key, { limit: 50, cursor: page.cursor });
  }
  return key === 'hash' || key === 'set' ? names.toSorted((a, b) => Number(a) - Number(b)) : names;
}

t.test('collections in a cluster of three', async (t) => {
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  // The timeouts are long, so that a busy machine causes no election: commands are not retried after one.
  const timing = { ...CALM, heartbeatMs: 200, requestTimeoutMs: 60_000 };
  const text = JSON.stringify({ cluster: 'collections', memory: true, replicas, keyspaces: KEYSPACES, timing });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  const nodes = replicas.map(({ http }) => `http://${http}`);
  await untilReady(cluster.nodes);

  for (const keyspace of ['default', 'placed', 'feed']) {
    await t.test(`every replica serves the elements of ${keyspace}`, async (t) => {
      using writer = connect({ nodes, keyspace, timeoutMs: 60_000 });
      for (const commands of Object.values(FILLS)) await writer.commands(commands);
      for (const node of nodes) {
        using kv = connect({ node, keyspace, timeoutMs: 60_000, session: writer.sessionToken ?? true });
        for (const key of Object.keys(FILLS)) t.strictSame(await namesIn(kv, key), NAMES, `${key} at ${node}`);
        const options = { readOnly: true, consistency: 'session' } as const;
        t.equal(await kv.command(['LINDEX', 'list', -1], options), NAMES.at(-1));
        t.equal(await kv.command(['HGET', 'hash', 'none']), null);
        t.equal(await kv.command(['SADD', 'set', NAMES[0] ?? '']), 0);
        t.equal(await kv.scanElements('none'), null);
        await t.rejects(kv.get('hash'), { code: exactly('wrong_type') });
        const listed = Object.keys(FILLS).sort();
        const expected = listed.map((type) => ({ key: type, type, length: LENGTH }));
        t.hasStrict((await kv.scanKeys()).items, expected);
        t.matchStrict((await kv.mget(listed)).map((item) => item?.valueBytes.length), [0, 0, 0, 0, 0]); // prettier-ignore
      }
    });
  }

  await t.test('refusals', async (t) => {
    using placed = connect({ nodes, keyspace: 'placed' });
    await t.rejects(placed.command(['SUNION', ...Object.keys(FILLS)]), { code: exactly('crosses_partitions') });
    await t.rejects(placed.commands(Object.keys(FILLS).map((key) => ['DEL', key])), {
      code: exactly('crosses_partitions'),
    });
    for (const name of ['SORT', 'SORT_RO']) {
      await t.rejects(
        placed.command([name, 'list', 'BY', 'weight:*']),
        { message: /BY/ },
        'weights of other partitions',
      );
    }
    await t.rejects(placed.elements('hash', 'set').next(), { code: exactly('wrong_type') });
    await t.rejects(placed.command(['GET', undefined as never]), { code: exactly('usage') });
    using likes = connect({ nodes, keyspace: 'likes' });
    await t.rejects(likes.command(['HSET', 'h', 'f', 'v']), {
      code: exactly('unsupported_by_engine'),
      message: /default/,
    });
    await t.rejects(likes.scanElements('h'), { code: exactly('unsupported_by_engine') });
  });

  await t.test('bytes, large numbers and errors in replies, below a key prefix', async (t) => {
    using kv = connect({ nodes, keyPrefix: 'app:' });
    const bytes = Buffer.of(0xff, 0);
    const replies = await kv.commands([
      ['HINCRBY', 'h', bytes, 2n ** 60n],
      ['HKEYS', 'h'],
      ['ZINCRBY', 'z', -Infinity, 'm'],
      ['LLEN', 'h'],
    ]);
    t.strictSame(replies.slice(0, 3), [2n ** 60n, [bytes], -Infinity]);
    t.hasStrict(replies[3], { code: 'wrong_type' });
    t.hasStrict(await kv.scanElements('h'), { key: 'h', elements: [{ field: null, fieldBytes: bytes }] });
    t.equal((await kv.elements('z', 'zset').next()).value?.score, -Infinity);
  });

  await t.test('a watch reports type and length, in the state and in changes', async (t) => {
    using kv = connect({ nodes });
    await using watch = kv.watch({ key: 'list', state: true });
    const next = async (): Promise<unknown> => (await watch.next()).value?.changes[0];
    t.hasStrict(await next(), { type: 'update', item: { type: 'list', length: LENGTH, value: null } });
    await kv.command(['LPOP', 'list']);
    t.hasStrict(await next(), { type: 'update', item: { type: 'list', length: LENGTH - 1, version: 2 } });
    await kv.command(['LPOP', 'list', LENGTH]);
    t.hasStrict(await next(), { type: 'delete', item: null });
  });

  await t.test('a dump lists collections apart from the values', async (t) => {
    const dump = (await (await fetch(`${nodes[0]}/dump?keyspace=feed`)).json()) as Record<string, unknown>;
    t.strictSame(dump['data'], {});
    t.hasStrict(dump['collections'], arrayWith({ length: 5, 0: { key: 'hash', type: 'hash', length: LENGTH } }));
  });
});
