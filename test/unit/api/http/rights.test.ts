import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { createLogger } from '../../../../src/observe/logger.js';
import { createHttpApp } from '../../../fixtures/http-app.js';
import { until } from '../../../fixtures/until.js';
import { accessWith, basic, tokenOf, USERS, userWith } from '../../../fixtures/users.js';
import { Quota } from '../../../../src/access/quota.js';

const root = tokenOf('root');
const ALL = { users: USERS, tokens: [root.token], secret: null };
const AS_ROOT = { authorization: `Bearer ${root.text}` };

t.test('rights are checked again when the body has arrived', async (t) => {
  const access = accessWith(ALL);
  const app = await createHttpApp({ access });
  t.teardown(() => app.close());
  const url = await app.listen();
  const slowly = async (method: string, path: string, users: typeof USERS): Promise<string> => {
    access.follow(ALL);
    const headers = { ...AS_ROOT, 'content-type': 'application/json', expect: '100-continue' };
    const sent = request(`${url}${path}`, { method, headers, agent: false });
    await once(sent, 'continue');
    access.follow({ ...ALL, users });
    sent.end('{"policy":"stale"}');
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)}`;
  };
  t.matchStrict(await slowly('POST', '/admin/read-policy', USERS), /^200 /);
  t.matchStrict(await slowly('POST', '/admin/read-policy', USERS.slice(1)), /^401 /, 'deleted');
  t.matchStrict(await slowly('POST', '/admin/read-policy', [userWith('root', { role: 'read' })]), /^403 /, 'demoted');
  const disabled = { ...userWith('root', { role: 'admin' }), disabled: true } as const;
  t.matchStrict(await slowly('PUT', '/admin/users/root/password', [disabled]), /^401 /, 'turned off');
});

t.test('a read that has waited is refused if its right went meanwhile', async (t) => {
  const access = accessWith(ALL);
  const app = await createHttpApp({ access });
  t.teardown(() => app.close());
  const keyspace = app.router.defaultKeyspace;
  await app.ask('PUT', '/kv/a', { body: 'hidden', headers: AS_ROOT });
  keyspace.held = [];
  const answer = app.ask('GET', '/kv/a', { headers: AS_ROOT });
  await until('a held request', () => (keyspace.held?.length ?? 0) > 0);
  access.follow({ ...ALL, tokens: [] });
  keyspace.release();
  t.hasStrict((await answer).json, { code: 'forbidden' });
});

t.test('requests without a login count against their address', async (t) => {
  const quota = new Quota({ requestsPerSecond: 1, bytesPerSecond: null, connections: null });
  const app = await createHttpApp({ access: accessWith(ALL), quota });
  t.teardown(() => app.close());
  const answers = await Promise.all(Array.from({ length: 30 }, () => app.ask('GET', '/kv/a')));
  t.strictSame([answers[0]?.status, answers.some(({ status }) => status === 429)], [401, true]);
  t.equal((await app.ask('GET', '/status', { headers: basic('root') })).status, 200, 'users of that address get in');
});

t.test('secrets in the place of a name or an id reach neither the log nor the answer', async (t) => {
  const secret = root.text.slice(13);
  const requests = [
    ['GET', '/status', basic(root.text, '')],
    ['GET', '/status', basic('my own password', 'root')],
    ['GET', '/status', { authorization: `Basic ${btoa('my own password')}` }],
    ['DELETE', `/admin/tokens/${root.text}`, AS_ROOT],
    ['POST', `/admin/read-policy?keyspace=${root.text}`, AS_ROOT],
    ['GET', `/keyspaces/${root.text}/kv/a`, AS_ROOT],
  ] as const;
  for (const [method, url, headers] of requests) {
    let shown = '';
    const logger = createLogger({ level: 'info', write: (line) => void (shown += line) });
    const app = await createHttpApp({ access: accessWith(ALL), logger });
    const answer = await app.ask(method, url, { headers, ...(method === 'POST' && { body: { policy: 'stale' } }) });
    await app.close();
    shown += answer.text;
    t.notOk(shown.includes(secret) || shown.includes('my own password'), `${method} ${url.slice(0, 16)}`, { shown });
  }
});
