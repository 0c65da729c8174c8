import t from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { isolate } from '../faults/partitions.js';
import { SHORT, startLeaderless, untilEverywhere } from './cluster.js';

/** What a session promises while links are down (rule D3). About ten seconds. */
t.test('a replica that is cut off does not pretend', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'causal' } }, SHORT);
  isolate(cluster.network, 'n3', 'both');
  const metadata = { 'causal-metadata': null };
  const written = await cluster.ask('n1', 'PUT', '/kvs/x', { value: '1', ...metadata });
  t.equal(written.status, 201, 'the others take writes without it');
  const seen = { 'causal-metadata': written.body['causal-metadata'] };
  const query = `?causal-metadata=${encodeURIComponent(JSON.stringify(seen['causal-metadata']))}`;
  await retryUntil('read your writes on another replica', async () => {
    const { body, status } = await cluster.ask('n2', 'GET', `/kvs/x${query}`);
    return status === 200 && body['value'] === '1';
  });

  const refusals = [
    await cluster.ask('n3', 'GET', `/kvs/x${query}`),
    await cluster.ask('n3', 'PUT', '/kvs/x', { value: '2', ...seen }),
    await cluster.ask('n3', 'DELETE', '/kvs/x', seen),
  ];
  for (const { body, headers, status } of refusals) {
    t.equal(status, 503);
    t.ok(Number(headers.get('retry-after')) >= 1);
    t.hasStrict(body, { error: 'Causal dependencies not satisfied; try again later', ...seen }, 'metadata unchanged');
    t.hasStrict(body['missing'], [{ replica: 'n1', have: 0, need: 1 }]);
  }
  const token = String(written.headers.get('x-kvorum-session'));
  const raw = await cluster.ask('n3', 'GET', '/kv/x', undefined, { 'X-Kvorum-Session': token, Prefer: 'wait=0' });
  t.hasStrict(raw, { status: 503, body: { code: 'dependencies_not_satisfied', retry: 'after' } });
  t.equal((await cluster.ask('n3', 'GET', '/kvs/x')).status, 404, 'without a session it answers with what it has');
  t.equal((await cluster.ask('n3', 'PUT', '/kvs/own', { value: '3' })).status, 201, 'and takes writes');

  await cluster.network.heal();
  await retryUntil('the same request succeeds', async () => {
    return (await cluster.ask('n3', 'GET', `/kvs/x${query}`)).status === 200;
  });
  const later = await cluster.ask('n3', 'PUT', '/kvs/x', { value: '2', ...seen });
  t.hasStrict(later, { status: 200, body: { result: 'replaced' } });
  await untilEverywhere(cluster, 'default', 'x', '2');
  await untilEverywhere(cluster, 'default', 'own', '3');
});

t.test('a client carries its session from replica to replica, in every keyspace', async (t) => {
  const cluster = await startLeaderless(t);
  for (const keyspace of ['default', 'likes', 'orders']) {
    const clients = cluster.ids.map((id) => cluster.client(id, { keyspace }));
    for (let round = 0; round < 20; round++) {
      const writer = clients[round % 3]!;
      await retryUntil('a write', () => writer.put('k', String(round)));
      const reader = cluster.client(cluster.ids[(round + 1) % 3]!, { keyspace, session: writer.sessionToken ?? '' });
      const { found } = await retryUntil('a read', async () => ({ found: await reader.get('k') }));
      t.ok(Number(found?.value) >= round, `${keyspace}: ${found?.value} is not older than ${round}`);
    }
  }
});

t.test('no session sees an effect before its cause', async (t) => {
  const cluster = await startLeaderless(t);
  cluster.network.cut('n1', 'n3');
  cluster.network.cut('n3', 'n1');
  await cluster.ask('n1', 'PUT', '/kvs/question', { value: 'where?', 'causal-metadata': null });
  await retryUntil('n2 has the question', async () => (await cluster.ask('n2', 'GET', '/kvs/question')).status === 200);
  const { body } = await cluster.ask('n2', 'GET', '/kvs/question');
  const answered = { value: 'here', 'causal-metadata': body['causal-metadata'] };
  t.equal((await cluster.ask('n2', 'PUT', '/kvs/answer', answered)).status, 201);
  await retryUntil('n3 has the answer', async () => (await cluster.ask('n3', 'GET', '/kvs/answer')).status === 200);
  t.equal((await cluster.ask('n3', 'GET', '/kvs/question')).status, 200, 'n2 has passed on the write of n1 before');
});

t.test('what only a lost disk had is lost, and the session is refused with that reason', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'causal' } }, SHORT);
  await cluster.ask('n2', 'PUT', '/kvs/kept', { value: '1' });
  await untilEverywhere(cluster, 'default', 'kept', '1');
  await Promise.all([cluster.kill('n2'), cluster.kill('n3')]);
  const written = await cluster.ask('n1', 'PUT', '/kvs/x', { value: '1' });
  t.equal(written.status, 201, 'on one disk only');
  await cluster.kill('n1');
  cluster.wipe('n1');
  await Promise.all(cluster.ids.map((id) => cluster.start(id)));
  const body = { 'causal-metadata': written.body['causal-metadata'] };
  await retryUntil('n2 knows that it will never come', async () => {
    return (await cluster.ask('n2', 'GET', '/kvs/x', undefined, sessionOf(body))).status === 410;
  });
  const lost = await cluster.ask('n2', 'PUT', '/kvs/x', { value: '2', ...body });
  t.hasStrict(lost, { status: 410, body: { code: 'causal_history_lost', ...body } });
  await untilEverywhere(cluster, 'default', 'kept', '1');
  await retryUntil('n1 takes writes again', async () => {
    return (await cluster.ask('n1', 'PUT', '/kvs/x', { value: '3' })).status === 201;
  });
  await untilEverywhere(cluster, 'default', 'x', '3');
});

function sessionOf(body: Readonly<Record<string, unknown>>): Record<string, string> {
  return { 'X-Kvorum-Session': (body['causal-metadata'] as { token: string }).token };
}
