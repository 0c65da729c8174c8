import t, { type Test } from 'tap';
import type { ErrorCode } from '../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../src/base/errors/error.js';
import { performance } from '../../../src/base/timers.js';
import { connect, type ConnectOptions, type KvorumClient } from '../../../src/client/client.js';
import { HttpCaller } from '../../../src/client/http.js';
import { RetryPolicy } from '../../../src/client/retry-policy.js';
import {
  answer,
  breakOff,
  fakeReplica,
  FOUND,
  refuse,
  WRITTEN,
  type Answering,
  type FakeReplica,
  type SeenRequest,
} from '../../fixtures/fake-replica.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

/** So many replicas, and a client of all of them. */
async function cluster(
  t: Test,
  answers: readonly Answering[],
  options: ConnectOptions = {},
): Promise<{ client: KvorumClient; replicas: FakeReplica[] }> {
  const replicas = await Promise.all(answers.map((one, at) => fakeReplica(t, one, `n${at + 1}`)));
  const client = connect({ nodes: replicas.map(({ url }) => url), ...options });
  t.teardown(() => client.close());
  return { client, replicas };
}

/** The name under which the server applies a write at most once. */
function nameOf({ headers }: SeenRequest): string {
  return [headers['x-kvorum-client-id'], headers['x-kvorum-seq']].join(':');
}

t.test('a replica that is gone: the next one answers', async (t) => {
  const { client, replicas } = await cluster(t, [WRITTEN, WRITTEN, WRITTEN]);
  await client.put('k', 'v');
  await replicas[0]?.kill();
  t.equal((await client.put('k', 'v')).revision, 7);
  t.strictSame(
    replicas.map(({ seen }) => seen.length),
    [1, 1, 0],
  );
});

t.test('a write that broke off is decided by the same name at another replica', async (t) => {
  const { client, replicas } = await cluster(t, [breakOff, WRITTEN]);
  t.equal((await client.put('k', 'v')).revision, 7);
  await client.put('k', 'w');
  const [first, second] = replicas.map(({ seen }) => seen.map(nameOf));
  t.matchStrict(first?.[0], /^[\w-]{16}:1$/);
  t.equal(second?.[0], first?.[0], 'it is applied once, by whichever replica');
  t.equal(second?.[1], first?.[0]?.replace(/:1$/, ':2'), 'the next write has the next number');
});

t.test('writes at the same time have names of their own, and give them back', async (t) => {
  const { client, replicas } = await cluster(t, [WRITTEN]);
  await Promise.all(Array.from({ length: 5 }, () => client.put('k', 'v')));
  await client.put('k', 'v');
  const names = replicas[0]?.seen.map(nameOf) ?? [];
  t.equal(new Set(names).size, 6);
  t.equal(new Set(names.map((name) => name.split(':')[0])).size, 5);
});

t.test('an election is waited for', async (t) => {
  const { client, replicas } = await cluster(t, [refuse(503, 'no_leader'), refuse(503, 'no_leader')]);
  const written = client.put('k', 'v');
  const [first] = replicas;
  await until('three requests', () => (first?.seen.length ?? 0) >= 3);
  for (const replica of replicas) replica.answering = WRITTEN;
  t.equal((await written).revision, 7);
});

t.test('when the time is over, the error is the truth', async (t) => {
  const { now } = performance;
  let skippedMs = 0;
  performance.now = () => now() + skippedMs;
  t.teardown(() => (performance.now = now));
  /** A minute passes while the client pauses after this answer. Its timers do not notice. */
  const noLeader: Answering = (...request) => {
    refuse(503, 'no_leader')(...request);
    setTimeout(() => (skippedMs += 60_000), 3);
  };
  const { client, replicas } = await cluster(t, [noLeader, noLeader]);
  await t.rejects(client.put('k', 'v'), { code: exactly('no_leader') }, 'nothing has happened');
  const [first] = replicas;
  if (first !== undefined) first.answering = breakOff;
  await t.rejects(client.put('k', 'v'), { code: exactly('outcome_unknown') }, 'the first may have done it');
  await t.rejects(client.get('k'), { code: exactly('no_leader') });
});

t.test('no replica answers: that is reported at once, unless one has answered before', async (t) => {
  const { client, replicas } = await cluster(t, [FOUND, FOUND], { timeoutMs: 86_400_000 }); // Longer than any test.
  await Promise.all(replicas.map((replica) => replica.kill()));
  await t.rejects(client.get('k'), { code: exactly('cannot_connect') });
});

t.test('a process that was busy for long takes the connection that was made meanwhile', async (t) => {
  const { url } = await fakeReplica(t, WRITTEN);
  const caller = new HttpCaller(url, 60_000);
  t.teardown(() => caller.close());
  const answer = caller.send({ method: 'GET', path: '/kv/k', headers: {}, body: null, connectMs: 50 });
  await new Promise((resolve) => process.nextTick(resolve)); // The connection is begun.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  t.matchStrict(await answer, { status: 200 });
});

t.test('a cluster that restarts is waited for', async (t) => {
  const { client, replicas } = await cluster(t, [FOUND]);
  await client.get('k');
  await replicas[0]?.kill();
  const found = client.get('k');
  const port = Number(new URL(replicas[0]?.url ?? '').port);
  await fakeReplica(t, FOUND, 'n1', port);
  t.equal((await found)?.value, 'v');
});

t.test('a write that broke off is repeated until the only known replica is back', async (t) => {
  const policy = new RetryPolicy({ failover: true, isRead: false, repeats: 'always' }, 1000);
  const circumstances = { hasOthers: false, hadContact: false, isClosed: false };
  const failed = (code: ErrorCode, wasSent: boolean): number =>
    policy.pauseAfter({ error: new KvorumError(code), noAnswer: true, timedOut: false, wasSent }, circumstances, 0);
  t.ok(failed('outcome_unknown', true) > 0);
  t.ok(failed('cannot_connect', false) > 0, 'its process ended, and starts again');
});

t.test('what must change is refused once', async (t) => {
  const { client, replicas } = await cluster(t, [refuse(412, 'precondition_failed'), WRITTEN]);
  await t.rejects(client.put('k', 'v', { ifRevision: 3 }), { code: exactly('precondition_failed') });
  t.strictSame(
    replicas.map(({ seen }) => seen.length),
    [1, 0],
  );
});

t.test('the answer to a repeated write is that of the first', async (t) => {
  const { client } = await cluster(t, [breakOff, refuse(412, 'precondition_failed')]);
  await t.rejects(client.put('k', 'v', { ifAbsent: true }), { code: exactly('precondition_failed') });
});

t.test('a name that the server has forgotten', async (t) => {
  const evictFirst: Answering = (seen, response, socket) =>
    (seen.headers['x-kvorum-seq'] === '1' && replica?.seen.length === 1 ? refuse(409, 'session_evicted') : WRITTEN)(
      seen,
      response,
      socket,
    );
  const { client, replicas } = await cluster(t, [evictFirst]);
  const [replica] = replicas;
  t.equal((await client.put('k', 'v')).revision, 7, 'a new name: nothing had happened');
  const names = replica?.seen.map(nameOf) ?? [];
  t.not(names[0], names[1]);
  const { client: unlucky } = await cluster(t, [breakOff, refuse(409, 'session_evicted')]);
  await t.rejects(unlucky.put('k', 'v'), { code: exactly('outcome_unknown') }, 'no replica knows any more');
});

t.test('keyspaces without an order: no names; only what broke off is written again', async (t) => {
  const ordered: Answering = (seen, response, socket) =>
    (seen.headers['x-kvorum-seq'] === undefined
      ? WRITTEN
      : refuse(409, 'unsupported_by_engine', { ordered_keyspaces: [] }))(seen, response, socket);
  const { client: unlucky } = await cluster(t, [breakOff, ordered]);
  t.equal((await unlucky.put('k', 'v')).revision, 7, 'also where the first request was not answered');
  const { client, replicas } = await cluster(t, [ordered, WRITTEN]);
  await client.put('k', 'v');
  await client.put('k', 'v');
  t.strictSame(
    replicas[0]?.seen.map(({ headers }) => headers['x-kvorum-seq']),
    ['1', undefined, undefined],
  );
  if (replicas[0] !== undefined) replicas[0].answering = breakOff;
  t.equal((await client.put('k', 'v')).revision, 7);
  t.equal(replicas[1]?.seen.length, 1);
  if (replicas[1] !== undefined) replicas[1].answering = refuse(504, 'outcome_unknown');
  await t.rejects(client.put('k', 'v'), { code: exactly('outcome_unknown') }, 'it was written, and will spread');
  t.equal(replicas[1]?.seen.length, 2);
});

t.test('an increment that broke off is sent again only under its name', async (t) => {
  const sum = answer(200, { value: '1' });
  const ordered = await cluster(t, [breakOff, sum]);
  t.equal(await ordered.client.incr('k'), 1);
  const refusal = refuse(409, 'unsupported_by_engine', { ordered_keyspaces: [] });
  const merging: Answering = (seen, ...rest) => (seen.headers['x-kvorum-seq'] ? refusal : breakOff)(seen, ...rest);
  const { client, replicas } = await cluster(t, [merging, merging], { timeoutMs: 2000 });
  for (const sent of [1, 2]) {
    await t.rejects(client.incr('k'), { code: exactly('outcome_unknown') });
    t.equal(replicas.flatMap(({ seen }) => seen).filter(({ headers }) => !headers['x-kvorum-seq']).length, sent);
  }
});

t.test('retryWrites: false', async (t) => {
  const { client, replicas } = await cluster(t, [breakOff, WRITTEN], { retryWrites: false });
  await t.rejects(client.put('k', 'v'), { code: exactly('outcome_unknown') });
  t.notOk(replicas[0]?.seen[0]?.headers['x-kvorum-client-id']);
  t.equal(
    (await client.put('k', 'v', { session: { clientId: 'c', seq: 1 } })).revision,
    7,
    'a name of the caller’s own',
  );
});

t.test('one replica alone settles what became of a write, and nothing else', async (t) => {
  let count = 0;
  const first: Answering = (...all) => (++count === 1 ? breakOff : WRITTEN)(...all);
  const replica = await fakeReplica(t, first);
  using client = connect({ node: replica.url });
  t.equal((await client.put('k', 'v')).revision, 7);
  t.equal(new Set(replica.seen.map(nameOf)).size, 1);
  replica.answering = refuse(503, 'no_leader');
  await t.rejects(client.put('k', 'v'), { code: exactly('no_leader') });
  t.equal(replica.seen.length, 3, 'waiting is left to the caller');
});

t.test('the client learns who else there is and who leads', async (t) => {
  const leader = await fakeReplica(t, WRITTEN, 'n2');
  const given = await fakeReplica(t, WRITTEN, 'n1');
  const replicas = [given, leader].map(({ url }, at) => ({ id: `n${at + 1}`, http: url.slice('http://'.length) }));
  for (const replica of [leader, given]) {
    replica.status = { replicas, keyspaces: [{ keyspace: 'default', engine: 'raft', leader: 'n2' }] };
  }
  using client = connect({ nodes: [given.url] });
  while (leader.seen.length === 0) await client.put('k', 'v');
  const before = given.seen.length;
  await client.put('k', 'v');
  t.equal(given.seen.length, before, 'writes go to the leader');
  await client.get('k', { consistency: 'stale' });
  t.equal(given.seen.length, before + 1, 'what any replica can serve stays with the preferred one');
  await given.kill();
  await client.get('k', { consistency: 'stale' });
  t.pass('only the one that was learned is left');
});

for (const [name, what] of [
  ['draining', 'is leaving'],
  ['keyspace default', 'cannot serve all partitions'],
]) {
  t.test(`a replica that ${what} is avoided before it refuses`, async (t) => {
    const { client, replicas } = await cluster(t, [WRITTEN, WRITTEN]);
    for (const first of replicas.slice(0, 1))
      first.status = {
        not_ready: [{ name, detail: what }],
        keyspaces: [{ keyspace: 'default', engine: 'raft', leader: null }],
      };
    await until('a write at the second replica', () => client.put('k', 'v').then(() => replicas[1]?.seen.length === 1));
    await client.put('k', 'v');
    t.equal(replicas[1]?.seen.length, 2);
  });
}

t.test('a slow call makes the client look for a slow disk, and avoid it', async (t) => {
  const slowly: Answering = (...args) => void setTimeout(() => WRITTEN(...args), 200);
  const { client, replicas } = await cluster(t, [slowly, WRITTEN]);
  await client.put('k', 'v');
  for (const first of replicas.slice(0, 1)) first.status = { not_ready: [{ name: 'disk', detail: 'slow' }] };
  await until('a write at the second replica', () => client.put('k', 'v').then(() => replicas[1]?.seen.length === 1));
  t.ok(Number(replicas[0]?.seen.length) < 25, 'the regular poll would come after fifty calls');
});

t.test('an address that leads to another cluster is not used', async (t) => {
  const foreign = await fakeReplica(t, WRITTEN, 'n2');
  const given = await fakeReplica(t, WRITTEN, 'n1');
  const named = { id: 'n2', http: foreign.url.slice('http://'.length) };
  given.status = { replicas: [named], keyspaces: [{ keyspace: 'default', engine: 'raft', leader: 'n2' }] };
  const asked: true[] = [];
  Object.defineProperty(foreign, 'status', { get: () => (asked.push(true), { cluster: 'another' }) });
  using client = connect({ nodes: [given.url] });
  while (asked.length < 2) await client.put('k', 'v');
  t.equal(foreign.seen.length, 0);
});

t.test('changes by an operator are sent once, to a replica that answers', async (t) => {
  const changed = answer(200, { keyspace: 'default', leader: 'n2' });
  const { client, replicas } = await cluster(t, [changed, refuse(503, 'transfer_failed'), changed]);
  await replicas[0]?.kill();
  await t.rejects(client.transferLeader('n2'), { code: exactly('transfer_failed') });
  await t.rejects(client.promote(), { code: exactly('cannot_connect') }, 'meant for the first one');
  t.strictSame(
    replicas.map(({ seen }) => seen.length),
    [0, 1, 0],
  );
});

t.test('a replica that hangs is left for another one', async (t) => {
  const { client, replicas } = await cluster(t, [() => undefined, answer(200, { result: 'created', revision: 8 })], {
    timeoutMs: 5000,
  });
  t.equal((await client.put('k', 'v')).revision, 8);
  t.equal(nameOf(replicas[0]!.seen[0]!), nameOf(replicas[1]!.seen[0]!));
});
