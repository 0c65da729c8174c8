import t from 'tap';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { createRespServer } from '../../src/api/resp/index.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis, withReportedVersion } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { until } from '../fixtures/until.js';

const CLIENTS = 3;
const NAMES = ['a', 'ab', 'b', 'a*', '[ab]', '\0\xff', ''];

function pick<T>(prng: Prng, from: readonly T[]): T {
  return from[prng.between(0, from.length - 1)] as T;
}

function randomCommand(prng: Prng): string[] {
  const name = (): string => pick(prng, NAMES);
  const some = (): string[] => Array.from({ length: prng.between(0, 2) }, name);
  const shapes: readonly (() => string[])[] = [
    () => [pick(prng, ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']), name(), ...some()],
    () => [pick(prng, ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']), name(), ...some()],
    () => [pick(prng, ['UNSUBSCRIBE', 'PUNSUBSCRIBE', 'SUNSUBSCRIBE']), ...some()],
    () => [pick(prng, ['PUBLISH', 'SPUBLISH']), name(), pick(prng, ['hello', '', '\r\n'])],
    () => [pick(prng, ['PUBLISH', 'SPUBLISH']), name(), 'x'],
    () => ['PUBSUB', pick(prng, ['NUMSUB', 'SHARDNUMSUB']), ...some()],
    () => ['PUBSUB', pick(prng, ['CHANNELS', 'SHARDCHANNELS']), ...some()].slice(0, 3),
    () => ['PUBSUB', pick(prng, ['NUMPAT', 'NOPE', 'HELP'])],
    () => pick(prng, [['GET', 'k'], ['CLIENT', 'GETNAME'], ['NOSUCH'], ['PUBLISH', 'a'], ['RESET'], ['SUBSCRIBE']]),
    () => ['HELLO', pick(prng, ['2', '3'])],
  ];
  return pick(prng, shapes)();
}

/** Names come in the order of a hash table where all of a kind are listed, and so do their counts: lines are compared without an order. */
function comparable(replies: readonly string[]): readonly string[] {
  const masked = replies.map((reply) => withReportedVersion(reply).replace(/(\$2\r\nid\r\n):\d+/, '$1:id'));
  return masked.flatMap((reply) => reply.split('\r\n')).sort();
}

t.test('publish and subscribe answer what redis-server answers', async (t) => {
  const redis = await startReferenceRedis();
  if (redis === null) {
    t.plan(0, 'there is no redis-server on this machine');
    return;
  }
  t.teardown(() => redis.stop());
  if (!redis.version.startsWith('7.4.')) {
    t.plan(0, `redis-server ${redis.version} words some replies differently from 7.4`);
    return;
  }
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const ports = [server.address.port, redis.port];
  for (let seed = 1; seed <= 10; seed++) {
    const prng = createPrng(seed);
    const sides = await Promise.all(
      ports.map((port) => Promise.all(Array.from({ length: CLIENTS }, () => RawClient.open(port)))),
    );
    for (let step = 0; step < 150; step++) {
      const words = randomCommand(prng);
      const at = prng.between(0, CLIENTS - 1);
      const [ours, theirs] = await Promise.all(
        sides.map(async (clients) => {
          clients[at]?.send(encode(words));
          const received: (readonly string[])[] = [];
          // The sender first: then everything has been delivered.
          for (const client of [clients[at], ...clients.filter((_, other) => other !== at)]) {
            received.push(client === undefined ? [] : comparable(await untilPong(client, `${step}`)));
          }
          return received;
        }),
      );
      if (JSON.stringify(ours) === JSON.stringify(theirs)) continue;
      t.strictSame(ours, theirs, `seed ${seed}, step ${step}: ${JSON.stringify(words)}`);
      return;
    }
    for (const client of sides.flat()) client.close();
    await Promise.all(ports.map(quiet));
  }
  t.pass('1500 commands');
});

function encode(words: readonly string[]): Buffer {
  const bytes = words.map((word) => `$${word.length}\r\n${word}\r\n`).join('');
  return Buffer.from(`*${words.length}\r\n${bytes}`, 'latin1');
}

/** Everything that has arrived before the answer to a PING. */
async function untilPong(client: RawClient, token: string): Promise<string[]> {
  const text = `ping ${token}`;
  client.send(encode(['PING', text]));
  const received: string[] = [];
  for (;;) {
    const reply = await client.reply();
    if (reply.endsWith(`${text}\r\n`)) return received;
    received.push(reply);
  }
}

/** The clients of before are gone. */
async function quiet(port: number): Promise<void> {
  const client = await RawClient.open(port);
  await until('the end of the other connections', async () =>
    /^\$.*\r\nid=[^\n]*\n\r\n$/.test(await client.ask('CLIENT', 'LIST')),
  );
  client.close();
}
