import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createRespServer } from '../../src/api/resp/index.js';
import { assertDefined } from '../../src/base/assert.js';
import { replicaId } from '../../src/base/brand.js';
import type { PeerLinkStatus } from '../../src/transport/transport.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startRedisServer } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';

/** Starts a primary, a replica and two sentinels. Returns a client of a sentinel that is connected to all of them. */
async function startRedisSentinel(t: Test): Promise<RawClient> {
  const folder = testDirectory(t);
  const primary = assertDefined(await startRedisServer(), 'redis-server is installed');
  t.teardown(() => primary.stop());
  const replica = assertDefined(await startRedisServer(), 'redis-server is installed');
  t.teardown(() => replica.stop());
  const ports = await portsBelowEphemeral(2);
  for (const [at, port] of ports.entries()) {
    const file = join(folder, `sentinel-${at}.conf`);
    const lines = [
      `port ${port}`,
      'bind 127.0.0.1',
      `sentinel monitor mymaster 127.0.0.1 ${primary.port} 2`,
      `sentinel known-replica mymaster 127.0.0.1 ${replica.port}`,
      `sentinel myid ${String(at).repeat(40)}`,
      `sentinel known-sentinel mymaster 127.0.0.1 ${ports[1 - at]} ${String(1 - at).repeat(40)}`,
    ];
    writeFileSync(file, `${lines.join('\n')}\n`);
    const child = spawn('redis-server', [file, '--sentinel'], { stdio: 'ignore' });
    const exited = once(child, 'exit');
    t.teardown(() => child.kill('SIGKILL') && exited);
  }
  const client = await retryUntil('a sentinel', () => RawClient.open(ports[0] ?? 0));
  t.teardown(() => client.close());
  for (const subcommand of ['MASTER', 'REPLICAS', 'SENTINELS']) {
    await retryUntil(`the links of ${subcommand}`, async () =>
      (await client.ask('SENTINEL', subcommand, 'mymaster')).includes('disconnected') ? undefined : true,
    );
  }
  return client;
}

/** A reply without the values that differ between two servers: numbers, ids and the state of replication. */
function shapeOf(reply: string): string {
  return reply
    .replace(/\$\d+\r\n(\d[\d.:]*|[\da-f]{40}|)\r\n/g, 'value ')
    .replace(/(role-reported|master-link-status|master-host)\r\n(value |\$\d+\r\n.*\r\n)/g, '$1 value ');
}

const REQUESTS = [
  ...['get-master-addr-by-name', 'master', 'replicas', 'slaves', 'sentinels', 'ckquorum'].flatMap((subcommand) =>
    [['mymaster'], ['unknown'], [], ['mymaster', 'more']].map((args) => [subcommand, ...args]),
  ),
  ['myid'],
  ['myid', 'more'],
  ['masters', 'more'],
  ['unknown'],
  [],
];

t.test('SENTINEL has the replies, fields and errors of redis-sentinel, in RESP2 and RESP3', async (t) => {
  const theirs = await startRedisSentinel(t);
  const link = { peer: replicaId('n2'), connected: true } as PeerLinkStatus;
  const router = Object.assign(createFakeRouter({ keyspaces: ['mymaster'] }), { links: () => [link] });
  const server = await createRespServer(router, { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const ours = await RawClient.open(server.address.port);
  for (const version of ['2', '3']) {
    await Promise.all([ours, theirs].map((client) => client.ask('HELLO', version)));
    for (const words of [['masters'], ...REQUESTS]) {
      const [found, wanted] = await Promise.all([ours, theirs].map((client) => client.ask('SENTINEL', ...words)));
      t.equal(shapeOf(found ?? ''), shapeOf(wanted ?? ''), `RESP${version}: SENTINEL ${words.join(' ')}`);
    }
  }
});
