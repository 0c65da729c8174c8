import t from 'tap';
import { performance } from '../../../src/base/timers.js';
import { Quota } from '../../../src/access/quota.js';
import { createHttpServer } from '../../../src/api/http/index.js';
import { FakeRouter } from '../../fixtures/fake-router.js';
import { createHttpApp } from '../../fixtures/http-app.js';
import { exactly } from '../../fixtures/patterns.js';
import { openRespSession } from '../../fixtures/resp-session.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { accessWith, basic, PASSWORD, USERS } from '../../fixtures/users.js';

const NOTHING = { requestsPerSecond: null, bytesPerSecond: null, connections: null } as const;

t.test('HTTP: too many requests are answered 429 with the time to wait', async (t) => {
  const quota = new Quota({ ...NOTHING, requestsPerSecond: 1 });
  const access = accessWith({ users: USERS });
  for (const { name } of USERS) await access.byPassword(name, PASSWORD); // A bucket refills meanwhile.
  const app = await createHttpApp({ quota, access });
  t.teardown(() => app.close());
  const ask = (name: string) => app.ask('GET', '/status', { headers: basic(name) });
  t.strictSame([(await ask('reader')).status, (await ask('reader')).status], [200, 200]);
  const refused = await ask('reader');
  t.matchStrict(refused.json, {
    status: 429,
    code: exactly('rate_limited'),
    retry: exactly('after'),
    retry_after_ms: Number,
  });
  t.matchStrict(refused.headers['retry-after'], /^[12]$/);
  t.equal((await ask('writer')).status, 200, 'another user has a bucket of its own');
  for (let count = 0; count < 4; count++) t.equal((await ask('root')).status, 200, 'administrators always get in');
  t.equal((await app.ask('GET', '/readyz')).status, 200);
});

t.test('HTTP: bytes, where everybody may do everything', async (t) => {
  const app = await createHttpApp({ quota: new Quota({ ...NOTHING, bytesPerSecond: 1000 }) });
  t.teardown(() => app.close());
  t.equal((await app.ask('PUT', '/kv/a', { body: 'x'.repeat(60_000) })).status, 201);
  t.matchStrict((await app.ask('GET', '/kv/b')).headers['retry-after'], /^(?:59|60)$/);
});

t.test('Redis: -BUSY with the time to wait, and no command is counted twice', async (t) => {
  // The second command meets an exactly empty bucket, where the rounding of a fractional time would decide.
  const nowMs = Math.floor(performance.now());
  t.capture(performance, 'now', () => nowMs);
  const quota = new Quota({ ...NOTHING, requestsPerSecond: 1 });
  const { client } = await openRespSession(t, { quota });
  client.send('GET a\r\nSET a 1\r\nGET a\r\n');
  const replies = await client.replies(3);
  t.strictSame(replies.slice(0, 2), ['$-1\r\n', '+OK\r\n'], 'the write waits for the read, and is offered again');
  t.matchStrict(replies[2], /^-BUSY This client asks for more than it may: retry in \d+ ms\r\n$/);
});

t.test('connections from one address', async (t) => {
  const quota = new Quota({ ...NOTHING, connections: 1 });
  const { client, server } = await openRespSession(t, { quota });
  t.equal(await client.ask('PING'), '+PONG\r\n');
  const second = await RawClient.open(server.address.port);
  t.equal(await second.reply(), '-BUSY Too many connections from this address\r\n');
  const http = await createHttpServer(new FakeRouter({ quota }), { host: '127.0.0.1', port: 0 });
  t.teardown(() => http.close());
  const answer = await fetch(`http://127.0.0.1:${http.address.port}/livez`);
  t.matchStrict(
    [answer.status, await answer.json()],
    [429, { code: exactly('rate_limited'), detail: /too many connections/ }],
  );
  t.equal(answer.headers.get('retry-after'), '1');
});
