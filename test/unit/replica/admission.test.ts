import { join } from 'node:path';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { groupId, replicaId, type ReplicaId } from '../../../src/base/brand.js';
import { exactly } from '../../fixtures/patterns.js';
import { Caller, valueOf } from '../../fixtures/replica/caller.js';
import { prepareRaft, type RaftNode } from '../../fixtures/replica/engine-clusters.js';
import type { VirtualCluster } from '../../fixtures/virtual-cluster.js';

/** Who may take part, with data directories: a wiped disk cannot vote, a removed replica is refused (rules M3, M4, M5). */

const [N1, N2, N3] = ['n1', 'n2', 'n3'].map(replicaId) as [ReplicaId, ReplicaId, ReplicaId];

interface Running {
  readonly cluster: VirtualCluster;
  readonly caller: Caller;
}

async function started(t: Test, ids: readonly ReplicaId[] = [N1, N2, N3]): Promise<Running> {
  const cluster = prepareRaft(t, { hasDisks: true });
  for (const id of ids) await cluster.start(id);
  return { cluster, caller: new Caller() };
}

function check(node: RaftNode, name: string): { readonly ok: boolean; readonly detail: string } {
  return assertDefined(
    node.replica.admission.checks().find((candidate) => candidate.name === name),
    `there is a check ${name}`,
  );
}

/** Takes the names out of a folder: as an older version has left it. */
function age(cluster: VirtualCluster, id: ReplicaId): void {
  const [disk, path] = [cluster.diskOf(id), join(cluster.dirOf(id), 'IDENTITY')];
  const {
    folder: _folder,
    formation: _formation,
    checksum: _checksum,
    ...old
  } = JSON.parse(disk.content(path).toString()) as Record<string, unknown>;
  disk.replace(path, Buffer.from(JSON.stringify(old)));
}

/** That there is no election shows only in time: long enough for five attempts. */
function elections(cluster: VirtualCluster): Promise<void> {
  return cluster.sleep(5 * cluster.topology.timing.electionTimeoutMs[1]);
}

function leaders(cluster: VirtualCluster): number {
  return cluster.running.filter(({ member }) => member.raft.role === 'leader').length;
}

t.test('a fresh cluster waits for all of its first replicas, and names those that are missing', async (t) => {
  const { cluster, caller } = await started(t, [N1, N2]);
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  await cluster.until('both have met', () => check(n1, 'formation').detail === 'waiting for n3');
  t.matchStrict(check(n2, 'formation'), { ok: false });
  t.equal(leaders(cluster), 0);
  t.strictSame(await caller.put(n1.keyspace, 'k', 'v'), { ok: false, code: 'no_leader' }, 'a majority is not enough');
  t.matchStrict(n1.replica.admission.notBootstrapped?.message, /not formed yet: waiting for n3/);
  t.strictSame(
    await caller.read(n1.keyspace, 'k', 'stale'),
    { ok: false, code: 'no_leader' },
    'nor is a read of nothing',
  );
  await cluster.start(N3);
  const leader = await cluster.leader();
  t.matchStrict(await caller.put(leader.keyspace, 'k', 'v'), { ok: true });
  t.ok(cluster.running.every((node) => check(node, 'formation').ok && check(node, 'admission').ok));
  const { members } = leader.member.raft.membership.membership;
  t.strictSame(
    members.map(({ id, folder }) => [id, folder]),
    cluster.running.map(({ id, storage }) => [id, storage.folder]),
    'the groups know the folders that they were formed with',
  );
});

t.test('who is yet to join is no member of any group, with votes or without (rule M5)', async (t) => {
  const keyspaces = { likes: { engine: 'lww' } };
  for (const first of [[N1], [N1, N2]]) {
    const replicas = first.length + 1;
    const cluster = prepareRaft(t, {
      hasDisks: true,
      replicas: [...first.map(() => ({})), { joining: true }],
      keyspaces,
    });
    await cluster.startAll();
    for (const { member, replica } of cluster.running) {
      const { core } = replica.leaderlessMember(groupId('likes', 0));
      await cluster.until('the group without votes knows of it', () => core.members.length < replicas);
      t.strictSame(core.members, first);
      t.strictSame(member.raft.membership.membership.voters, first);
    }
    await cluster.stopAll();
  }
});

t.test('formed replicas start without the others', async (t) => {
  const { cluster, caller } = await started(t);
  await cluster.leader();
  for (const id of [N1, N2, N3]) await cluster.stop(id);
  for (const id of [N1, N2]) await cluster.start(id);
  t.matchStrict(await caller.put((await cluster.leader()).keyspace, 'k', 'v'), { ok: true });
});

t.test('a wiped disk is refused and cannot vote; no acknowledged write is lost (rule M4)', async (t) => {
  const { cluster, caller } = await started(t);
  await cluster.leader();
  await cluster.stop(N3);
  const leader = await cluster.leader();
  t.matchStrict(await caller.put(leader.keyspace, 'precious', 'yes'), { ok: true }, 'on n1 and n2 alone');

  await cluster.stop(N1);
  await cluster.wipe(N1);
  await cluster.stop(N2);
  const n1 = await cluster.start(N1);
  const n3 = await cluster.start(N3);
  // A majority of ids runs, but not of those that were there: one vote of three.
  await elections(cluster);
  t.equal(n3.member.raft.role, 'pre-candidate', 'it has tried again and again');
  t.equal(leaders(cluster), 0, 'the wiped disk has no vote');
  t.notOk(n1.replica.admission.open);
  t.matchStrict(check(n1, 'admission'), {
    ok: false,
    detail: /n3 knows replica n1 with another data directory.*wiped/,
  });
  t.matchStrict(check(n1, 'formation'), { ok: false, detail: /waiting for/ });
  t.matchStrict(await caller.put(n3.keyspace, 'k', 'v'), { ok: false });
  t.equal(n1.replica.failure, null, 'it keeps its process, so that its status can be read');
  t.equal(n1.member.raft.term, 0);

  const n2 = await cluster.start(N2);
  await cluster.until('the two that kept their disks lead', () => leaders(cluster) === 1);
  await cluster.until('the write is there', () => valueOf(n3.member.reader, 'precious') === 'yes');
  t.equal(valueOf(n2.member.reader, 'precious'), 'yes');
  t.notOk(n1.replica.admission.open, 'n1 still stands aside');
});

t.test('the hole that the bootstrap closes: one replica that never ran and one that was wiped (rule M4)', async (t) => {
  const { cluster, caller } = await started(t);
  await cluster.leader();
  for (const id of [N1, N2, N3]) await cluster.stop(id);
  // As a version without formation could leave it: n1 and n2 served, n3 was never started.
  await cluster.wipe(N3);
  for (const id of [N1, N2]) age(cluster, id);
  for (const id of [N1, N2]) await cluster.start(id);
  t.matchStrict(await caller.put((await cluster.leader()).keyspace, 'precious', 'yes'), { ok: true });
  for (const id of [N1, N2]) await cluster.stop(id);
  await cluster.wipe(N1);

  const [n1, n3] = [await cluster.start(N1), await cluster.start(N3)];
  await cluster.until('the two fresh ones have met', () =>
    [n1, n3].every((node) => check(node, 'formation').detail === 'waiting for n2'),
  );
  t.equal(leaders(cluster), 0, 'two of three, and nothing may come of it');
  const n2 = await cluster.start(N2);
  await cluster.until('n2 introduces itself to n3', () =>
    /n2 has formed the cluster/.test(check(n3, 'formation').detail),
  );
  await cluster.until('and refuses n1, whose disk it knows', () => !check(n1, 'admission').ok);
  await elections(cluster);
  t.equal(n2.member.raft.role, 'pre-candidate');
  t.equal(leaders(cluster), 0);
  t.notOk(n1.replica.admission.open || n3.replica.admission.open);
});

t.test('data directories of an older version work, whatever their names become', async (t) => {
  const { cluster, caller } = await started(t);
  t.matchStrict(await caller.put((await cluster.leader()).keyspace, 'k', 'v'), { ok: true });
  for (const id of [N1, N2, N3]) await cluster.stop(id);
  for (const id of [N1, N2, N3]) age(cluster, id);
  for (const id of [N1, N2]) await cluster.start(id);
  const leader = await cluster.leader();
  t.hasStrict(await caller.read(leader.keyspace, 'k', 'linearizable'), { ok: true, value: 'v' });
  t.matchStrict(leader.storage, { folder: /^[0-9a-f]{32}$/, formation: { formed: true, prepared: { length: 3 } } });
  const { folder } = leader.storage;
  await cluster.stop(leader.id);
  t.equal((await cluster.start(leader.id)).storage.folder, folder, 'the name stays');
});

t.test('a removed replica is refused, also when it missed its removal (rule M5)', async (t) => {
  const { cluster, caller } = await started(t);
  const leader = await cluster.leader();
  const gone = cluster.running.find((node) => node !== leader)?.id ?? N3;
  await cluster.stop(gone);
  const result = await leader.member.changeMembership({ op: 'remove', replica: gone });
  t.strictSame(result.membership.removed, [gone]);
  const node = await cluster.start(gone);
  await cluster.until('all others refuse it', () => /was removed/.test(check(node, 'admission').detail));
  await elections(cluster);
  t.not(node.member.raft.role, 'leader');
  t.equal(leader.member.raft.role, 'leader', 'and disturbs no other member');
  t.matchStrict(await caller.put(leader.keyspace, 'k', 'v'), { ok: true });
  t.equal(node.replica.failure, null);
  await t.rejects(
    leader.member.changeMembership({
      op: 'add',
      member: { id: gone, folder: null, peer: null, http: null, redis: null, region: null },
    }),
    { code: exactly('id_removed') },
    'an id is never used again (rule M3)',
  );
});
