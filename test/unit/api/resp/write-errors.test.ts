import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { survivingWriteErrors } from '../../../../src/api/resp/write-errors.js';
import { until } from '../../../fixtures/until.js';

t.test('a socket delivers what the kernel has received, although a write has failed', async (t) => {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [socket] = (await once(server, 'connection')) as [Socket];
  t.teardown(() => socket.destroy());
  let hasFailed = false;
  survivingWriteErrors(socket).on('writeError', () => (hasFailed = true));
  await new Promise((resolve) => client.write('requests', resolve));
  await once(client.destroy(), 'close');
  await until('a failed write', () => {
    socket.write('reply');
    return hasFailed;
  });
  t.equal(await text(socket), 'requests');
});
