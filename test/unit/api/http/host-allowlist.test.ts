import t from 'tap';
import { createHttpServer, type HttpServer } from '../../../../src/api/http/index.js';
import { FakeRouter } from '../../../fixtures/fake-router.js';
import { exchangeBytes } from '../../../fixtures/http-socket.js';
import { accessWith, USERS } from '../../../fixtures/users.js';

function get(server: HttpServer, host: string | null, target = '/kv'): Promise<string> {
  return exchangeBytes(server, [`GET ${target} HTTP/1.0\r\n${host === null ? '' : `Host: ${host}\r\n`}\r\n`]);
}

t.test('a loopback cluster without users answers only to its own names', async (t) => {
  const access = accessWith({});
  const allowedHosts = ['Proxy.example', '*.inner.example'];
  const server = await createHttpServer(new FakeRouter({ access }), { host: '127.0.0.1', port: 0, allowedHosts });
  t.teardown(() => server.close());
  const own = [
    '127.0.0.1:1',
    '[::1]:1',
    '10.1.2.3',
    'LOCALHOST.:80',
    'a.localhost',
    'proxy.example:443',
    'a.inner.example',
  ];
  for (const host of [...own, 'kvorum', '', null])
    t.matchStrict(await get(server, host), /^HTTP\/1\.1 200 /, String(host));
  for (const host of [
    'other.example',
    '127.0.0.1.other.example',
    'localhost.other.example',
    'xinner.example',
    'localhost@x',
  ]) {
    t.matchStrict(await get(server, host), /^HTTP\/1\.1 403 [^]*api\.allowedHosts[^]*forbidden_host/, host);
  }
  t.matchStrict(await get(server, 'localhost', 'http://other.example/kv'), /^HTTP\/1\.1 403 /, 'in the target');
  access.follow({ users: USERS, tokens: [], secret: null });
  t.matchStrict(await get(server, 'other.example'), /^HTTP\/1\.1 401 /, 'with users the login decides');
});
