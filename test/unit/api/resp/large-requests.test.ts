/** Requests and transactions at and above the limits of the port: each gets a reply, and its connection stays open. */
import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { createRespServer, type RespLimits } from '../../../../src/api/resp/index.js';
import { QueryBuffer } from '../../../../src/api/resp/query-buffer.js';
import { RequestScanner } from '../../../../src/api/resp/request-scanner.js';
import { RESP_LIMITS, RespStatus } from '../../../../native-like/resp-scan/index.js';
import type { Router } from '../../../../src/replica/router.js';
import { createFakeRouter, type FakeRouter, type FakeRouterOptions } from '../../../fixtures/fake-router-resp.js';
import { exactly } from '../../../fixtures/patterns.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';
import { until } from '../../../fixtures/until.js';

const MIB = 1024 * 1024;
const DISCARDED = '-EXECABORT Transaction discarded because of';

interface Started {
  readonly router: FakeRouter;
  readonly client: RawClient;
  readonly open: () => Promise<RawClient>;
}

async function start(
  t: Test,
  limits: Partial<RespLimits> = {},
  options: FakeRouterOptions = {},
  overrides: Partial<Router> = {},
): Promise<Started> {
  const router = Object.assign(createFakeRouter(options), overrides);
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0, limits });
  t.teardown(() => server.close());
  const open = async (): Promise<RawClient> => {
    const client = await RawClient.open(server.address.port);
    t.teardown(() => client.close());
    return client;
  };
  return { router, open, client: await open() };
}

/** A command with `count` further arguments `k0`, `k1` and so on. */
function wide(head: readonly string[], count: number): Buffer {
  const words = [...head, ...Array.from({ length: count }, (_, at) => `k${at}`)];
  return Buffer.from(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`);
}

async function answer(client: RawClient, request: Buffer): Promise<string> {
  client.send(request);
  return await client.reply();
}

/** Resolves when a connection has `bytes` of unprocessed input. */
async function untilBuffered(observer: RawClient, bytes: number): Promise<void> {
  await until(`${bytes} buffered bytes`, async () =>
    (await observer.ask('CLIENT', 'LIST')).includes(` qbuf=${bytes} `),
  );
}

t.test('a request above a limit is discarded, however its bytes are split', async (t) => {
  const limits = { arguments: 3, bulkBytes: 12, requestBytes: 50 };
  const requests = [
    [['a', 'b', 'c', 'd'], /4 arguments, the limit is 3/],
    [['a', '*1\r\n$1\r\nx\r\n**', ''], /an argument has 13 bytes, the limit is 12/],
    [['x'.repeat(12), 'y'.repeat(12), 'z'.repeat(12)], /more than 50 bytes/],
    [['a', 'x'.repeat(12), ''], /^$/],
  ] as const;
  const input = Buffer.concat(requests.map(([words]) => encodeRequest(...words)));
  const wrong: string[] = [];
  for (let chunkBytes = 1; chunkBytes <= input.length; chunkBytes++) {
    const query = new QueryBuffer();
    const scanner = new RequestScanner(query, limits);
    const found: string[] = [];
    for (let at = 0; at < input.length; at += chunkBytes) {
      query.append(input.subarray(at, at + chunkBytes));
      while (query.length > 0 && scanner.next(RESP_LIMITS) === RespStatus.REQUEST) {
        found.push(scanner.refusal?.message ?? '');
        scanner.consume();
      }
    }
    const isRight = found.length === 4 && requests.every(([, refusal], at) => refusal.test(found[at] ?? ''));
    if (!isRight || query.length > 0) wrong.push(`chunks of ${chunkBytes}: ${found.join(' | ')}`);
  }
  t.strictSame(wrong, []);
});

t.test('arguments of 20 and 100 MB are refused in their place in the pipeline', async (t) => {
  const { client } = await start(t);
  for (const bytes of [20_000_000, 100_000_000]) {
    client.send(encodeRequest('SET', 'k', 'v'));
    client.send(encodeRequest('SET', 'k', Buffer.alloc(bytes)));
    client.send(encodeRequest('GET', 'k'));
    const refusal = new RegExp(`^-ERR .* has ${bytes} bytes, the limit is \\d+.*limits\\.valueBytes`);
    t.matchStrict(await client.replies(3), [exactly('+OK\r\n'), refusal, exactly('$1\r\nv\r\n')]);
  }
});

t.test('data commands take more arguments than server commands', async (t) => {
  const { client } = await start(t);
  t.equal(await answer(client, wide(['MSET'], 42_000)), '+OK\r\n');
  t.equal(await answer(client, wide(['EXISTS'], 42_000)), ':21000\r\n');
  t.equal(await answer(client, wide(['DEL'], 42_000)), ':21000\r\n');
  t.equal(await answer(client, wide(['EVAL', 'return ARGV[#ARGV]', '0'], 50_000)), '$6\r\nk49999\r\n');
  t.matchStrict(await answer(client, wide(['SUBSCRIBE'], 50_000)), /^-ERR Request too large: .* 40001 for SUBSCRIBE/);
});

t.test('a transaction has more than 10,000 commands, and heartbeats go on while it is prepared', async (t) => {
  let reports = 0;
  const { client } = await start(t, {}, {}, { keepAlive: () => void reports++ });
  client.send(Buffer.concat([encodeRequest('MULTI'), ...Array.from({ length: 20_000 }, () => wide(['INCR'], 1))]));
  await client.replies(20_001);
  t.matchStrict(await client.ask('EXEC'), /^\*20000\r\n:1\r\n[^]*:20000\r\n$/);
  t.ok(reports >= 20, `${reports} reports`);
});

t.test('a limit that is met while queueing aborts EXEC, whose error names it', async (t) => {
  const limits = { bulkBytes: 1000, arguments: 100 };
  const { client } = await start(t, limits, { limits: { keyBytes: 8, valueBytes: 16 } });
  const exec = async (...requests: readonly Buffer[]): Promise<string | undefined> => {
    const all = [encodeRequest('MULTI'), encodeRequest('INCR', 'n'), ...requests, encodeRequest('EXEC')];
    client.send(Buffer.concat(all));
    return (await client.replies(all.length)).at(-1);
  };
  const long = encodeRequest('HSET', 'h', 'f', 'v'.repeat(17));
  t.equal(await exec(long), `${DISCARDED}: The value has 17 bytes, the limit is 16 (limits.valueBytes)\r\n`);
  t.matchStrict(await exec(encodeRequest('SET', 'k'.repeat(9), 'v')), /^-EXECABORT .*limits\.keyBytes/);
  t.matchStrict(await exec(encodeRequest('SET', 'k', 'v'.repeat(1001))), /^-EXECABORT .* an argument has 1001 bytes/);
  t.matchStrict(await exec(wide(['DEL'], 60), wide(['DEL'], 60)), /^-EXECABORT .* and 100 arguments/);
  t.equal(await exec(long, encodeRequest('NOSUCH')), `${DISCARDED} previous errors.\r\n`, 'as in Redis');
  t.equal(await exec(encodeRequest('GET', 'k'.repeat(9))), '*2\r\n:1\r\n$-1\r\n', 'nothing before has taken effect');
});

t.test('commands with many arguments wait for heap, and one that can never fit is refused', async (t) => {
  const { client, open, router } = await start(t, { argumentHeapBytes: MIB });
  t.matchStrict(
    await answer(client, wide(['EXISTS'], 7000)),
    /^-ERR Request too large: .* 1 MiB of heap.*max-old-space/,
  );
  await client.ask('MULTI');
  t.equal(await answer(client, wide(['DEL'], 4000)), '+QUEUED\r\n');
  t.matchStrict(await answer(client, wide(['DEL'], 4000)), /^-ERR Request too large: .* 1 MiB of heap/);
  t.matchStrict(await client.ask('EXEC'), /^-EXECABORT .* 1 MiB of heap/);

  const [gone, leaving, last] = [await open(), await open(), await open()];
  router.defaultKeyspace.held = true;
  gone.send(wide(['EXISTS'], 4000));
  await until('the read', () => router.defaultKeyspace.consistencies.length > 0);
  for (const [waiter, count] of [[leaving, 4001] as const, [last, 4002] as const]) {
    waiter.send(wide(['EXISTS'], count));
    await untilBuffered(client, wide(['EXISTS'], count).length);
  }
  t.equal(router.defaultKeyspace.consistencies.length, 1, 'the others have not started');
  for (const { socket } of [gone, leaving]) socket.resetAndDestroy();
  await until('the end of a connection', async () =>
    (await client.ask('INFO', 'clients')).includes('connected_clients:2\r'),
  );
  router.defaultKeyspace.held = false;
  router.turn();
  t.equal(await last.reply(), ':0\r\n', 'closed connections keep neither heap nor their place');
});

t.test('when the buffers are full, an upload is refused and the largest completes', async (t) => {
  const { client, open } = await start(t, { bufferBytes: 1_700_000 });
  const [first, second] = [await open(), await open()];
  const request = encodeRequest('SET', 'k', 'v'.repeat(800_000));
  first.send(request.subarray(0, -1));
  await untilBuffered(client, request.length - 1);
  await second.ask('MULTI');
  for (let count = 0; count < 200; count++) await second.ask('SET', 'queued', 'v'.repeat(10_000));
  t.matchStrict(await second.ask('EXEC'), /^-EXECABORT .* BUSY The buffers of all connections/);
  t.equal(await answer(first, request.subarray(-1)), '+OK\r\n');
});
