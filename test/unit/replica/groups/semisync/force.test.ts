import { join } from 'node:path';
import t, { type Test } from 'tap';
import { assert } from '../../../../../src/base/assert.js';
import type { Discarded } from '../../../../../src/engines/semisync/events.js';
import { BatchBuilder } from '../../../../../src/state-machine/index.js';
import { Failovers } from '../../../../../src/replica/groups/semisync/failovers.js';
import { createSemisyncStats } from '../../../../../src/replica/groups/semisync/stats.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { valueOf } from '../../../../fixtures/replica/caller.js';
import {
  converged,
  FEED,
  led,
  prepareSemisync,
  semisyncOf,
  startSemisync,
  type SemisyncCluster,
} from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

/** n1 acknowledges what only n2 has beside it; then n3 is made the leader by force, with what it has. */
async function forced(t: Test, options: { readonly retainBytes?: number; readonly checkpoints?: boolean } = {}) {
  const discards: (Discarded & { readonly at: string })[] = [];
  const cluster = await startSemisync(t, {
    keyspace: { writeQuorum: 1, promotion: 'manual' },
    storage: { retainBytes: options.retainBytes },
    setup: (at) => ({ onDiscarded: (_group, what) => discards.push({ ...what, at }) }),
  });
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'kept', '1');
  await converged(cluster);
  cluster.isolate('n3');
  await cluster.until('that n3 is missed', () => member.core?.status().available === 1);
  if (options.checkpoints === true) for (let at = 0; at < 4; at++) await put(keyspace, 'large', 'x'.repeat(300_000));
  const written = await put(keyspace, 'lost', '1');
  await cluster.until('that n2 has applied it', () => cluster.node('n2').member.appliedIndex === member.appliedIndex);
  if (options.checkpoints === true) {
    await member.checkpointNow();
    await cluster.node('n2').member.checkpointNow();
  }
  cluster.isolate('n1');
  const promotion = await semisyncOf(cluster.node('n3').keyspace).promote(true);
  return { cluster, discards, promotion, written };
}

async function discardedBy(cluster: SemisyncCluster, id: string) {
  const failovers = await semisyncOf(cluster.node(id).keyspace).failovers();
  return failovers.find(({ discarded }) => discarded !== null)?.discarded;
}

t.test('force goes on with what answers, says what it may cost, and the others are rebuilt (rule Q4)', async (t) => {
  const { cluster, discards, promotion } = await forced(t);
  t.hasStrict(promotion, { leader: 'n3', promised: ['n3'], required: 2, lossPossible: true });
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '1'), { ok: false }, 'nothing is acknowledged by it alone');
  cluster.isolate('n1', false);
  cluster.isolate('n3', false);
  await led(cluster, 'n3', 2);
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '2'), { ok: true });
  await converged(cluster);
  for (const id of ['n1', 'n2']) {
    const { keyspace, member } = cluster.node(id);
    t.matchStrict(await get(keyspace, 'lost', 'follower'), { value: null });
    t.hasStrict(await get(keyspace, 'kept', 'follower'), { value: '1' });
    t.equal(member.core?.status().diverged, false);
    t.equal(member.stats.snapshotsReceived, 1, 'its state was rolled back by a full sync');
    t.equal(member.stats.discardedAcked, 1);
    t.ok(discards.some(({ at, commit, entries }) => at === id && (entries[0]?.index ?? Infinity) <= commit));
    const failovers = await semisyncOf(keyspace).failovers();
    const row = failovers.find((failover) => failover.discarded !== null);
    t.hasStrict(row, {
      epoch: promotion.epoch,
      leader: 'n3',
      forced: true,
      discarded: { acknowledged: 1, maybeAcknowledged: 0, writes: 1 },
    });
    t.equal(cluster.diskOf(id).listSync(join(cluster.dirOf(id), 'lost-writes')).length, 1);
  }
});

t.test('a member that was restarted knows what was acknowledged, and reports it (rule Q5)', async (t) => {
  const { cluster } = await forced(t);
  await cluster.restart('n1');
  cluster.isolate('n1');
  cluster.isolate('n1', false, ['n3']);
  cluster.isolate('n3', false);
  await led(cluster, 'n3', 2);
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '1'), { ok: true });
  await converged(cluster);
  for (const id of ['n1', 'n2']) {
    t.matchStrict(await discardedBy(cluster, id), { writes: 1, acknowledged: 1, maybeAcknowledged: 0 });
    t.matchStrict(cluster.node(id).member.stats, { discardedAcked: 1, discardedUnacked: 0, discardedUnsure: 0 });
  }
  await cluster.restart('n1');
  await led(cluster, 'n3', 2);
  t.matchStrict(await discardedBy(cluster, 'n1'), { acknowledged: 1, maybeAcknowledged: 0 }, 'also later');
});

t.test('without force, the former leader keeps the writes that a rolled-back data directory has lost', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 1, promotion: 'manual' }, mayFail: true });
  t.matchStrict(await put(cluster.node('n1').keyspace, 'kept', '1'), { ok: true });
  await converged(cluster);
  await cluster.stop('n2');
  const copy = cluster.diskOf('n2').clone();
  await cluster.start('n2');
  await led(cluster, 'n1', 2);
  cluster.isolate('n3');
  const { member } = cluster.node('n1');
  t.matchStrict(await put(cluster.node('n1').keyspace, 'lost', '1'), { ok: true }, 'n2 has it');
  await cluster.until('that n2 has applied it', () => cluster.node('n2').member.appliedIndex === member.appliedIndex);
  cluster.isolate('n1');
  await cluster.stop('n2');
  cluster.disks.set('n2', copy);
  await cluster.start('n2');
  cluster.isolate('n3', false, ['n2']);
  t.matchStrict(
    await semisyncOf(cluster.node('n3').keyspace).promote(false),
    { lossPossible: false },
    'n2 does not know it',
  );
  const holder = await cluster.restart('n1');
  cluster.isolate('n1', false);
  t.equal((await cluster.until('that n1 stops', () => holder.replica.failure)).code, 'history_lost');
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '1'), { ok: true });
  t.equal(cluster.failures.length, 1);
  cluster.isolate('n1');
  const { member: kept } = await cluster.restart('n1');
  t.equal(await cluster.until('the replay', () => valueOf(kept.reader, 'lost')), '1');
});

t.test('a member that does not know what was acknowledged does not deny it (rule Q5)', (t) => {
  for (const { commit, led, counts } of [
    { commit: 4, led: null, counts: { acknowledged: 0, maybeAcknowledged: 1 } },
    { commit: 5, led: null, counts: { acknowledged: 1, maybeAcknowledged: 0 } },
    { commit: 4, led: 64, counts: { acknowledged: 0, maybeAcknowledged: 0 } },
  ]) {
    const logged: object[] = [];
    const log = (_event: string, fields: object): number => logged.push(fields);
    const failovers = new Failovers({
      group: FEED,
      store: { save: () => 'file' } as never,
      logger: { error: log, warn: log } as never,
      stats: createSemisyncStats(),
      core: () => ({ lastIndex: 5, termOf: () => 128, quorumAt: () => ({ forcedTerm: 128 }) }) as never,
    });
    const builder = new BatchBuilder();
    builder.addCommand({ operations: [{ op: 'delete', key: 'a' }] });
    const entry = { index: 5, term: 64, kind: 'commands', payload: builder.take() };
    failovers.keep({ epoch: 128, entries: [entry], commit, certain: true, beforeLog: false } as never, led as never);
    t.hasStrict(logged, [{ writes: 1, ...counts }], `commit ${commit}, led ${led}`);
  }
  t.end();
});

t.test(
  'a former leader without a restart knows what was not acknowledged, also where force discarded it',
  async (t) => {
    const cluster = await startSemisync(t, {
      keyspace: { writeQuorum: 1, maxLagMs: 5000, promotion: 'manual' },
      timing: { requestTimeoutMs: 100 },
    });
    t.hasStrict(await put(cluster.node('n1').keyspace, 'a', '1'), { ok: true });
    await converged(cluster);
    for (const id of ['n2', 'n3']) cluster.network.pause(id, true);
    t.hasStrict(await put(cluster.node('n1').keyspace, 'a', '2'), { code: 'outcome_unknown' });
    cluster.isolate('n1');
    cluster.isolate('n2');
    for (const id of ['n2', 'n3']) cluster.network.pause(id, false);
    t.matchStrict(await semisyncOf(cluster.node('n3').keyspace).promote(true), { lossPossible: true });
    // n2 first: until it follows n3, it would acknowledge the write to n1.
    cluster.isolate('n2', false, ['n3']);
    await led(cluster, 'n3', 1);
    for (const id of ['n1', 'n2']) cluster.isolate(id, false);
    await led(cluster, 'n3', 2);
    t.hasStrict(await put(cluster.node('n3').keyspace, 'b', '1'), { ok: true });
    await converged(cluster);
    const [newest] = await semisyncOf(cluster.node('n1').keyspace).failovers();
    t.matchStrict(newest?.discarded, { writes: 1, acknowledged: 0, maybeAcknowledged: 0 });
    t.equal(cluster.node('n1').member.stats.discardedUnacked, 1);
  },
);

t.test('earlier sessions get the error that their history is lost, at every member (410)', async (t) => {
  const { cluster, promotion, written } = await forced(t);
  cluster.isolate('n1', false);
  cluster.isolate('n3', false);
  await led(cluster, 'n3', 2);
  await converged(cluster);
  assert(written.ok, 'it was acknowledged');
  const seen = { revision: written.revision, epoch: (promotion.epoch - 64) as typeof promotion.epoch };
  for (const { keyspace } of cluster.running) {
    t.hasStrict(await get(keyspace, 'kept', 'follower', { seen }), { ok: false, code: 'causal_history_lost' });
  }
  t.hasStrict(await put(cluster.node('n3').keyspace, 'a', '1', { seen }), { ok: false, code: 'causal_history_lost' });
  const now = { revision: written.revision, epoch: promotion.epoch };
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '2'), { ok: true });
  await converged(cluster);
  t.hasStrict(await get(cluster.node('n1').keyspace, 'a', 'follower', { seen: now }), { value: '2' });
});

t.test('a read that waits while its member is rolled back gets the error that its history is lost', async (t) => {
  const { cluster } = await forced(t);
  const { keyspace, member } = cluster.node('n2');
  const seen = { revision: member.revision, epoch: member.appliedTerm };
  const ofSession = get(keyspace, 'lost', 'bounded', { seen, here: true });
  const ofOther = get(keyspace, 'lost', 'bounded', { here: true });
  t.equal(member.reads.pendingBatches, 2, 'n2 has what the session has seen, and waits for a leader');
  cluster.isolate('n3', false, ['n2']);
  t.hasStrict(await ofSession, { ok: false, code: 'causal_history_lost' });
  t.matchStrict(await ofOther, { ok: true, value: null });
});

t.test('a log that was cut goes back behind its base, and stays so after a restart', async (t) => {
  const { cluster } = await forced(t, { retainBytes: 0, checkpoints: true });
  const shorter = cluster.node('n3').member.core?.lastIndex ?? 0;
  for (const id of ['n1', 'n2']) t.ok((cluster.node(id).member.core?.firstIndex ?? 0) > shorter + 1, 'it begins later');
  cluster.isolate('n1', false);
  cluster.isolate('n3', false);
  await led(cluster, 'n3', 2);
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '1'), { ok: true });
  await converged(cluster);
  for (const id of ['n1', 'n2']) await cluster.restart(id);
  await led(cluster, 'n3', 2);
  t.matchStrict(await put(cluster.node('n3').keyspace, 'a', '2'), { ok: true });
  await converged(cluster);
  for (const { keyspace, member } of cluster.running) {
    t.matchStrict(await get(keyspace, 'lost', 'follower'), { value: null });
    t.equal(member.core?.status().diverged, false);
    t.ok(member.forcedTerm > 0, 'what is known of the force survives as well');
  }
});

t.test('who is being rebuilt does not count towards promises, also after a restart', async (t) => {
  const { cluster, promotion } = await forced(t);
  // n2 receives the new leader's log, finds the difference, and never gets the full sync.
  cluster.network.heal('n2', 'n3');
  const { storage } = cluster.node('n2');
  const open = storage.checkpoint(FEED);
  open.openInstall = () => {
    throw new Error('no room');
  };
  await cluster.until('that it is rebuilding', () => cluster.node('n2').member.core?.status().diverged === true);
  t.equal(cluster.node('n2').member.caughtUp, false);
  await cluster.stop('n3');
  await cluster.restart('n2');
  const { keyspace, member } = cluster.node('n2');
  t.equal(member.core?.status().diverged, true, 'that was on disk before anything was discarded');
  t.ok((member.core?.term ?? 0) >= promotion.epoch);
  await t.rejects(semisyncOf(keyspace).promote(false), { code: exactly('diverged') });
});

t.test('by force even a member that never had anything leads, and the others go back to nothing', async (t) => {
  const cluster = prepareSemisync(t, { keyspace: { writeQuorum: 1, promotion: 'manual', leader: 'n2' } });
  // No member leads before n2 has a tick; n3 receives nothing of its epoch.
  await cluster.startAll();
  await cluster.until('that the cluster is formed', () =>
    cluster.running.every(({ replica }) => replica.admission.open),
  );
  cluster.isolate('n3');
  const n3 = cluster.node('n3');
  t.equal(n3.member.core?.lastIndex, 0, 'it has nothing');
  await led(cluster, 'n2', 1);
  t.matchStrict(await put(cluster.node('n2').keyspace, 'lost', '1'), { ok: true });
  await cluster.until('that n1 has it', () => cluster.node('n1').member.reader.size === 1);
  cluster.isolate('n1');
  t.matchStrict(await semisyncOf(n3.keyspace).promote(true), { lossPossible: true });
  cluster.isolate('n1', false);
  cluster.isolate('n3', false);
  await led(cluster, 'n3', 2);
  t.matchStrict(await put(n3.keyspace, 'new', '1'), { ok: true });
  t.equal(n3.member.stats.quorumChanges, 1, 'the new history is given a write quorum as the first one was');
  await converged(cluster);
  for (const { id, keyspace, member } of cluster.running) {
    t.matchStrict(await get(keyspace, 'lost', 'follower'), { value: null }, id);
    t.equal(member.core?.status().diverged, false);
  }
  for (const id of cluster.ids) await cluster.restart(id);
  await led(cluster, 'n3', 2);
  t.hasStrict(await get(cluster.node('n3').keyspace, 'new', 'strong'), { value: '1' });
});
