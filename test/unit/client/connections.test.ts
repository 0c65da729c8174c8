/** The connections of locks and watches, counted at proxies in front of a real replica. */
import { once } from 'node:events';
import { createServer, request as httpRequest, type ClientRequest, type IncomingMessage } from 'node:http';
import { connect as dial, createServer as createRelay, type AddressInfo, type Server, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil, until } from '../../fixtures/until.js';

const LONG = { ttlMs: 600_000 };
const PASSWORD = 'a long enough password';

async function startReplica(t: Test): Promise<{ port: number; kv: KvorumClient }> {
  const nodes = await Nodes.create(t, {}, ['n1']);
  await nodes.start('n1');
  const node = nodes.node('n1').endpoints.http ?? '';
  const kv = connect({ node, timeoutMs: 60_000 });
  t.teardown(() => kv.close());
  await (await retryUntil('the feature level', () => kv.register('probe', ''))).release();
  return { kv, port: Number(new URL(node).port) };
}

async function clientAt(t: Test, server: Server): Promise<{ client: KvorumClient; sockets: readonly Socket[] }> {
  const sockets: Socket[] = [];
  server.on('connection', (socket: Socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect({ node: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, timeoutMs: 60_000 });
  t.teardown(() => {
    client.close();
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { client, sockets };
}

/** Passes bytes on, and collects those of the client. A connection hangs once it has carried `hangsAt`. */
function relay(port: number, sent: string[], hangsAt = '\0never'): Server {
  return createRelay((near) => {
    const far = dial(port, '127.0.0.1').on('error', () => undefined);
    let isHung = false;
    near.on('data', (data: Buffer) => {
      sent.push(data.toString('latin1'));
      isHung ||= data.includes(hangsAt);
      if (!isHung) far.write(data);
    });
    far.pipe(near.on('close', () => far.destroy()));
  });
}

/** An HTTP proxy that adds the login, and notes the paths. */
function proxy(port: number, { passesUpgrades = false, decodes = false }, paths: string[] = []): Server {
  const authorization = `Basic ${Buffer.from(`root:${PASSWORD}`).toString('base64')}`;
  const forward = ({ headers, method, url = '' }: IncomingMessage): ClientRequest => {
    const path = decodes ? url.replaceAll('%2F', '/') : url;
    const own = { ...headers, authorization, ...(!passesUpgrades && { via: '1.1 proxy' }) };
    paths.push(path);
    return httpRequest({ host: '127.0.0.1', port, method, path, headers: own }).on('error', () => undefined);
  };
  const server = createServer((request, response) => {
    const onward = forward(request).on('response', (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
      response.on('close', () => answer.complete || answer.destroy());
    });
    request.pipe(onward);
  });
  if (!passesUpgrades) return server;
  return server.on('upgrade', (request: IncomingMessage, near: Socket) => {
    const onward = forward(request).on('upgrade', ({ headers }, far) => {
      near.write(`HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${headers.upgrade}\r\n\r\n`);
      near.on('close', () => far.destroy()).pipe(far.on('error', () => undefined));
      far.pipe(near);
    });
    onward.end();
  });
}

function many<T>(count: number, call: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => call(at)));
}

function watchesIn(sent: readonly string[]): number {
  return sent.join('').split('/watch?').length - 1;
}

t.test('directly', async (t) => {
  const { kv, port } = await startReplica(t);

  await t.test('a holder that watches its key and writes needs one connection', async (t) => {
    const sent: string[] = [];
    const { client, sockets } = await clientAt(t, relay(port, sent));
    const lock = await client.lock('one', LONG);
    const isRead = (): boolean => /\/watch\?.*GET\n\/kv\//s.test(sent.join(''));
    await until('the watch and its read', isRead);
    await kv.delete(lock.key);
    await once(lock.lost, 'abort');
    await client.put('result', 'done');
    await (await client.lock('one', LONG)).release();
    t.equal(sockets.filter(({ destroyed }) => !destroyed).length, 1);
  });

  await t.test('tasks that lock and write need five connections', async (t) => {
    const sent: string[] = [];
    const { client, sockets } = await clientAt(t, relay(port, sent));
    await many(16, async (task) => {
      for (let round = 0; round < 5; round++) {
        await using _lock = await client.lock(`job-${task}`, LONG);
        await client.put(`result-${task}`, 'done');
        if (round === 0) await until('the watches of the first holders', () => watchesIn(sent) >= 4);
      }
    });
    t.ok(sockets.length <= 5, `${sockets.length} connections`);
  });

  await t.test('a held lock is renewed and released although later calls hang its connection', async (t) => {
    const sent: string[] = [];
    const { client } = await clientAt(t, relay(port, sent, '/kv/row'));
    const lock = await client.lock('busy', { ttlMs: 3000 });
    await until('the watch', () => watchesIn(sent) === 1);
    void Promise.allSettled(Array.from({ length: 256 }, (_, at) => client.put(`row${at}`, 'v')));
    const before = (await kv.get(lock.key))?.expiresAtMs;
    await until('a renewal', async () => (await kv.get(lock.key))?.expiresAtMs !== before);
    t.equal(lock.lost.aborted, false);
    await lock.release();
    t.equal(await kv.get(lock.key), null);
  });
});

t.test('behind a proxy that adds the login', async (t) => {
  const { kv, port } = await startReplica(t);
  await kv.createUser({ name: 'root', password: PASSWORD, role: 'admin' });

  for (const passesUpgrades of [true, false]) {
    await t.test(`watches, locks and many calls work; upgrades pass: ${passesUpgrades}`, async (t) => {
      const paths: string[] = [];
      const { client } = await clientAt(t, proxy(port, { passesUpgrades }, paths));
      await using watch = client.watch({ key: 'k' });
      await watch.ready;
      await client.put('k', 'v');
      t.equal((await watch.next()).value?.changes[0]?.item?.value, 'v');
      const { client: other } = await clientAt(t, proxy(port, { passesUpgrades }, paths));
      const locks = await many(20, (at) => other.lock(`${passesUpgrades}-${at}`, LONG));
      await until('a read of the held keys', () => paths.some((path) => path.startsWith('/kv/mget')));
      await client.deleteRange({ prefix: 'lock:' });
      await until('all losses', () => locks.every(({ lost }) => lost.aborted));
      t.equal(watchesIn(paths), 1, 'no holder takes a connection for a watch');
    });
  }

  await t.test('a wrong login is still refused', async (t) => {
    using client = connect({ node: `http://127.0.0.1:${port}`, user: 'root', password: 'wrong' });
    await t.rejects(client.watch({ key: 'k' }).ready, { code: exactly('wrong_password') });
  });

  await t.test('a proxy that decodes the slash of a key is named', async (t) => {
    const { client } = await clientAt(t, proxy(port, { decodes: true }));
    await t.rejects(client.register('a/b', ''), { code: exactly('route_not_found'), message: /proxy has decoded/ });
  });
});
