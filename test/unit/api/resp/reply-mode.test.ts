import t from 'tap';
import { openRespSession } from '../../../fixtures/resp-session.js';
import { RawClient } from '../../../fixtures/resp-wire.js';

t.test('CLIENT REPLY: only the commands that get a reply in Redis get one', async (t) => {
  const { client } = await openRespSession(t);
  client.send('SET q 1\r\nCLIENT REPLY OFF\r\nSET q 2\r\nGET q\r\nNOSUCH\r\nCLIENT REPLY ON\r\nGET q\r\n');
  t.strictSame(await client.replies(3), ['+OK\r\n', '+OK\r\n', '$1\r\n2\r\n']);
  client.send('CLIENT REPLY SKIP\r\nSET q 3\r\nGET q\r\nCLIENT REPLY SKIP\r\nPING\r\nPING\r\n');
  t.strictSame(await client.replies(2), ['$1\r\n3\r\n', '+PONG\r\n']);
  client.send('CLIENT REPLY OFF\r\nRESET\r\nPING\r\nCLIENT REPLY OFF\r\nSET q 4\r\nQUIT\r\n');
  t.equal(await client.untilClosed(), '+RESET\r\n+PONG\r\n');
});

t.test('silent commands that wait for a keyspace are silent when it answers', async (t) => {
  const { client, router, server } = await openRespSession(t);
  router.defaultKeyspace.held = true;
  client.send('SET a 1\r\nCLIENT REPLY OFF\r\nSET b 2\r\nSET c 3\r\nCLIENT REPLY ON\r\nSET d 4\r\n');
  const { port } = server.address;
  const other = await RawClient.open(port);
  // One round trip of another connection: what was sent before has arrived.
  await other.ask('PING');
  other.close();
  router.defaultKeyspace.held = false;
  router.turn();
  t.strictSame(await client.replies(3), ['+OK\r\n', '+OK\r\n', '+OK\r\n']);
  t.equal(await client.ask('GET', 'd'), '$1\r\n4\r\n');
  t.equal(await client.ask('DBSIZE'), ':4\r\n');
  t.equal(router.observed.get('set ok'), 4, 'silent commands are counted');
});
