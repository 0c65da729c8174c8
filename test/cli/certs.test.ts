import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, type Outcome } from './program.js';

const HOSTS = ['127.21.5.1', '127.21.5.2', '127.21.5.3'];

t.test('kvorum init writes a folder for each host, and they make an encrypted cluster', async (t) => {
  const cwd = testDirectory(t);
  const made = await run(['init', '--hosts', HOSTS.join(','), '--cluster', 'shop'], { cwd });
  t.equal(made.exit, 0, made.stderr);
  t.matchStrict(made.stdout, /^shop\/n1 {2}for 127\.21\.5\.1\nshop\/n2/);
  const folders = ['n1', 'n2', 'n3'].map((id) => join(cwd, 'shop', id));
  for (const file of ['shop/ca/ca.key', 'shop/n1/n1.key']) t.equal(statSync(join(cwd, file)).mode & 0o777, 0o600, file);
  const before = readFileSync(join(cwd, 'shop/ca/ca.crt'), 'utf8');
  const again = await run(['init', '--hosts', HOSTS.join(','), '--cluster', 'shop'], { cwd });
  t.matchStrict(again, { exit: 2, stderr: /exists already: --force/ });
  t.equal(readFileSync(join(cwd, 'shop/ca/ca.crt'), 'utf8'), before, 'nothing was replaced');

  const operating = { cwd: join(cwd, 'shop') };
  const shown = await run(['certs', 'show', '-o', 'json'], operating);
  t.strictSame(
    (JSON.parse(shown.stdout) as { file: string }[]).map(({ file }) => file),
    ['ca/ca.crt', 'clients/operator.crt', 'n1/n1.crt', 'n2/n2.crt', 'n3/n3.crt'],
    'all certificates of the cluster',
  );
  t.matchStrict(await run(['certs', 'renew', 'n1/n1.crt'], operating), { exit: 0 }, 'its authority is found');
  const silent = await run(['doctor'], operating);
  t.matchStrict(silent, { exit: 9, stdout: /^127\.21\.5\.1:8101 +no_answer .*\n127\.21\.5\.2:8101 +no_answer /m });

  const servers = folders.map(
    (folder) => new Server([join(folder, 'kvorum.yaml'), '--data-dir', join(folder, 'data')]),
  );
  t.teardown(() => Promise.all(servers.map((server) => server.kill())));
  await Promise.all(servers.map((server) => server.until('stdout', /^(ready|ready after) /m)));

  const inside = { cwd: folders[0] ?? cwd };
  t.matchStrict(await run(['start'], operating), { exit: 2, stderr: /No replica runs here/ });
  t.matchStrict(await run(['config', 'check'], operating), { exit: 0, stdout: /here: none/ });
  t.matchStrict(
    await run(['status'], operating),
    { exit: 0, stdout: /cluster shop/ },
    'and so does one in the folder of all',
  );
  t.matchStrict(
    await run(['put', 'greeting', 'hello'], inside),
    { exit: 0 },
    'in its folder a command finds the cluster',
  );
  t.matchStrict(
    await run(['get', 'greeting', '--node', HOSTS[2] ?? ''], inside),
    { exit: 4 },
    'without a port it is 443',
  );
  const node = `https://${HOSTS[1]}:8101`;
  const clients = join(cwd, 'shop/clients');
  const ca = ['--node', node, '--ca', join(clients, 'ca.crt')];
  const operator = ['--cert', join(clients, 'operator.crt'), '--key', join(clients, 'operator.key')];
  t.hasStrict(await run(['get', 'greeting', ...ca, ...operator], { cwd }), { exit: 0, stdout: 'hello\n' });
  t.matchStrict(await run(['get', 'greeting', ...ca], { cwd }), { exit: 4, stderr: /asks for a client certificate/ });
  t.matchStrict(
    await run(['get', 'greeting', '--node', node], { cwd }),
    { exit: 4, stderr: /certificate/ },
    'not trusted',
  );
});

t.test('kvorum certs makes an authority, and certificates of replicas and clients', async (t) => {
  const cwd = testDirectory(t);
  const early = await run(['certs', 'issue', 'n1', '--hosts', 'db1'], { cwd });
  t.matchStrict(early, { exit: 2, stderr: /no authority.*kvorum certs init/s });
  t.hasStrict(await run(['certs', 'init', '--name', 'shop'], { cwd }), {
    exit: 0,
    stdout: 'certs/ca.crt and certs/ca.key\n',
  });
  const replica = await run(['certs', 'issue', 'n1', '--hosts', 'db1,10.0.0.1', '--days', '10'], { cwd });
  t.matchStrict(replica, { exit: 0, stdout: /n1.key, for a replica/ });
  t.matchStrict(await run(['certs', 'issue', 'app'], { cwd }), { exit: 0, stdout: /app.key, for a client/ });
  t.matchStrict(await run(['certs', 'issue', 'app'], { cwd }), { exit: 2, stderr: /--force/ });
  t.matchStrict(await run(['certs', 'issue', '../x'], { cwd }), { exit: 2, stderr: /cannot be a file/ });
  t.matchStrict(await run(['certs', 'issue', 'n2', '--hosts', 'db2:7101'], { cwd }), {
    exit: 2,
    stderr: /without a port/,
  });
  const shown = await run(['certs', 'show', '-o', 'json'], { cwd });
  t.hasStrict(JSON.parse(shown.stdout), [
    { file: 'certs/app.crt', name: 'app', names: null, authority: 'shop', days: 364 },
    { file: 'certs/ca.crt', name: 'shop', authority: 'is one' },
    { file: 'certs/n1.crt', name: 'n1', names: 'db1, 10.0.0.1', days: 9 },
  ]);
  t.matchStrict(await run(['certs', 'renew', 'certs/ca.crt'], { cwd }), { exit: 2, stderr: /is an authority/ });
  const before = readFileSync(join(cwd, 'certs/n1.crt'), 'utf8');
  t.matchStrict(await run(['certs', 'renew', 'certs/n1.crt', 'certs/app.crt', '--days', '20'], { cwd }), { exit: 0 });
  t.not(readFileSync(join(cwd, 'certs/n1.crt'), 'utf8'), before);
  const renewed = await run(['certs', 'show', 'certs/n1.crt', 'certs/app.crt', '-o', 'json'], { cwd });
  t.hasStrict(JSON.parse(renewed.stdout), [
    { name: 'n1', names: 'db1, 10.0.0.1', days: 19 },
    { name: 'app', names: null, days: 19 },
  ]);
  mkdirSync(join(cwd, 'empty'));
  t.matchStrict(await run(['certs', 'show', 'certs/n1.key'], { cwd }), { exit: 3, stderr: /holds no certificate/ });
});

t.test('kvorum init --add writes the folder of another host, and adds it to the others', async (t) => {
  const cwd = testDirectory(t);
  const add = (hosts: string): Promise<Outcome> => run(['init', '--add', '--hosts', hosts], { cwd: join(cwd, 'shop') });
  t.matchStrict(await run(['init', '--add', '--hosts', 'db4'], { cwd }), {
    exit: 2,
    stderr: /no directory that kvorum init/,
  });
  await run(['init', '--hosts', 'db1,db2,10.0.0.3', '--cluster', 'shop'], { cwd });
  const file = join(cwd, 'shop/n1/kvorum.yaml');
  writeFileSync(file, `${readFileSync(file, 'utf8')}\n# Ours.\ntiming: { heartbeatMs: 70 }\n`);
  t.matchStrict(await add('db4,db4'), {
    exit: 0,
    stdout: exactly('n4  for db4\nn5  for db4\n'),
    stderr: /kvorum member add n4 --promote/,
  });
  t.hasStrict(await add('10.0.0.6'), { stdout: 'n6  for 10.0.0.6\n' });
  for (const id of ['n1', 'n4', 'n5', 'n6']) {
    const { topology } = loadTopology({ file: join(cwd, 'shop', id, 'kvorum.yaml') });
    t.hasStrict(topology, { cluster: 'shop', local: [id], timing: { heartbeatMs: 70 } }, id);
    t.strictSame(
      topology.replicas.map(({ joining, peer }) => [peer.advertise.host, peer.advertise.port, joining]),
      [
        ['db1', 7101, false],
        ['db2', 7101, false],
        ['10.0.0.3', 7101, false],
        ['db4', 7101, true],
        ['db4', 7102, true],
        ['10.0.0.6', 7101, true],
      ],
    );
  }
  t.matchStrict(readFileSync(file, 'utf8'), /# Ours\./);
});
