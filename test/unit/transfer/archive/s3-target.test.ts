import { Buffer } from 'node:buffer';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { ClientRequest, createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect, promisify } from 'node:util';
import t, { type Test } from 'tap';
import { S3Target } from '../../../../src/transfer/archive/targets/s3-target.js';
import { openTarget } from '../../../../src/transfer/archive/targets/targets.js';
import { forReading } from '../../../../src/transfer/archive/unreadable.js';
import { containing, exactly } from '../../../fixtures/patterns.js';
import { s3Environment, SECRET_KEY, useS3Environment, type Environment } from '../../../fixtures/s3-server.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { listing, opened, textOf } from './contract.js';

t.setTimeout(120_000);
const ADDRESS = 's3://bucket/shop';
const CONTENT = Buffer.from('x');
const SOURCES = fileURLToPath(new URL('../../../../src', import.meta.url));

interface Fake {
  readonly server: Server;
  readonly requests: IncomingMessage[];
  readonly environment: Environment;
}

/** Points the client at a server that answers as `answer` says, for the faults that real servers do not show on demand. */
async function fakeServer(
  t: Test,
  answer: (response: ServerResponse, request: IncomingMessage) => void,
): Promise<Fake> {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    request.resume().on('end', () => answer(response, request));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const environment = { ...s3Environment((server.address() as AddressInfo).port), AWS_MAX_ATTEMPTS: '1' };
  useS3Environment(environment);
  return { server, requests, environment };
}

function refuse(response: ServerResponse, status: number, code: string, message = 'No'): void {
  response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
}

const accept = (response: ServerResponse): void => void response.writeHead(200, { etag: '"1"' }).end();

async function failsEveryCall(t: Test, target: S3Target, failure: Record<'code' | 'message', RegExp>): Promise<void> {
  t.teardown(() => target.close());
  const calls = [target.put('log/1', CONTENT), target.get('log/1'), listing(target, 'log/'), target.delete(['log/1'])];
  await Promise.all(calls.map((call: Promise<unknown>) => t.rejects(call, failure)));
}

t.test('a wrong address or endpoint is refused, and not repeated', async (t) => {
  const { environment, requests } = await fakeServer(t, accept);
  const refusal = { code: exactly('usage'), message: /^(?!.*hunter)/ };
  const secrets = ['ann:hunter2@bucket/p', 'ann:hunter/2@bucket', 'hunter2@bucket', 'bucket/p?secret=hunter2'];
  for (const rest of [...secrets, '', '/shop', 'bucket//shop', 'bucket/shop/../shop2', 'bucket/a\nb']) {
    await t.rejects(openTarget(`s3://${rest}`), refusal, JSON.stringify(rest));
  }
  const host = environment['AWS_ENDPOINT_URL']?.slice('http://'.length);
  for (const endpoint of [`http://ann:hunter2@${host}`, host]) {
    useS3Environment({ ...environment, AWS_ENDPOINT_URL: endpoint });
    await t.rejects(openTarget(ADDRESS), refusal);
  }
  t.equal(requests.length, 0);
});

t.test('a write names the bucket in its path, and has no condition or newer checksum', async (t) => {
  const { environment, requests } = await fakeServer(t, accept);
  // The client uses the path for any IP address, so only a name shows the setting.
  const endpoint = environment['AWS_ENDPOINT_URL']?.replace('127.0.0.1', 'localhost');
  useS3Environment({ ...environment, AWS_ENDPOINT_URL: endpoint });
  await (await opened(t, ADDRESS)).put('log/1', CONTENT);
  const [{ headers, url }] = requests as [IncomingMessage];
  t.matchStrict(url, /^\/bucket\/shop\/log\/1(?:\?|$)/);
  t.matchStrict(headers.authorization, /Credential=test-access-key\/\d+\/us-east-1\/s3\//);
  t.notMatch(Object.keys(headers).join(' '), /\bif-|checksum/);
});

t.test('the region, the endpoint and the keys may come from a profile', async (t) => {
  const { environment, requests } = await fakeServer(t, accept);
  const settings = `region=eu-north-1\nendpoint_url=${environment['AWS_ENDPOINT_URL']}\naws_access_key_id=ann\naws_secret_access_key=b`;
  const profile = {
    ...environment,
    AWS_CONFIG_FILE: join(testDirectory(t, { config: `[profile shop]\n${settings}\n` }), 'config'),
    AWS_PROFILE: 'shop',
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
  };
  for (const more of [{}, { AWS_DEFAULT_REGION: 'garage' }, { AWS_DEFAULT_REGION: 'garage', AWS_REGION: 'auto' }]) {
    useS3Environment({ ...profile, ...more });
    await (await opened(t, ADDRESS)).put('log/1', CONTENT);
  }
  t.strictSame(
    requests.map(({ headers }) => /Credential=ann\/\d+\/([^/]+)/.exec(headers.authorization ?? '')?.[1]),
    ['eu-north-1', 'garage', 'auto'],
  );
});

t.test('keys that were renewed in their file are read after a refusal', async (t) => {
  let valid = '';
  const { environment, requests } = await fakeServer(t, (response, { headers }) =>
    headers.authorization?.includes(`=${valid}/`) === true ? accept(response) : refuse(response, 400, 'ExpiredToken'),
  );
  const file = join(testDirectory(t), 'credentials');
  const issue = (id: string): void =>
    writeFileSync(file, `[default]\naws_access_key_id=${(valid = id)}\naws_secret_access_key=b\n`);
  issue('monday');
  useS3Environment({ ...environment, AWS_SHARED_CREDENTIALS_FILE: file, AWS_ACCESS_KEY_ID: undefined });
  const target = await opened(t, ADDRESS);
  await target.put('log/1', CONTENT);
  issue('tuesday');
  await target.put('log/2', CONTENT);
  await target.put('log/3', CONTENT);
  valid = 'wednesday';
  await t.rejects(target.put('log/4', CONTENT), { message: /ExpiredToken/ });
  t.strictSame(
    requests.map(({ headers }) => /Credential=(\w+)/.exec(headers.authorization ?? '')?.[1]),
    ['monday', 'monday', 'tuesday', 'tuesday', 'tuesday'],
  );
});

t.test('an upload is written in pieces, and whole in each attempt', async (t) => {
  let failures = 1;
  const { environment, requests } = await fakeServer(t, (response) =>
    failures-- > 0 ? refuse(response, 503, 'SlowDown') : accept(response),
  );
  useS3Environment({ ...environment, AWS_MAX_ATTEMPTS: '2' });
  const writes = t.capture(ClientRequest.prototype, 'write', Reflect.get(ClientRequest.prototype, 'write'));
  await (await opened(t, ADDRESS)).put('log/1', Buffer.alloc(40_000));
  const pieces = [16_384, 16_384, 7232];
  t.strictSame(
    writes().map(({ args }) => (args[0] as Uint8Array).length),
    [...pieces, ...pieces],
  );
  t.equal(requests[1]?.headers['content-length'], '40000');
});

t.test('a proxy carries the requests, unless NO_PROXY lists the server', async (t) => {
  const direct = await fakeServer(t, accept);
  const proxy = await fakeServer(t, accept);
  const tunnels: (string | undefined)[] = [];
  proxy.server.on('connect', ({ url }: IncomingMessage, socket: Socket) => {
    tunnels.push(url);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  t.teardown(() => ['http_proxy', 'https_proxy'].forEach((name) => delete process.env[name]));
  const [url, endpoint = ''] = [proxy, direct].map(({ environment }) => environment['AWS_ENDPOINT_URL']);
  const put = async (more: Environment): Promise<void> => {
    useS3Environment({ ...direct.environment, http_proxy: url, https_proxy: url, no_proxy: '', ...more });
    await (await opened(t, ADDRESS)).put('log/1', CONTENT);
  };
  await put({ no_proxy: '7.0.0.1, 127.0.0.1:1' });
  t.matchStrict(proxy.requests[0]?.url, containing(`${endpoint}/bucket/shop/log/1`));
  await put({ no_proxy: 'other, 127.0.0.1' });
  t.strictSame([proxy.requests.length, direct.requests.length], [1, 1]);
  await t.rejects(put({ AWS_ENDPOINT_URL: endpoint.replace('http', 'https') }), {
    message: /through the proxy .*HTTP 403/,
  });
  t.strictSame(tunnels, [endpoint.slice('http://'.length)]);
  for (const wrong of ['socks5://a:hunter2@127.0.0.1', 'a:hunter2%ff@127.0.0.1', 'hunter2:1/x@127.0.0.1'])
    await t.rejects(put({ http_proxy: wrong }), { message: /^HTTP_PROXY(?!.*hunter2)/ });
});

t.test("the request for a role's keys has its own proxy rule", async (t) => {
  const keys = '<AccessKeyId>a</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>';
  const answer = (response: ServerResponse, { method }: IncomingMessage): void => {
    if (method !== 'POST') return accept(response);
    const tag = 'AssumeRoleWithWebIdentity';
    response.end(`<${tag}Response><${tag}Result><Credentials>${keys}</Credentials></${tag}Result></${tag}Response>`);
  };
  const servers = [await fakeServer(t, answer), await fakeServer(t, answer), await fakeServer(t, answer)] as const;
  const [bucket = '', sts = '', proxy] = servers.map(({ environment }) => environment['AWS_ENDPOINT_URL']);
  t.teardown(() => delete process.env['http_proxy']);
  const methodsWith = async (exempt: string): Promise<readonly string[]> => {
    useS3Environment({
      ...servers[0].environment,
      AWS_ACCESS_KEY_ID: undefined,
      AWS_ENDPOINT_URL_STS: sts,
      AWS_ROLE_ARN: 'arn:aws:iam::000000000000:role/archiver',
      AWS_WEB_IDENTITY_TOKEN_FILE: join(testDirectory(t, { token: 'identity' }), 'token'),
      http_proxy: proxy,
      no_proxy: new URL(exempt).host,
    });
    await (await opened(t, ADDRESS)).put('log/1', CONTENT);
    return servers.map(({ requests }) => [...new Set(requests.splice(0).map(({ method }) => method))].join());
  };
  t.strictSame(await methodsWith(bucket), ['PUT', '', 'POST']);
  t.strictSame(await methodsWith(sts), ['', 'POST', 'PUT']);
});

t.test('missing credentials are an error that quotes no credential_process', async (t) => {
  const { environment } = await fakeServer(t, accept);
  const config = join(testDirectory(t, { config: '[default]\ncredential_process=false hunter2\n' }), 'config');
  useS3Environment({ ...environment, AWS_CONFIG_FILE: config, AWS_ACCESS_KEY_ID: undefined });
  const failure = { code: exactly('external_refused'), message: /^(?!.*hunter2).*no credentials were found/ };
  await failsEveryCall(t, await S3Target.open(ADDRESS), failure);
});

t.test('a refusal that echoes secrets is masked', async (t) => {
  const { environment } = await fakeServer(t, (response, { headers }) =>
    refuse(response, 403, 'AccessDenied', `${String(headers['x-amz-security-token'])}\n${SECRET_KEY}`),
  );
  useS3Environment({ ...environment, AWS_SESSION_TOKEN: 'hunter2' });
  const target = await opened(t, ADDRESS);
  const error: unknown = await target.get('log/1').catch((thrown: unknown) => thrown);
  const message = `${ADDRESS}/log/1 at ${environment['AWS_ENDPOINT_URL']} cannot be read: *** *** (AccessDenied, HTTP 403)`;
  t.matchStrict(error, { code: exactly('external_refused'), message: exactly(message) });
  t.notMatch(inspect(error, { depth: 10, showHidden: true }), /hunter2/);
});

t.test('a server that is no S3 is neither empty nor written', async (t) => {
  await fakeServer(t, (response) => response.writeHead(404).end('Not found'));
  await failsEveryCall(t, await S3Target.open(ADDRESS), { code: exactly('external_refused'), message: /HTTP 404/ });
  await fakeServer(t, (response) => response.end('<html><body>Welcome</body></html>'));
  const target = await opened(t, ADDRESS);
  await t.rejects(listing(target, 'log/'), { message: /not one of S3/ });
  await t.rejects(target.put('log/1', CONTENT), { message: /not one of S3/ });
});

t.test('a listing that cannot be continued is an error', async (t) => {
  for (const token of ['', '<NextContinuationToken>same</NextContinuationToken>']) {
    const page = `<ListBucketResult><IsTruncated>true</IsTruncated>${token}</ListBucketResult>`;
    await fakeServer(t, (response) => response.end(page));
    await t.rejects(listing(await opened(t, ADDRESS), 'log/'), { message: /does not continue its listing/ });
  }
});

t.test('a server that is busy, silent or trickles is unavailable', async (t) => {
  await fakeServer(t, (response) => refuse(response, 503, 'SlowDown'));
  await failsEveryCall(t, await S3Target.open(ADDRESS), { code: exactly('external_unavailable'), message: /SlowDown/ });
  const late = { code: exactly('external_unavailable'), message: /did not answer in time/ };
  await fakeServer(t, () => undefined);
  await failsEveryCall(t, await S3Target.open(ADDRESS, 50), late);
  await fakeServer(t, (response) => {
    const timer = setInterval(() => response.write(' '), 5);
    response.on('close', () => clearInterval(timer));
  });
  await failsEveryCall(t, await S3Target.open(ADDRESS, 50), late);
});

t.test('closing ends the calls in progress', async (t) => {
  let target: S3Target | undefined = undefined;
  await fakeServer(t, () => target?.close());
  target = await S3Target.open(ADDRESS);
  await t.rejects(target.get('log/1'), { message: /was closed/ });
  await t.rejects(target.get('log/1'), { message: /was closed/ });
});

t.test('a download that breaks off is repeated, and never returned in part', async (t) => {
  let breaks = 2;
  await fakeServer(t, (response) => {
    response.writeHead(200, { 'content-length': 5 });
    if (breaks-- > 0) response.write('wh', () => response.socket?.end());
    else response.end('whole');
  });
  const target = await opened(t, ADDRESS);
  t.equal(await textOf(target, 'log/1'), 'whole');
  breaks = Infinity;
  await t.rejects(target.get('log/1'), { code: exactly('external_unavailable') });
});

t.test('a cold object is marked in a listing, and is damage to a reader', async (t) => {
  const object = '<Contents><Key>shop/log/1</Key><Size>1</Size><StorageClass>GLACIER</StorageClass></Contents>';
  await fakeServer(t, (response, { url }) =>
    url?.includes('list-type') === true
      ? response.end(`<ListBucketResult><IsTruncated>false</IsTruncated>${object}</ListBucketResult>`)
      : refuse(response, 403, 'InvalidObjectState'),
  );
  const target = await opened(t, ADDRESS);
  const { value } = await target.list('log/')[Symbol.asyncIterator]().next();
  t.strictSame(value, { name: 'log/1', bytes: 1, isCold: true });
  await t.rejects(target.get('log/1'), { code: exactly('external_refused') });
  await t.rejects(forReading(target).get('log/1'), { code: exactly('archive_damaged'), message: /storage class/ });
});

t.test('objects are deleted singly where batches are refused', async (t) => {
  const { requests } = await fakeServer(t, (response, { method }) =>
    method === 'POST' ? refuse(response, 501, 'NotImplemented') : refuse(response, 404, 'NoSuchKey'),
  );
  const target = await opened(t, ADDRESS);
  await target.delete(['log/1', 'log/2']);
  await target.delete(['log/3']);
  t.strictSame(
    requests.map(({ method }) => method),
    ['POST', 'DELETE', 'DELETE', 'DELETE'],
  );
});

t.test('an object that a batch could not delete is named', async (t) => {
  const result = '<DeleteResult><Error><Key>shop/log/2</Key><Code>AccessDenied</Code></Error></DeleteResult>';
  await fakeServer(t, (response, { method }) =>
    method === 'POST' ? response.end(result) : refuse(response, 403, 'AccessDenied'),
  );
  const target = await opened(t, ADDRESS);
  await t.rejects(target.delete(['log/1', 'log/2']), { message: /shop\/log\/2 at .* cannot be deleted.*AccessDenied/ });
});

t.test('only a bucket needs the client, which prints no warning', async (t) => {
  const { environment } = await fakeServer(t, accept);
  const open = (sources: string, address: string): Promise<{ stderr: string }> => {
    const script = `await (await import(process.argv[1])).openTarget(process.argv[2])`;
    const args = ['--input-type=module', '-e', script, join(sources, 'transfer/archive/targets/targets.js'), address];
    return promisify(execFile)(process.execPath, args, { env: environment });
  };
  t.equal((await open(SOURCES, ADDRESS)).stderr, '');
  // Node.js takes the nearest folder of a package, so an empty one hides the installed client.
  const hidden = { '@aws-sdk': { 'client-s3': { 'package.json': '{}' } } };
  const copy = testDirectory(t, { 'package.json': '{ "type": "module" }', node_modules: hidden });
  for (const path of ['base', 'transfer/archive']) {
    cpSync(join(SOURCES, path), join(copy, path), { recursive: true });
  }
  t.equal((await open(copy, copy)).stderr, '');
  await t.rejects(open(copy, ADDRESS), { message: /KvorumError: S3 is reached with the package @aws-sdk\/client-s3/ });
  t.notOk(readFileSync(join(SOURCES, 'host/replica-thread.cjs'), 'utf8').includes('@aws-sdk'), 'a replica lacks it');
});
