import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { authorizationOf } from '../../../src/client/users.js';
import { createCluster } from '../../../src/host/cluster.js';
import { exactly } from '../../fixtures/patterns.js';

t.test('times to live, empty lists and revision 0', async (t) => {
  await using cluster = await createCluster({ replicas: 1 });
  using kv = cluster.client(await cluster.leader());
  const expires = async (key: string) => (await kv.get(key))?.expiresAtMs !== undefined;

  await kv.mput([{ key: 'a', value: '1', ttlMs: 60_000 }, { key: 'b', value: '1' }, ['c', '1']]);
  await kv.cas('c', '1', '2', { ttlMs: 60_000 });
  t.strictSame([await expires('a'), await expires('b'), await expires('c')], [true, false, true]);

  for (const name of ['ttl', 'ttl_ms', 'ttlMS', 'ex', 'expires']) {
    const entry = { op: 'put', key: 'd', value: '1', [name]: 5 } as const;
    const refusal = { code: exactly('usage'), message: /did you mean ttlMs/ };
    await t.rejects(kv.mput([entry]), refusal, name);
    // oxlint-disable-next-line unicorn/no-thenable
    await t.rejects(kv.txn({ then: [entry] }), refusal, name);
  }
  t.equal(await kv.get('d'), null);
  t.hasStrict(
    await kv.mput([{ ...(await kv.get('b')), key: 'e', value: '1' }]),
    { results: ['created'] },
    'an item that was read',
  );

  t.strictSame(await kv.mget([]), []);
  t.strictSame([(await kv.mput([])).results, (await kv.mdelete([])).results], [[], []]);
  t.hasStrict(await kv.put('f', '1', { ifRevision: 0 }), { result: 'created' });
  await t.rejects(kv.put('f', '2', { ifRevision: 0 }), { code: exactly('precondition_failed') });
});

t.test('a token may end with a newline, and a path is no certificate', async (t) => {
  t.equal(authorizationOf({ token: 'abc\r\n' }), 'Bearer abc');
  const tls = { ca: 'certs/ca.pem' };
  t.throws(() => connect({ node: 'https://127.0.0.1:1', tls }), {
    code: exactly('usage'),
    message: /tls.ca takes the PEM text/,
  });
});
