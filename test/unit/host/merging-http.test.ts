/** The HTTP API and the TypeScript client in merging keyspaces. */
import t from 'tap';
import type { KvorumClient } from '../../../src/client/client.js';
import type { Answer } from '../../cluster/status.js';
import { IS_LONG } from '../../fixtures/effort.js';
import { isolate, LEADERLESS_ENGINES, MERGING, startMerging } from '../../fixtures/merging-api.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil } from '../../fixtures/until.js';

const TO_RAFT = { code: exactly('unsupported_by_engine'), message: /\braft\b/ };
const HOUR_MS = 3_600_000;
const ALL = { consistency: 'all' } as const;

t.test('three replicas', async (t) => {
  const placed = { ...MERGING.lww, partitions: 4, replicationFactor: 2 };
  const cluster = await startMerging(t, { ...MERGING, placed, default: { engine: 'causal' } }, 3);
  const clientAt = (id: string, keyspace: string): KvorumClient => cluster.client(id, { keyspace });

  // The keys a, b and c are in three partitions, so that some requests are local and others forwarded.
  for (const keyspace of IS_LONG ? [...LEADERLESS_ENGINES, 'placed'] : ['placed']) {
    const client = clientAt('n1', keyspace);
    const hoursOf = async (key: string): Promise<number> =>
      Math.ceil(Number(await client.command(['TTL', key])) / 3600);

    await t.test(`${keyspace}: counters and times to live`, async (t) => {
      for (const key of ['a', 'b', 'c']) {
        t.equal(await client.expire(key, HOUR_MS), false);
        t.equal(await client.incr(key, 2, { ttlMs: HOUR_MS }), 2);
        t.equal(await client.incr(key, 2n ** 62n, { ttlMs: 5 * HOUR_MS }), 2n ** 62n + 2n);
        t.equal(await hoursOf(key), 1, 'only a new counter gets the time to live');
        t.strictSame([await client.expire(key, 2 * HOUR_MS), await hoursOf(key)], [true, 2]);
        t.strictSame([await client.persist(key), await client.persist(key)], [true, true]);
        await client.incr(key, 1n, { ttlMs: HOUR_MS });
        t.equal(await client.command(['TTL', key]), -1);
      }
      await client.put('text', 'v');
      await client.command(['SADD', 'set', 'm']);
      for (const [at, options] of [{}, { ttlMs: HOUR_MS }].entries()) {
        await t.rejects(client.incr('a', 2n ** 62n, options), { code: exactly('integer_overflow') });
        await t.rejects(client.incr('text', 1, options), { code: exactly('not_an_integer') });
        await t.rejects(client.incr('set', 1, options), { code: exactly('wrong_type') });
        const incr = (): Promise<Answer> =>
          cluster.ask('n1', 'POST', `/keyspaces/${keyspace}/kv/new${at}/incr`, { ttl_ms: options.ttlMs });
        t.strictSame([(await incr()).status, (await incr()).status], [201, 200]);
      }
    });

    await t.test(`${keyspace}: batches`, async (t) => {
      t.strictSame((await client.mdelete(['a', 'b', 'none'])).results, ['deleted', 'deleted', 'absent']);
      const entries = ['a', 'b', 'c'].map((key) => ({ key, value: 'v', ttlMs: HOUR_MS }));
      if (keyspace === 'placed') await t.rejects(client.mput(entries), { code: exactly('crosses_partitions') });
      const results = [];
      for (const batch of keyspace === 'placed' ? entries.map((entry) => [entry]) : [entries])
        results.push(...(await client.mput(batch)).results);
      t.strictSame(results, ['created', 'created', 'replaced']);
      t.equal(await hoursOf('b'), 1);
      t.equal(await client.deleteRange({ all: true }), 7);
    });

    await t.test(`${keyspace}: collections at every level`, async (t) => {
      for (const key of ['a', 'b', 'c']) {
        const commands = [['HSET', key, 'f', 1], ['HINCRBY', key, 'f', 2]]; // prettier-ignore
        await client.delete(key, ALL);
        const { body } = await cluster.ask('n1', 'POST', `/keyspaces/${keyspace}/commands?consistency=all`, {
          commands,
        });
        t.hasStrict(body, { replies: [1, 3], acks: keyspace === 'placed' ? 2 : 3 });
        const other = clientAt('n2', keyspace);
        for (const consistency of [
          'one',
          'session',
          'quorum',
          'local_quorum',
          'each_quorum',
          'all',
          'bounded:5000',
        ] as const) {
          t.equal(await other.command(['HGET', key, 'f'], { consistency }), '3', consistency);
          t.strictSame(await other.commands([['HLEN', key], ['TYPE', key]], { consistency }), [1, 'hash']); // prettier-ignore
          t.hasStrict(await other.scanElements(key, { consistency }), {
            length: 1,
            elements: [{ field: 'f', value: '3' }],
          });
        }
      }
    });

    await t.test(`${keyspace}: what needs one order is refused, and does nothing`, async (t) => {
      await t.rejects(client.commands([['INCR', 'k'], ['SET', 'k', 'v', 'NX']]), TO_RAFT); // prettier-ignore
      await t.rejects(client.command(['RPUSH', 'k', 'v']), TO_RAFT);
      await t.rejects(client.cas('k', null, 'v'), TO_RAFT);
      await t.rejects(client.put('k', 'v', { ifAbsent: true }), TO_RAFT);
      await t.rejects(client.tryLock('k'), TO_RAFT);
      await t.rejects(client.incr('k', 1, { session: { clientId: 'c', seq: 1 } }), TO_RAFT);
      t.equal(await client.get('k'), null);
    });
  }

  await t.test('a plain keyspace names conflicts: merge', async (t) => {
    const client = clientAt('n1', 'default');
    const refusal = { code: exactly('unsupported_by_engine'), message: /conflicts: merge/ };
    await t.rejects(client.incr('k'), refusal);
    await t.rejects(client.expire('k', 1), refusal);
    await t.rejects(client.mdelete(['k']), refusal);
    await t.rejects(client.command(['SADD', 'k', 'm']), refusal);
  });

  const run = (id: string, keyspace: string, command: readonly string[], headers = {}): Promise<Answer> =>
    cluster.ask(id, 'POST', `/keyspaces/${keyspace}/commands`, { commands: [command] }, headers);
  const holds = (id: string, key: string): boolean => {
    const partitions = cluster.node(id).router.keyspace('placed')?.partitions;
    return partitions?.isHere(partitions.of(key)) === true;
  };

  await t.test('a session covers what its calls have written or read', async (t) => {
    const key = ['{a}s', '{b}s', '{c}s'].find((each) => !holds('n1', each)) ?? '';
    for (const keyspace of [...LEADERLESS_ENGINES, 'placed']) {
      await clientAt('n1', keyspace).command(['SADD', key, 'm', 'n'], ALL);
    }
    isolate(cluster, 'n3');
    await retryUntil('the loss of n3', async () =>
      (await cluster.status('n1')).links.some(({ connected }) => !connected),
    );
    for (const keyspace of [...LEADERLESS_ENGINES, 'placed']) {
      // The second removal changes nothing, but has seen the first.
      for (const name of ['SREM', 'SREM', 'SISMEMBER']) {
        const { headers } = await run('n1', keyspace, [name, key, 'm']);
        const session = { 'x-kvorum-session': headers.get('x-kvorum-session'), prefer: 'wait=0' };
        const { body } = await run('n3', keyspace, ['SADD', key, 'o'], session);
        t.equal(body['code'], 'dependencies_not_satisfied', `${keyspace}: ${name}`);
      }
    }
    const reads = { commands: [['SCARD', key]] };
    const { status } = await cluster.ask('n3', 'POST', '/keyspaces/lww/commands?consistency=quorum', reads);
    t.equal(status, 503, 'a list of reads does not ignore its level');
  });

  await t.test('concurrent writes change the ETag, and a hidden type is listed as a conflict', async (t) => {
    const tags: (string | null)[] = [];
    for (const [id, command] of [
      ['n1', ['HSET', 'both', 'f', 'v']],
      ['n3', ['SADD', 'both', 'm']],
    ] as const) {
      await run(id, 'lww', command);
      await clientAt(id, 'lww').incr('likes', 1, { ttlMs: HOUR_MS });
      tags.push((await cluster.ask(id, 'GET', '/keyspaces/lww/kv/likes')).headers.get('etag'));
    }
    await cluster.network.heal();
    const merged = await retryUntil('the sum', async () => {
      const answer = await cluster.ask('n1', 'GET', '/keyspaces/lww/kv/likes?consistency=all');
      return answer.body['value'] === '2' ? answer : undefined;
    });
    const statusWith = async (tag: unknown): Promise<number> =>
      (await cluster.ask('n3', 'GET', '/keyspaces/lww/kv/likes', undefined, { 'if-none-match': tag })).status;
    t.strictSame(await Promise.all([...tags, merged.headers.get('etag')].map(statusWith)), [200, 200, 304]);
    const { body } = await cluster.ask('n1', 'GET', '/admin/conflicts?keyspace=lww');
    t.hasStrict(body, {
      keyspaces: [{ policy: 'merge', conflicts: [{ key: 'both', value: 'a set of 1 element, hidden by a hash' }] }],
    });
  });
});

t.test('a keyspace that reads at quorum can be listed', async (t) => {
  const cluster = await startMerging(
    t,
    { default: { engine: 'raft' }, strict: { ...MERGING.lww, reads: 'quorum' } },
    1,
  );
  const client = cluster.client('n1', { keyspace: 'strict' });
  await client.incr('k');
  t.equal((await client.scan({})).items.length, 1);
  t.equal((await client.scan({ consistency: 'all' })).items.length, 1);
  await t.rejects(client.setConflicts('default', 'merge'), { code: exactly('unsupported_by_engine') });
});
