/** This build opens the busy cluster of a release (pinned/busy-cluster.ts), or restores its backup, and finishes the interrupted work. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { run } from '../cli/program.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { effort } from '../fixtures/effort.js';
import { converged } from '../fixtures/merging-cluster.js';
import { containing } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { RELEASES } from './build.js';
import { unpackArchive } from './pinned/archive.js';
import {
  BOUNDED,
  BUSY_SETTINGS,
  fillCache,
  keysOf,
  mergedAt,
  MERGING,
  missingKinds,
  MOVED_KEYS,
  privateRecordsOf,
  REGISTERED,
  send,
  WITH_SUCCESSOR,
  type BusyFacts,
  type BusyKeyspace,
} from './pinned/busy-cluster.js';
import { FAR_MS } from './pinned/content.js';

// Each release adds two tests.
t.setTimeout(120_000 * RELEASES.length);
t.jobs = 2; // The tests wait for the sweep of unfinished moves.

/** The first release with a busy cluster, 0.5. */
const FIRST_BUSY = '8d7ca481';

/** Starts n1 alone, because without a leader no record is settled before it is read. */
async function hasPrivateRecords(t: Test, cluster: TestCluster, recorded: readonly string[]): Promise<void> {
  await cluster.start('n1');
  const records = await privateRecordsOf(cluster.node('n1'));
  t.strictSame(records, recorded, 'the private records are those that the release has read');
  t.strictSame(missingKinds(records), [], 'they hold an import and unfinished moves');
}

async function finishesReplacement(t: Test, cluster: TestCluster): Promise<void> {
  const client = cluster.client('n1');
  const { changes } = await client.members();
  t.strictSame(
    changes.map(({ id, replaced_by: successor, state }) => `${id} ${state} ${successor}`).sort(),
    ['n3 leaving n4', 'n4 joining null'],
    'the replacement is unfinished',
  );
  await cluster.start('n4');
  await retryUntil('the end of the replacement', async () => (await client.members()).changes?.length === 0);
  await cluster.kill('n3');
  cluster.replica('n3').stage = 'removed';
  cluster.replica('n4').stage = 'member';
  await cluster.ready();
  const { keyspaces, leaderless } = await client.members();
  const groups = [...keyspaces.map(({ voters }) => voters), ...leaderless.map(({ members }) => members)];
  t.strictSame([...new Set(groups.map((ids) => ids.toSorted().join()))], ['n1,n2,n4'], 'n4 has replaced n3 everywhere');
  await retryUntil('the rise of the feature level', () => cluster.node('n4').replica.level.current === SUPPORTED_LEVEL);
}

async function finishesImport(t: Test, cluster: TestCluster, exit: number): Promise<void> {
  t.strictSame(await send(cluster, 'default', 'GET near'), ['$1 1'], 'a held key has not expired');
  t.hasStrict(await run(['import', '--finish', '--node', cluster.url('n1')]), { exit });
}

async function hasImportedKeys(t: Test, cluster: TestCluster, { nearMs }: BusyFacts): Promise<void> {
  const [near, ...others] = await send(
    cluster,
    'default',
    'PEXPIRETIME near; PEXPIRETIME far; HPEXPIRETIME h FIELDS 1 f; GET streamed',
  );
  t.equal(near, Date.now() < nearMs ? `:${nearMs}` : ':-2');
  t.strictSame(others, [`:${FAR_MS}`, `*1 :${FAR_MS}`, '$1 4']);
  t.strictSame(await keysOf(cluster, 'default', 'kvorum:'), []);
}

async function merges(t: Test, cluster: TestCluster, { merged }: BusyFacts): Promise<void> {
  await converged(cluster);
  for (const id of cluster.ids) t.strictSame(await mergedAt(cluster, id), merged, `the merged keys at ${id}`);
  const writes =
    'INCR count:ttl; HINCRBY hash:ttl n 1; SREM set:ttl m5; ZINCRBY zset:ttl 1 sum; PFADD sketch:ttl new; PERSIST text:ttl; DEL geo:ttl';
  const reads =
    'GET count:ttl; HGET hash:ttl n; SMEMBERS set:ttl; ZSCORE zset:ttl sum; PFCOUNT sketch:ttl; TTL text:ttl; EXISTS geo:ttl; PEXPIRETIME count:ttl';
  const expected = ['$2 45', '$2 15', '*1 $2 m4', '$2 12', ':7', ':-1', ':0', `:${FAR_MS + 51}`];
  for (const keyspace of MERGING) {
    await Promise.all(cluster.ids.map((id) => send(cluster, keyspace, writes, id)));
    await converged(cluster);
    t.strictSame(await send(cluster, keyspace, reads), expected, `${keyspace} merges new writes with the old ones`);
  }
}

async function evicts(t: Test, cluster: TestCluster, cache: BusyKeyspace, old: readonly string[]): Promise<void> {
  t.strictSame(await keysOf(cluster, cache, 'old'), old, `the cache ${cache} has its keys`);
  t.strictSame([...new Set(await fillCache(cluster, cache, 'new'))], ['+OK']);
  await retryUntil(
    'the eviction of old keys',
    async () => (await keysOf(cluster, cache, 'old')).length < old.length / 2,
  );
}

async function keepsBound(t: Test, cluster: TestCluster, old: readonly string[]): Promise<void> {
  const [settings] = await send(cluster, BOUNDED.database, 'INFO memory');
  t.matchStrict(settings, containing(`max_bytes=${BOUNDED.maxBytes},policy=${BOUNDED.eviction},`));
  await evicts(t, cluster, BOUNDED.database, old);
}

async function keepsLocks(t: Test, cluster: TestCluster, { locks }: BusyFacts): Promise<void> {
  for (const { key, keyspace, token } of locks) {
    const client = cluster.client('n1', { keyspace });
    t.equal(await client.tryLock('held'), null, `the lock in ${keyspace} is held`);
    await client.delete(key);
    const next = await client.lock('held');
    t.ok(next.token > token, 'the next holder has a higher fencing token');
    await next.release();
  }
}

async function renewsRegistration(t: Test, cluster: TestCluster, revision: number): Promise<void> {
  const answer = await fetch(`${cluster.url('n1')}/keyspaces/left/kv/renew`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ entries: [{ key: REGISTERED, revision, ttl_ms: 600_000 }] }),
  });
  t.matchStrict(await answer.text(), /\["renewed"\]/, 'the owner of a registration goes on renewing it');
}

async function finishesMoves(t: Test, cluster: TestCluster): Promise<void> {
  const sides = ['left', 'right'] as const;
  const inBoth = async (prefix: string): Promise<string[]> =>
    (await Promise.all(sides.map((side) => keysOf(cluster, side, prefix)))).flat();
  await retryUntil(
    'the end of all moves',
    async () => {
      return (await inBoth('kvorum:')).length === 0 && (await inBoth('moved')).length >= MOVED_KEYS.length;
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
  await retryUntil('the removal of their private records', async () => {
    const records = await privateRecordsOf(cluster.node('n1'));
    return !records.some((record) => /^\w+ (move|value):/.test(record));
  });
  const reads = MOVED_KEYS.map((key) => `LRANGE ${key} 0 -1`).join(';');
  const lists = (await Promise.all(sides.map((side) => send(cluster, side, reads)))).flat();
  t.strictSame(
    lists.filter((list) => list !== '*0').sort(),
    MOVED_KEYS.map((key) => `*1 $${key.length} ${key}`).sort(),
    'each key is in one keyspace',
  );
}

async function restoresTakenKeys(
  t: Test,
  cluster: TestCluster,
  folder: string,
  shown: readonly string[],
): Promise<void> {
  await send(cluster, 'right', 'FLUSHDB');
  const { exit, stderr } = await run(['restore', 'left.backup', '--into', 'right', '--node', cluster.url('n1')], {
    cwd: folder,
  });
  t.equal(exit, 0, stderr);
  const restored = await keysOf(cluster, 'right', 'moved');
  t.strictSame(
    restored.filter((key) => shown.includes(key)),
    shown,
  );
  t.ok(restored.length > shown.length, 'the keys that moves had taken are restored too');
  t.strictSame(
    await send(cluster, 'right', restored.map((key) => `LRANGE ${key} 0 -1`).join(';')),
    restored.map((key) => `*1 $${key.length} ${key}`),
  );
}

/** Creates a cluster on the data directories of an archive, or on empty ones. */
async function unpack(t: Test, release: string, isEmpty: boolean): Promise<[TestCluster, BusyFacts, folder: string]> {
  const unpacked = testDirectory(t);
  unpackArchive(release, unpacked);
  const folder = join(unpacked, 'busy');
  const facts = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as BusyFacts;
  t.equal(facts.since06 === undefined, release === FIRST_BUSY, 'only the archive of 0.5 lacks the data of 0.6');
  const cluster = await TestCluster.create(isEmpty ? join(folder, 'empty') : folder, {
    hosts: 'this thread',
    replicas: isEmpty || facts.since06 === undefined ? 3 : WITH_SUCCESSOR,
    settings: BUSY_SETTINGS,
  });
  t.teardown(() => cluster.close());
  return [cluster, facts, folder];
}

async function goesOn(t: Test, cluster: TestCluster, facts: BusyFacts): Promise<void> {
  await hasImportedKeys(t, cluster, facts);
  await merges(t, cluster, facts);
  await evicts(t, cluster, 'pages', facts.pages);
  if (facts.since06 !== undefined) await keepsBound(t, cluster, facts.since06.bounded);
  await keepsLocks(t, cluster, facts);
  if (facts.registration !== undefined) t.strictSame(await send(cluster, 'left', `GET ${REGISTERED}`), ['$4 here']);
  await finishesMoves(t, cluster);
}

// CI opens the last release, and the gate also the older ones.
for (const release of RELEASES.slice(effort(-1, RELEASES.indexOf(FIRST_BUSY)))) {
  t.test(`${release}: the data directories of a busy cluster`, async (t) => {
    const [cluster, facts] = await unpack(t, release, false);
    if (facts.since06 !== undefined) await hasPrivateRecords(t, cluster, facts.since06.privateRecords);
    await cluster.startAll();
    if (facts.since06 !== undefined) await finishesReplacement(t, cluster);
    if (facts.registration !== undefined) await renewsRegistration(t, cluster, facts.registration);
    await finishesImport(t, cluster, 0);
    await goesOn(t, cluster, facts);
  });

  t.test(`${release}: the backup of a busy cluster`, async (t) => {
    const [cluster, facts, folder] = await unpack(t, release, true);
    await cluster.startAll();
    const { exit, stderr } = await run(['restore', 'full.backup', '--node', cluster.url('n1')], { cwd: folder });
    t.equal(exit, 0, stderr);
    // A backup of 0.5 holds the import's state as keys. Exit code 2 says that a transaction may be partial.
    if (facts.since06 === undefined) await finishesImport(t, cluster, 2);
    else t.matchStrict(stderr, /default was saved during an import --follow/, 'the restore warns of the import');
    await goesOn(t, cluster, facts);
    if (facts.since06 !== undefined) await restoresTakenKeys(t, cluster, folder, facts.since06.left);
  });
}
