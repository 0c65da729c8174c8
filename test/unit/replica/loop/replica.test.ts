import t from 'tap';
import { adminOf } from '../../../../src/replica/routing/keyspace-admin.js';
import { BatchBuilder } from '../../../../src/state-machine/index.js';
import { exactly } from '../../../fixtures/patterns.js';
import { bytes, Caller } from '../../../fixtures/replica/caller.js';
import { converged, GROUP, startRaft, type RaftNode } from '../../../fixtures/replica/engine-clusters.js';
import type { VirtualCluster } from '../../../fixtures/virtual-cluster.js';

const CERTAINLY_NOT = ['lost_leadership', 'no_leader', 'not_leader', 'busy', 'draining'];

function digests(cluster: VirtualCluster): Set<string> {
  return new Set(cluster.running.map(({ member }) => member.digest()));
}

t.test('every replica takes writes and linearizable reads', async (t) => {
  const cluster = await startRaft(t);
  await cluster.leader();
  const caller = new Caller();
  for (const [at, node] of cluster.running.entries()) {
    t.matchStrict(
      await caller.put(node.keyspace, `k${at}`, `v${at}`),
      { ok: true, created: true },
      `put through ${node.id}`,
    );
    for (const { id, keyspace } of cluster.running) {
      t.strictSame(
        await caller.read(keyspace, `k${at}`),
        { ok: true, value: `v${at}` },
        `${id} reads what ${node.id} wrote`,
      );
    }
  }
  await converged(cluster);
  t.equal(digests(cluster).size, 1);
  t.strictSame(caller.answeredTwice, []);
});

t.test('writes of one caller take effect in the order in which they were made', async (t) => {
  const cluster = await startRaft(t);
  const follower = await cluster.follower();
  const caller = new Caller();
  const write = (at: number): Promise<unknown> =>
    caller.submit(follower.keyspace, { op: 'append', key: 'log', value: Buffer.from(`${at},`), maxBytes: 1e6 });
  const writes: Promise<unknown>[] = [];
  for (let at = 0; at < 200; at++) {
    writes.push(write(at));
    if (at % 20 === 0) await new Promise((resolve) => setImmediate(resolve));
    if (at === 100)
      void adminOf((await cluster.leader()).keyspace)
        .transferLeader(null)
        .catch(() => undefined);
  }
  const outcomes = (await Promise.all(writes)) as { ok: boolean; code?: string }[];
  const read = await caller.read(follower.keyspace, 'log');
  const seen = read.ok ? (read.value ?? '').split(',').slice(0, -1).map(Number) : [];
  t.strictSame(
    seen,
    [...seen].sort((a, b) => a - b),
    'in order, also across a hand-over',
  );
  t.equal(new Set(seen).size, seen.length, 'none twice');
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome.ok) t.ok(seen.includes(at), `${at} was acknowledged`);
    else if (CERTAINLY_NOT.includes(outcome.code ?? '')) t.notOk(seen.includes(at), `${at} was refused`);
  }
});

t.test('a hand-over under load fails no request of the other replicas', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const others = cluster.running.filter((node) => node !== leader);
  const caller = new Caller();
  const load = { on: true };
  t.teardown(() => (load.on = false));
  const failed: string[] = [];
  let done = 0;
  const client = async (node: RaftNode, name: string): Promise<void> => {
    for (let at = 0; load.on; at++) {
      const put = await caller.put(node.keyspace, name, String(at));
      if (!put.ok) failed.push(`put: ${put.code}`);
      const read = await caller.read(node.keyspace, name);
      if (!read.ok) failed.push(`read: ${read.code}`);
      else if (put.ok && read.value !== String(at)) failed.push(`read ${read.value} after ${at}`);
      done++;
    }
  };
  const clients = Array.from({ length: 20 }, (_, at) => client(others[at % 2] ?? leader, `c${at}`));
  await cluster.until('some load', () => done > 200);
  for (let round = 0; round < 5; round++) {
    const before = done;
    await adminOf((await cluster.leader()).keyspace).transferLeader(null);
    await cluster.until('load after the hand-over', () => done > before + 200);
  }
  load.on = false;
  await Promise.all(clients);
  t.strictSame(failed, [], `${done} pairs of requests`);
});

t.test('an isolated leader confirms nothing, and what waits there is answered truly', async (t) => {
  const cluster = await startRaft(t, { timing: { requestTimeoutMs: 600 } });
  const old = await cluster.leader();
  const caller = new Caller();
  t.matchStrict(await caller.put(old.keyspace, 'x', 'before'), { ok: true });
  cluster.isolate(old.id);
  const lost = caller.put(old.keyspace, 'x', 'lost');
  const blindRead = caller.read(old.keyspace, 'x');
  const others = cluster.running.filter((node) => node !== old);
  const next = await cluster.leader(GROUP, others);
  t.matchStrict(await caller.put(next.keyspace, 'x', 'after'), { ok: true });
  t.matchStrict(await blindRead, { ok: false }, 'no majority, no linearizable read');
  t.strictSame(await caller.read(next.keyspace, 'x'), { ok: true, value: 'after' });
  cluster.isolate(old.id, false);
  await converged(cluster);
  const outcome = await lost;
  const value = outcome.ok ? 'lost' : 'after';
  t.strictSame(
    await caller.read(old.keyspace, 'x'),
    { ok: true, value },
    'only the new leader can acknowledge the write',
  );
  t.strictSame(caller.answeredTwice, []);
});

t.test('a write that a deposed leader appended is repeated once it is certainly lost', async (t) => {
  // An isolated leader steps down after an election timeout: all writes are in its log long before.
  const cluster = await startRaft(t, { timing: { requestTimeoutMs: 60_000, electionTimeoutMs: [500, 1000] } });
  const old = await cluster.leader();
  const caller = new Caller();
  await caller.put(old.keyspace, 'x', '1');
  cluster.isolate(old.id);
  const { raft } = old.member;
  const lost: ReturnType<Caller['put']>[] = [];
  for (let at = 0; at < 5; at++) {
    const before = raft.lastIndex;
    lost.push(caller.put(old.keyspace, 'x', `lost ${at}`));
    await cluster.until('an entry of its own', () => raft.lastIndex > before);
  }
  await cluster.leader(
    GROUP,
    cluster.running.filter((node) => node !== old),
  );
  cluster.isolate(old.id, false);
  const outcomes = await Promise.all(lost);
  for (const outcome of outcomes) t.matchStrict(outcome, { ok: true }, 'long before the deadline');
  t.strictSame(await caller.read(old.keyspace, 'x'), { ok: true, value: 'lost 4' }, 'in their order');
  t.strictSame(caller.answeredTwice, []);
});

t.test('a forward that a leader took with it is proposed again, long before the deadline', async (t) => {
  const cluster = await startRaft(t, { timing: { requestTimeoutMs: 60_000 } });
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  const caller = new Caller();
  cluster.network.pause(leader.id, true);
  const write = caller.put(follower.keyspace, 'x', '1');
  await cluster.until('it is on its way', () => follower.member.writes.pendingBatches > 0);
  await cluster.stop(leader.id);
  t.matchStrict(await write, { ok: true });
});

t.test('a forward to the leader of a term that is over is refused: it was not appended', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  const answer = new Promise((resolve) => {
    const { member } = follower;
    const deliver = member.onMessage.bind(member);
    member.onMessage = (message): void => {
      if (message.type === 'forwardProposalResponse') resolve(message);
      deliver(message);
    };
  });
  const { term } = leader.member.raft;
  const payload = new BatchBuilder();
  payload.addPut(bytes('k'), bytes('v'));
  leader.member.onMessage({
    type: 'forwardProposal',
    kind: 'commands',
    from: follower.id,
    to: leader.id,
    term: (term - 1) as typeof term,
    id: 77,
    payload: payload.take(),
  });
  t.hasStrict(await answer, { id: 77, refused: 'not_leader', term: term - 1 });
});

t.test('a replica that stops answers every waiter once', async (t) => {
  const cluster = await startRaft(t);
  const leader = await cluster.leader();
  const caller = new Caller();
  cluster.isolate(leader.id);
  const { raft } = leader.member;
  const before = raft.lastIndex;
  const taken = caller.put(leader.keyspace, 'x', '1');
  const read = caller.read(leader.keyspace, 'x');
  await cluster.until('it is appended', () => raft.lastIndex > before);
  const untaken = caller.put(leader.keyspace, 'y', '1');
  await cluster.stop(leader.id);
  t.hasStrict(await taken, { ok: false, code: 'outcome_unknown' }, 'appended here: the outcome is not known');
  t.hasStrict(await untaken, { ok: false, code: 'draining' }, 'never given to the engine: it did not happen');
  t.matchStrict(await read, { ok: false });
  t.matchStrict(
    await caller.put(leader.keyspace, 'z', '1'),
    { ok: false },
    'what comes later is refused, not forgotten',
  );
  t.matchStrict(await caller.read(leader.keyspace, 'z'), { ok: false });
  let flushed = false;
  leader.replica.atTurnEnd(() => (flushed = true));
  await cluster.until('the reply', () => flushed);
  t.equal(caller.waiting, 0);
  t.strictSame(caller.answeredTwice, []);
});

t.test('a replica on its own has no member to hand leadership to', async (t) => {
  const cluster = await startRaft(t, { replicas: 1 });
  const only = await cluster.leader();
  const caller = new Caller();
  for (let at = 0; at < 50; at++) await caller.put(only.keyspace, `k${at % 10}`, String(at));
  await t.rejects(adminOf(only.keyspace).transferLeader(null), { code: exactly('transfer_failed') });
});
