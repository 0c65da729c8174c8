import t from 'tap';
import { converged, semisyncOf, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { get, put } from '../../../../fixtures/replica/semisync-caller.js';

t.test('follower: whatever this member has, on every member, however old (rule Q6)', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
  const { keyspace } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  await converged(cluster);
  cluster.isolate('n3');
  await cluster.until('that n3 is missed', () => cluster.node('n1').member.core?.status().available === 1);
  t.matchStrict(await put(keyspace, 'a', '2'), { ok: true });
  t.hasStrict(await get(cluster.node('n3').keyspace, 'a', 'follower'), { value: '1' });
  t.hasStrict(await get(keyspace, 'a', 'follower'), { value: '2' });
});

t.test(
  'bounded: served once it is known to be young enough, refused without a leader, with how old it may be',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
    await put(cluster.node('n1').keyspace, 'a', '1');
    await converged(cluster);
    const { keyspace, member } = cluster.node('n3');
    await cluster.until('that n3 knows how old it is', () => member.stalenessMs() < 500);
    t.hasStrict(await get(keyspace, 'a', 'bounded', { maxStalenessMs: 5000 }), { value: '1' });
    t.hasStrict(
      await get(keyspace, 'a', 'bounded', { maxStalenessMs: 0 }),
      { value: '1' },
      'after the next heartbeats',
    );
    cluster.isolate('n3');
    await cluster.until('that it is old', () => member.stalenessMs() > 500);
    const refused = await get(keyspace, 'a', 'bounded', { maxStalenessMs: 500 });
    t.hasStrict(refused, { code: 'too_stale' });
    const stalenessMs = refused.ok ? 0 : refused.error.extra?.['staleness_ms'];
    t.ok(stalenessMs === null || Number(stalenessMs) > 500, 'null: not even that is known, after a pause of the loop');
    const leader = cluster.node('n1');
    await cluster.until('that the leader knows', () => leader.member.stalenessMs() < 500);
    t.hasStrict(
      await get(leader.keyspace, 'a', 'bounded', { maxStalenessMs: 1000 }),
      { value: '1' },
      'a leader as well',
    );
  },
);

t.test('bounded: a leader that was not confirmed within the bound asks its followers, like strong', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' }, timing: { requestTimeoutMs: 1000 } });
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  t.hasStrict(await get(keyspace, 'a', 'bounded', { maxStalenessMs: 0 }), { value: '1' });
  await cluster.until('a confirmation', () => member.stalenessMs() < 60_000);
  cluster.isolate('n1');
  t.hasStrict(
    await get(keyspace, 'a', 'bounded', { maxStalenessMs: 60_000 }),
    { value: '1' },
    'young enough all the same',
  );
  t.hasStrict(await get(keyspace, 'a', 'bounded', { maxStalenessMs: 0 }), { ok: false, code: 'unconfirmed' });
});

t.test('bounded: nothing is known of a member that was just started', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await converged(cluster);
  await cluster.stop('n2');
  await cluster.stop('n1');
  await cluster.restart('n3');
  const { keyspace } = cluster.node('n3');
  const refused = await get(keyspace, 'a', 'bounded', { maxStalenessMs: 3_600_000 });
  t.hasStrict(refused, { code: 'too_stale', error: { extra: { staleness_ms: null } } });
  t.matchStrict(await get(keyspace, 'a', 'follower'), { ok: true });
});

t.test('strong: a leader without a confirmation answers nothing; leader: it does (rule L2)', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' }, timing: { requestTimeoutMs: 1000 } });
  const { keyspace } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  cluster.isolate('n1');
  t.hasStrict(await get(keyspace, 'a', 'strong'), { ok: false, code: 'unconfirmed' });
  t.hasStrict(await get(keyspace, 'a', 'leader'), { value: '1' });
});

t.test('leader: not before the entry that opens the epoch is acknowledged', async (t) => {
  const cluster = await startSemisync(t, {
    keyspace: { writeQuorum: 2, promotion: 'manual' },
    timing: { requestTimeoutMs: 1000 },
  });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await cluster.stop('n1');
  const { keyspace, member } = cluster.node('n2');
  await semisyncOf(keyspace).promote(false);
  t.equal(member.core?.role, 'leader');
  t.equal(member.started, false, 'one follower is not two');
  t.hasStrict(await get(keyspace, 'a', 'leader'), { ok: false, code: 'unconfirmed' });
  const patient = get(keyspace, 'a', 'leader');
  await cluster.start('n1');
  t.hasStrict(await patient, { value: '1' }, 'one that waits is served when it is');
});

t.test(
  'reads that come while there is no leader wait, and then give up; other consistencies are refused',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
    await put(cluster.node('n1').keyspace, 'a', '1');
    await cluster.stop('n1');
    const { keyspace } = cluster.node('n2');
    await cluster.until('that the leader is missed', () => keyspace.leader() === null);
    const lost = [get(keyspace, 'a', 'leader'), get(keyspace, 'a', 'strong')];
    for (const read of lost) t.hasStrict(await read, { ok: false, code: 'no_leader' });
    const patient = [get(keyspace, 'a', 'leader'), get(keyspace, 'a', 'strong')];
    await semisyncOf(keyspace).promote(false);
    for (const read of patient) t.hasStrict(await read, { value: '1' });
    t.hasStrict(await get(keyspace, 'a', 'linearizable' as never), { code: 'unsupported_consistency' });
  },
);

t.test('a session waits until what it has seen is applied here, and not for ever (read your writes)', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' }, session: { waitMs: 300 } });
  const { keyspace } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  await converged(cluster);
  cluster.network.pause('n3', true);
  const written = await put(keyspace, 'a', '2');
  const seen = { revision: written.ok ? written.revision : 0, epoch: semisyncOf(keyspace).epoch } as never;
  const follower = cluster.node('n3').keyspace;
  t.hasStrict(await get(follower, 'a', 'follower', { seen }), { ok: false, code: 'dependencies_not_satisfied' });
  t.hasStrict(await get(follower, 'a', 'follower'), { value: '1' }, 'who has seen nothing gets what there is');
  const patient = get(follower, 'a', 'follower', { seen });
  cluster.network.pause('n3', false);
  t.hasStrict(await patient, { value: '2' });
});

t.test('an epoch that is not here yet is another history, whatever its revision says', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' }, session: { waitMs: 200 } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await converged(cluster);
  const { keyspace } = cluster.node('n3');
  const seen = { revision: 1, epoch: semisyncOf(keyspace).epoch + 64 } as never;
  t.hasStrict(await get(keyspace, 'a', 'follower', { seen }), { ok: false, code: 'dependencies_not_satisfied' });
});

t.test('states are compared at the same position of the log', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { promotion: 'manual' } });
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  await converged(cluster);
  const at = (member.appliedIndex + 2) as typeof member.appliedIndex;
  const waiting = cluster.running.map((node) => semisyncOf(node.keyspace).digestAt(at, 5000));
  for (let write = 0; write < 5; write++) await put(keyspace, 'a', `${write}`);
  const digests = await Promise.all(waiting);
  t.equal(new Set(digests.map((digest) => digest?.digest)).size, 1);
  t.matchStrict(digests, [{ index: at }, { index: at }, { index: at }]);
  t.not(digests[0]?.digest, member.digest(), 'more was applied since');
  t.equal(await semisyncOf(keyspace).digestAt(at, 1000), null, 'it is over');
  t.hasStrict(await semisyncOf(keyspace).digestAt(null, 0), { index: member.appliedIndex, digest: member.digest() });
  const never = (member.appliedIndex + 100) as typeof member.appliedIndex;
  t.equal(await semisyncOf(keyspace).digestAt(never, 50), null, 'it does not come in time');
});
