import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Ajv2020 } from 'ajv/dist/2020.js';
import t, { type Test } from 'tap';
import { buildApplication } from '../../../../src/api/http/build.js';
import { createContext } from '../../../../src/api/http/context.js';
import { assembleView } from '../../../../src/api/http/live/assemble.js';
import { ClusterMonitor } from '../../../../src/api/http/live/monitor.js';
import { takeSample, type MemberSample, type Sample } from '../../../../src/api/http/live/sample.js';
import { ratesBetween, Sampler, type Observation } from '../../../../src/api/http/live/sampler.js';
import { LiveStream, SKIPPED_MAX } from '../../../../src/api/http/live/stream.js';
import { assertDefined } from '../../../../src/base/assert.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { silentLogger } from '../../../../src/base/logger.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import type { ClusterView } from '../../../../src/observe/cluster-view.js';
import { createMetrics } from '../../../../src/observe/metrics.js';
import { FakeRouter } from '../../../fixtures/fake-router.js';
import { createHttpApp } from '../../../fixtures/http-app.js';
import { containing, exactly } from '../../../fixtures/patterns.js';
import { accessWith, tokenOf, USERS } from '../../../fixtures/users.js';

const BROWSER = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };

/** Takes the HTTP addresses from the fake's replicas, since nothing of the test listens there. */
function withoutAddresses(router: FakeRouter): FakeRouter {
  return Object.assign(router, { replicas: router.replicas.map((replica) => ({ ...replica, http: null })) });
}

t.test('only a browser gets the page at /', async (t) => {
  const app = await createHttpApp({ access: accessWith({ users: USERS }) });
  t.teardown(() => app.close());
  const page = await app.ask('GET', '/?from=bookmark', { headers: BROWSER });
  t.matchStrict(page, {
    status: 200,
    text: /<title>Kvorum/,
    headers: { 'content-type': exactly('text/html; charset=utf-8') },
  });
  t.matchStrict(
    page.headers['content-security-policy'],
    /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
  );
  t.notMatch(page.headers['content-security-policy'], /unsafe/);
  const java = 'text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2';
  for (const accept of ['*/*', 'application/json, text/html', 'text/html;q=0', java]) {
    const { headers, json } = await app.ask('GET', '/', { headers: { accept } });
    t.strictSame([json['code'], headers['content-security-policy']], ['route_not_found', undefined], accept);
  }
  t.matchStrict(await app.ask('POST', '/', { headers: BROWSER }), { status: 404 });
  for (const path of ['/ui/', '/ui/index.html', '/ui/%2e%2e/main.js'])
    t.matchStrict(await app.ask('GET', path), { status: 404 });
  const script = await app.ask('GET', '/ui/main.js', { headers: { 'accept-encoding': 'gzip' } });
  t.ok(gunzipSync(script.bytes).equals((await app.ask('GET', '/ui/main.js')).bytes), 'the script is compressed once');
  t.matchStrict((await app.ask('GET', '/ui/licenses.txt')).text, /preact [^]*uplot /);
  const refused = await app.ask('GET', '/admin/live', { headers: { 'x-requested-with': 'kvorum-ui' } });
  t.strictSame(
    [refused.status, refused.headers['www-authenticate']],
    [401, 'Bearer'],
    'no login dialog covers the page',
  );
});

t.test('api.ui turns off the page and its stream, but not the samples for other replicas', async (t) => {
  const { app } = await buildApplication(createContext(new FakeRouter(), silentLogger, undefined, { ui: false }), 1024);
  t.teardown(() => app.close());
  const answers = ['/', '/ui/main.js', '/admin/live', '/admin/sample'].map((url) =>
    app.inject({ url, headers: BROWSER }),
  );
  t.strictSame(
    (await Promise.all(answers)).map(({ statusCode }) => statusCode),
    [404, 404, 404, 200],
  );
});

t.test('the stream is as documented, follows the grants, and ends with its token', async (t) => {
  const { text, token } = tokenOf('reader');
  const known = { users: USERS, tokens: [token], secret: null };
  const access = accessWith(known);
  const app = await createHttpApp({ access });
  withoutAddresses(app.router);
  t.teardown(() => app.close());
  const request = get(`${await app.listen()}/admin/live`, {
    headers: { authorization: `Bearer ${text}` },
    agent: false,
  });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const lines = createInterface(response)[Symbol.asyncIterator]();
  const next = async (name: string): Promise<unknown> => {
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      if (line.value === `event: ${name}`) return JSON.parse(String((await lines.next()).value).slice('data: '.length));
    }
    return null;
  };
  t.strictSame(await next('session'), { replica: 'n1', user: 'reader', grants: [{ role: 'read' }], has_users: true });
  const view = await next('cluster');
  const { paths } = (await app.ask('GET', '/openapi.json')).json as {
    paths: Record<
      string,
      { get: { responses: Record<200, { content: Record<string, { 'x-item-schema': object }> }> } }
    >;
  };
  const schema = assertDefined(paths['/admin/live']?.get.responses[200].content['text/event-stream'], 'a schema');
  const ajv = new Ajv2020({ formats: { int64: true }, strict: false });
  t.ok(ajv.validate(schema['x-item-schema'], view), ajv.errorsText());
  access.follow({ ...known, users: USERS.map((user) => ({ ...user, grants: [{ role: 'write' }] })) });
  t.hasStrict(await next('session'), { grants: [{ role: 'write' }] });
  access.follow({ ...known, tokens: [] });
  t.hasStrict(await next('end'), { code: 'unauthenticated' });
  t.equal(await next('cluster'), null);
});

t.test('a replica that does not know the users shows nobody the cluster', async (t) => {
  const access = accessWith({});
  access.wait(() => new KvorumError('no_leader'));
  const app = await createHttpApp({ access });
  t.teardown(() => app.close());
  t.matchStrict(await app.ask('GET', '/admin/live'), { status: 503 });
});

t.test('a client that does not read has one view buffered, and is then disconnected', async (t) => {
  const response = new Writable({ highWaterMark: 1024, write: () => undefined });
  const stream = new LiveStream(response, '-', () => ({ replica: 'n1', user: null, grants: [], has_users: false }));
  const view = Buffer.alloc(10_000);
  for (let at = 0; at <= SKIPPED_MAX; at++) stream.onView(view);
  t.ok(response.writableLength < 2 * view.length && !response.destroyed);
  stream.onView(view);
  t.ok(response.destroyed);
});

t.test('viewers share the rounds, an event hurries them, and without viewers nothing runs', async (t) => {
  const router = withoutAddresses(new FakeRouter());
  const { journal } = createContext(router, silentLogger).sampleSources;
  const timers = new Set<() => void>();
  const after = (_delayMs: number, task: () => void) => (timers.add(task), () => void timers.delete(task));
  const elapse = async (): Promise<void> => {
    const due = [...timers];
    timers.clear();
    for (const task of due) task();
    await nextTurn();
  };
  let samples = 0;
  const requests = (): [] => (samples++, []);
  const monitor = new ClusterMonitor(router, { journal, requests }, silentLogger, { ...systemScheduler, after });
  t.strictSame([samples, timers.size], [0, 0]);
  const views: Buffer[] = [];
  const leave = [1, 2].map(() => monitor.add({ onView: (view) => views.push(view), onEnd: () => t.fail('ended') }));
  await nextTurn();
  t.strictSame([samples, views.length, views[0] === views[1]], [1, 2, true]);
  await elapse();
  journal.tee(silentLogger).warn('slow_disk');
  await nextTurn();
  t.matchStrict([samples, String(views.at(-1))], [2, /reported slow_disk/]);
  for (const each of leave) each();
  await elapse();
  await elapse();
  t.strictSame([samples, timers.size, journal.onEvent], [2, 0, null]);
});

const router = new FakeRouter();
const { sampleSources } = createContext(router, silentLogger);
const own = takeSample(router, sampleSources);

/** Samples n2 at a server of the test, which answers with the result of `answer`, or 404 for undefined. */
async function samplerAt(t: Test, answer: (url: string) => unknown): Promise<() => Promise<Observation>> {
  const server = createServer(({ url = '' }, response) => {
    const body = answer(url);
    response.writeHead(body === undefined ? 404 : 200, { connection: 'close' }).end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const replica = {
    ...assertDefined(router.replicas[1], 'n2'),
    http: `127.0.0.1:${(server.address() as AddressInfo).port}`,
  };
  const sampler = new Sampler(router, sampleSources, 120_000);
  return () => sampler.refresh(replica, false).then(() => sampler.observation);
}

t.test('the answer of another server is no sample, and the events of the replica are kept', async (t) => {
  const answers: unknown[] = [{ ...own, id: 'n2' }, own, { ...own, id: 'n2', cluster: 'other' }, null];
  const refresh = await samplerAt(t, () => answers.shift());
  await refresh();
  while (answers.length > 0)
    t.matchStrict(await refresh(), { sample: /another server/, events: [{ message: exactly('started') }] });
});

interface Answering {
  readonly cut?: readonly string[];
  /** The replica's member of `default`. */
  readonly member: Partial<MemberSample>;
}

/** Assembles the view of n1, n2 and n3, of which those with null do not answer. */
function viewOf(...replicas: readonly (Answering | null)[]): ClusterView {
  const observed = router.replicas.map((info, at) => {
    const given = replicas[at] ?? null;
    const others = router.replicas.filter(({ id }) => id !== info.id);
    const member = {
      keyspace: 'default',
      partition: 0,
      partitions: 1,
      keys: 1,
      applied: 1,
      leader: null,
      term: 1,
      lag: {},
    };
    const sample: Sample | string =
      given === null
        ? 'refused'
        : {
            ...own,
            id: info.id,
            links: others.map(({ id }) => ({ peer: id, connected: given.cut?.includes(id) !== true })),
            members: [{ ...member, ...given.member }],
          };
    return [
      info,
      { sample, askedMs: own.time_ms ?? 0, answeredMs: own.time_ms ?? 0, rates: null, events: [] },
    ] as const;
  });
  return assembleView(router, observed);
}

function summary({ keyspaces, replicas }: ClusterView): string {
  const { health, leader } = keyspaces[0]?.groups[0] ?? {};
  return [...replicas.map(({ cut_off_from: cut, state }) => [state, ...cut].join('-')), `${health} ${leader}`].join(
    ', ',
  );
}

t.test('the view tells dead replicas from broken links, and believes the right leader', async (t) => {
  const follows = (leader: string, cut: readonly string[] = [], term = 1): Answering => ({
    cut,
    member: { leader, term },
  });
  t.equal(summary(viewOf(follows('n1'), follows('n1'), follows('n1'))), 'ready, ready, ready, healthy n1');
  const dead = viewOf(follows('n2', ['n2']), null, follows('n2', ['n2']));
  t.equal(summary(dead), 'ready, down, ready, unavailable null', 'followers still name a dead leader');
  t.hasStrict(dead.findings, [{ replica: 'n2', finding: 'no_answer' }]);
  t.equal(
    summary(viewOf(follows('n1', ['n2', 'n3']), follows('n2', ['n1'], 2), follows('n2', [], 2))),
    'ready-n2-n3, ready-n1, ready-n1, degraded n2',
    'a deposed leader still names itself',
  );
  t.matchStrict(
    summary(viewOf(follows('n1', ['n2', 'n3']), null, null)),
    containing('ready, down, down, unavailable n1'),
  );
  t.equal(summary(viewOf(follows('n2', ['n2']), null, follows('n2'))), 'ready-n2, unreachable-n1, ready, degraded n2');
  t.equal(
    summary(viewOf(follows('n3'), follows('n3'), null)),
    'ready, ready, unknown, healthy n3',
    'a leader without an HTTP API',
  );
  const split = { member: { leader: 'n2', term: 9, partitions: 2 } };
  t.matchStrict(
    summary(viewOf(follows('n1'), split, follows('n1'))),
    /healthy n1$/,
    'a child of a split is another group',
  );
});

t.test('a group is healthy only while all its copies are sound', async (t) => {
  const sound: Answering = { member: { leader: 'n1' } };
  const groupWith = (...states: readonly NonNullable<MemberSample['state']>[]): unknown => {
    const [second = sound, third = sound] = states.map((state): Answering => ({ member: { leader: 'n1', state } }));
    return viewOf(sound, second, third).keyspaces[0]?.groups[0];
  };
  t.hasStrict(groupWith(), { health: 'healthy' });
  t.hasStrict(groupWith('rebuilding'), { health: 'degraded', unsound: { n2: 'rebuilding' } });
  t.hasStrict(groupWith('damaged', 'damaged'), { health: 'degraded' });
  t.hasStrict(groupWith('rebuilding', 'rebuilding'), { health: 'unavailable' });
});

t.test('traffic counts the requests for keys', async (t) => {
  const metrics = createMetrics({ replica: 'n1' });
  t.teardown(() => metrics.close());
  const sources = { ...sampleSources, requests: () => metrics.requestTotals() };
  const before = { ...takeSample(router, sources), uptime_ms: 1000 };
  metrics.observeRequest('resp', 'strlen', 'ok', 1.5, 100);
  metrics.observeRequest('resp', 'set', 'ok', 1.5, 60);
  metrics.observeRequest('http', 'put', 'ok', 1.5, 36);
  metrics.observeRequest('http', 'txn', 'unknown', 150, 4);
  metrics.observeRequest('resp', 'ping', 'ok', 1, 1000);
  metrics.observeRequest('http', 'status', 'ok', 1, 1000);
  const sample = { ...takeSample(router, sources, before.journal), uptime_ms: 3000 };
  t.equal(sample.events, undefined, 'known events are not sent again');
  const observation = { sample, askedMs: 0, answeredMs: 0, rates: ratesBetween(before, sample), events: [] };
  const { traffic } = assembleView(router, [[assertDefined(router.replicas[0], 'n1'), observation]]);
  t.strictSame(traffic, { reads_per_s: 50, writes_per_s: 48, failed_per_s: 2, p50_ms: 1.51, p99_ms: 150 });
  t.equal(ratesBetween(sample, before), null, 'a restart gives no rate');
});
