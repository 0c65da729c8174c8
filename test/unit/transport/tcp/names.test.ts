/** Peers and clients that dial a name. */
import dns, { type LookupAddress } from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import t, { type Test } from 'tap';
import { addressText } from '../../../../src/api/resp/client.js';
import { HttpCaller } from '../../../../src/client/http.js';
import { sockets } from '../../../../src/transport/tcp/sockets.js';
import type { ByteStream } from '../../../../src/transport/tcp/streams.js';
import { until } from '../../../fixtures/until.js';
import { at, FAST, N1, N2, node } from './harness.js';

type Answer = (error: Error | null, addresses?: LookupAddress[]) => void;

const LOOPBACK = [{ address: '127.0.0.1', family: 4 }];
const ignore = (): void => undefined;

/** Holds the look-ups of names that end in `.test`, until the test answers them. */
function holdLookups(t: Test): Answer[] {
  const held: Answer[] = [];
  const real = dns.lookup;
  t.capture(dns, 'lookup', (name: string, ...rest: unknown[]) =>
    name.endsWith('.test') ? void held.push(rest[1] as Answer) : Reflect.apply(real, dns, [name, ...rest]),
  );
  return held;
}

/** Resolves to the outcome of a dialled stream, and closes it. */
function outcomeOf(stream: ByteStream): Promise<string> {
  return new Promise<string>((resolve) => {
    const onClosed = (error: NodeJS.ErrnoException | null): void => resolve(error?.code ?? 'closed');
    stream.attach({ onConnected: () => resolve('connected'), onData: ignore, onEnd: ignore, onClosed });
  }).finally(() => stream.destroy());
}

async function listening(t: Test, host: string): Promise<number> {
  const onAccepted = (stream: ByteStream): void => stream.destroy();
  const listener = await sockets.listen({ host, port: 0 }, { onAccepted, onError: ignore, onRefused: ignore });
  t.teardown(() => listener.close());
  return listener.address.port;
}

t.test('a look-up that outlasts the handshake is named, and its late answer is used', async (t) => {
  const held = holdLookups(t);
  const a = await node(t, N1, { peers: [at(1, N2)] });
  const timings = { ...FAST, handshakeTimeoutMs: 1500 };
  const b = await node(t, N2, { peers: [{ ...at(a.port, N1), host: 'slow.test' }], timings });
  await until('the message', () =>
    b.log.some(({ fields }) => /look-up of the name slow\.test/.test(JSON.stringify(fields))),
  );
  t.equal(held.length, 1, 'attempts share one look-up');
  held[0]?.(null, LOOPBACK);
  await until('the link', () => b.transport.isUp(N1));
});

t.test('the last addresses of a name are dialled while its look-up is slow or fails', async (t) => {
  const held = holdLookups(t);
  const to = { host: 'known.test', port: await listening(t, '127.0.0.1') };
  const dial = (error: string | null): Promise<string> => {
    const outcome = outcomeOf(sockets.connect(to));
    held.at(-1)?.(error === null ? null : Object.assign(new Error(error), { code: error }), LOOPBACK);
    return outcome;
  };
  t.equal(await dial(null), 'connected');
  t.equal(await outcomeOf(sockets.connect(to)), 'connected', 'no answer');
  t.equal(await dial('EAI_AGAIN'), 'connected');
  t.equal(await dial('ENOTFOUND'), 'ENOTFOUND', 'a name that is gone');
});

t.test('a client names a slow look-up, and uses its late answer', async (t) => {
  const held = holdLookups(t);
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const caller = new HttpCaller(`http://client.test:${(server.address() as AddressInfo).port}`, 30_000);
  t.teardown(() => void (caller.close(), server.close()));
  const call = { method: 'GET', path: '/', headers: {}, body: null } as const;
  await t.rejects(caller.send({ ...call, connectMs: 1 }), /the look-up of the name client\.test has not ended/);
  held[0]?.(null, LOOPBACK);
  t.equal((await caller.send(call)).status, 200);
});

t.test('the host * listens on both families', async (t) => {
  const port = await listening(t, '*');
  const own = Object.values(networkInterfaces()).flatMap((list) => list?.map(({ address }) => address) ?? []);
  for (const host of ['127.0.0.1', '::1'].filter((each) => own.includes(each)))
    t.equal(await outcomeOf(sockets.connect({ host, port })), 'connected', host);
  t.equal(addressText('::ffff:10.0.0.1', 7), '10.0.0.1:7', 'an IPv4 client keeps its address');
});
