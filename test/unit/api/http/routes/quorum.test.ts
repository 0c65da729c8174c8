import t from 'tap';
import { atLeader, inEachGroup } from '../../../../../src/api/http/admin/each-partition.js';
import type { LogIndex, ReplicaId, Revision } from '../../../../../src/base/brand.js';
import type { ErrorCode } from '../../../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { LoggedCommand } from '../../../../../src/kv/batch-reader.js';
import { EPOCH_1, EPOCH_2 } from '../../../../fixtures/fake-semisync.js';
import { createHttpApp, type HttpApp } from '../../../../fixtures/http-app.js';
import { createFeedPair } from '../../../../fixtures/http-pair.js';
import { exactly } from '../../../../fixtures/patterns.js';

t.test('rule Q3: the write quorum is changed at the leader', async (t) => {
  const { follower, leader, url } = await createFeedPair(t);
  const set = (app: HttpApp, body: unknown): ReturnType<HttpApp['ask']> => app.ask('POST', '/admin/quorum', { body });
  t.hasStrict(await set(leader, { write_quorum: 2 }), {
    status: 200,
    json: { keyspace: 'feed', old: 1, new: 2, write_quorum: 2, effective_offset: 7, failover_tolerance: 2 },
  });
  t.hasStrict((await leader.ask('GET', '/admin/quorum')).json, {
    keyspace: 'feed',
    write_quorum: 2,
    follower_count: 2,
    available: 1,
    promises: 2,
    failover_tolerance: 1,
    leader: 'n1',
  });
  const forbidden = await set(follower, { write_quorum: 2 });
  const { code, ...rest } = { code: 'not_leader', status: 403, error: 'not_leader', leader: 'n1', leader_http: url };
  t.matchStrict(forbidden, {
    status: 403,
    json: { code: exactly(code), ...rest, detail: /The leader is n1: ask it at http/ },
  });
  t.hasStrict((await follower.ask('GET', '/admin/quorum')).json, { write_quorum: 1, available: null, leader: 'n1' });
  for (const wrong of [-1, 3, 1.5, '2', null, true, undefined]) {
    const answer = await set(leader, { write_quorum: wrong });
    t.matchStrict(
      answer,
      { status: 400, json: { code: exactly('bad_request'), detail: /1 to 2$/ } },
      JSON.stringify(wrong),
    );
  }
  t.hasStrict((await set(leader, { write_quorum: 1, keyspace: 'default' })).json, { code: 'unsupported_operation' });
  t.hasStrict((await set(leader, { write_quorum: 1, keyspace: 'x' })).json, { code: 'unknown_keyspace' });
  const { semisync } = leader.router.feed;
  for (const refused of ['not_enough_replicas', 'outcome_unknown', 'bad_request'] as const satisfies ErrorCode[]) {
    semisync.failWith = refused;
    t.hasStrict((await set(leader, { write_quorum: 1 })).json, { code: refused });
  }
  semisync.failWith = 'not_enough_replicas';
  t.matchStrict((await set(leader, { write_quorum: 2 })).json, { detail: /^The write quorum is 2 already at n1\. / });
  t.notMatch((await set(leader, { write_quorum: 1 })).json['detail'], /already/);
  semisync.failWith = 'not_leader';
  leader.router.feed.leaderId = null;
  t.hasStrict(await set(leader, { write_quorum: 1 }), { status: 503, json: { code: 'no_leader' } });
});

t.test('a refusal does not hide an attempt that may have taken effect', async (t) => {
  const { follower } = await createFeedPair(t);
  const { router } = follower;
  const request = { path: '/admin/quorum', body: { write_quorum: 2 }, timeoutMs: 1000 };
  for (const [sent, code] of [
    [true, 'outcome_unknown'],
    [false, 'no_leader'],
  ] as const) {
    router.peerApi.ask = (to, _request, _timeoutMs, done) => done({ failed: 'link down', sent: sent && to === 'n1' });
    await t.rejects(
      atLeader(router, router.feed, request, () => Promise.resolve({})),
      { code: exactly(code) },
    );
  }
  const codes: ErrorCode[] = ['not_enough_replicas', 'outcome_unknown'];
  const refuse = (): Promise<never> => Promise.reject(new KvorumError(codes.shift() ?? 'busy'));
  await t.rejects(inEachGroup([router.feed, router.feed], refuse), { code: exactly('outcome_unknown') });
});

t.test('a replica that came later knows nothing of it', async (t) => {
  const app = await createHttpApp({ feed: true, self: 'n4' });
  t.teardown(() => app.close());
  app.router.feed.semisync.followers = 0;
  app.router.feed.leaderId = null;
  const { json } = await app.ask('GET', '/status');
  const feed = (json['keyspaces'] as Record<string, unknown>[]).find(({ keyspace }) => keyspace === 'feed');
  t.matchStrict(feed, { member: null, write_quorum: null, promises: null, failover_tolerance: null });
  t.hasStrict((await app.ask('GET', '/admin/quorum')).json, { code: 'not_member' });
  const change = await app.ask('POST', '/admin/quorum', { body: { write_quorum: 1 } });
  t.hasStrict(change, { status: 503, json: { code: 'no_leader' } }, 'nothing is wrong with the number');
});

t.test('without such a keyspace there is nothing to administer', async (t) => {
  const app = await createHttpApp();
  t.teardown(() => app.close());
  const { ask } = app;
  for (const path of ['/admin/quorum', '/admin/replica-status', '/dump', '/admin/failovers']) {
    const { json } = await ask('GET', path);
    t.matchStrict(
      json,
      { status: 400, code: exactly('unsupported_operation'), detail: /^No keyspace of this cluster has a write/ },
      path,
    );
  }
});

t.test('rule Q4: promotion is asked of who is to lead', async (t) => {
  const { follower, leader } = await createFeedPair(t);
  t.hasStrict(await follower.ask('POST', '/admin/promote'), {
    status: 200,
    json: { keyspace: 'feed', leader: 'n2', epoch: EPOCH_2, promised: ['n2'], required: 2, loss_possible: false },
  });
  t.matchStrict((await follower.ask('POST', '/admin/promote', { body: { force: true } })).json, {
    loss_possible: true,
  });
  t.hasStrict((await follower.ask('POST', '/admin/promote', { body: { force: 1 } })).json, { code: 'bad_request' });
  const { asked } = follower.router.feed.semisync;
  for (const writeQuorum of [-1, 3, 1.5, '1', null]) {
    const body = { force: true, write_quorum: writeQuorum };
    const answer = await follower.ask('POST', '/admin/promote', { body });
    t.matchStrict(
      answer,
      { status: 400, json: { code: exactly('bad_request'), detail: /write_quorum/ } },
      String(writeQuorum),
    );
  }
  const gently = await follower.ask('POST', '/admin/promote', { body: { write_quorum: 1 } });
  t.matchStrict(gently, { status: 400, json: { code: exactly('bad_request'), detail: /takes "force": true/ } });
  t.strictSame(asked.at(-1), { force: true }, 'nothing of that has reached the keyspace');
  const chosen = await follower.ask('POST', '/admin/promote', { body: { force: true, write_quorum: 2 } });
  t.hasStrict(chosen, { status: 200, json: { leader: 'n2', write_quorum: 2 } });
  t.strictSame(asked.at(-1), { force: true, writeQuorum: 2 });
  follower.router.failedReadiness.add('draining');
  t.hasStrict(await follower.ask('POST', '/admin/promote'), { status: 503, json: { code: 'draining' } });
  follower.router.failedReadiness.clear();
  follower.router.feed.semisync.failWith = 'not_enough_promises';
  t.hasStrict(await follower.ask('POST', '/admin/promote'), { status: 503, json: { code: 'not_enough_promises' } });
  const transfer = (app: HttpApp, target?: string): ReturnType<HttpApp['ask']> =>
    app.ask('POST', '/admin/transfer-leader', { body: { keyspace: 'feed', ...(target && { target }) } });
  t.hasStrict(
    await transfer(leader, 'n2'),
    { status: 503, json: { code: 'not_enough_promises' } },
    'the answer of the target',
  );
  follower.router.feed.semisync.failWith = null;
  t.hasStrict((await transfer(leader, 'n2')).json, { leader: 'n2', keyspace: 'feed' });
  t.hasStrict((await transfer(leader)).json, { leader: 'n2' }, 'the follower that has most');
  t.hasStrict((await transfer(follower, 'n2')).json, { leader: 'n2' }, 'itself');
  t.matchStrict((await transfer(leader, 'n3')).json, {
    code: exactly('cannot_connect'),
    detail: /cannot be asked over HTTP/,
  });
  t.hasStrict((await transfer(leader, 'n9')).json, { code: 'unknown_replica' });
  leader.router.feed.followers = [];
  t.hasStrict((await transfer(leader)).json, { code: 'transfer_failed' });
  leader.router.feed.leaderId = 'n2' as ReplicaId;
  t.hasStrict((await transfer(leader)).json, { code: 'not_leader', leader: 'n2' });
});

t.test('rule Q5: failovers and lost writes are listed', async (t) => {
  const app = await createHttpApp({ feed: true });
  t.teardown(() => app.close());
  const { ask, router } = app;
  const discarded = {
    file: 'epoch-64-3-4.log',
    fromIndex: 3 as LogIndex,
    toIndex: 4 as LogIndex,
    entries: 2,
    writes: 3,
    acknowledged: 1,
    maybeAcknowledged: 2,
    certain: true,
    beforeLog: true,
  };
  const first = { epoch: EPOCH_1, leader: 'n1' as ReplicaId, before: null, startIndex: 1 as LogIndex, forced: false };
  const second = { epoch: EPOCH_2, leader: 'n2' as ReplicaId, before: first.leader, startIndex: 3 as LogIndex };
  const { semisync } = router.feed;
  semisync.known = [
    { ...second, forced: true, discarded },
    { ...first, discarded: null },
  ];
  t.hasStrict((await ask('GET', '/admin/failovers')).json, {
    id: 'n1',
    keyspace: 'feed',
    acknowledged_lost: 1,
    maybe_acknowledged_lost: 2,
    failovers: [
      {
        epoch: EPOCH_2,
        leader: 'n2',
        before: 'n1',
        start_offset: 3,
        forced: true,
        discarded: {
          file: 'epoch-64-3-4.log',
          from_offset: 3,
          to_offset: 4,
          writes: 3,
          acknowledged: 1,
          maybe_acknowledged: 2,
          certain: true,
          before_log: true,
        },
      },
      { epoch: EPOCH_1, before: null, discarded: null },
    ],
  });
  const bytes = Buffer.from([0xff]);
  const operations = [
    { op: 'put', key: 'a', value: Buffer.from('1') },
    { op: 'delete', key: '\xff' },
    { op: 'increment', key: 'n', delta: -3n },
    { op: 'append', key: 'b', value: bytes, maxBytes: 10 },
  ] as const;
  const command = { operations, session: { clientId: 'c', seq: 9 } };
  semisync.lost = { ...discarded, commands: [{ index: 3 as LogIndex, epoch: EPOCH_1, command }] };
  t.hasStrict((await ask('GET', '/admin/failovers?file=epoch-64-3-4.log')).json, {
    acknowledged: 1,
    maybe_acknowledged: 2,
    commands: [
      {
        offset: 3,
        epoch: EPOCH_1,
        client_id: 'c',
        seq: 9,
        operations: [
          { op: 'put', key: 'a', value: '1' },
          { op: 'delete', key: null, key_base64: '/w==' },
          { op: 'increment', key: 'n', by: '-3' },
          { op: 'append', key: 'b', value: null, value_base64: '/w==' },
        ],
      },
    ],
  });
  const [key, value, revision] = ['k', Buffer.from('v'), 7 as Revision];
  const item = { source: value, start: 0, end: 1, createRevision: revision, modRevision: revision, version: 1 };
  const whole: readonly LoggedCommand[] = [
    {
      operations: [
        { op: 'put', key, value, ttlMs: 5, condition: { kind: 'absent' }, isLock: true, lease: 'queued' },
        { op: 'put', key, value, expiresAtMs: 9, condition: { kind: 'value', value: bytes } },
        { op: 'put', key, value, keepsExpiry: true, condition: { kind: 'present' } },
        { op: 'delete', key, condition: { kind: 'revision', revision } },
        { op: 'renew', key, revision, ttlMs: 5 },
      ],
    },
    {
      guards: [{ key, condition: { kind: 'revision', revision } }],
      operations: [],
      otherwise: [{ op: 'put', key, value, ttlMs: 5 }],
    },
    {
      operations: [],
      changes: [
        { key, item: { ...item, expiresAtMs: 9 } },
        { key, item: null },
      ],
    },
  ];
  const at = { index: 3 as LogIndex, epoch: EPOCH_1, timeMs: 4 };
  semisync.lost = { ...discarded, truncated: true, commands: whole.map((each) => ({ ...at, command: each })) };
  const listed = (await ask('GET', '/admin/failovers?file=epoch-64-3-4.log')).json as Record<string, unknown>;
  const [place, put] = [
    { offset: 3, epoch: EPOCH_1, time_ms: 4 },
    { op: 'put', key, value: 'v' },
  ];
  t.equal(listed['truncated'], true);
  t.strictSame(listed['commands'], [
    {
      ...place,
      operations: [
        { ...put, ttl_ms: 5, lease: 'lock', queued: true, if: { exists: false } },
        { ...put, expires_at_ms: 9, if: { value: null, value_base64: '/w==' } },
        { ...put, keeps_expiry: true, if: { exists: true } },
        { op: 'delete', key, if: { revision } },
        { op: 'renew', key, revision, ttl_ms: 5 },
      ],
    },
    { ...place, guards: [{ key, revision }], operations: [], otherwise: [{ ...put, ttl_ms: 5 }] },
    {
      ...place,
      operations: [],
      changes: [
        { key, type: 'string', value: 'v', expires_at_ms: 9 },
        { key, type: 'none' },
      ],
    },
  ]);
  const missing = await ask('GET', '/admin/failovers?file=..%2F..%2Fx');
  t.hasStrict(missing, { status: 404, json: { code: 'lost_writes_not_found' } });
});
