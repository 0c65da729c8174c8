// An archive replays logged commands, so a change to one of them must not alter what an old archive restores.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { Overview } from '../../../src/transfer/archive/cluster/overview.js';
import { run } from '../../cli/program.js';
import { containing } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { RELEASES } from '../build.js';
import { unpackArchive } from './archive.js';
import { contentOf, SETTINGS } from './content.js';
import type { ArchiveFacts } from './record-archive.js';

t.setTimeout(600_000);

const BEFORE_FLUSH = '2027-01-04T12:41:26.130Z';
const COPIED = '2027-01-04T12:41:20.583Z';
const LIKES = [
  '{"keyspace":"likes","key":"fans","type":"set","elements":["ann"],"revision":2}',
  '{"keyspace":"likes","key":"page","value":"1","revision":1}',
];

t.test('an archive of format 1 restores what it did when it was written', async (t) => {
  const target = testDirectory(t);
  unpackArchive('archives/format-1', target);
  const linesOf = async (...words: string[]): Promise<string[]> =>
    (await run(['export', target, ...words])).stdout.trimEnd().split('\n');
  const verified = await run(['archive', 'verify', target, '-o', 'json']);
  t.equal(verified.exit, 0, verified.stderr);
  const rewind = `kvorum restore ${target} --at ${BEFORE_FLUSH} --rewind --keyspace default`;
  t.strictSame(JSON.parse(verified.stdout), {
    target,
    cluster: 'sample',
    objects: 7,
    bytes: 4116,
    restorable: [],
    gaps: [
      { from: '2027-01-04T12:41:20.268Z', to: '2027-01-04T12:41:20.615Z', keyspaces: ['default', 'likes'] },
      { from: '2027-01-04T12:41:20.616Z', to: '2027-01-04T12:41:33.197Z', keyspaces: ['likes'] },
      { from: '2027-01-04T12:41:33.198Z', to: '2027-01-04T12:41:33.626Z', keyspaces: ['default', 'likes'] },
    ],
    deletions: [
      { before: BEFORE_FLUSH, action: 'flush', keyspaces: ['default'], detail: '', only: ['default'], rewind },
    ],
    copies: { likes: [COPIED] },
    damage: [],
  });
  t.matchStrict(await run(['export', target, '--at', BEFORE_FLUSH]), {
    exit: 6,
    stdout: /^$/,
    stderr: containing(`likes has an older copy, which --keyspace likes --at ${COPIED} restores`),
  });
  t.strictSame(await linesOf('--at', COPIED, '--keyspace', 'likes'), LIKES);
  t.strictSame(await linesOf('--at', BEFORE_FLUSH, '--keyspace', 'default'), [
    '{"keyspace":"default","key":"hash","type":"hash","elements":[["a","1"],["b","2"]],"revision":2}',
    '{"keyspace":"default","key":"set","type":"set","elements":["b"],"revision":3}',
    '{"keyspace":"default","key":"after","value":"in the log","revision":2,"expires_at_ms":4102444800000}',
    '{"keyspace":"default","key":"before","value":"in the snapshot","revision":1}',
    '{"keyspace":"default","key":"events","type":"stream","elements":[{"kind":"entry","id":"1-1","fields":["kind","login"]},{"kind":"counters","last_id":"1-1","entries_added":1,"max_deleted_id":"0-0"}],"revision":5}',
    '{"keyspace":"default","key":"list","type":"list","elements":["x","y"],"revision":3}',
    '{"keyspace":"default","key":"old:1","value":"gone","revision":6}',
    '{"keyspace":"default","key":"ranks","type":"zset","elements":[["ann",1.5]],"revision":4}',
  ]);
  t.strictSame(await linesOf(), [
    '{"keyspace":"default","key":"newer","value":"after the flush","revision":5}',
    ...LIKES,
  ]);
});

t.test('a missing snapshot is named, and the other keyspaces stay restorable', async (t) => {
  const target = testDirectory(t);
  unpackArchive('archives/format-1', target);
  const name = 'data/000000000001-7b59cf7be9d2-7.0';
  rmSync(join(target, name));
  const shown: unknown = JSON.parse((await run(['archive', 'show', target, '-o', 'json'])).stdout);
  t.hasStrict(shown, { damage: [`The object ${name} of ${target} is missing`] });
  t.strictSame((shown as Overview).restorable, []);
  t.hasStrict(await run(['export', target, '--at', BEFORE_FLUSH, '--keyspace', 'default']), { exit: 9, stdout: '' });
  t.equal((await run(['export', target, '--at', COPIED, '--keyspace', 'likes'])).stdout, `${LIKES.join('\n')}\n`);
});

async function exportsAndRestores(t: Test, release: string): Promise<void> {
  const folder = testDirectory(t);
  unpackArchive(`archives/${release}`, folder);
  const target = join(folder, 'target');
  const { exports, replies } = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as ArchiveFacts;
  const verified = await run(['archive', 'verify', target]);
  t.equal(verified.exit, 0, verified.stderr);
  // 0.9 has served a leaderless keyspace from its last copy, which now has to be asked for by its time.
  const { copies } = JSON.parse((await run(['archive', 'show', target, '-o', 'json'])).stdout) as Overview;
  const exported = async (at: string, keyspace: string): Promise<string[]> =>
    (await run(['export', target, '--at', at, '--keyspace', keyspace])).stdout.trimEnd().split('\n');
  const copied = await Promise.all(Object.entries(copies).map(([name, [at = '']]) => exported(at, name)));
  for (const [at, text] of Object.entries(exports)) {
    const lines = text.trimEnd().split('\n');
    const names = new Set(lines.map((line) => (JSON.parse(line) as { keyspace: string }).keyspace));
    const chained = await Promise.all([...names].filter((name) => !(name in copies)).map((name) => exported(at, name)));
    t.strictSame([...chained, ...copied].flat().sort(), lines.sort(), at);
  }
  const cluster = await TestCluster.create(join(folder, 'new'), {
    replicas: 1,
    hosts: 'this thread',
    settings: SETTINGS,
  });
  t.teardown(() => cluster.close());
  await cluster.startAll();
  const restored = await run(['restore', target, '--node', cluster.url('n1')]);
  t.equal(restored.exit, 0, restored.stderr);
  // A restore leaves the cluster's Redis settings alone.
  const isData = (reply: string): boolean => !reply.includes('slowlog-max-len');
  t.strictSame((await contentOf(cluster)).replies.filter(isData), replies.filter(isData));
}

// The archive has come with 0.9.
for (const release of RELEASES.slice(RELEASES.indexOf('35f55927'))) {
  t.test(`${release}: the archive exports and restores what that release did`, (t) => exportsAndRestores(t, release));
}
