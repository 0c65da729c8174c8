import { get } from 'node:http';
import { gunzipSync, gzipSync } from 'node:zlib';
import t from 'tap';
import { wantsGzip } from '../../../../src/api/http/format/coding.js';
import { createHttpApp } from '../../../fixtures/http-app.js';

const app = await createHttpApp({ bodyBytesMax: 50_000 });
const { ask } = app;
t.teardown(() => app.close());

const gzip = { 'content-encoding': 'gzip' };

t.test('a compressed body is stored as it was before', async (t) => {
  const value = 'city: Oslo, '.repeat(1000);
  const { status } = await ask('PUT', '/kv/a', { body: gzipSync(value), headers: gzip });
  t.equal(status, 201);
  t.hasStrict((await ask('GET', '/kv/a')).json, { value });
  const body = gzipSync(JSON.stringify({ entries: [{ key: 'b', value: '2' }] }));
  const headers = { ...gzip, 'content-type': 'application/json' };
  t.equal((await ask('POST', '/kv/mput', { body, headers })).status, 200);
  t.hasStrict((await ask('GET', '/kv/b')).json, { value: '2' });
});

t.test('a body that is not what gzip writes, or becomes too long, is refused', async (t) => {
  t.matchStrict((await ask('PUT', '/kv/a', { body: 'x', headers: gzip })).json, { status: 400, detail: /gzip/ });
  const cut = gzipSync('x'.repeat(1000)).subarray(0, -9);
  t.matchStrict((await ask('PUT', '/kv/a', { body: cut, headers: gzip })).json, { status: 400, detail: /gzip/ });
  const bomb = gzipSync(Buffer.alloc(30_000_000));
  t.ok(bomb.length < 50_000);
  t.matchStrict((await ask('PUT', '/kv/a', { body: bomb, headers: gzip })).json, {
    status: 413,
    detail: /50000 bytes/,
  });
});

t.test('long answers are compressed for clients that take that', async (t) => {
  const plain = await ask('GET', '/openapi.json');
  t.equal(plain.headers['content-encoding'], undefined);
  const url = await app.listen();
  const { body, headers } = await new Promise<{ body: Buffer; headers: Record<string, unknown> }>((resolve, reject) => {
    const request = get(`${url}/openapi.json`, { headers: { 'accept-encoding': 'br, gzip' } }, (response) => {
      const pieces: Buffer[] = [];
      response.on('data', (piece: Buffer) => pieces.push(piece));
      response.on('end', () => resolve({ body: Buffer.concat(pieces), headers: response.headers }));
    });
    request.on('error', reject);
  });
  t.hasStrict(headers, { 'content-encoding': 'gzip', vary: 'accept-encoding', 'content-length': String(body.length) });
  t.ok(body.length < plain.bytes.length / 3);
  t.equal(gunzipSync(body).toString(), plain.text);
  const head = await ask('HEAD', '/openapi.json', { headers: { 'accept-encoding': 'gzip' } });
  t.equal(head.headers['content-encoding'], undefined);
});

t.test('who takes gzip (RFC 9110 §12.5.3)', async (t) => {
  const long = 1 << 20;
  for (const accepted of ['gzip', 'deflate, GZIP;q=0.5', '*', 'br;q=1, *;q=0.1'])
    t.ok(wantsGzip(accepted, long), accepted);
  for (const accepted of [undefined, '', 'br', 'gzip;q=0', 'identity', '*, gzip; q=0']) {
    t.notOk(wantsGzip(accepted, long), String(accepted));
  }
  t.notOk(wantsGzip('gzip', 1000), 'short ones stay as they are');
});
