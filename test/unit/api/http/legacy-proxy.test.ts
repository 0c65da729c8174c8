import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { createProxyAgent, sendOverHttp } from '../../../../src/api/http/peers/legacy-proxy.js';
import type { ApiFailure, ApiResponse } from '../../../../src/replica/router.js';

type Outcome = ApiResponse | ApiFailure;

/** Another replica, which `answer` plays; its base address. */
async function startPeer(
  t: Test,
  answer: (request: IncomingMessage, response: ServerResponse) => void,
  host = '127.0.0.1',
): Promise<string> {
  const server = createServer(answer).listen(0, host);
  await once(server, 'listening');
  t.teardown(() => {
    server.close();
    server.closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}`;
}

t.test('an address of IPv6', async (t) => {
  const base = await startPeer(t, ({ headers }, response) => response.end(headers.host), '::1').catch(() => null);
  if (base === null) return t.plan(0, 'this machine has no IPv6');
  const asked = { method: 'GET', url: '/', headers: {}, body: null, timeoutMs: 5000 };
  const outcome = await new Promise<Outcome>((resolve) => sendOverHttp(base, asked, resolve));
  t.matchStrict(outcome, { status: 200 });
  t.equal(`http://${String('body' in outcome ? outcome.body : '')}`, base, 'Host has the brackets');
});

t.test('kept connections', async (t) => {
  const agent = createProxyAgent(50);
  t.teardown(() => agent.destroy());
  const served: string[] = [];
  // Like a server that closes an idle connection in the moment when the next request comes.
  const base = await startPeer(t, ({ method = '', socket }, response) => {
    const isKept = socket.bytesWritten > 0;
    served.push(`${method} ${isKept ? 'kept' : 'new'}`);
    if (isKept) socket.destroy();
    else response.end('done');
  });
  const ask = (method: string, repeatable: boolean): Promise<Outcome> => {
    const asked = { method, url: '/', headers: {}, body: Buffer.from('x'), timeoutMs: 5000, repeatable };
    return new Promise((resolve) => sendOverHttp(base, asked, resolve, agent));
  };
  t.matchStrict(await ask('PUT', false), { status: 200 });
  t.matchStrict(await ask('PUT', true), { status: 200 }, 'what may be repeated is, on a connection of its own');
  t.strictSame(served.splice(0), ['PUT new', 'PUT kept', 'PUT new']);
  t.matchStrict(await ask('PUT', false), { status: 200 });
  t.matchStrict(await ask('PUT', false), { sent: true }, 'what may not is left to the client');
  t.matchStrict(await ask('PUT', false), { status: 200 });
  const [kept] = Object.values(agent.freeSockets).flat();
  t.ok(kept, 'a connection is kept');
  if (kept !== undefined) await once(kept, 'close');
  t.matchStrict(await ask('PUT', false), { status: 200 }, 'and given up before the other replica does so');
});
