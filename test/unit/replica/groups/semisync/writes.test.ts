import t from 'tap';
import {
  converged,
  led,
  prepareSemisync,
  semisyncOf,
  startSemisync,
} from '../../../../fixtures/replica/engine-clusters.js';
import { get, put, submit } from '../../../../fixtures/replica/semisync-caller.js';

/** Only n1 leads, whatever happens to it. */
const STEADY = { promotion: 'manual' };

t.test('a write is answered when W followers have it, and is read back (rule Q1)', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 } });
  const { keyspace, member } = cluster.node('n1');
  t.matchStrict(await put(keyspace, 'a', '1'), { ok: true });
  t.hasStrict(await get(keyspace, 'a'), { ok: true, value: '1' });
  t.hasStrict(await get(keyspace, 'a', 'strong'), { ok: true, value: '1' });
  t.equal(member.core?.status().writeQuorum, 2, 'what the topology says is in force for the first write');
  await converged(cluster);
  t.hasStrict(await get(cluster.node('n3').keyspace, 'a', 'follower'), { ok: true, value: '1' });
});

t.test('too few available followers: refused before anything is appended (rule Q1)', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2, ...STEADY } });
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  cluster.isolate('n3');
  await cluster.until('that one follower is left', () => member.core?.status().available === 1);
  const before = member.core?.lastIndex;
  const refused = await put(keyspace, 'a', '2');
  t.hasStrict(refused, { ok: false, code: 'not_enough_replicas', error: { extra: { available: 1, required: 2 } } });
  t.equal(member.core?.lastIndex, before);
  t.equal(member.stats.refusedNotEnoughReplicas, 1);
  t.hasStrict(await get(keyspace, 'a'), { ok: true, value: '1' }, 'reads go on');
});

t.test('the leader alone refuses the first write as well, before it knows any write quorum', async (t) => {
  const cluster = prepareSemisync(t, { keyspace: { writeQuorum: 1, ...STEADY } });
  await cluster.startAll();
  await led(cluster, 'n1');
  cluster.isolate('n1');
  const { keyspace, member } = cluster.node('n1');
  await cluster.until('that no follower is left', () => member.core?.status().available === 0);
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: false, code: 'not_enough_replicas' });
});

t.test('a deadline reports how many have it, and the write may be committed later (step 3b)', async (t) => {
  const cluster = await startSemisync(t, {
    keyspace: { writeQuorum: 2, maxLagMs: 5000, ...STEADY },
    timing: { requestTimeoutMs: 100 },
  });
  const { keyspace, member } = cluster.node('n1');
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: true });
  cluster.network.pause('n3', true);
  const late = await put(keyspace, 'a', '2');
  t.hasStrict(late, { ok: false, code: 'outcome_unknown', error: { extra: { acks: 1, required: 2 } } });
  t.matchStrict(late.ok ? '' : late.error.message, /^1 of 2 followers have acknowledged it/);
  t.hasStrict(await get(keyspace, 'a'), { value: '1' }, 'it is not visible before it is acknowledged');
  cluster.network.pause('n3', false);
  await cluster.until('that it is committed', () => member.appliedIndex === member.core?.lastIndex);
  t.hasStrict(await get(keyspace, 'a'), { value: '2' });
});

t.test('followers take no writes and say who leads', async (t) => {
  const cluster = await startSemisync(t);
  const { keyspace } = cluster.node('n2');
  t.hasStrict(await put(keyspace, 'a', '1'), { ok: false, code: 'not_leader', error: { extra: { leader: 'n1' } } });
  t.hasStrict(await get(keyspace, 'a'), { ok: false, code: 'not_leader', error: { extra: { leader: 'n1' } } });
  t.hasStrict(await get(keyspace, 'a', 'strong'), { ok: false, code: 'not_leader' });
  t.hasStrict(keyspace.leader(), { id: 'n1', isSelf: false });
});

t.test(
  'a retry with the same client id and sequence number is done once, also by another leader (rule X1)',
  async (t) => {
    const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 } });
    const command = {
      operations: [{ op: 'increment', key: 'n', delta: 1n } as const],
      session: { clientId: 'c', seq: 1 },
    };
    t.matchStrict(await submit(cluster.node('n1').keyspace, command), { ok: true, result: { duplicate: false } });
    await semisyncOf(cluster.node('n2').keyspace).promote(false);
    await led(cluster, 'n2');
    t.matchStrict(await submit(cluster.node('n2').keyspace, command), { ok: true, result: { duplicate: true } });
    t.hasStrict(await get(cluster.node('n2').keyspace, 'n'), { value: '1' });
  },
);

t.test('writes that come while there is no leader wait for the leader, in order, and then give up', async (t) => {
  const cluster = prepareSemisync(t);
  await cluster.start('n1');
  const { keyspace, member } = cluster.node('n1');
  const first = put(keyspace, 'a', '1');
  const second = put(keyspace, 'a', '2');
  t.ok(member.writes.pendingBatches > 0);
  await cluster.start('n2');
  await cluster.start('n3');
  const answers = await Promise.all([first, second]);
  for (const answer of answers)
    t.ok(answer.ok || answer.code === 'not_enough_replicas', 'no follower had acknowledged yet');
  await led(cluster, 'n1');
  t.matchStrict(await put(keyspace, 'a', '3'), { ok: true });
});

t.test('a write that reaches a new leader before its followers do waits for them', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 1 } });
  await put(cluster.node('n1').keyspace, 'a', '1');
  await converged(cluster);
  cluster.isolate('n1');
  const others = [cluster.node('n2'), cluster.node('n3')];
  const { keyspace, member } = await cluster.until('a new leader', () =>
    others.find((node) => node.member.core?.role === 'leader'),
  );
  t.equal(member.core?.status().available, 0);
  t.matchStrict(await put(keyspace, 'a', '2'), { ok: true });
});

t.test('a new leader without its write quorum refuses writes, also those that need a timestamp', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { writeQuorum: 2 } });
  const expiring = { operations: [{ op: 'put', key: 'a', value: Buffer.from('1'), ttlMs: 60_000 }] } as const;
  t.matchStrict(await submit(cluster.node('n1').keyspace, expiring), { ok: true });
  await converged(cluster);
  cluster.isolate('n1');
  const others = [cluster.node('n2'), cluster.node('n3')];
  const successor = await cluster.until('a new leader', () =>
    others.find(({ member }) => member.core?.role === 'leader'),
  );
  t.hasStrict(await put(successor.keyspace, 'b', '2'), { code: 'not_enough_replicas' });
});

t.test('whatever waits when the replica stops is answered', async (t) => {
  const cluster = await startSemisync(t, { keyspace: { maxLagMs: 5000, ...STEADY } });
  const { keyspace } = cluster.node('n1');
  await put(keyspace, 'a', '1');
  for (const id of ['n2', 'n3']) cluster.network.pause(id, true);
  const write = put(keyspace, 'a', '2');
  const read = get(keyspace, 'a', 'strong');
  const change = semisyncOf(keyspace)
    .setWriteQuorum(2)
    .catch((error: unknown) => error);
  const digest = semisyncOf(keyspace).digestAt(1000 as never, 60_000);
  await new Promise((resolve) => setImmediate(resolve));
  await cluster.stop('n1');
  t.hasStrict(await write, { ok: false, code: 'outcome_unknown' });
  t.hasStrict(await read, { ok: false, code: 'draining' });
  t.hasStrict(await change, { code: 'outcome_unknown' });
  t.equal(await digest, null);
  t.hasStrict(await put(keyspace, 'a', '3'), { ok: false, code: 'draining' });
});
