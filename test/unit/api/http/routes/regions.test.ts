import t from 'tap';
import { createHttpApp, type HttpApp } from '../../../../fixtures/http-app.js';
import { EMPTY } from '../../../../fixtures/patterns.js';

let app: HttpApp;
t.beforeEach(async () => void (app = await createHttpApp({ feed: true })));
t.afterEach(() => app.close());

t.test('/replicate/ writes at each_quorum: with a leader one batch, without one write by write', async (t) => {
  const { defaultKeyspace, likes } = app.router;
  const entries = [
    { key: 'a', value: '1' },
    { key: 'b', value: '2' },
  ];
  const batch = await app.ask('POST', '/replicate/', { body: { entries } });
  t.hasStrict(batch, { status: 200, json: { result: 'ok', keyspace: 'default', entries: 2 } });
  t.hasStrict(defaultKeyspace.options.at(-1), { level: 'each_quorum' });
  t.hasStrict((await app.ask('GET', '/kv/b')).json, { value: '2' });
  const each = await app.ask('POST', '/replicate', { body: { keyspace: 'likes', entries } });
  t.hasStrict(each, { status: 200, json: { keyspace: 'likes', entries: 2 } });
  t.hasStrict(likes.asked.slice(-2), [{ options: { level: 'each_quorum' } }, { options: { level: 'each_quorum' } }]);
  likes.failWith = 'not_enough_replicas';
  const refused = await app.ask('POST', '/replicate/', { body: { keyspace: 'likes', entries } });
  t.hasStrict(refused, { status: 503, json: { code: 'not_enough_replicas' } });
  t.equal((await app.ask('POST', '/replicate/', { body: { entries: [] } })).status, 400);
});

t.test('/replicate/sync answers when this replica has what the others had', async (t) => {
  const { defaultKeyspace, likes } = app.router;
  t.hasStrict(await app.ask('POST', '/replicate/sync'), {
    status: 200,
    json: { id: 'n1', keyspace: 'default', equal: true },
  });
  t.equal(defaultKeyspace.reads.at(-1), 'bounded');
  t.matchStrict(defaultKeyspace.options.at(-1), { maxStalenessMs: 0, here: true });
  likes.differing = app.router.replicas.slice(1, 2).map(({ id }) => id);
  const differing = await app.ask('POST', '/replicate/sync', { body: { keyspace: 'likes' } });
  t.hasStrict(differing, { status: 200, json: { from: ['n2', 'n3'], equal: false, differing: ['n2'] } });
  likes.failWith = 'too_stale';
  t.hasStrict(await app.ask('POST', '/replicate/sync?keyspace=likes'), { status: 503, json: { code: 'too_stale' } });
  t.equal((await app.ask('POST', '/replicate/sync?region=moon')).status, 400);
});

t.test('/admin/regions shows regions and what can be asked for now', async (t) => {
  const { json, status } = await app.ask('GET', '/admin/regions');
  t.equal(status, 200);
  t.hasStrict(json['regions'], [
    {
      region: 'eu',
      replicas: [
        { id: 'n1', connected: true, round_trip_ms: 0 },
        { id: 'n2', connected: false, round_trip_ms: null },
        { id: 'n3', connected: false },
      ],
    },
  ]);
  const here = ['eventual', 'session', 'one', 'local_one'];
  const keyspaces = json['keyspaces'] as readonly { keyspace: string; reads: string[]; writes: string[] }[];
  t.hasStrict(
    keyspaces.find(({ keyspace }) => keyspace === 'default'),
    { reads: here, writes: EMPTY },
    'no other member answers',
  );
  const likes = keyspaces.find(({ keyspace }) => keyspace === 'likes');
  t.notOk(likes?.reads.includes('strong'));
  t.equal((await app.ask('GET', '/admin/regions?region=us')).status, 400);
});
