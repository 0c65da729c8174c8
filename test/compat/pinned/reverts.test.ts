/** This build reads the archive of format 2, the backup and the data directories of reverts.ts as the release did. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { OFFERED_COMMANDS } from '../../../src/access/command-catalog.js';
import { allows } from '../../../src/access/command-rules.js';
import { run, type Outcome } from '../../cli/program.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';
import { RELEASES } from '../build.js';
import { unpackArchive } from './archive.js';
import { callsOf } from './calls.js';
import { converse } from './content.js';
import { headersOf } from './killed-cluster.js';
import { CLOSED, dataOf, LOGIN, NUMBERED, REVERT_SETTINGS, rightsOf, type RevertFacts } from './reverts.js';

t.setTimeout(300_000);

function linesOf(text: string): string[] {
  return text.trimEnd().split('\n').sort();
}

/** The users of ACL LIST with their keys, channels and allowed commands. The order of the rules and the secrets differ between releases. */
function usersIn(list = ''): readonly string[] {
  return Array.from(list.matchAll(/^user (\S+ o\w+) (.*)/gm), ([, head = '', text = '']) => {
    const rules = text.split(' ');
    const commands = rules.filter((rule) => /^[+-]/.test(rule));
    return [
      head,
      ...rules.filter((rule) => /^[~%&(]/.test(rule)),
      ...OFFERED_COMMANDS.filter((name) => allows(commands, name)),
    ].join(' ');
  }).sort();
}

async function started(t: Test, folder: string, settings: object, replicas: number): Promise<TestCluster> {
  const cluster = await TestCluster.create(folder, { hosts: 'this thread', replicas, settings });
  t.teardown(() => cluster.close());
  await Promise.all(cluster.ids.map((id) => cluster.start(id)));
  return cluster;
}

// `undo` and the format 2 have come with 0.10.
for (const release of RELEASES.slice(RELEASES.indexOf('9e2ce8c4d'))) {
  const folder = testDirectory(t);
  unpackArchive(`archives/${release}-reverts`, folder);
  const facts = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as RevertFacts;
  const kvorum = (...words: string[]): Promise<Outcome> => run(words, { cwd: folder, env: LOGIN });
  const output = async (...words: string[]): Promise<string> => {
    const { exit, stderr, stdout } = await kvorum(...words);
    if (exit !== 0) throw new Error(`exit code ${exit}: ${stderr}`);
    return stdout;
  };
  const checkRights = async (t: Test, cluster: TestCluster): Promise<void> => {
    const [list, ...replies] = await rightsOf(cluster);
    t.equal(usersIn(list).length, 4);
    t.strictSame([usersIn(list), replies], [usersIn(facts.rights[0]), facts.rights.slice(1)]);
  };

  t.test(`${release}: the archive is sound, and exports the state after each step`, async (t) => {
    t.strictSame(JSON.parse(await output('archive', 'verify', 'target', '-o', 'json')).damage, []);
    for (const [step, { at, text }] of Object.entries(facts.exports))
      t.strictSame(linesOf(await output('export', 'target', '--at', at)), linesOf(text), step);
  });

  t.test(`${release}: the archive lists its changes with their authors`, async (t) => {
    const changes = await output('archive', 'changes', 'target', ...facts.span, '-o', 'json');
    t.strictSame(linesOf(changes), linesOf(facts.changes));
    for (const author of ['web', 'app', 'deploy', 'operator', 'kvorum-undo', 'kvorum-rewind'])
      t.ok(changes.includes(`"${author}"`), author);
  });

  for (const source of [['target', '--at', facts.exports['last']?.at ?? ''], ['full.backup']]) {
    t.test(`${release}: ${source[0]} is restored with its users`, async (t) => {
      const cluster = await started(t, testDirectory(t), REVERT_SETTINGS, 3);
      await cluster.ready();
      const { exit, stderr } = await run(['restore', ...source, '--node', cluster.url('n1')], { cwd: folder });
      t.equal(exit, 0, stderr);
      t.strictSame(await dataOf(cluster), facts.data);
      await checkRights(t, cluster);
    });
  }

  t.test(`${release}: the keyspaces of an unfinished rewind stay closed until they are reopened`, async (t) => {
    const cluster = await started(t, folder, REVERT_SETTINGS, 3);
    const read = async (keyspace: string): Promise<unknown> => {
      const { body, status } = await cluster.ask(
        'n1',
        'GET',
        `/keyspaces/${keyspace}/kv/x`,
        undefined,
        headersOf(true),
      );
      return status === 404 ? 'open' : body['code'];
    };
    const node = ['--node', cluster.url('n1')];
    await retryUntil('an open keyspace', async () => (await read('default')) === 'open');
    for (const keyspace of CLOSED) await retryUntil(keyspace, async () => (await read(keyspace)) === 'rewinding');
    t.matchStrict((await kvorum('doctor', ...node)).stdout, /rewind_unfinished/);
    await output('keyspace', 'reopen', '--yes', ...node);
    for (const keyspace of CLOSED) await retryUntil(keyspace, async () => (await read(keyspace)) === 'open');
    t.strictSame(await dataOf(cluster), facts.data);
    await checkRights(t, cluster);
  });

  t.test(`${release}: without a system group, a keyspace keeps its database number`, async (t) => {
    const cluster = await started(t, join(folder, 'numbered'), NUMBERED[1], 1);
    await cluster.ready();
    t.strictSame(await converse(cluster, 'n1', callsOf('SELECT 1; SET written now')), ['+OK\r\n', '+OK\r\n']);
    for (const key of ['database', 'written'])
      t.equal((await cluster.ask('n1', 'GET', `/keyspaces/first/kv/${key}`)).status, 200, key);
  });
}
