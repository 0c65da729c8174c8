/** Watches on their shared connection, against real replicas behind relays that can count and stall connections. */
import { getEventListeners, once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect as dial, createServer, type AddressInfo, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { encodeFrames, NO_BODY, WATCHES_PROTOCOL } from '../../../src/base/multiplex-format.js';
import { connect, type KvorumClient, type Watch } from '../../../src/client/client.js';
import { Requests } from '../../../src/client/requests.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

const PATIENT = { timeoutMs: 60_000 };

interface Relay {
  readonly url: string;
  /** The first chunk of each connection. */
  readonly requests: string[];
  receivedBytes: number;
  /** While set, connections stay open and pass nothing, as those of a hung replica. */
  isStalled: boolean;
}

async function startReplica(t: Test, api: object = {}): Promise<string> {
  const nodes = await Nodes.create(t, { api }, ['n1']);
  await nodes.start('n1');
  return nodes.node('n1').endpoints.http ?? '';
}

/** `rewrite` changes the first chunk of each connection. */
async function relayTo(t: Test, url: string, rewrite = (request: string): string => request): Promise<Relay> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const onward = dial(Number(new URL(url).port), '127.0.0.1');
    let isFirst = true;
    sockets.push(socket);
    socket.on('data', (chunk: Buffer) => {
      if (isFirst) relay.requests.push(chunk.toString('latin1'));
      if (!relay.isStalled) onward.write(isFirst ? rewrite(chunk.toString('latin1')) : chunk);
      isFirst = false;
    });
    onward.on('data', (chunk: Buffer) => {
      relay.receivedBytes += chunk.length;
      if (!relay.isStalled) socket.write(chunk);
    });
    socket.on('error', () => undefined).on('close', () => onward.destroy());
    onward.on('error', () => undefined).on('close', () => socket.end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const relay: Relay = { url: `http://127.0.0.1:${port}`, requests: [], receivedBytes: 0, isStalled: false };
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return relay;
}

async function opened(client: KvorumClient, keys: readonly string[], signal?: AbortSignal): Promise<Watch[]> {
  const watches = keys.map((key) => client.watch({ key, ...(signal && { signal }) }));
  await Promise.all(watches.map(({ ready }) => ready));
  return watches;
}

async function nextValue(watch: Watch | undefined): Promise<string | null | undefined> {
  return (await watch?.next())?.value?.changes[0]?.item?.value;
}

function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

const url = await startReplica(t);
const writer = connect({ node: url, ...PATIENT });
t.teardown(() => writer.close());

t.test('1,500 watches share one connection and one listener of their signal', async (t) => {
  const relay = await relayTo(t, url);
  using client = connect({ node: relay.url, ...PATIENT });
  const ending = new AbortController();
  const keys = keysOf('many:', 1500);
  const watches = await opened(client, keys, ending.signal);
  for (const part of [keys.slice(0, 750), keys.slice(750)]) await writer.mput(part.map((key) => [key, `é${key}`]));
  t.strictSame(
    await Promise.all(watches.map(nextValue)),
    keys.map((key) => `é${key}`),
  );
  t.equal(relay.requests.length, 1);
  t.equal(getEventListeners(ending.signal, 'abort').length, 1);
  await t.rejects(client.watch({ key: 'k', after: 'x' }).ready, { code: exactly('bad_request') }, 'a refusal');
  ending.abort(new Error('enough'));
  await t.rejects(Promise.any(watches.map((watch) => watch.next())), { name: exactly('AggregateError') });

  const [marker] = await opened(client, ['marker']);
  const before = relay.receivedBytes;
  await writer.mput(keys.slice(0, 750).map((key) => [key, 'unseen']));
  await writer.put('marker', 'last');
  t.equal(await nextValue(marker), 'last');
  t.ok(relay.receivedBytes - before < 1000, 'the replica has ended the closed watches');
  t.equal(relay.requests.length, 1);
});

t.test('a watch that is not read stops alone, and then goes on without a gap', async (t) => {
  const relay = await relayTo(t, url);
  using client = connect({ node: relay.url, ...PATIENT });
  const [slow, quick] = await opened(client, ['slow', 'quick']);
  const values = Array.from({ length: 40 }, (_, at) => `${at}`.padEnd(50_000, '€'));
  for (const value of values) await writer.put('slow', value);
  await writer.put('quick', 'now');
  t.equal(await nextValue(quick), 'now');
  t.ok(relay.receivedBytes < 600_000, `${relay.receivedBytes} of 6,000,000 bytes were sent`);
  const seen: unknown[] = [];
  while (seen.length < values.length) seen.push(await nextValue(slow));
  t.ok(seen.every((value, at) => value === values[at]));
  t.equal(relay.requests.length, 1);
});

t.test('through a proxy, each watch has its own connection', async (t) => {
  const relay = await relayTo(t, url, (request) => request.replace(WATCHES_PROTOCOL, 'unknown/1'));
  using client = connect({ node: relay.url, ...PATIENT });
  const watches = await opened(client, ['plain:0', 'plain:1']);
  await writer.mput(keysOf('plain:', 2).map((key) => [key, key]));
  t.strictSame(await Promise.all(watches.map(nextValue)), ['plain:0', 'plain:1']);
  t.equal(relay.requests.length, 2);
});

t.test('new and open watches leave a replica that hangs', async (t) => {
  const [first, second] = [await relayTo(t, url), await relayTo(t, url)];
  using client = connect({ nodes: [first.url, second.url], timeoutMs: 10_000 });
  const [open] = await opened(client, ['hung']);
  first.isStalled = true;
  await writer.put('hung', 'meanwhile');
  using other = connect({ nodes: [first.url, second.url], timeoutMs: 10_000 });
  const [fresh] = await opened(other, ['hung']);
  t.equal(await nextValue(open), 'meanwhile');
  await writer.put('hung', 'later');
  t.strictSame([await nextValue(open), await nextValue(fresh)], ['later', 'later']);

  using alone = connect({ node: first.url });
  await t.rejects(alone.watch({ key: 'hung', timeoutMs: 100 }).ready, { message: /no answer within 100 ms/ });
});

t.test('an attempt that gets only the rest of the timeout of its watch names the whole timeout', async (t) => {
  const relay = await relayTo(t, url);
  relay.isStalled = true;
  const none = { keyspace: undefined, tls: undefined, tokens: null, authorization: null };
  const requests = new Requests({ nodes: [relay.url], failover: false, retryWrites: false, ...PATIENT, ...none });
  t.teardown(() => requests.close());
  const request = { path: '/watch?key=k', headers: {}, signal: requests.closing, isOfLease: false };
  for (const hasOthers of [false, true]) {
    const limits = { hasOthers, timeouts: 0, totalMs: 5000, untilMs: requests.time.nowMs() + 10 };
    await t.rejects(requests.follow(requests.endpointAt(relay.url), request, limits), {
      message: exactly('no answer within 5000 ms'),
    });
  }
});

t.test('streams leave the last connections to probes', async (t) => {
  const crowded = await startReplica(t, { connectionsMax: 8 });
  const ask = async (path: string): Promise<IncomingMessage> =>
    ((await once(get(crowded + path, { agent: false }), 'response')) as [IncomingMessage])[0];
  const streams: IncomingMessage[] = [];
  t.teardown(() => streams.forEach((stream) => stream.destroy()));
  while (streams.length < 7) streams.push(await ask('/watch?key=k'));
  t.ok(streams.every(({ statusCode }) => statusCode === 200));
  // The replica may see the close of one connection only after the next has arrived.
  const statusOf = (path: string): Promise<number> =>
    until(path, async () => (await ask(path)).resume().statusCode, { retriesErrors: true });
  t.strictSame([await statusOf('/watch?key=k'), await statusOf('/livez'), await statusOf('/status')], [503, 200, 200]);
  using client = connect({ node: crowded, ...PATIENT });
  const refusal = (): Promise<unknown> =>
    client.watch({ key: 'k', timeoutMs: 500 }).ready.catch((error: unknown) => error);
  await until('busy', async () => /takes no further streams/.test(String(await refusal())));
  streams
    .pop()
    ?.on('error', () => undefined)
    .socket.resetAndDestroy();
  await t.resolves(opened(client, keysOf('k', 20)));
});

t.test('a carried watch goes on under a byte rate, and ends with the rights of its user', async (t) => {
  const node = await startReplica(t, { clientBytesPerSecond: 200_000 });
  const password = 'a long enough password';
  using open = connect({ node, ...PATIENT });
  await open.createUser({ name: 'root', password, role: 'admin' });
  using root = connect({ node, user: 'root', password, ...PATIENT });
  await root.createUser({ name: 'reader', password, role: 'read' });
  using reader = connect({ node, user: 'reader', password, ...PATIENT });
  const watches = await opened(reader, ['k', 'k', 'k']);
  for (const value of ['a'.repeat(100_000), 'b']) {
    await root.put('k', value);
    t.ok((await Promise.all(watches.map(nextValue))).every((seen) => seen === value));
  }
  await root.deleteUser('reader');
  await t.rejects(nextValue(watches[0]), { code: exactly('forbidden') });
});

t.test('a malformed control frame ends its connection', async (t) => {
  const upgrade = `GET /multiplex HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: ${WATCHES_PROTOCOL}\r\n\r\n`;
  const watch = { id: 1, head: 'GET\n/watch?key=k', body: NO_BODY };
  for (const [id, head] of [
    [1, 'credit\n-1'],
    [1, 'credit'],
    [1, 'ping'],
    [0, 'end'],
    [2, 'end'],
    [2, 'GET\n/live'],
    [2, 'PUT\n/watch'],
  ] as const) {
    const socket = dial(Number(new URL(url).port), '127.0.0.1');
    socket.write(Buffer.concat([Buffer.from(upgrade), encodeFrames([watch, { id, head, body: NO_BODY }])]));
    const received = Buffer.concat(await socket.toArray());
    t.strictSame(received.subarray(-13), encodeFrames([{ id: 0, head: '1', body: NO_BODY }]), `${id} ${head}`);
  }
});
