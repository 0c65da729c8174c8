import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { connect, type KvorumClient } from '../../src/client/client.js';
import type { Cluster } from '../../src/host/cluster.js';
import { run } from '../cli/program.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, until } from '../fixtures/until.js';
import { startCalmCluster } from './calm-cluster.js';
import { TestCluster } from './test-cluster.js';

function urlOf({ nodes }: Cluster, at = 0): string {
  return nodes[at]?.endpoints.http ?? '';
}

interface Change {
  readonly revision: number;
  readonly key: string;
  /** Null: deleted. */
  readonly value: string | null;
}

/** Writes and deletes until it is told to stop; returns all that it was promised. */
async function write(client: KvorumClient, name: string, isOver: () => boolean): Promise<Change[]> {
  const changes: Change[] = [];
  for (let count = 0; !isOver(); count++) {
    const key = `${name}:${count % 40}`;
    const value = count % 7 === 6 ? null : `${name}-${count}`;
    const result = value === null ? await client.delete(key) : await client.put(key, value);
    if (result !== null) changes.push({ key, value, revision: result.revision });
  }
  return changes;
}

async function contentOf(client: KvorumClient): Promise<Map<string, string | null>> {
  const content = new Map<string, string | null>();
  for await (const { key, value } of client.entries()) content.set(key ?? '', value);
  return content;
}

t.test('a backup under load holds exactly what was there at its revision', async (t) => {
  const folder = testDirectory(t);
  const file = join(folder, 'all.backup');
  const keyspaces = {
    default: { engine: 'raft' },
    feed: { engine: 'semisync' },
    likes: { engine: 'lww' },
    carts: { engine: 'causal', conflicts: 'siblings' },
  };
  const first = await startCalmCluster(keyspaces, join(folder, 'first'));
  t.teardown(() => first.close());
  const nodes = first.nodes.map((_, at) => urlOf(first, at));
  const clientOf = (keyspace: string): KvorumClient => connect({ nodes, keyspace, timeoutMs: PATIENCE_MS });

  await clientOf('likes').put('kept', 'long', { ttlMs: 3_600_000 });
  await clientOf('likes').put('gone', 'x');
  await clientOf('likes').delete('gone');
  for (const value of ['one', 'two'])
    await connect({ node: urlOf(first), keyspace: 'carts', session: false }).put('c', value);

  let isOver = false;
  const writers = ['default', 'feed'].flatMap((keyspace) =>
    ['a', 'b', 'c'].map(async (name) => ({ keyspace, changes: await write(clientOf(keyspace), name, () => isOver) })),
  );
  const progress = connect({ nodes, timeoutMs: PATIENCE_MS });
  await until('something to lose', async () => (await progress.scan({ limit: 1000 })).revision >= 200); // There is something to lose.
  const taken = await run(['backup', file, '--node', urlOf(first, 1), '-o', 'json']);
  t.equal(taken.exit, 0, taken.stderr);
  isOver = true;
  const written = await Promise.all(writers);
  await first.close();
  rmSync(join(folder, 'first'), { recursive: true }); // All hosts are lost.

  const second = await startCalmCluster(
    { default: { engine: 'raft' }, likes: { engine: 'lww' } },
    join(folder, 'second'),
  );
  t.teardown(() => second.close());
  const restored = await run(['restore', file, '--node', urlOf(second)]);
  t.matchStrict(restored, { exit: 0, stdout: /^created feed, carts\n\d+ keys restored in / }, restored.stderr);

  const { parts } = JSON.parse(taken.stdout) as { parts: { keyspace: string; revision: number }[] };
  for (const name of ['default', 'feed']) {
    const revision = parts.find(({ keyspace }) => keyspace === name)?.revision ?? 0;
    const changes = written.flatMap((each) => (each.keyspace === name ? each.changes : []));
    const expected = new Map<string, string | null>();
    for (const change of changes.sort((one, other) => one.revision - other.revision)) {
      if (change.revision <= revision) expected.set(change.key, change.value);
    }
    const kept = [...expected].filter(([, value]) => value !== null);
    t.ok(kept.length > 20, `${name}: ${kept.length} keys at revision ${revision}`);
    t.strictSame(await contentOf(connect({ node: urlOf(second), keyspace: name })), new Map(kept), name);
  }
  const likes = connect({ node: urlOf(second), keyspace: 'likes' });
  t.matchStrict(await likes.get('kept'), { value: exactly('long'), expiresAtMs: Number });
  t.equal(await likes.get('gone'), null);
  const cart = await connect({ node: urlOf(second), keyspace: 'carts' }).get('c');
  t.strictSame(
    cart?.siblings?.map(({ value }) => value),
    ['two', 'one'],
    'siblings are siblings again',
  );

  t.matchStrict(await run(['restore', file, '--node', urlOf(second)]), { exit: 6, stderr: /keyspace_not_empty/ });
  const again = ['restore', file, '--node', urlOf(second), '--overwrite'];
  t.matchStrict(await run(again), { exit: 0 }, 'it may be repeated');
  t.equal((await connect({ node: urlOf(second), keyspace: 'carts' }).get('c'))?.siblings?.length, 2);

  const bytes = readFileSync(file);
  writeFileSync(file, bytes.subarray(0, bytes.length >> 1));
  const damaged = await run(['restore', file, '--node', urlOf(second), '--keyspace', 'default', '--into', 'other']);
  t.matchStrict(damaged, { exit: 9, stderr: /cut off at byte/ });
  const names = (await likes.keyspaces()).map(({ keyspace }) => keyspace);
  t.notOk(names.includes('other'), 'nothing is changed because of a damaged file');
});

t.test('a full backup and two increments under load, after the loss of all hosts', async (t) => {
  const folder = testDirectory(t);
  const keyspaces = {
    default: { engine: 'raft' },
    feed: { engine: 'semisync' },
    parts: { engine: 'raft', partitions: 2 },
    likes: { engine: 'lww' },
  };
  const first = await startCalmCluster(keyspaces, join(folder, 'first'));
  t.teardown(() => first.close());
  const nodes = first.nodes.map((_, at) => urlOf(first, at));
  const clientOf = (keyspace: string): KvorumClient => connect({ nodes, keyspace, timeoutMs: PATIENCE_MS });
  const filler = Array.from({ length: 1000 }, (_, at) => ({ key: `still:${at}`, value: 'x'.repeat(200) }));
  await clientOf('default').mput(filler);
  await clientOf('default').put('expires', 'soon', { ttlMs: 1 });
  await clientOf('likes').put('a', '1');

  let isOver = false;
  const writers = ['default', 'feed', 'parts'].flatMap((keyspace) =>
    ['a', 'b'].map(async (name) => ({ keyspace, changes: await write(clientOf(keyspace), name, () => isOver) })),
  );
  const files = ['monday.backup', 'tuesday.backup.gz', 'wednesday.backup'].map((name) => join(folder, name));
  const sizes: number[] = [];
  let last: { parts: { keyspace: string; revision: number; since?: number }[] } = { parts: [] };
  const reader = clientOf('feed');
  for (const [at, file] of files.entries()) {
    const { revision } = await reader.scan({ limit: 1 });
    await until(
      'changes between two backups',
      async () => (await reader.scan({ limit: 1 })).revision >= revision + 100,
    ); // Something changes between two backups.
    const since = at === 0 ? [] : ['--since', files[at - 1] ?? ''];
    const taken = await run(['backup', file, ...since, '--node', urlOf(first, at), '-o', 'json']);
    t.equal(taken.exit, 0, taken.stderr);
    last = JSON.parse(taken.stdout) as typeof last;
    sizes.push(readFileSync(file).length);
  }
  t.strictSame(
    last.parts.map(({ since }) => since !== undefined),
    [true, true, true, true, false],
    'a keyspace without a leader is saved whole',
  );
  t.ok((sizes[1] ?? 0) < (sizes[0] ?? 0) / 2, `sizes ${sizes.join(', ')}`);
  isOver = true;
  const written = await Promise.all(writers);
  await first.close();
  rmSync(join(folder, 'first'), { recursive: true });

  const second = await startCalmCluster({ default: { engine: 'raft' } }, join(folder, 'second'));
  t.teardown(() => second.close());
  const [monday = '', tuesday = '', wednesday = ''] = files;
  const gap = await run(['restore', monday, wednesday, '--node', urlOf(second)]);
  t.matchStrict(gap, { exit: 9, stderr: /backup_not_continued/ });
  t.matchStrict(await run(['export', tuesday]), { exit: 9, stderr: /tuesday.backup.gz is an increment/ });
  t.matchStrict(await run(['restore', ...files, '--node', urlOf(second)]), { exit: 0, stdout: /keys restored/ });
  for (const name of ['default', 'feed']) {
    const revision = last.parts.find(({ keyspace }) => keyspace === name)?.revision ?? 0;
    const changes = written.flatMap((each) => (each.keyspace === name ? each.changes : []));
    const expected = new Map<string, string | null>(
      name === 'default' ? filler.map(({ key, value }) => [key, value]) : [],
    );
    for (const change of changes.sort((one, other) => one.revision - other.revision)) {
      if (change.revision <= revision) expected.set(change.key, change.value);
    }
    const kept = [...expected].filter(([, value]) => value !== null).sort(([a], [b]) => (a < b ? -1 : 1));
    t.strictSame([...(await contentOf(connect({ node: urlOf(second), keyspace: name })))], kept, name);
  }
  t.equal((await connect({ node: urlOf(second), keyspace: 'likes' }).get('a'))?.value, '1');
});

t.test('a backup or export of all keyspaces fails if no majority confirms their list', async (t) => {
  const folder = testDirectory(t);
  const keyspaces = { default: { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true } };
  const cluster = await startCalmCluster(keyspaces, join(folder, 'data'));
  t.teardown(() => cluster.close());
  await connect({ node: urlOf(cluster), timeoutMs: PATIENCE_MS }).put('k', 'v');
  const ended = async (...args: string[]): Promise<unknown> => {
    const { exit, stderr } = await run([...args, '--node', urlOf(cluster)]);
    return [exit, stderr.includes('left out: any keyspace that was created without this replica')];
  };
  const backup = ['backup', join(folder, 'all.backup'), '--no-users'];
  t.strictSame([await ended(...backup), await ended('export')], [[0, false], [0, false]]); // prettier-ignore
  await Promise.all(cluster.nodes.slice(1).map((node) => node.close()));
  t.strictSame([await ended(...backup), await ended('export')], [[2, true], [2, true]]); // prettier-ignore
  t.strictSame(await ended(...backup, '--keyspace', 'default'), [0, false]);
});

t.test('a backup or export fails if silent replicas may have further writes of a leaderless keyspace', async (t) => {
  const folder = testDirectory(t);
  const keyspaces = { default: { engine: 'lww', writes: 'quorum' }, likes: { engine: 'lww' } };
  const cluster = await startCalmCluster(keyspaces, join(folder, 'data'));
  t.teardown(() => cluster.close());
  await connect({ node: urlOf(cluster), timeoutMs: PATIENCE_MS }).put('k', 'v');
  await Promise.all(cluster.nodes.slice(1).map((node) => node.close()));
  const file = join(folder, 'all.backup');
  for (const args of [['backup', file], ['export'], ['export', '--format', 'rdb']]) {
    const stderr = /left out: any writes to keyspace default that only n2, n3 had/;
    t.matchStrict(await run([...args, '--node', urlOf(cluster)]), { exit: 2, stderr });
  }
  t.hasStrict(await run(['restore', file, '--verify']), { exit: 0 }, 'the file is complete');
});

t.test('metrics show the free disk space, and the time of the last backup', async (t) => {
  const folder = testDirectory(t);
  const cluster = await TestCluster.start(t, { replicas: 1 });
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^kvorum_${name}\\S* (.*)`, 'm').exec((await cluster.ask('n1', 'GET', '/metrics')).text)?.[1]);
  t.ok((await metric('disk_free_bytes')) > 0);
  t.equal(await metric('backup_timestamp_seconds'), 0);
  const before = Date.now() / 1000;
  await run(['backup', join(folder, 'all.backup'), '--node', cluster.url('n1')]);
  t.ok((await metric('backup_timestamp_seconds')) >= before);
});
