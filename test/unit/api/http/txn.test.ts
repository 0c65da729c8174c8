/* oxlint-disable unicorn/no-thenable -- `then` is a part of a transaction */
import t from 'tap';
import { connect } from '../../../../src/client/client.js';
import { loadTopology } from '../../../../src/config/load.js';
import { createCluster } from '../../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { EMPTY } from '../../../fixtures/patterns.js';

const KEYSPACES = { default: { engine: 'raft' }, split: { engine: 'raft', partitions: 4 }, likes: { engine: 'lww' } };

async function start() {
  const [peer, http] = await portsBelowEphemeral(2);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` }];
  const text = JSON.stringify({ cluster: 'txn', memory: true, replicas, keyspaces: KEYSPACES });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await cluster.leader();
  return { cluster, url: `http://127.0.0.1:${http}` };
}

t.test('transactions over HTTP and with the client', async (t) => {
  const { cluster, url } = await start();
  t.teardown(() => cluster.close());
  const client = connect(url);
  const post = async (body: unknown, path = '/txn'): Promise<{ status: number; body: Record<string, unknown> }> => {
    const answer = await fetch(url + path, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json' },
    });
    return { status: answer.status, body: (await answer.json()) as Record<string, unknown> };
  };

  const take = { if: [{ key: 'lock', exists: false }], then: [{ op: 'put', key: 'lock', value: 'me' }], else: [{ op: 'get', key: 'lock' }] }; // prettier-ignore
  const first = await post(take);
  t.hasStrict(first, { status: 200, body: { succeeded: true, results: [{ key: 'lock', result: 'created' }] } });
  t.hasStrict(await post(take), {
    status: 200,
    body: { succeeded: false, results: [{ result: 'found', value: 'me' }] },
  });

  const { revision } = (await client.get('lock')) ?? { revision: 0 };
  const done = await client.txn({
    if: [{ key: 'lock', revision }, { key: 'lock', value: 'me' }, { key: 'none', revision: 0 }],
    then: [{ op: 'put', key: 'a', value: { n: 1 } }, { op: 'get', key: 'a' }, { op: 'delete', key: 'lock' }, { op: 'get', key: 'lock' }],
  }); // prettier-ignore
  t.strictSame(done.results.map(({ result }) => result), ['created', 'found', 'deleted', 'absent']); // prettier-ignore
  t.strictSame(done.results[1]?.item?.json(), { n: 1 });
  t.equal(done.revision, revision + 1, 'one revision for all');
  t.matchStrict(await client.txn({ if: [{ key: 'lock', exists: true }], then: [{ op: 'delete', key: 'a' }] }), { succeeded: false, results: EMPTY }); // prettier-ignore

  const session = { clientId: 'c', seq: 1 };
  const put = { then: [{ op: 'put', key: 'b', value: '1' }], if: [{ key: 'b', exists: false }] } as const;
  t.strictSame(await client.txn(put, { session }), await client.txn(put, { session }), 'a repeated one is done once');

  for (const [body, problem] of [
    [{}, /"then" is missing/],
    [{ then: [] }, /are empty/],
    [{ then: [{ op: 'x', key: 'a' }] }, /put, get or delete/],
    [{ if: [{ key: 'a' }], then: [{ op: 'get', key: 'a' }] }, /one of exists, revision and value/],
    [{ if: [{ key: 'a', exists: 1 }], then: [{ op: 'get', key: 'a' }] }, /./],
    [{ then: 'x' }, /./],
  ] as const) {
    t.matchStrict(await post(body), { status: 400, body: { detail: problem } }, JSON.stringify(body));
  }
  t.hasStrict(await post(take, '/keyspaces/likes/txn'), { status: 409, body: { code: 'unsupported_by_engine' } });
  const apart = {
    then: ['a', 'b', 'c'].map((key) => ({ op: 'put', key, value: '1' })),
    if: [{ key: 'a', exists: false }],
  };
  t.hasStrict(await post(apart, '/keyspaces/split/txn'), { status: 409, body: { code: 'crosses_partitions' } });
});
