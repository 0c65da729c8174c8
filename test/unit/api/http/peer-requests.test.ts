import { subscribe } from 'node:diagnostics_channel';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { text as textOf } from 'node:stream/consumers';
import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { silentLogger, type Logger } from '../../../../src/base/logger.js';
import { loadTopology } from '../../../../src/config/load.js';
import { createCluster } from '../../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../../src/host/node.js';
import type { ApiRequest } from '../../../../src/replica/router.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { CALM, untilReady } from '../../../fixtures/calm.js';
import { exactly } from '../../../fixtures/patterns.js';
import { until } from '../../../fixtures/until.js';
import { basic, PASSWORD } from '../../../fixtures/users.js';

/** Paths of the requests that one replica has sent to the HTTP port of another. */
const proxied: string[] = [];
subscribe('http.server.request.start', (message) => {
  const { headers, url = '' } = (message as { readonly request: IncomingMessage }).request;
  if (headers['x-kvorum-forwarded'] !== undefined) proxied.push(url);
});

const audit: unknown[] = [];
const logger: Logger = { ...silentLogger, warn: (event, fields) => void (event === 'audit' && audit.push(fields)) };
const ports = await portsBelowEphemeral(6);
const text = JSON.stringify({
  cluster: 'peers',
  memory: true,
  replicas: ['n1', 'n2', 'n3'].map((id, at) => ({
    id,
    peer: `127.0.0.1:${ports[at]}`,
    http: `127.0.0.1:${ports[3 + at]}`,
  })),
  keyspaces: {
    default: { engine: 'semisync', leader: 'n1', writeQuorum: 1, maxLagMs: 60_000 },
    meta: { engine: 'raft' },
    notes: { engine: 'causal', forwardTo: 'n3' },
  },
  auth: { user: 'root', password: PASSWORD },
  timing: { ...CALM, requestTimeoutMs: 10_000 },
});
const cluster = await createCluster({ topology: loadTopology({ text }).topology, logger });
t.teardown(() => cluster.close());
const [n1, n2, n3] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
await untilReady(cluster.nodes);

/** Not fetch, which would normalise the path. */
async function ask({ endpoints }: ReplicaNode, method: string, path: string, body?: object, login = basic('root')) {
  const { hostname: host, port } = new URL(assertDefined(endpoints.http, 'it serves HTTP'));
  const headers = { ...login, ...(body && { 'content-type': 'application/json' }) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    httpRequest({ host, port, method, path, headers }, resolve).on('error', reject).end(JSON.stringify(body));
  });
  const answer = await textOf(response);
  const json = (answer === '' ? {} : JSON.parse(answer)) as Record<string, unknown>;
  return { status: response.statusCode, headers: response.headers, json };
}

t.test('a follower forwards over the peer link, as the user and without the credentials', async (t) => {
  const api = assertDefined(n1.router.peerApi, 'n1 has peers');
  const serve = assertDefined(api.handler, 'n1 serves HTTP');
  const received: ApiRequest[] = [];
  api.handler = (from, request, done) => {
    received.push(request);
    serve(from, request, done);
  };
  const value = 'x'.repeat(100_000);
  const put = await ask(n2, 'PUT', '/kv/%2e%2e', { value });
  t.matchStrict(put, {
    status: 201,
    headers: { 'x-kvorum-forwarded-to': exactly('n1'), 'x-kvorum-revision': /^\d+$/ },
  });
  const got = await ask(n2, 'GET', '/kv/%2e%2e?consistency=strong');
  t.strictSame([got.json['key'], got.json['value'] === value], ['..', true]);
  const head = await ask(n2, 'HEAD', '/kv/%2e%2e?consistency=strong');
  t.strictSame([head.status, head.headers['content-length']], [200, got.headers['content-length']]);
  t.hasStrict(await ask(n2, 'GET', '/kv/absent?consistency=strong'), { status: 404, json: { code: 'key_not_found' } });
  t.strictSame(received[0]?.client, { user: 'root', token: null, address: '127.0.0.1' });
  t.notMatch(JSON.stringify(received.map(({ headers }) => headers)), /authorization/);
  t.strictSame(proxied, []);
});

t.test('the receiver checks the rights of the client itself', async (t) => {
  const api = assertDefined(n2.router.peerApi, 'n2 has peers');
  const put = (user: string | null, token: string | null): Promise<unknown> => {
    const client = { user, token, address: '127.0.0.1' };
    const request = { method: 'DELETE', url: '/kv/k', headers: {}, body: null, client };
    return new Promise((resolve) => api.ask(n1.id, request, 10_000, resolve));
  };
  const created = await ask(n1, 'POST', '/admin/users', { name: 'reader', password: PASSWORD, role: 'read' });
  t.ok((created.status ?? 500) < 300);
  t.matchStrict(await put('reader', null), { status: 403 });
  t.matchStrict(await put(null, null), { status: 401 });
  t.matchStrict(await put('stranger', null), { status: 401 });
  t.matchStrict(await put('root', 'revoked'), { status: 401 });
});

t.test('administrative calls travel over the peer link, and are audited', async (t) => {
  t.matchStrict(await ask(n1, 'GET', '/admin/replica-status'), { status: 200, json: { in_sync: true } });
  t.hasStrict(await ask(n1, 'POST', '/admin/transfer-leader', { target: 'n2' }), {
    status: 200,
    json: { leader: 'n2' },
  });
  t.hasStrict(audit.slice(-2), [
    { user: '~replica', from: '127.0.0.1', path: '/admin/promote', result: 'ok' },
    { user: 'root', path: '/admin/transfer-leader', result: 'ok' },
  ]);
  t.strictSame(proxied, []);
});

t.test('/kvs is forwarded, and refused while its replica is down', async (t) => {
  const put = await ask(n1, 'PUT', '/kvs/k', { value: 'v' });
  t.hasStrict(put, { status: 201, headers: { 'x-kvorum-forwarded-to': 'n3' } });
  await n3.close();
  await until('the link is down', () => n1.router.links().find(({ connected }) => !connected));
  t.matchStrict(await ask(n1, 'PUT', '/kvs/k', { value: 'v' }), {
    status: 503,
    json: { error: /^Cannot forward request/ },
  });
  t.strictSame(proxied, []);
});
