/** Runs the client snippets of docs/redis.md as they are printed. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { loadTopology } from '../../src/config/load.js';
import { createCluster } from '../../src/host/cluster.js';
import { CALM, untilReady } from '../fixtures/calm.js';
import { TestAuthority } from '../fixtures/certificates.js';
import { redisSnippet, redisSnippets } from '../fixtures/redis-page.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';
import { portsBelowEphemeral } from './ports.js';

/** Debian's packages are for its own Python. */
const PYTHON = '/usr/bin/python3';

async function run(program: string, args: readonly string[], cwd = '.'): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stdout;
}

function runModule(code: string, cwd?: string): Promise<string> {
  return run(process.execPath, ['--input-type=module', '-e', code], cwd);
}

if (spawnSync(PYTHON, ['-c', 'import redis']).status === 0 && spawnSync('redis-cli', ['-v']).status === 0) {
  t.test('the page has no other snippets of clients than those below', async (t) => {
    const ofClients = redisSnippets().filter(({ code, language }) =>
      language === '' ? code.includes('redis-cli') : language !== 'yaml',
    );
    t.strictSame(
      ofClients.map(({ language }) => language),
      ['', 'js', 'python', '', 'js'],
    );
  });

  t.test('redis-cli and ioredis connect, and redis-py repeats a command after a lost connection', async (t) => {
    const all = await portsBelowEphemeral(6);
    const ports = all.slice(3);
    const replicas = ports.map((port, at) => ({
      id: `n${at + 1}`,
      peer: `127.0.0.1:${all[at]}`,
      redis: `127.0.0.1:${port}`,
    }));
    const text = JSON.stringify({ cluster: 'docs', memory: true, replicas, timing: CALM });
    await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
    await untilReady(cluster.nodes);

    t.equal(await run('sh', ['-ec', redisSnippet('', 'SET greeting', ports)]), 'OK\nhello\n');
    const read = "console.log(await redis.get('greeting')); redis.disconnect();";
    t.equal(await runModule(redisSnippet('js', 'sentinels', ports) + read), 'hello\n');

    const popped = run(PYTHON, [
      '-c',
      `${redisSnippet('python', 'Sentinel', ports)}print(client.blpop("jobs", 0)[1].decode())`,
    ]);
    const admins = await Promise.all(ports.map((port) => RawClient.open(port)));
    await until('the end of a blocked connection', async () => {
      for (const admin of admins) {
        const [, id] = /^id=(\d+).* cmd=blpop/m.exec(await admin.ask('CLIENT', 'LIST')) ?? [];
        if (id !== undefined) return await admin.ask('CLIENT', 'KILL', 'ID', id);
      }
      return false;
    });
    await admins[0]?.ask('RPUSH', 'jobs', 'paint');
    t.equal(await popped, 'paint\n');
  });

  t.test('redis-cli and ioredis connect with a token and a client certificate', async (t) => {
    const folder = testDirectory(t);
    const authority = new TestAuthority(folder);
    authority.files('web1', { purpose: 'client' });
    const [peer = 0, http = 0, redis = 0] = await portsBelowEphemeral(3);
    const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}`, redis: `127.0.0.1:${redis}` }];
    const passwordFile = join(folder, 'password');
    writeFileSync(passwordFile, 'a password of the administrator');
    const tls = { ...authority.files('n1'), clients: 'required' };
    const text = JSON.stringify({ cluster: 'shop', memory: true, replicas, tls, auth: { passwordFile } });
    await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
    await untilReady(cluster.nodes);
    using admin = connect({
      node: `https://127.0.0.1:${http}`,
      tls: { ca: authority.pem, ...authority.issue('admin', { purpose: 'client' }) },
      user: 'admin',
      password: 'a password of the administrator',
    });
    await admin.put('greeting', 'hello');
    await admin.createUser({ name: 'shop', role: 'write' });
    writeFileSync(join(folder, 'secret'), `${(await admin.createToken('shop')).token}\n`);
    mkdirSync(join(folder, 'node_modules'));
    symlinkSync(resolve('node_modules/ioredis'), join(folder, 'node_modules/ioredis'));

    t.equal(await run('sh', ['-ec', redisSnippet('', '--tls', [redis])], folder), 'hello\n');
    t.equal(await runModule(redisSnippet('js', 'sentinelTLS', [redis]), folder), 'hello\n');
  });
} else {
  t.plan(0, 'redis-py or redis-cli is not installed');
}
