import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { KvorumClient } from '../../../../src/client/client.js';
import { httpTarget } from '../../../../src/transfer/revert/cluster/http-target.js';

t.test('a replica without the routes of an undo is named as too old', async (t) => {
  const server = createServer((_request, response) => {
    response.writeHead(404, { 'content-type': 'application/problem+json' });
    response.end(JSON.stringify({ code: 'route_not_found', status: 404, detail: 'There is no such path' }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = new KvorumClient({ nodes: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`] });
  t.teardown(() => {
    client.close();
    server.close();
  });
  await t.rejects(httpTarget(client).hurry(), { code: /^unsupported_operation$/, message: /older than 0\.10/ });
});
