import t from 'tap';
import { converged, led, semisyncOf, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { call, run } from '../../../../fixtures/replica/scripts.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

t.test(
  'auto: a follower takes the place of a leader that is gone, with all that was acknowledged (rule Q4)',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { writeQuorum: 1 } });
    t.matchStrict(await put(cluster.node('n1').keyspace, 'a', '1'), { ok: true });
    await cluster.stop('n1');
    const { keyspace, id } = await led(cluster, undefined, 0);
    t.not(id, 'n1');
    t.hasStrict(await get(keyspace, 'a'), { value: '1' });
    await cluster.start('n1');
    await led(cluster, id);
    t.matchStrict(await put(keyspace, 'a', '2'), { ok: true });
    await converged(cluster);
  },
);

t.test('auto, and too few promises: no member leads, because something acknowledged might be lost', async (t) => {
  const cluster = await startSemisync(t, { replicas: 4, keyspace: { writeQuorum: 1 } });
  t.matchStrict(await put(cluster.node('n1').keyspace, 'a', '1'), { ok: true });
  await cluster.stop('n4'); // First, since it would promise to the candidate that the leader's end brings forth.
  await cluster.stop('n1');
  const { keyspace } = cluster.node('n2');
  t.hasStrict(await t.rejects(semisyncOf(keyspace).promote(false)), {
    code: 'not_enough_promises',
    extra: { required: 3 },
  });
  await cluster.until('that the leader is missed', () => keyspace.leader() === null);
  t.hasStrict(await put(keyspace, 'a', '2'), { ok: false, code: 'no_leader' }, 'after it has waited for one');
  await cluster.start('n4');
  await led(cluster, undefined, 1);
});

t.test(
  'manual: no member stands by itself, an operator promotes; the old leader comes back as a follower',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { writeQuorum: 1, promotion: 'manual' } });
    await put(cluster.node('n1').keyspace, 'a', '1');
    const before = cluster.node('n2').member.core?.term;
    await cluster.stop('n1');
    const { member, keyspace } = cluster.node('n2');
    await cluster.until('that the leader is missed', () => member.core?.leader === null);
    t.equal(member.core?.term, before);
    const promotion = await semisyncOf(keyspace).promote(false);
    t.hasStrict(promotion, { leader: 'n2', required: 2, promised: ['n2', 'n3'], lossPossible: false });
    t.hasStrict(
      await semisyncOf(keyspace).promote(false),
      { leader: 'n2', epoch: promotion.epoch },
      'it leads already',
    );
    await led(cluster, 'n2', 1);
    await cluster.start('n1');
    await led(cluster, 'n2', 2);
    t.hasStrict(await get(cluster.node('n1').keyspace, 'a'), { ok: false, code: 'not_leader' });
  },
);

t.test('a live leader is replaced at an operator’s wish, and what it had under way is unknown at once', async (t) => {
  const cluster = await startSemisync(t, {
    keyspace: { writeQuorum: 2, maxLagMs: 5000, promotion: 'manual' },
    timing: { requestTimeoutMs: 60_000 },
  });
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  cluster.network.pause('n3', true);
  const open = put(keyspace, 'a', '2');
  const change = semisyncOf(keyspace)
    .setWriteQuorum(1)
    .catch((error: unknown) => error);
  await cluster.until('that it is appended', () => (member.core?.lastIndex ?? 0) >= member.appliedIndex + 2);
  void semisyncOf(cluster.node('n2').keyspace)
    .promote(false)
    .catch(() => undefined);
  await cluster.until('that it was deposed', () => member.core?.role !== 'leader');
  const deposedMs = cluster.nowMs;
  t.hasStrict(await open, { ok: false, code: 'outcome_unknown' });
  t.hasStrict(await change, { code: 'outcome_unknown' });
  t.ok(cluster.nowMs - deposedMs < cluster.topology.timing.tickMs, 'long before their deadline');
  const forwarded = put(keyspace, 'a', '3');
  t.equal(await run(member.writes, call('set', 'a', '4')), 'not_leader', 'the member itself is fenced');
  cluster.network.pause('n3', false);
  await led(cluster, 'n2');
  t.hasStrict(await forwarded, { ok: true }, 'a write that meets the promotion goes to the successor');
});

t.test('a deposed leader’s tail is in a file before it leaves the log, and is listed (rule Q5)', async (t) => {
  const cluster = await startSemisync(t, {
    keyspace: { writeQuorum: 2, maxLagMs: 5000, promotion: 'manual' },
    timing: { requestTimeoutMs: 100 },
  });
  const { keyspace, member } = cluster.node('n1');
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: true });
  for (const id of ['n2', 'n3']) cluster.network.pause(id, true);
  const from = (member.core?.lastIndex ?? 0) + 1;
  t.hasStrict(await put(keyspace, 'a', 'lost'), { ok: false, code: 'outcome_unknown' });
  cluster.isolate('n1');
  for (const id of ['n2', 'n3']) cluster.network.pause(id, false);
  const { epoch } = await semisyncOf(cluster.node('n2').keyspace).promote(false);
  cluster.isolate('n1', false);
  await led(cluster, 'n2', 2);
  await converged(cluster);
  const [failover] = await semisyncOf(keyspace).failovers();
  t.hasStrict(failover, { epoch, leader: 'n2', before: 'n1', forced: false });
  t.matchStrict(failover?.discarded, {
    fromIndex: from,
    toIndex: from,
    entries: 1,
    writes: 1,
    acknowledged: 0,
    maybeAcknowledged: 0,
    certain: true,
  });
  t.equal(failover?.discarded?.file, `epoch-${epoch}-${from}-${from}.log`);
  const lost = await semisyncOf(keyspace).lostWrites(failover?.discarded?.file ?? '');
  t.hasStrict(lost?.commands, [{ index: from, command: { operations: [{ op: 'put', key: 'a' }] } }]);
  t.equal(await semisyncOf(keyspace).lostWrites('../IDENTITY'), null);
  t.equal(cluster.node('n1').member.stats.discardedUnacked, 1);
  t.hasStrict(await semisyncOf(cluster.node('n3').keyspace).failovers(), [
    { epoch, discarded: null },
    { leader: 'n1' },
  ]);
  await cluster.restart('n1');
  t.matchStrict((await semisyncOf(cluster.node('n1').keyspace).failovers())[0]?.discarded, { fromIndex: from });
});
