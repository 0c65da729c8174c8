import t from 'tap';
import { EMPTY, exactly } from '../../fixtures/patterns.js';
import { retryUntil } from '../../fixtures/until.js';
import { isolate } from '../faults/partitions.js';
import { SHORT, startLeaderless, untilEverywhere } from './cluster.js';

const AT = '/keyspaces/likes/kv';

t.test('both sides of a cut take writes; one of two concurrent values wins everywhere', async (t) => {
  const cluster = await startLeaderless(t);
  await cluster.ask('n1', 'PUT', `${AT}/z`, { value: 'before' });
  await untilEverywhere(cluster, 'likes', 'z', 'before');
  isolate(cluster.network, 'n3', 'both');
  t.equal((await cluster.ask('n1', 'PUT', `${AT}/z`, { value: 'ours' })).status, 200);
  for (const value of ['one', 'two', 'theirs']) {
    t.equal((await cluster.ask('n3', 'PUT', `${AT}/z`, { value })).status, 200);
  }
  await cluster.network.heal();
  await untilEverywhere(cluster, 'likes', 'z', 'theirs');
  const conflicts = await cluster.ask('n1', 'GET', '/admin/conflicts?keyspace=likes');
  const [likes] = conflicts.body['keyspaces'] as { conflicts: object[] }[];
  t.hasStrict(
    likes?.conflicts.find((conflict) => 'value' in conflict && conflict.value === 'ours'),
    { key: 'z', lost: 'put', loser: { replica: 'n1' }, winner: { replica: 'n3' } },
    'what was lost can be looked at',
  );
  t.matchStrict((await cluster.ask('n2', 'POST', '/admin/scrub')).body, {
    keyspaces: [{ equal: true }, { equal: true }],
  });
});

t.test('a replica that was away catches up without a further write', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'lww' } });
  await cluster.ask('n3', 'PUT', '/kv/x', { value: 'kept' });
  await untilEverywhere(cluster, 'default', 'x', 'kept');
  await cluster.kill('n3');
  t.equal((await cluster.ask('n1', 'PUT', '/kv/k', { value: '10' })).status, 201);
  t.equal((await cluster.ask('n2', 'PUT', '/kv/m', { value: '20' })).status, 201);
  t.equal((await cluster.ask('n1', 'DELETE', '/kv/x')).status, 200);
  await cluster.start('n3');
  await untilEverywhere(cluster, 'default', 'k', '10');
  await untilEverywhere(cluster, 'default', 'm', '20');
  await untilEverywhere(cluster, 'default', 'x', null);
  const sync = await cluster.ask('n3', 'GET', '/admin/sync');
  t.hasStrict(sync.body, {
    keyspaces: [{ synced: true, behind: EMPTY, peers: [{ id: 'n1', alive: true }, { id: 'n2' }] }],
  });
});

t.test('levels count members, and fail before anything is written', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'lww' } });
  const put = (level: string, value: string): ReturnType<typeof cluster.ask> =>
    cluster.ask('n1', 'PUT', `/kv/x?consistency=${level}`, { value });
  t.equal((await put('all', '1')).status, 201);
  for (const id of cluster.ids) {
    t.hasStrict(
      await cluster.ask(id, 'GET', '/kv/x?consistency=one'),
      { body: { value: '1' } },
      `${id} has it already`,
    );
  }
  await cluster.kill('n3');
  await retryUntil('n1 knows that n3 is gone', async () => {
    const { body } = await cluster.ask('n1', 'GET', '/admin/sync');
    const [{ peers }] = body['keyspaces'] as [{ peers: { id: string; alive: boolean }[] }];
    return peers.some(({ id, alive }) => id === 'n3' && !alive);
  });
  t.hasStrict(await put('all', '2'), { status: 503, body: { code: 'not_enough_replicas' } });
  t.hasStrict(await cluster.ask('n1', 'GET', '/kv/x'), { body: { value: '1' } }, 'nothing was written');
  t.equal((await put('quorum', '3')).status, 200);
  t.hasStrict(await cluster.ask('n2', 'GET', '/kv/x?consistency=quorum'), { body: { value: '3' } });
  t.matchStrict(await cluster.ask('n2', 'GET', '/kv/x?consistency=all'), { status: 503 });
  t.hasStrict(await cluster.ask('n2', 'GET', '/kv/x?consistency=strong'), {
    body: { code: 'unsupported_consistency' },
  });
  t.equal((await cluster.ask('n2', 'GET', '/kv?consistency=quorum')).status, 200);
});

t.test('a level that was not reached in time is not known, and not taken back', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'lww' } }, SHORT);
  isolate(cluster.network, 'n3', 'both');
  const written = await cluster.ask('n1', 'PUT', '/kv/x?consistency=all', { value: '1' });
  t.matchStrict(written, {
    status: 504,
    body: { code: exactly('outcome_unknown'), retry: exactly('outcome-unknown'), detail: /2 of 3/ },
  });
  t.hasStrict(await cluster.ask('n1', 'GET', '/kv/x'), { body: { value: '1' } });
  await cluster.network.heal();
  await untilEverywhere(cluster, 'default', 'x', '1');
});

t.test('siblings stay until a client that has seen them decides', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'causal', conflicts: 'siblings' } });
  isolate(cluster.network, 'n3', 'both');
  await cluster.ask('n1', 'PUT', '/kv/cart', { value: 'apples' });
  await cluster.ask('n3', 'PUT', '/kv/cart', { value: 'pears' });
  await cluster.network.heal();
  await retryUntil('both are everywhere', async () => {
    const answers = await Promise.all(cluster.ids.map((id) => cluster.ask(id, 'GET', '/kv/cart')));
    return answers.every(({ body }) => (body['siblings'] as object[] | undefined)?.length === 2);
  });
  const { body } = await cluster.ask('n2', 'GET', '/kv/cart');
  t.strictSame((body['siblings'] as { value: string }[]).map(({ value }) => value).sort(), ['apples', 'pears']);
  const merged = { value: 'apples and pears', context: body['context'] };
  t.equal((await cluster.ask('n2', 'PUT', '/kv/cart', merged)).status, 200);
  await untilEverywhere(cluster, 'default', 'cart', 'apples and pears');
  t.notOk('siblings' in (await cluster.ask('n3', 'GET', '/kv/cart')).body);
});

t.test('the causal API of all replicas can be served by one', async (t) => {
  const cluster = await startLeaderless(t, { default: { engine: 'causal', forwardTo: 'n1' } });
  const written = await cluster.ask('n3', 'PUT', '/kvs/x', { value: '1' });
  t.hasStrict(written, { status: 201, body: { result: 'created', 'causal-metadata': { clock: { n1: 1 } } } });
  t.equal(written.headers.get('x-kvorum-forwarded-to'), 'n1');
  const body = { 'causal-metadata': written.body['causal-metadata'] };
  t.hasStrict(await cluster.ask('n2', 'DELETE', '/kvs/x', body), { status: 200, body: { result: 'deleted' } });
  await cluster.kill('n1');
  const request = { value: '1', ...body };
  // The first request may find a connection that has just ended: then its outcome is unknown.
  await retryUntil('n3 cannot reach n1', async () => {
    return (await cluster.ask('n3', 'PUT', '/kvs/x', request)).status === 503;
  });
  const down = await cluster.ask('n3', 'PUT', '/kvs/x', request);
  t.matchStrict(down, { status: 503, body: { error: /^Cannot forward request: /, ...body } });
  t.equal((await cluster.ask('n3', 'PUT', '/kv/y', { value: '1' })).status, 201, '/kv is not forwarded');
});
