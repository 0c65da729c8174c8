import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { identityProblem } from '../../src/tls/identity.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run } from './program.js';

t.test(
  'kvorum init --replicas-per-host writes one folder per host, and --add and --anew keep the number',
  async (t) => {
    const parent = testDirectory(t);
    const cwd = join(parent, 'shop');
    const topologyIn = (folder: string) => loadTopology({ file: join(cwd, folder, 'kvorum.yaml') }).topology;
    const listedIn = (folder: string): string[] =>
      topologyIn(folder).replicas.map(({ id, peer, rack }) => `${id} ${rack} ${peer.advertise.port}`);

    const args = ['--hosts', 'db1,db2.example.com,10.0.0.3', '--cluster', 'shop', '--replicas-per-host', '2'];
    const made = await run(['init', ...args, '-o', 'json'], { cwd: parent });
    t.strictSame(JSON.parse(made.stdout).folders[2], {
      host: '10.0.0.3',
      folder: 'shop/n3',
      replicas: ['n3-1', 'n3-2'],
    });
    const first = ['n1-1 db1 7101', 'n1-2 db1 7102', 'n2-1 db2_example_com 7101', 'n2-2 db2_example_com 7102'];
    const listed = [...first, 'n3-1 10_0_0_3 7101', 'n3-2 10_0_0_3 7102'];
    t.strictSame([listedIn('.'), listedIn('n2')], [listed, listed]);
    t.hasStrict(topologyIn('n2'), {
      local: ['n2-1', 'n2-2'],
      keyspaces: [{ partitions: 8, placement: { copies: 3 } }],
    });

    t.matchStrict(await run(['certs', 'renew', 'n1/n1.crt'], { cwd }), { exit: 0 });
    const certificate = new X509Certificate(readFileSync(join(cwd, 'n1/n1.crt')));
    const ids = topologyIn('.').replicas.map(({ id }) => id as string);
    const isProven = (id: string): boolean =>
      identityProblem(certificate, { id, host: 'localhost', others: ids.filter((other) => other !== id) }) === null;
    t.strictSame(ids.filter(isProven), ['n1-1', 'n1-2'], 'a certificate proves the replicas of its host and no others');

    const added = await run(['init', '--hosts', 'db4', '--add'], { cwd });
    t.matchStrict(added, { stdout: exactly('n4  for db4\n'), stderr: /add n4-1 --promote.*add n4-2 --promote\n$/s });
    t.strictSame(listedIn('n1'), [...listed, 'n4-1 db4 7101', 'n4-2 db4 7102']);
    t.strictSame(topologyIn('n4').local, ['n4-1', 'n4-2']);

    t.matchStrict(await run(['init', '--hosts', 'db1,db6,db7', '--anew'], { cwd }), {
      exit: 0,
      stdout: /^n5 {2}for db1\n/,
    });
    t.strictSame(listedIn('n7').slice(0, 3), ['n5-1 db1 7101', 'n5-2 db1 7102', 'n6-1 db6 7101']);
    t.hasStrict(topologyIn('n7'), { local: ['n7-1', 'n7-2'], keyspaces: [{ partitions: 8 }] });
  },
);

t.test('fewer than three hosts have a copy each, and one replica per host has no placement', async (t) => {
  const cwd = testDirectory(t);
  const topologyOf = async (out: string, ...args: string[]) => {
    await run(['init', '--hosts', 'db1,db2', '--out', out, ...args], { cwd });
    return loadTopology({ file: join(cwd, out, 'n1/kvorum.yaml') }).topology;
  };
  t.matchStrict((await topologyOf('two', '--replicas-per-host', '2')).keyspaces, [
    { partitions: 4, placement: { copies: 2 } },
  ]);
  const { keyspaces, local, replicas } = await topologyOf('one', '--replicas-per-host', '1');
  t.strictSame(
    [local, replicas[0]?.rack, keyspaces[0]?.partitions, keyspaces[0]?.placement],
    [['n1'], undefined, 1, undefined],
  );
});

t.test('a layout that cannot work is refused, and nothing is written', async (t) => {
  const cwd = testDirectory(t);
  for (const [args, stderr] of [
    [['db1,DB1,db2', '--replicas-per-host', '2'], /DB1 repeats the name of another host/],
    [['db1,db2,db3', '--replicas-per-host', '22'], /66 replicas, and can have at most 64/],
    [['db1,db2,db3', '--replicas-per-host', '1.5'], /a whole number from 1 to 64/],
    [['db4', '--replicas-per-host', '2', '--add'], /cannot be used with/],
  ] as const) {
    t.matchStrict(await run(['init', '--hosts', ...args], { cwd }), { exit: 2, stderr });
  }
  t.notOk(existsSync(join(cwd, 'kvorum')));
});

t.test('the commands that kvorum init advises quote the directory', async (t) => {
  const { stderr } = await run(['init', '--hosts', 'db1', '--out', "Ann's shop"], { cwd: testDirectory(t) });
  t.matchStrict(stderr, /cd 'Ann'\\''s shop' && .*--dir 'Ann'\\''s shop\/ca' /s);
});
