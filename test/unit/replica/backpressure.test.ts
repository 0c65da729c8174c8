import t from 'tap';
import type { GroupId, Revision } from '../../../src/base/brand.js';
import { LEASES_LEVEL } from '../../../src/kv/feature-level.js';
import type { Keyspace } from '../../../src/replica/keyspace.js';
import type { Storage } from '../../../src/storage/storage.js';
import { Caller, type WriteOutcome } from '../../fixtures/replica/caller.js';
import {
  converged,
  FEED,
  GROUP,
  led,
  LIKES,
  met,
  startLeaderless,
  startRaft,
  startSemisync,
} from '../../fixtures/replica/engine-clusters.js';
import { call, run, submit } from '../../fixtures/replica/scripts.js';
import { VirtualCluster, type ReplicaSetup } from '../../fixtures/virtual-cluster.js';

const STORAGE = { checkpointBytes: 1024 * 1024, retainBytes: 64 * 1024 * 1024, compression: 'none' };
const VALUE = 'v'.repeat(1024 * 1024);
/** The number of writes of VALUE that fill two memtables of the least size. */
const FILLING = 16;
const caller = new Caller();

/** Keeps the group's checkpoints from starting until the returned function is called. */
function holdCheckpoints(storage: Storage, group: GroupId): () => void {
  const store = storage.checkpoint(group, 'none');
  const write = store.write.bind(store);
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  store.write = (...all) => released.then(() => write(...all));
  return release;
}

async function fill(keyspace: Keyspace, writes = FILLING): Promise<void> {
  for (let left = writes; left > 0; left--) {
    const outcome = await caller.put(keyspace, 'large', VALUE);
    if (!outcome.ok) throw new Error(`a write before the stall got ${outcome.code}`);
  }
}

function codeOf(outcome: WriteOutcome): string {
  return outcome.ok ? 'ok' : outcome.code;
}

t.test('raft: a stalled leader holds local and forwarded writes in order, and serves reads', async (t) => {
  const cluster = await startRaft(t, { storage: STORAGE });
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const release = holdCheckpoints(leader.storage, GROUP);
  t.teardown(release);
  await fill(leader.keyspace);

  t.equal(codeOf(await caller.put(leader.keyspace, 'a', 'lost')), 'busy', 'a stall that lasts refuses for certain');
  const writes = [caller.put(leader.keyspace, 'a', '1'), caller.put(follower.keyspace, 'b', '1')];
  await cluster.sleep(300);
  writes.push(caller.put(follower.keyspace, 'b', '2'));
  t.matchStrict(await caller.read(leader.keyspace, 'a'), { ok: true, value: null });
  t.strictSame([leader.member.revision, leader.member.stats.writeStalls], [FILLING, 1]);
  release();
  t.strictSame((await Promise.all(writes)).map(codeOf), ['ok', 'ok', 'ok']);
  t.hasStrict(await caller.read(leader.keyspace, 'b'), { value: '2' });
});

t.test('raft: renewals pass a stall, and do not keep the writes that wait from a certain answer', async (t) => {
  const cluster = await startRaft(t, { storage: STORAGE });
  const { keyspace, storage } = await cluster.leader();
  const level = LEASES_LEVEL;
  const lease = { op: 'put', key: 'r', value: Buffer.of(), ttlMs: 9000, isLock: true, lease: 'registered' } as const;
  await submit(keyspace, { operations: [lease], level });
  t.teardown(holdCheckpoints(storage, GROUP));
  await fill(keyspace);
  const write = caller.put(keyspace, 'a', 'lost');
  for (let round = 0; round < 4; round++) {
    await cluster.sleep(900);
    const operations = [{ op: 'renew', key: 'r', revision: 1 as Revision, ttlMs: 9000 }] as const;
    t.hasStrict(await submit(keyspace, { operations, level }), { operations: [{ status: 'found' }] });
  }
  t.equal(codeOf(await write), 'busy');
});

t.test('raft: a stalled follower takes no entries, keeps its leader, votes, and catches up', async (t) => {
  const cluster = await startRaft(t, { storage: STORAGE });
  const [leader, slow] = [await cluster.leader(), await cluster.follower()];
  const release = holdCheckpoints(slow.storage, GROUP);
  t.teardown(release);
  await fill(leader.keyspace);
  await converged(cluster);
  const { term } = slow.member.raft;
  await fill(leader.keyspace, 2);
  await cluster.sleep(300);
  t.strictSame([slow.member.revision, slow.member.raft.term, slow.member.raft.leader], [FILLING, term, leader.id]);
  await cluster.stop(leader.id);
  const next = await cluster.leader();
  release();
  t.equal(codeOf(await caller.put(next.keyspace, 'a', '1')), 'ok');
  await converged(cluster);
  t.equal(slow.member.digest(), next.member.digest());
});

t.test('semisync: writes wait for a stalled leader, and pass a stalled follower', async (t) => {
  const cluster = await startSemisync(t, { hasDisks: false, storage: STORAGE });
  const leader = await led(cluster);
  const slow = cluster.node(leader.id === 'n3' ? 'n2' : 'n3');
  const [releaseLeader, releaseSlow] = [holdCheckpoints(leader.storage, FEED), holdCheckpoints(slow.storage, FEED)];
  t.teardown(() => (releaseLeader(), releaseSlow()));
  await fill(leader.keyspace);
  await converged(cluster);

  const write = caller.put(leader.keyspace, 'a', '1');
  await cluster.sleep(300);
  t.equal(leader.member.revision, FILLING);
  releaseLeader();
  t.equal(codeOf(await write), 'ok');
  await cluster.sleep(100);
  t.equal(slow.member.revision, FILLING);
  releaseSlow();
  await converged(cluster);
  t.equal(slow.member.digest(), leader.member.digest());
});

for (const engine of ['lww', 'causal'] as const) {
  t.test(`${engine}: a stalled member holds its writes, and pulls those of others afterwards`, async (t) => {
    const cluster = await startLeaderless(t, { keyspace: { engine }, replicas: 2, storage: STORAGE });
    await met(cluster);
    const [slow, other] = [cluster.node('n1'), cluster.node('n2')];
    const release = holdCheckpoints(slow.storage, LIKES);
    t.teardown(() => release());
    await fill(slow.keyspace);
    t.equal(codeOf(await caller.put(slow.keyspace, 'lost', '1')), 'busy');
    const write = caller.put(slow.keyspace, 'a', '1');
    t.equal(codeOf(await caller.put(other.keyspace, 'b', '1')), 'ok');
    await cluster.sleep(300);
    t.equal(slow.member.reader.size, 1);
    release();
    t.equal(codeOf(await write), 'ok');
    await converged(cluster);
    t.strictSame([slow.member.reader.size, other.member.reader.size], [3, 3]);
  });
}

const MIB = 1024 * 1024;
/** The memtables of this heap are full at 3 MiB, so after three copies of VALUE. */
const SMALL_HEAP_BYTES = 4 * MIB;
const COPIES = 12;

for (const obstacle of ['a slow checkpoint', 'a task that excludes checkpoints'] as const) {
  t.test(`raft: committed entries wait for ${obstacle} while the memtables fill the heap`, async (t) => {
    const setup = (id: string): ReplicaSetup => (id === 'n3' ? { heapBytes: SMALL_HEAP_BYTES } : {});
    const cluster = await VirtualCluster.start(t, { topology: { storage: { compression: 'none' } }, setup });
    const small = cluster.node('n3');
    let release = (): void => undefined;
    t.teardown(() => release());
    await fill((await cluster.leader()).keyspace, 1);
    await converged(cluster);
    await small.member.checkpointNow();
    if (obstacle === 'a slow checkpoint') release = holdCheckpoints(small.storage, GROUP);
    else void small.member.withCheckpoint(() => new Promise((resolve) => (release = resolve)));

    // The copies take a few bytes of log each, so they all reach the member in one append.
    cluster.isolate(small.id);
    const leader = await cluster.leader(GROUP, [cluster.node('n1'), cluster.node('n2')]);
    for (let at = 0; at < COPIES; at++) t.equal(await run(leader.keyspace, call('copy', 'large', `copy${at}`)), '1');
    cluster.isolate(small.id, false);
    await cluster.until('the commit', () => small.member.raft.commitIndex === leader.member.raft.lastIndex);
    await cluster.sleep(25_000);
    t.equal(small.member.reader.size, 4);
    t.matchStrict(small.member.stallTrouble, /^writes to default\/0 have waited for 20 s for /);

    await cluster.stop(leader.id);
    const next = await cluster.leader();
    release();
    await converged(cluster);
    t.hasStrict(await caller.read(small.keyspace, 'copy11'), { ok: true, value: VALUE });
    t.equal(small.member.digest(), next.member.digest());
    await cluster.until('the end of the stall', () => small.member.stallTrouble === null);
  });
}
