/** What a replica's stand-in does while a script blocks the replica. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as plainRequest, type IncomingMessage } from 'node:http';
import { request as secureRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { TestAuthority } from '../fixtures/certificates.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

t.setTimeout(180_000);
const authority = new TestAuthority(testDirectory(t));

async function ask(url: string, options: RequestOptions = {}, body = ''): Promise<string> {
  const sent = (url.startsWith('https') ? secureRequest : plainRequest)(url, { ...options, agent: false }).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

/** Starts a script that runs for the whole time limit. */
async function block(t: Test, port: number): Promise<RawClient> {
  const client = await RawClient.open(port);
  t.teardown(() => client.close());
  await client.ask('EVAL', 'return 1', '0');
  client.send(encodeRequest('EVAL_RO', 'while true do end', '0'));
  return client;
}

/** Resolves when the stand-in answers, which unlike the replica sends no date. */
function takenOver(url: string, options: RequestOptions = {}): Promise<unknown> {
  return retryUntil('the stand-in answers', async () => {
    const send = url.startsWith('https') ? secureRequest : plainRequest;
    const sent = send(`${url}/livez`, { ...options, agent: false, signal: AbortSignal.timeout(2000) }).end();
    const [response] = (await once(sent, 'response').catch(() => [])) as [IncomingMessage?];
    return response?.resume().statusCode === 200 && response.headers.date === undefined;
  });
}

for (const isEncrypted of [false, true]) {
  t.test(`${isEncrypted ? 'TLS' : 'plain'}: probes are answered, and other requests wait`, async (t) => {
    const { cert, key } = authority.issue('client', { purpose: 'client' });
    const tls = { http: { ...authority.files('n1'), clients: 'required', accept: 'both' } };
    const settings = { limits: { commandTimeMs: 6000 }, ...(isEncrypted && { tls }) };
    const cluster = await TestCluster.start(t, { replicas: 1, settings });
    const url = cluster.url('n1').replace('http', isEncrypted ? 'https' : 'http');
    const ca = readFileSync(authority.ca);
    const options = { ca, cert, key };
    let hasEnded = false;
    const ended = (await block(t, cluster.replica('n1').redisPort)).replies(1).finally(() => (hasEnded = true));
    await takenOver(url, options);
    const value = 'v'.repeat(1_000_000);
    const written = ask(`${url}/kv/k`, { ...options, method: 'PUT' }, value);
    const stranger = isEncrypted ? ask(`${url}/health`, { ca }) : null;
    if (isEncrypted) t.equal(await ask(`${url}/livez?verbose`, { ca }), '200 ok', 'a probe needs no certificate');
    t.equal(await ask(`${url}/livez`, options), '200 ok');
    t.equal(await ask(`${url}/livez?verbose`, options), '200 [+]replica ok\n[+]disk ok\nlivez check passed\n');
    t.equal(hasEnded, false);
    t.matchStrict((await ended)[0], /limits\.commandTimeMs/);
    t.matchStrict(await written, /^201 /);
    if (stranger !== null) t.matchStrict(await stranger, /^403 .*client certificate/);
    t.ok((await ask(`${url}/kv/k`, options)).includes(value));
    await cluster.drain('n1');
    await cluster.startAll();
    t.equal(await ask(`${url}/livez`, options), '200 ok', 'the stand-in has released the port');
  });
}

t.test('without a client certificate, the replica gives the status of a probe and nothing else', async (t) => {
  const tls = { http: { ...authority.files('n1'), clients: 'required', accept: 'both' } };
  const cluster = await TestCluster.start(t, { replicas: 1, settings: { tls } });
  const url = cluster.url('n1').replace('http', 'https');
  const ca = readFileSync(authority.ca);
  for (const path of ['livez', 'readyz?verbose', 'readyz?exclude=writes'])
    t.equal(await ask(`${url}/${path}`, { ca }), '200 ok');
  for (const path of ['healthz', 'status', 'metrics', 'kv/k', 'readyz/status'])
    t.matchStrict(await ask(`${url}/${path}`, { ca }), /^403 .*client certificate/, path);
  t.matchStrict(await ask(`${url}/readyz`, { ca, method: 'POST' }), /^403 /);
});

t.test('with TLS, a leader is kept while its script advances, and replaced once it stands still', async (t) => {
  const settings = { limits: { commandTimeMs: 600_000 } };
  const cluster = await TestCluster.of(t, { settings });
  await Promise.all(cluster.ids.map((id) => cluster.start(id, { settings: { tls: { peer: authority.files(id) } } })));
  await cluster.ready();
  const { id, process, redisPort } = await cluster.leader();
  const follower = cluster.ids.find((other) => other !== id) ?? '';
  const leaderSeen = async (): Promise<unknown> => (await cluster.status(follower)).keyspaces[0]?.leader;
  await block(t, redisPort);
  await takenOver(cluster.url(id));
  // Longer than the first notice and an election timeout cover.
  for (const untilMs = performance.now() + 8000; performance.now() < untilMs;) {
    await ask(`${cluster.url(id)}/livez`);
    if ((await leaderSeen()) !== id) break;
  }
  t.equal(await leaderSeen(), id);
  process.pause();
  await t.resolves(cluster.leader('default', new Set([id])));
});
