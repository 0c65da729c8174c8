/** This build opens the killed clusters of all releases (killed-cluster.ts), and restores their backups. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { isLeaderless } from '../../../src/replica/groups/any-member.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { run } from '../../cli/program.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { campaign } from '../../fixtures/calm.js';
import { effort, IS_LONG } from '../../fixtures/effort.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil, until } from '../../fixtures/until.js';
import { RELEASES } from '../build.js';
import { unpackArchive } from './archive.js';
import { headersOf, keyOf, missingAt, send, valueOf, type ClusterFacts, type Write } from './killed-cluster.js';

t.setTimeout(effort(600_000, 2_400_000));

const RECORDINGS = [
  ...RELEASES.flatMap((release) => [release, `${release}-replaced`]),
  // `kvorum recover` has come with 0.6.
  ...RELEASES.slice(RELEASES.indexOf('b405a445')).map((release) => `${release}-recovered`),
];
/** CI opens the oldest formats, which everyday changes break first. The gate opens all. */
const IN_CI = ['5daa68d-replaced', '4495295b'];

function isRun(recording: string): boolean {
  return IS_LONG || IN_CI.includes(recording);
}

function unpack(t: Test, recording: string): readonly [folder: string, facts: ClusterFacts] {
  const folder = testDirectory(t);
  unpackArchive(`clusters/${recording}`, folder);
  return [folder, JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as ClusterFacts];
}

/** Repeats `attempt`, and spares the replicas their election timeouts meanwhile. */
function untilElected<T>(cluster: TestCluster, what: string, attempt: () => Promise<T | false>): Promise<T> {
  return retryUntil(what, () => {
    campaign(cluster.running.map(({ id }) => cluster.node(id)));
    return attempt();
  });
}

async function holdsAll(t: Test, cluster: TestCluster, facts: ClusterFacts, writes: readonly Write[]): Promise<void> {
  for (const { id } of cluster.running) {
    const missing = await untilElected(cluster, `all writes at ${id}`, async () => {
      const found = await missingAt(cluster, id, facts, writes);
      if (found.length > 0) throw new Error(`${found.length} are missing, such as ${JSON.stringify(found[0])}`);
      return found;
    });
    t.strictSame(missing, [], `${id} has all ${writes.length} writes`);
  }
}

async function untilReady(cluster: TestCluster): Promise<void> {
  for (const { id } of cluster.running) {
    await untilElected(cluster, `the readiness of ${id}`, async () => {
      const { status, text } = await cluster.ask(id, 'GET', '/readyz');
      if (status !== 200) throw new Error(text);
      return true;
    });
  }
}

/** Writes to each keyspace through each replica. */
async function writeMore(cluster: TestCluster, facts: ClusterFacts): Promise<readonly Write[]> {
  const writes: Write[] = [];
  for (const keyspace of Object.keys(facts.partitions)) {
    for (const id of cluster.ids) {
      const write: Write = { keyspace, kind: 'put', number: 1_000_000 + writes.length };
      const [path, body] = [`/keyspaces/${keyspace}/kv/${keyOf(write)}`, { value: valueOf(write) }];
      await untilElected(cluster, `a write to ${keyspace} at ${id}`, async () => {
        const { status, text } = await cluster.ask(id, 'PUT', path, body, headersOf(facts.hasUser));
        if (status >= 300) throw new Error(text);
        return true;
      });
      writes.push(write);
    }
  }
  return writes;
}

/** Waits until the replicas and their leader-based groups have the newest level, and returns the groups whose copies differ. */
async function divergedGroups(cluster: TestCluster): Promise<readonly string[]> {
  const replicas = cluster.ids.map((id) => cluster.node(id).replica);
  await until('the newest feature level', () => replicas.every(({ level }) => level.current === SUPPORTED_LEVEL));
  const diverged: string[] = [];
  for (const group of replicas[0]?.members.keys() ?? []) {
    const members = replicas.map((replica) => replica.member(group)).filter((member) => !isLeaderless(member));
    if (members.length === 0) continue;
    const digests = await until(`${group} converges at the newest level`, () => {
      const isLevel = members.every(({ appliedIndex }) => appliedIndex === members[0]?.appliedIndex);
      const isRaised = members.every(({ reader }) => reader.level === SUPPORTED_LEVEL);
      return isLevel && isRaised && new Set(members.map((member) => member.digest()));
    });
    if (digests.size > 1) diverged.push(group);
  }
  return diverged;
}

async function hasItsRecords(t: Test, cluster: TestCluster, facts: ClusterFacts): Promise<void> {
  for (const id of cluster.ids) {
    const voters = (): readonly string[] =>
      cluster.node(id).replica.system?.member.memberships.committed.membership.voters ?? [];
    await until('the voters of the system group', () => voters().length === cluster.ids.length);
    t.strictSame(voters().toSorted(), cluster.ids);
    const { body } = await cluster.ask(id, 'GET', '/admin/keyspaces', undefined, headersOf(facts.hasUser));
    const keyspaces = body['keyspaces'] as readonly { readonly keyspace: string; readonly partitions: number }[];
    t.strictSame(
      Object.fromEntries(keyspaces.map(({ keyspace, partitions }) => [keyspace, partitions])),
      facts.partitions,
    );
    t.equal(
      (await cluster.ask(id, 'GET', '/kv/absent')).status,
      facts.hasUser ? 401 : 404,
      'a request without a login',
    );
  }
}

/** The recorded cluster, which does not run yet. */
async function clusterIn(t: Test, folder: string, { killed, replicas, settings }: ClusterFacts): Promise<TestCluster> {
  const cluster = await TestCluster.create(folder, { hosts: 'this thread', replicas, settings });
  t.teardown(() => cluster.close());
  for (const { id } of replicas) cluster.replica(id).stage = killed.includes(id) ? 'member' : 'removed';
  return cluster;
}

/** The writes to `raft` and `semisync` keyspaces, which the last two replicas have. Others may be at any one replica. */
function orderedWrites({ settings, writes }: ClusterFacts): readonly Write[] {
  return writes.filter(({ keyspace }) => !/lww|causal/.test(settings.keyspaces[keyspace]?.engine ?? ''));
}

async function opensWhole(t: Test, recording: string): Promise<void> {
  const [folder, facts] = unpack(t, recording);
  const { killed } = facts;
  const cluster = await clusterIn(t, folder, facts);
  const [shortest = '', shorter = '', longest = ''] = killed;
  await Promise.all([cluster.start(shortest), cluster.start(shorter)]);
  // 0.1 has no system group. Without its founders, that group begins only once all members run.
  if (recording !== `${RELEASES[0]}-replaced`) await holdsAll(t, cluster, facts, orderedWrites(facts));

  await cluster.start(longest);
  await untilReady(cluster);
  await holdsAll(t, cluster, facts, facts.writes);
  const later = await writeMore(cluster, facts);
  t.strictSame(await divergedGroups(cluster), []);

  await cluster.stopAll('kill');
  await Promise.all(killed.map((id) => cluster.start(id)));
  await untilReady(cluster);
  await holdsAll(t, cluster, facts, [...facts.writes, ...later]);
  await hasItsRecords(t, cluster, facts);
}

async function restoresBackups(t: Test, recording: string): Promise<void> {
  const [folder, facts] = unpack(t, recording);
  const cluster = await TestCluster.create(join(folder, 'empty'), { hosts: 'this thread', settings: facts.settings });
  t.teardown(() => cluster.close());
  await cluster.startAll();
  const restore = ['restore', 'full.backup', 'increment.backup', '--node', cluster.url('n1')];
  const { exit, stderr } = await run(restore, { cwd: folder });
  t.equal(exit, 0, stderr);
  t.ok((facts.savedWrites ?? 0) > 0, 'the backups hold writes');
  // The backups of 0.2 hold no users.
  const hasUser = recording !== RELEASES[1];
  await holdsAll(t, cluster, { ...facts, hasUser }, facts.writes.slice(0, facts.savedWrites ?? 0));
}

async function exportsAndRecovers(t: Test, recording: string): Promise<void> {
  const [folder, facts] = unpack(t, recording);
  const survivor = facts.killed.at(-1) ?? '';
  const dir = join(folder, 'data', survivor);
  const checkpoints = (): string[] =>
    readdirSync(join(dir, 'checkpoint'), { recursive: true, encoding: 'utf8' }).sort();
  const before = [checkpoints(), readFileSync(join(dir, 'IDENTITY'), 'utf8')];
  const exported = await run(['export', dir]);
  t.equal(exported.exit, 0, exported.stderr);
  const lines = exported.stdout.trim().split('\n');
  const items = lines.map((line) => JSON.parse(line) as Readonly<Record<'key' | 'value', string>>);
  const values = new Map(items.map(({ key, value }) => [key, value]));
  t.strictSame(
    orderedWrites(facts).filter((write) => values.get(keyOf(write)) !== valueOf(write)),
    [],
  );
  t.strictSame([checkpoints(), readFileSync(join(dir, 'IDENTITY'), 'utf8')], before, 'an export converts nothing');

  const recovered = await run(['recover', dir, '--yes']);
  t.equal(recovered.exit, 0, recovered.stderr);
  const cluster = await clusterIn(t, folder, facts);
  await cluster.start(survivor);
  await holdsAll(t, cluster, facts, orderedWrites(facts));
}

/** The topology of the first start asks for what the release did not have. */
async function switchesKeyspaces(t: Test, recording: string): Promise<void> {
  const [folder, recorded] = unpack(t, recording);
  const keyspaces = {
    ...recorded.settings.keyspaces,
    likes: { engine: 'lww', conflicts: 'merge' },
    notes: { engine: 'causal', conflicts: 'merge', switchedFrom: 'siblings' },
  };
  const facts = { ...recorded, settings: { ...recorded.settings, keyspaces } };
  const cluster = await clusterIn(t, folder, facts);
  await Promise.all(facts.killed.map((id) => cluster.start(id)));
  await untilReady(cluster);
  await holdsAll(t, cluster, facts, facts.writes);
  for (const keyspace of ['likes', 'notes']) {
    t.strictSame(await send(cluster, 'n1', facts, keyspace, [['INCRBY', 'count', '5']]), [':5\r\n'], keyspace);
  }
}

for (const recording of RECORDINGS.filter(isRun)) {
  t.test(`${recording}: a killed cluster starts with all acknowledged writes`, (t) => opensWhole(t, recording));
}

// 0.1 has no backups.
for (const release of RELEASES.slice(1).filter(isRun)) {
  t.test(`${release}: a backup and its increment are restored`, (t) => restoresBackups(t, release));
}

// The releases with LMDB checkpoints.
for (const release of RELEASES.slice(0, 2).filter(() => IS_LONG)) {
  t.test(`${release}: a stopped replica is exported and recovered`, (t) => exportsAndRecovers(t, release));
}

if (IS_LONG) t.test('c9509517: keyspaces begin to merge, with their data', (t) => switchesKeyspaces(t, 'c9509517'));
