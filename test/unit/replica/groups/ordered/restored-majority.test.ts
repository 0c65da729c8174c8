/** n1 and n2 are put back to copies of their disks, and go on. n3, the survivor, returns with what they have lost. */
import t, { type Test } from 'tap';
import { assert, assertDefined } from '../../../../../src/base/assert.js';
import { groupId } from '../../../../../src/base/brand.js';
import { PREVIOUS_RELEASE } from '../../../../../src/base/releases.js';
import type { Raft } from '../../../../../src/engines/raft/index.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import type { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';
import type { SimulatedFileSystem } from '../../../../../src/storage/memory/simulated-file-system.js';
import { valueOf } from '../../../../fixtures/replica/caller.js';
import { converged, semisyncOf } from '../../../../fixtures/replica/engine-clusters.js';
import { put } from '../../../../fixtures/replica/semisync-caller.js';
import { VirtualCluster, type ReplicaSetup } from '../../../../fixtures/virtual-cluster.js';

type Member = RaftMember | SemisyncMember;
type Cluster = VirtualCluster<Member>;

const PAIR = ['n1', 'n2'];
/** Longer than any election, and than the delay with which a commit index is stored. */
const SETTLE_MS = 5000;

function start(t: Test, keyspace: object, setup: () => ReplicaSetup = () => ({})): Promise<Cluster> {
  return VirtualCluster.start<Member>(t, {
    topology: { keyspaces: { default: keyspace }, storage: { retainBytes: 0 }, repair: { auto: true } },
    hasDisks: true,
    mayFail: true,
    setup,
    memberOf: (replica, group) => replica.members.get(group) as Member,
  });
}

async function write(cluster: Cluster, tag: string, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await cluster.until(`the write ${tag}${at}`, async () => {
      const { keyspace } = await cluster.leader();
      return (await put(keyspace, `${tag}${at}`, tag)).ok;
    });
  }
}

/** Passes the leadership back and forth within the pair. */
async function elect(cluster: Cluster, times: number): Promise<void> {
  for (let round = 0; round < times; round++) {
    const { id } = await cluster.leader();
    const next = cluster.node(id === 'n1' ? 'n2' : 'n1');
    if (next.member.engine === 'semisync') await semisyncOf(next.keyspace).promote(false);
    else await cluster.node(id).keyspace.admin?.transferLeader(next.id);
    await write(cluster, 'turn', 1);
  }
}

async function copyPair(cluster: Cluster): Promise<readonly SimulatedFileSystem[]> {
  await cluster.lead('n1');
  await write(cluster, 'old', 3);
  await cluster.sleep(SETTLE_MS);
  return PAIR.map((id) => cluster.diskOf(id).clone());
}

/** Starts the pair on its copies, once n3 is stopped or cut off. */
async function restorePair(cluster: Cluster, copies: readonly SimulatedFileSystem[]): Promise<void> {
  await cluster.wipe(...PAIR);
  for (const [at, id] of PAIR.entries()) cluster.disks.set(id, assertDefined(copies[at], `${id} has a copy`));
  for (const id of PAIR) await cluster.start(id);
}

function engineOf(member: Member): Pick<Raft, 'firstIndex' | 'lastIndex' | 'role' | 'termStarts'> {
  return member.engine === 'raft' ? member.raft : assertDefined(member.core, 'the group has formed');
}

/** Writes checkpoints until the replicas have dropped all entries that they have now. */
async function compact(cluster: Cluster, ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    const { member } = cluster.node(id);
    const { lastIndex } = engineOf(member);
    await cluster.until(`a compaction at ${id}`, async () => {
      await write(cluster, 'filler'.repeat(20), 10);
      await member.checkpointNow();
      return engineOf(member).firstIndex > lastIndex;
    });
  }
}

/** Checks that n3 alone stops, that the pair goes on with its history, and that the disk of n3 still has the other. */
async function expectStop(t: Test, cluster: Cluster): Promise<void> {
  const survivor = cluster.node('n3');
  await cluster.until('a failure', () => cluster.failures.length > 0);
  await write(cluster, 'later', 1);
  await cluster.sleep(SETTLE_MS);
  t.equal(survivor.replica.failure?.code, 'history_lost');
  t.equal(cluster.failures.length, 1, 'no other replica stops');
  const shown = (id: string): unknown[] => ['lost0', 'new0'].map((key) => valueOf(cluster.node(id).member.reader, key));
  t.strictSame(PAIR.map(shown).flat(), [null, 'new', null, 'new']);
  cluster.isolate('n3');
  const { member } = await cluster.restart('n3');
  await cluster.until('the replay', () => valueOf(member.reader, 'lost0') !== null);
  t.strictSame(shown('n3'), ['lost', null]);
}

interface Accident {
  /** The elections after the copies were made, and those after the first one of the restored pair. */
  readonly elections: readonly [lost: number, restored: number];
  readonly writes?: readonly [lost: number, restored: number];
  /** The replicas that compact their logs and restart before they meet. */
  readonly compacts?: readonly string[];
  /** Set if n3 keeps running behind a partition, in this role. */
  readonly runsAs?: 'follower' | 'leader';
}

const ACCIDENTS: Readonly<Record<string, Accident>> = {
  'no election was lost': { elections: [0, 0] },
  'a term is used again': { elections: [1, 0] },
  'a term is used again, in a shorter log': { elections: [1, 0], writes: [20, 1] },
  'two terms are used again': { elections: [2, 1] },
  'the survivor has the higher term': { elections: [6, 0] },
  'the survivor has the higher term and the longer log': { elections: [6, 0], writes: [20, 1] },
  'the pair has had many elections, and would send a snapshot': { elections: [1, 20], compacts: PAIR },
  'all have compacted their logs': { elections: [1, 0], compacts: [...PAIR, 'n3'] },
  'the survivor was cut off': { elections: [1, 0], runsAs: 'follower' },
  'the survivor has led, and remembers what the pair acknowledged': {
    elections: [0, 0],
    writes: [20, 1],
    runsAs: 'leader',
  },
  'the survivor has led a higher term': { elections: [4, 0], writes: [20, 1], runsAs: 'leader' },
};

for (const engine of ['raft', 'semisync']) {
  const keyspace = engine === 'raft' ? { engine } : { engine, promotion: 'auto' };
  for (const [name, { compacts = [], elections, runsAs, writes = [5, 10] }] of Object.entries(ACCIDENTS)) {
    t.test(`${engine}: ${name}`, async (t) => {
      const cluster = await start(t, keyspace);
      const copies = await copyPair(cluster);
      await elect(cluster, elections[0]);
      if (runsAs === 'leader') await cluster.lead('n3');
      await write(cluster, 'lost', writes[0]);
      if (compacts.includes('n3')) await compact(cluster, ['n3']);
      await cluster.sleep(SETTLE_MS);
      if (runsAs === undefined) await cluster.stop('n3');
      else cluster.isolate('n3');
      await restorePair(cluster, copies);
      await write(cluster, 'new', writes[1]);
      await elect(cluster, elections[1]);
      for (const id of PAIR.filter((each) => compacts.includes(each))) {
        await compact(cluster, [id]);
        await cluster.restart(id);
        await write(cluster, 'compacted', 1);
      }
      if (runsAs === undefined) await cluster.start('n3');
      else cluster.isolate('n3', false);
      await expectStop(t, cluster);
    });
  }

  t.test(`${engine}: an upgraded cluster is protected`, async (t) => {
    let setup: ReplicaSetup = { release: { level: PREVIOUS_RELEASE.level } };
    const cluster = await start(t, keyspace, () => setup);
    setup = {};
    for (const id of cluster.ids) {
      await cluster.restart(id);
      await cluster.ready();
    }
    const copies = await copyPair(cluster);
    await elect(cluster, 2);
    await write(cluster, 'lost', 5);
    await cluster.sleep(SETTLE_MS);
    await cluster.stop('n3');
    await restorePair(cluster, copies);
    await write(cluster, 'new', 10);
    await cluster.start('n3');
    await expectStop(t, cluster);
  });

  t.test(`${engine}: a replica that was only down returns after many elections and a snapshot`, async (t) => {
    const cluster = await start(t, keyspace);
    await write(cluster, 'old', 3);
    await cluster.stop('n3');
    await write(cluster, 'new', 3);
    await elect(cluster, 20);
    await compact(cluster, PAIR);
    const { member } = await cluster.start('n3');
    await converged(cluster);
    t.equal(member.stats.snapshotsReceived, 1);
    const { member: leader } = await cluster.leader();
    t.strictSame(engineOf(member).termStarts, engineOf(leader).termStarts, 'the snapshot brings the term starts');
    t.strictSame(cluster.failures, []);
  });
}

t.test('a quiescent partition is compared too', async (t) => {
  const cluster = await start(t, { partitions: 2 });
  const groups = [0, 1].map((partition) => groupId('default', partition));
  const copies = await copyPair(cluster);
  for (const group of groups) await cluster.lead((await cluster.leader(group)).id === 'n1' ? 'n2' : 'n1', group);
  await write(cluster, 'lost', 5);
  const survivor = cluster.node('n3').replica;
  await cluster.until('quiescence', () => groups.every((group) => survivor.raftMember(group).quiescent));
  cluster.isolate('n3');
  await restorePair(cluster, copies);
  await write(cluster, 'new', 10);
  cluster.isolate('n3', false);
  await cluster.until('a failure', () => cluster.failures.length > 0);
  t.equal(survivor.failure?.code, 'history_lost');
});

for (const elections of [0, 1]) {
  t.test(`a forced promotion discards the writes of a survivor after ${elections} lost elections`, async (t) => {
    const cluster = await start(t, { engine: 'semisync', promotion: 'manual' });
    const copies = await copyPair(cluster);
    await elect(cluster, elections);
    await write(cluster, 'lost', 5);
    await cluster.sleep(SETTLE_MS);
    const lostEpoch = cluster.node('n3').member.appliedTerm;
    await cluster.stop('n3');
    cluster.isolate('n1');
    await restorePair(cluster, copies);
    const forced = cluster.node('n2');
    const promotion = semisyncOf(forced.keyspace).promote(true);
    await cluster.until('the forced epoch', () => engineOf(forced.member).role === 'leader');
    cluster.isolate('n1', false); // The epoch begins once half of the members have it.
    await promotion;
    await write(cluster, 'new', 10);
    assert((forced.member.appliedTerm === lostEpoch) === (elections === 1), 'a lost epoch is used again');
    const { member } = await cluster.start('n3');
    await converged(cluster);
    t.strictSame([valueOf(member.reader, 'lost0'), valueOf(member.reader, 'new0')], [null, 'new']);
    t.strictSame(cluster.failures, []);
  });
}
