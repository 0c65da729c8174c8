/** A bucket of MinIO behind Squid. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { TestAuthority } from '../../../fixtures/certificates.js';
import { missingProgram } from '../../../fixtures/ci.js';
import { BUCKET, startS3Server, type Environment } from '../../../fixtures/s3-server.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { retryUntil } from '../../../fixtures/until.js';

t.setTimeout(300_000);

const SQUID = '/usr/sbin/squid';
const TARGETS = new URL('../../../../src/transfer/archive/targets/targets.js', import.meta.url).href;
/** Node.js reads the trusted certificates only at its start. Each size is sent on a new connection first, and then on used ones. */
const CLIENT = `
  import { deepStrictEqual } from 'node:assert';
  import { randomBytes } from 'node:crypto';
  import { openTarget } from '${TARGETS}';
  const target = await openTarget('s3://${BUCKET}/shop');
  try {
    for (const bytes of [3_000_000, 0, 1, 20_000, 2 ** 21, 9_000_000]) {
      const content = randomBytes(bytes);
      await target.put('log/' + bytes, content);
      deepStrictEqual(Buffer.compare(await target.get('log/' + bytes), content), 0);
    }
    await target.delete(['log/0', 'log/1']);
    let objects = 0;
    for await (const _ of target.list('log/')) objects++;
    console.log(objects + ' objects');
  } catch (error) {
    console.log(error.message);
  }
  target.close();`;

/** Starts a proxy for the user `ann` with the password `50%off`, which reaches only loopback. Null when the machine lacks Squid. */
async function startSquid(t: Test): Promise<number | null> {
  if (spawnSync(SQUID, ['-v']).status !== 0) return missingProgram('squid');
  const [port = 0] = await portsBelowEphemeral(1);
  const file = join(testDirectory(t), 'squid.conf');
  const lines = [
    `http_port 127.0.0.1:${port}`,
    'auth_param basic program /bin/sed -u s/^ann.50%25off$/OK/;t;s/.*/ERR/',
    'acl known proxy_auth REQUIRED',
    'http_access allow to_localhost known',
    'http_access deny all',
    ...['udp_incoming_address', 'dns_nameservers'].map((name) => `${name} 127.0.0.1`),
    ...['access_log', 'pid_filename', 'netdb_filename'].map((name) => `${name} none`),
    'cache_log /dev/null',
    'visible_hostname proxy',
    'pinger_enable off',
    'shutdown_lifetime 0 seconds',
  ];
  writeFileSync(file, lines.join('\n'));
  const child = spawn(SQUID, ['-N', '-n', `test${port}`, '-f', file], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  t.teardown(() => (child.kill(), exited));
  await retryUntil('Squid to start', async () => (await fetch(`http://127.0.0.1:${port}`)).arrayBuffer());
  return port;
}

t.test('an archive behind Squid', async (t) => {
  const [bucket, port] = await Promise.all([startS3Server(t, 'minio'), startSquid(t)]);
  if (bucket === null || port === null) return t.plan(0, 'minio or squid is not installed');
  const authority = new TestAuthority(testDirectory(t));
  const withTls = async (host: string): Promise<Environment> => {
    const { cert, key } = authority.issue('bucket', { hosts: [host] });
    const server = createServer({ cert, key }, (near) => {
      const far = connect(Number(new URL(bucket['AWS_ENDPOINT_URL'] ?? '').port), '127.0.0.1');
      for (const socket of [near, far]) socket.on('error', () => undefined);
      near.pipe(far).pipe(near);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void server.close());
    return { AWS_ENDPOINT_URL: `https://127.0.0.1:${(server.address() as AddressInfo).port}` };
  };
  const outputOf = async (login: string, more: Environment = {}): Promise<string> => {
    const proxy = `http://${login}@127.0.0.1:${port}`;
    const proxies = { no_proxy: '', HTTP_PROXY: proxy, HTTPS_PROXY: proxy, NODE_EXTRA_CA_CERTS: authority.ca };
    const env = { ...bucket, ...proxies, ...more };
    return (await promisify(execFile)(process.execPath, ['--input-type=module', '-e', CLIENT], { env })).stdout;
  };
  const secure = await withTls('127.0.0.1');
  t.equal(await outputOf('ann:50%25off'), '4 objects\n', 'objects of every size through HTTP_PROXY');
  t.equal(await outputOf('ann:50%off', secure), '4 objects\n', 'and through HTTPS_PROXY, with a bare %');
  t.matchStrict(await outputOf('ann:50%off', await withTls('localhost')), /does not match certificate's altnames/);
  for (const endpoint of [{}, secure])
    t.matchStrict(
      await outputOf('ann:hunter2', endpoint),
      /^(?!.*hunter2).*the proxy \S+ refuses the user or the password/,
    );
});
