import t from 'tap';
import { SimulatedFileSystem, type Fault } from '../../../src/storage/memory/simulated-file-system.js';
import { Caller, valueOf } from '../../fixtures/replica/caller.js';
import { converged, prepareRaft, startRaft } from '../../fixtures/replica/engine-clusters.js';

/** A disk that fails stops its replica, and only that one (rules F1, F2); one that is full for a moment does not. */

/** A disk whose fault is armed after the start, so that it hits the log however many operations a start takes. */
function faultyDisk(fault: Fault): { disk: SimulatedFileSystem; failIn: (operations: number) => void } {
  const options = { failAt: 0, fault };
  const disk = new SimulatedFileSystem(options);
  return { disk, failIn: (operations) => void (options.failAt = disk.operations + operations) };
}

for (const fault of ['EIO', 'short write', 'ENOSPC'] as const satisfies readonly Fault[]) {
  t.test(`${fault} on the leader's disk loses nothing that was acknowledged`, async (t) => {
    const { disk, failIn } = faultyDisk(fault);
    const cluster = prepareRaft(t, { hasDisks: true, mayFail: true });
    cluster.disks.set('n1', disk);
    await cluster.startAll();
    await cluster.ready();
    const n1 = await cluster.lead('n1');
    const caller = new Caller();
    failIn(9);
    const acknowledged: number[] = [];
    const codes = new Set<string>();
    for (let at = 0; n1.replica.failure === null && at < 500; at++) {
      const outcome = await caller.put(n1.keyspace, `k${at}`, String(at));
      if (outcome.ok) acknowledged.push(at);
      else codes.add(outcome.code);
    }
    // A write that finds no room is tried again; a sync that does is a failure (rule F1).
    const stops = fault === 'EIO' || n1.replica.failure !== null;
    t.equal(n1.replica.failure?.code, stops ? 'storage_failed' : undefined);
    t.strictSame(
      [...codes].filter((code) => !stops || !['storage_failed', 'outcome_unknown'].includes(code)),
      [],
    );
    t.matchStrict(
      await caller.put(n1.keyspace, 'late', '1'),
      { ok: !stops },
      'nothing is acknowledged after a failure',
    );
    const closing = cluster.stop(n1.id);
    const next = await cluster.leader();
    await closing;
    t.matchStrict(await caller.put(next.keyspace, 'after', '1'), { ok: true }, 'the others go on');
    for (const at of acknowledged) t.equal(valueOf(next.member.reader, `k${at}`), String(at));
    t.ok(acknowledged.length > 0);
    t.strictSame(caller.answeredTwice, []);
    t.equal(caller.waiting, 0);
  });
}

t.test('a checkpoint that waits for a failed log does not keep the replica from closing', async (t) => {
  // The disk fails only once the put is in the Raft log: an earlier failure would refuse it without effect instead.
  let isBroken = (): boolean => false;
  const disk = new SimulatedFileSystem({
    hooks: {
      fault: (operation, path) => (isBroken() && operation === 'write' && path.includes('/log/') ? 'EIO' : null),
      later: (complete) => void setImmediate(() => complete()()),
      onDurable: () => undefined,
    },
  });
  const cluster = prepareRaft(t, { replicas: 1, hasDisks: true, mayFail: true });
  cluster.disks.set('n1', disk);
  await cluster.startAll();
  const only = await cluster.leader();
  const caller = new Caller();
  await caller.put(only.keyspace, 'k', 'first');
  const { lastIndex } = only.member.raft;
  isBroken = () => only.member.raft.lastIndex > lastIndex;
  const last = caller.put(only.keyspace, 'k', 'last');
  const checkpoint = only.member.checkpointNow();
  t.hasStrict(await last, { ok: false, code: 'storage_failed' });
  await checkpoint;
  await cluster.stop(only.id);
});

t.test('a wedged disk makes the leader step down; writes wait for the next one', async (t) => {
  const cluster = await startRaft(t, { hasDisks: true, timing: { diskStallMs: 100 } });
  const leader = await cluster.leader();
  const caller = new Caller();
  t.matchStrict(await caller.put(leader.keyspace, 'k', '1'), { ok: true });
  const release = cluster.diskOf(leader.id).holdSyncs();
  // A majority of the others commits it: the leader's own disk is not needed (rule R2).
  t.matchStrict(await caller.put(leader.keyspace, 'k', '2'), { ok: true });
  const next = await cluster.until('another leader', () =>
    cluster.running.find((node) => node !== leader && node.member.raft.role === 'leader'),
  );
  t.matchStrict(await caller.put(next.keyspace, 'k', '3'), { ok: true });
  release();
  await converged(cluster);
  t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
});
