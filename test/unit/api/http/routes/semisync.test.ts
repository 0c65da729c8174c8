import t from 'tap';
import type { LogIndex, ReplicaId } from '../../../../../src/base/brand.js';
import { EPOCH_1, EPOCH_2 } from '../../../../fixtures/fake-semisync.js';
import { testSessions } from '../../../../fixtures/fake-leaderless.js';
import { createHttpApp } from '../../../../fixtures/http-app.js';
import { createFeedPair } from '../../../../fixtures/http-pair.js';
import { containing, exactly } from '../../../../fixtures/patterns.js';
import { until } from '../../../../fixtures/until.js';

const KV = '/keyspaces/feed/kv';

t.test('rule Q1: a follower hands writes and reads of the leader over, and gives its answer back', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  const written = await follower.ask('PUT', `${KV}/a`, { body: { value: '1', client_id: 'c', seq: 1 } });
  t.hasStrict(written, { status: 201, json: { result: 'created', key: 'a', revision: 1 } });
  t.hasStrict(written.headers, { 'x-kvorum-forwarded-to': 'n1', 'x-kvorum-revision': '1' });
  t.equal(follower.router.feed.reader.size, 0, 'nothing was written at the follower');
  const again = await follower.ask('PUT', `${KV}/a`, { body: { value: '1', client_id: 'c', seq: 1 } });
  t.hasStrict(again.headers, { 'x-kvorum-duplicate': 'true' });
  const unmet = await follower.ask('PUT', `${KV}/a`, { body: { value: '2' }, headers: { 'if-none-match': '*' } });
  t.equal(unmet.status, 412, 'conditions go along');
  t.matchStrict(await follower.ask('PUT', `${KV}/a`, { body: { value: '2' } }), { status: 200 });
  t.hasStrict((await follower.ask('GET', `${KV}/a`)).json, { value: '2' });
  t.hasStrict((await follower.ask('GET', `${KV}/a?consistency=strong`)).json, { value: '2' });
  t.strictSame(leader.router.feed.reads, ['leader', 'strong']);
  t.equal((await follower.ask('GET', `${KV}/a?consistency=follower`)).status, 404, 'any member serves what it has');
  t.strictSame(follower.router.feed.reads, ['follower']);
  const looping = await follower.ask('PUT', `${KV}/a`, {
    body: { value: '3' },
    headers: { 'x-kvorum-forwarded': 'n3' },
  });
  t.equal(looping.status, 201, 'a forwarded request is answered here, whatever leader the keyspace knows');
});

t.test('with forward=false the client goes to the leader itself', async (t) => {
  const { follower, url } = await createFeedPair(t);
  for (const [method, path] of [
    ['PUT', `${KV}/a?forward=false`],
    ['GET', `${KV}/a?forward=false`],
    ['DELETE', `${KV}/a?forward=false`],
    ['GET', `${KV}?forward=false`],
  ] as const) {
    const answer = await follower.ask(method, path, method === 'PUT' ? { body: { value: '1' } } : {});
    t.hasStrict(answer, { status: 307, headers: { location: `${url}${path}`, 'x-kvorum-leader': 'n1' } }, path);
  }
  t.equal((await follower.ask('GET', `${KV}/a?forward=false&consistency=follower`)).status, 404);
});

t.test('bounded reads are served here, or by the leader', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  await leader.ask('PUT', `${KV}/a`, { body: { value: '1' } });
  const { feed } = follower.router;
  t.equal((await follower.ask('GET', `${KV}/a?consistency=bounded:250`)).status, 404);
  t.strictSame(feed.options.at(-1), { keys: ['a'], maxStalenessMs: 250 });
  feed.failWith = 'too_stale';
  t.hasStrict(await follower.ask('GET', `${KV}/a?consistency=bounded:250`), { status: 200, json: { value: '1' } });
  t.strictSame(
    [leader.router.feed.reads.at(-1), leader.router.feed.options.at(-1)],
    ['bounded', { keys: ['a'], maxStalenessMs: 250 }],
  );
  t.equal((await follower.ask('GET', `${KV}/a?consistency=bounded:250&forward=false`)).status, 307);
  leader.router.feed.failWith = 'too_stale';
  t.hasStrict(await follower.ask('GET', `${KV}/a?consistency=bounded:0`), { status: 503, json: { code: 'too_stale' } });
});

t.test('a leader that is found out to be none hands over what it has not done', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  const { feed } = follower.router;
  feed.leaderId = null;
  feed.failWith = 'not_leader';
  t.hasStrict(await follower.ask('PUT', `${KV}/a`, { body: { value: '1' } }), {
    status: 503,
    json: { code: 'not_leader' },
  });
  feed.held = [];
  const later = follower.ask('PUT', `${KV}/a`, { body: { value: '1' } });
  await until('a held request', () => (feed.held?.length ?? 0) > 0);
  feed.leaderId = 'n1' as ReplicaId;
  feed.release();
  t.matchStrict(await later, { status: 201 }, 'it was waiting for a leader, and another one came');
  await leader.close();
  const refused = await follower.ask('PUT', `${KV}/b`, { body: { value: '1' } });
  t.ok(['cannot_connect', 'outcome_unknown'].includes(String(refused.json['code'])), 'the leader is gone');
  t.hasStrict((await follower.ask('GET', `${KV}/b`)).json, { code: 'cannot_connect' }, 'a read has no outcome');
});

t.test('consistencies that the engine has not are refused with those that it has', async (t) => {
  const app = await createHttpApp({ feed: true });
  t.teardown(() => app.close());
  const { ask, router } = app;
  const offered = ['leader', 'strong', 'follower', 'bounded:<ms>'];
  for (const [asked, nearest] of [
    ['linearizable', 'strong'],
    ['stale', 'follower'],
    ['lease', 'strong'],
    ['bounded', 'bounded:500'],
  ]) {
    const { json, status } = await ask('GET', `${KV}/a?consistency=${asked}`);
    t.hasStrict({ status, json }, { status: 400, json: { code: 'unsupported_consistency', offered } });
    t.matchStrict(
      json['detail'],
      containing(`offers leader, strong, follower, bounded:<ms>; ${nearest} is the nearest`),
    );
  }
  t.hasStrict((await ask('GET', `${KV}/a?consistency=most`)).json, { code: 'unsupported_consistency', offered });
  t.hasStrict((await ask('GET', `${KV}/a?consistency=bounded:x`)).json, { code: 'unsupported_consistency', offered });
  t.equal((await ask('GET', '/kv/a?consistency=bounded:5')).status, 404, 'raft has it, too');
  const policy = (wanted: string): Promise<{ json: Readonly<Record<string, unknown>> }> =>
    ask('POST', '/admin/read-policy', { body: { keyspace: 'feed', policy: wanted } });
  t.hasStrict((await policy('follower')).json, { policy: 'follower', consistency: 'follower' });
  t.equal(router.feed.defaultConsistency, 'follower');
  t.matchStrict((await policy('bounded:500')).json, { detail: /can be asked for by a request only/ });
});

t.test('rule D5: tokens name the epoch of what was seen', async (t) => {
  const app = await createHttpApp({ feed: true });
  t.teardown(() => app.close());
  const { ask, router } = app;
  const seen = (token: unknown): unknown => testSessions.decode(String(token)).get('feed');
  const written = await ask('PUT', `${KV}/a`, { body: { value: '1' } });
  t.strictSame(seen(written.headers['x-kvorum-session']), { revision: 1, epoch: EPOCH_1 });
  router.feed.semisync.epoch = EPOCH_2;
  const read = await ask('GET', `${KV}/a`);
  t.strictSame(
    seen(read.headers['x-kvorum-session']),
    { revision: 1, epoch: EPOCH_2 },
    'not the token of the epoch before',
  );
  const headers = { 'x-kvorum-session': String(written.headers['x-kvorum-session']) };
  const next = await ask('GET', `${KV}/a`, { headers });
  t.strictSame(router.feed.options.at(-1), { keys: ['a'], seen: { revision: 1, epoch: EPOCH_1 } });
  t.strictSame(seen(next.headers['x-kvorum-session']), { revision: 1, epoch: EPOCH_1 }, 'the older of two equal ones');
  await ask('PUT', `${KV}/a`, { body: { value: '2' } });
  const later = await ask('GET', `${KV}/a`, { headers });
  t.strictSame(seen(later.headers['x-kvorum-session']), { revision: 2, epoch: EPOCH_2 });
});

t.test('a dump shows everything, or a hash', async (t) => {
  const app = await createHttpApp({ feed: true });
  t.teardown(() => app.close());
  const { ask, router } = app;
  await ask('PUT', `${KV}/a`, { body: { value: '1' } });
  await ask('PUT', `${KV}/__proto__`, { body: { value: 'é' } });
  const dump = await ask('GET', '/dump');
  t.hasStrict(dump.json, { id: 'n1', keyspace: 'feed', role: 'leader', epoch: EPOCH_1, offset: 2, commit: 2, keys: 2 });
  t.equal(dump.text.includes('"data":{"__proto__":"é","a":"1"}'), true, 'whatever keys are called');
  t.notOk('hash' in dump.json);
  await ask('PUT', `${KV}/%FF`, { body: Buffer.from([255]), headers: { 'content-type': 'application/octet-stream' } });
  t.hasStrict((await ask('GET', '/dump')).json, { binary: [{ key: null, key_base64: '/w==', value_base64: '/w==' }] });
  t.matchStrict((await ask('GET', '/dump?hash=1')).json, {
    data: null,
    data_left_out: /not asked/,
    hash: exactly('d0'),
    hash_offset: 0,
  });
  t.hasStrict((await ask('GET', '/dump?at=7')).json, { data: { a: '1' }, hash: 'd0' });
  t.strictSame(router.feed.semisync.asked.at(-1), { index: 7 });
  router.feed.semisync.digest = null;
  t.matchStrict((await ask('GET', '/dump?at=7')).json, { hash: null, hash_offset: null });
  t.hasStrict((await ask('GET', '/dump?at=x')).json, { code: 'bad_request' });
  t.hasStrict((await ask('GET', '/dump?hash=x')).json, { code: 'bad_request' });
  router.feed.failWith = 'starting';
  t.hasStrict((await ask('GET', '/dump')).json, { code: 'starting' });
});

t.test('rule Q6: replica-status compares each follower with the leader', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  await leader.ask('PUT', `${KV}/a`, { body: { value: '1' } });
  const digest = { index: 7 as LogIndex, revision: 1 as never, keys: 1, digest: 'same' };
  leader.router.feed.semisync.digest = follower.router.feed.semisync.digest = digest;
  const status = await leader.ask('GET', '/admin/replica-status');
  t.hasStrict(status.json, {
    keyspace: 'feed',
    id: 'n1',
    leader: { id: 'n1', data: { a: '1' }, head: 2, commit: 1, epoch: EPOCH_1, write_quorum: 1, hash: 'same' },
    in_sync: null,
    followers: {
      n2: { state: 'online', durable: 6, received: 1, applied: 0, silent_ms: 30, data: {}, in_sync: true, error: null },
      n3: { state: 'probe', durable: 2, silent_ms: 900, in_sync: null, error: 'n3 has no HTTP address' },
    },
  });
  t.strictSame(follower.router.feed.semisync.asked.at(-1), { index: 7 }, 'at the same position');
  follower.router.feed.semisync.digest = { ...digest, digest: 'other' };
  t.matchStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    in_sync: false,
    followers: { n2: { in_sync: false } },
  });
  follower.router.feed.semisync.digest = null;
  t.matchStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    followers: { n2: { in_sync: false, error: /it has not applied 7/ } },
  });
  leader.router.feed.semisync.digest = { ...digest, index: 0 as LogIndex };
  t.matchStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    followers: { n2: { in_sync: null, error: /it went on/ } },
  });
  follower.router.feed.failWith = 'draining';
  t.matchStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    followers: { n2: { error: /it answered 503/ } },
  });
  follower.router.feed.failWith = null;
  t.matchStrict((await follower.ask('GET', '/admin/replica-status')).json, {
    id: exactly('n2'),
    leader: { id: exactly('n1'), http: /^http/ },
    followers: { n2: { state: exactly('follower'), data: {} } },
  });
  await follower.close();
  t.matchStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    followers: { n2: { in_sync: null, error: /cannot be reached/ } },
  });
});

t.test('rule Q6: while writes go on, all are asked for a position that no replica has reached yet', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  await leader.ask('PUT', `${KV}/a`, { body: { value: '1' } });
  const digest = { revision: 1 as never, keys: 1, digest: 'same' };
  leader.router.feed.semisync.digestOf = (index) => ({ ...digest, index: index ?? (0 as LogIndex) });
  follower.router.feed.semisync.digestOf = (index) => (index === 0 ? null : { ...digest, index: index as LogIndex });
  t.hasStrict((await leader.ask('GET', '/admin/replica-status')).json, {
    leader: { hash: 'same', data: { a: '1' } },
    followers: { n2: { in_sync: true, error: null } },
  });
  const [passed, ahead] = follower.router.feed.semisync.asked as { readonly index: LogIndex }[];
  t.equal(passed?.index, 0);
  t.ok((ahead?.index ?? 0) > 1, 'beyond what the leader had applied');
  t.strictSame(leader.router.feed.semisync.asked, [{ index: null }, ahead], 'the leader hashes at the same one');
});

t.test('status and members show who follows how far', async (t) => {
  const app = await createHttpApp({ feed: true });
  t.teardown(() => app.close());
  const { ask, router } = app;
  const find = (json: Readonly<Record<string, unknown>>): unknown =>
    (json['keyspaces'] as Record<string, unknown>[]).find(({ keyspace }) => keyspace === 'feed');
  t.hasStrict(find((await ask('GET', '/status')).json), {
    engine: 'semisync',
    role: 'leader',
    epoch: EPOCH_1,
    leader: 'n1',
    commit_index: 0,
    write_quorum: 1,
    follower_count: 2,
    available: 1,
    staleness_ms: 12,
    member: 'leader',
    members: ['n1', 'n2', 'n3'],
    followers: [
      { id: 'n2', state: 'online', durable: 6, lag: 0, silent_ms: 30 },
      { id: 'n3', state: 'probe', durable: 2, silent_ms: 900 },
    ],
  });
  router.feed.semisync.staleMs = Number.POSITIVE_INFINITY;
  t.matchStrict(find((await ask('GET', '/status')).json), { staleness_ms: null }, 'not known');
  const members = (await ask('GET', '/admin/members')).json;
  t.hasStrict(find(members), { keyspace: 'feed', leader: 'n1', voters: ['n1', 'n2', 'n3'] });
  const [, n2] = members['members'] as { keyspaces: unknown[] }[];
  t.hasStrict(
    n2?.keyspaces.find((each) => (each as { keyspace: string }).keyspace === 'feed'),
    { role: 'voter', match_index: 6, lag: 0, active: true },
  );
});
