import t from 'tap';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import type { ErrorCode } from '../../../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { KeyspaceOutcome, MemberRequest, MemberStep } from '../../../../../src/replica/member-control.js';
import { createHttpApp, type HttpApp } from '../../../../fixtures/http-app.js';
import { voters } from '../../../../fixtures/membership.js';
import { EMPTY, exactly } from '../../../../fixtures/patterns.js';

const app: HttpApp = await createHttpApp();
const { ask, router } = app;
const keyspaces = [router.defaultKeyspace, router.other];
t.teardown(() => app.close());

/** The reconciler's side: it records each request, and answers with `outcomes`. */
const members = {
  changes: [],
  isCurrent: true,
  asked: [] as { readonly request: MemberRequest; readonly timeoutMs: number | null }[],
  outcomes: [] as readonly KeyspaceOutcome[],
  change(request: MemberRequest, timeoutMs: number | null): Promise<readonly KeyspaceOutcome[]> {
    this.asked.push({ request, timeoutMs });
    return Promise.resolve(this.outcomes);
  },
};

function done(keyspace: string, ...steps: MemberStep[]): KeyspaceOutcome {
  return { keyspace, ok: true, done: steps };
}

function failed(keyspace: string, code: ErrorCode): KeyspaceOutcome {
  return { keyspace, ok: false, done: [], error: new KvorumError(code, `${keyspace} says no`) };
}

function setSystem(system: object | undefined): void {
  Object.assign(router, { system });
}

t.beforeEach(() => {
  for (const keyspace of keyspaces) {
    keyspace.membership = voters('n1', 'n2', 'n3');
    keyspace.leaderId = router.self;
  }
  members.asked = [];
  members.outcomes = [done('default'), done('other')];
  setSystem({ members, group: router.defaultKeyspace, placement: { progress: { keyspaces: [] } } });
});

const N4 = { id: 'n4', peer: '127.0.0.1:7104', http: '127.0.0.1:8104', redis: '127.0.0.1:6104', region: 'us' };

t.test('members are listed by replica and by keyspace', async (t) => {
  setSystem(undefined);
  keyspaces[1]!.leaderId = 'n2' as ReplicaId;
  router.other.membership = { ...voters('n1', 'n2'), learners: ['n5' as ReplicaId], removed: ['n3' as ReplicaId] };
  const { json, status } = await ask('GET', '/admin/members');
  t.equal(status, 200);
  t.hasStrict(json, {
    id: 'n1',
    cluster: 'test',
    members: [
      { id: 'n1', role: 'leader', peer: '127.0.0.1:7101', connected: true, folder_known: false },
      { id: 'n2', role: 'leader', keyspaces: [{ keyspace: 'default', role: 'voter', lag: null }, { role: 'leader' }] },
      { id: 'n3', role: 'voter', keyspaces: [{ role: 'voter' }, { keyspace: 'other', role: 'removed' }] },
      { id: 'n5', role: 'learner', peer: null, keyspaces: [{ keyspace: 'other', role: 'learner' }] },
    ],
    keyspaces: [
      { keyspace: 'default', leader: 'n1', voters: ['n1', 'n2', 'n3'], joint: false, committed: true },
      { keyspace: 'other', leader: 'n2', leader_http: 'http://127.0.0.1:8102', learners: ['n5'], removed: ['n3'] },
    ],
  });
});

t.test('a replica is added to every keyspace as a learner', async (t) => {
  members.outcomes = [done('default', 'added'), done('other', 'added')];
  const { json, status } = await ask('POST', '/admin/members', { body: N4 });
  t.equal(status, 201);
  t.hasStrict(json, { id: 'n4', results: members.outcomes, members: [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }] });
  const request = { op: 'add', id: 'n4', member: { ...N4, folder: null }, promote: false, replaces: undefined };
  t.strictSame(members.asked, [{ request, timeoutMs: 8000 }]);
  members.outcomes = [done('default'), done('other')];
  t.equal((await ask('POST', '/admin/members', { body: N4 })).status, 200, 'the request may be repeated');
});

t.test('an addition that waits for the promotion gets more time, and a detached one none', async (t) => {
  await ask('POST', '/admin/members', { body: { ...N4, promote: true } });
  t.equal((await ask('POST', '/admin/members', { body: { ...N4, detach: true } })).status, 202);
  t.hasStrict(members.asked, [{ request: { promote: true }, timeoutMs: 60_000 }, { timeoutMs: null }]);
});

t.test('fields that the topology has of a replica may be left out', async (t) => {
  await ask('POST', '/admin/members', { body: { id: 'n3' } });
  t.hasStrict(members.asked, [{ request: { member: { id: 'n3', peer: '127.0.0.1:7103', region: 'eu' } } }]);
  t.matchStrict((await ask('POST', '/admin/members', { body: { id: 'n9' } })).json, {
    status: 400,
    code: exactly('bad_request'),
    detail: /"peer" is missing/,
  });
});

t.test('promotion and removal', async (t) => {
  t.equal((await ask('POST', '/admin/members/n4/promote')).status, 200);
  t.equal((await ask('POST', '/admin/members/n4/promote', { body: { wait: true } })).status, 200);
  t.equal((await ask('DELETE', '/admin/members/n4?timeout_ms=700')).status, 200);
  t.equal((await ask('DELETE', '/admin/members/n4')).status, 200);
  t.strictSame(members.asked, [
    { request: { op: 'promote', id: 'n4', wait: false }, timeoutMs: 8000 },
    { request: { op: 'promote', id: 'n4', wait: true }, timeoutMs: 60_000 },
    { request: { op: 'remove', id: 'n4', hasDefaultTimeout: false }, timeoutMs: 700 },
    { request: { op: 'remove', id: 'n4', hasDefaultTimeout: true }, timeoutMs: 16_000 },
  ]);
});

t.test('a change of one keyspace is refused, wherever it is named, and never widened to all', async (t) => {
  const refused = { status: 400, code: exactly('bad_request'), detail: /applies to all keyspaces/ };
  for (const [method, path, body] of [
    ['POST', '/admin/members', N4],
    ['POST', '/admin/members/n4/promote', {}],
    ['DELETE', '/admin/members/n3', {}],
  ] as const) {
    for (const keyspace of ['other', 'default']) {
      t.matchStrict((await ask(method, `${path}?keyspace=${keyspace}`, { body })).json, refused);
      t.matchStrict((await ask(method, path, { body: { ...body, keyspace } })).json, refused);
    }
  }
  t.strictSame(members.asked, []);
});

t.test('a cluster without a system group has the members of its topology', async (t) => {
  setSystem(undefined);
  t.hasStrict((await ask('DELETE', '/admin/members/n3')).json, { code: 'unsupported_operation' });
});

t.test('a refusal in one keyspace shows what was done in the others', async (t) => {
  members.outcomes = [failed('default', 'change_pending'), done('other', 'added')];
  const { headers, json, status } = await ask('POST', '/admin/members', { body: N4 });
  t.equal(status, 503);
  t.equal(headers['retry-after'], '1');
  t.hasStrict(json, {
    code: 'change_pending',
    retry: 'after',
    detail: 'Keyspace default: default says no',
    leader: 'n1',
    results: [
      { keyspace: 'default', ok: false, code: 'change_pending', retry: 'after', done: EMPTY },
      { keyspace: 'other', ok: true, done: ['added'] },
    ],
  });
});

t.test('an unknown outcome is reported before any refusal', async (t) => {
  members.outcomes = [failed('default', 'would_lose_quorum'), failed('other', 'outcome_unknown')];
  const { json } = await ask('DELETE', '/admin/members/n2');
  t.hasStrict(json, {
    status: 504,
    code: 'outcome_unknown',
    keyspace: 'other',
    results: [{ code: 'would_lose_quorum' }, {}],
  });
});

t.test('every refusal has its status', async (t) => {
  const statuses = {
    change_pending: 503,
    unknown_member: 404,
    already_member: 409,
    id_removed: 409,
    not_caught_up: 409,
    would_lose_quorum: 409,
    last_voter: 409,
    no_leader: 503,
    not_member: 503,
    outcome_unknown: 504,
  } as const;
  for (const [code, status] of Object.entries(statuses)) {
    members.outcomes = [failed('default', code as keyof typeof statuses)];
    t.hasStrict((await ask('POST', '/admin/members/n4/promote')).json, { code, status }, code);
  }
});

t.test('what makes no sense is refused before anything is changed', async (t) => {
  const refused = async (body: unknown, detail: RegExp, code = 'bad_request'): Promise<void> => {
    t.matchStrict(
      (await ask('POST', '/admin/members', { body })).json,
      { code: exactly(code), detail },
      JSON.stringify(body),
    );
  };
  await refused({}, /"id" is missing/);
  await refused({ ...N4, id: 'a/b' }, /"a\/b" is no id/);
  await refused({ ...N4, id: 7 }, /"id" must be a string/);
  await refused({ ...N4, peer: '7104' }, /a host is missing; write 127\.0\.0\.1:7104/);
  await refused({ ...N4, peer: '0.0.0.0:7104' }, /a wildcard is not an address to connect to/);
  await refused({ ...N4, peer: 'localhost:0' }, /must be known beforehand/);
  await refused({ ...N4, peer: '127.0.0.1:7102' }, /is the peer address of n2/, 'already_member');
  await refused({ ...N4, promote: 'yes' }, /"promote" must be true or false/);
  await refused({ ...N4, timeout_ms: 0 }, /timeout_ms must be an integer from 1/);
  t.hasStrict((await ask('POST', '/admin/members', { body: 'id=n4' })).json, { code: 'unsupported_media_type' });
  t.hasStrict((await ask('DELETE', '/admin/members/%ff')).json, { code: 'bad_request' });
  t.hasStrict((await ask('PUT', '/admin/members/n4')).json, { status: 405, allow: ['DELETE'] });
  t.strictSame(members.asked, []);
});

t.test('status shows what the replica is, and the membership', async (t) => {
  setSystem(undefined);
  router.other.membership = { ...voters('n2', 'n3'), learners: ['n1' as ReplicaId] };
  t.hasStrict((await ask('GET', '/status')).json, {
    keyspaces: [
      { member: 'leader', membership: { voters: ['n1', 'n2', 'n3'], learners: EMPTY, joint: false } },
      { member: 'learner', membership: { voters: ['n2', 'n3'], learners: ['n1'] } },
    ],
  });
});
