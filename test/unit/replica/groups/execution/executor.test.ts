import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { logIndex, type Revision } from '../../../../../src/base/brand.js';
import { uncompressBatch } from '../../../../../src/kv/compressed-batch.js';
import type { Command, CommandResult } from '../../../../../src/kv/types.js';
import { adminOf } from '../../../../../src/replica/routing/keyspace-admin.js';
import { containing } from '../../../../fixtures/patterns.js';
import { Caller, valueOf } from '../../../../fixtures/replica/caller.js';
import {
  converged,
  GROUP,
  led,
  startRaft,
  startSemisync,
  type RaftNode,
} from '../../../../fixtures/replica/engine-clusters.js';
import { call, calls, run, script, submit, textOf } from '../../../../fixtures/replica/scripts.js';
import type { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const COUNT = script("return redis.call('INCR', 'n')");
const MIB = 1024 * 1024;
/** Writes 1 MiB, so that each run ends a slice. */
const HEAVY = script(`redis.call('SET', 'large', string.rep('x', ${MIB})) return redis.call('INCR', 'n')`);

async function started(
  t: Test,
  timing: Record<string, unknown> = {},
): Promise<{ cluster: VirtualCluster; leader: RaftNode; follower: RaftNode }> {
  const cluster = await startRaft(t, { timing });
  const leader = await cluster.leader();
  await run(leader.keyspace, call('set', 'n', '0'));
  await converged(cluster);
  return { cluster, leader, follower: await cluster.follower() };
}

async function expectEqualStates(t: Test, cluster: VirtualCluster): Promise<void> {
  await converged(cluster);
  t.strictSame(cluster.failures, [], 'no replica has failed');
  t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1, 'the digests are equal');
}

function countTo(last: number): string[] {
  return Array.from({ length: last }, (_, at) => String(at + 1));
}

function setOnce(value: string, seq: number): Command {
  return { operations: [{ op: 'put', key: 'n', value: Buffer.from(value) }], session: { clientId: 'c', seq } };
}

function readInOrder({ keyspace }: RaftNode): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const onError = (_token: number, error: Error): void => reject(error);
    keyspace.readInOrder('linearizable', { onReadable: (_token, reader) => resolve(valueOf(reader, 'n')), onError }, 0);
  });
}

function logOf({ member: { raft } }: RaftNode): string {
  const entries = Array.from({ length: raft.lastIndex }, (_, at) => raft.entryAt(logIndex(at + 1)));
  const batches = entries.filter(({ kind }) => kind === 'commands').map(({ payload }) => uncompressBatch(payload));
  return Buffer.concat(batches).toString('latin1');
}

for (const at of ['leader', 'follower'] as const) {
  t.test(`at the ${at}, the log gets the write calls of a script and not its source`, async (t) => {
    const { cluster, [at]: node } = await started(t);
    const source =
      "redis.call('SET', 'k', 'written') redis.call('PUBLISH', 'news', 'hello') return {1, 'two'} -- secret";
    const heard: string[][] = [];
    node.pubsub.subscribe('channel', 'news', {
      onDelivery: ({ channel, kind, payload }) => void heard.push([kind, channel, textOf(payload)]),
    });
    const { replies } = (await submit(node.keyspace, calls(script(source)))) as CommandResult;
    t.equal(textOf(replies ?? null), '1 two');
    t.strictSame(heard, [['channel', 'news', 'hello']]);
    await expectEqualStates(t, cluster);
    t.matchStrict(logOf(node), containing('written'));
    t.notMatch(logOf(node), 'secret');
  });

  t.test(`at the ${at}, a pipeline keeps its order around scripts, client sessions and reads`, async (t) => {
    const { cluster, [at]: node } = await started(t);
    const caller = new Caller();
    const { keyspace } = node;
    const answers = [readInOrder(node), run(keyspace, COUNT), readInOrder(node)];
    void submit(keyspace, setOnce('10', 1));
    answers.push(readInOrder(node), run(keyspace, COUNT));
    void submit(keyspace, setOnce('10', 1)); // A duplicate, which changes nothing.
    answers.push(run(keyspace, COUNT));
    void caller.put(keyspace, 'n', '20');
    answers.push(
      run(keyspace, call('incr', 'n'), COUNT),
      readInOrder(node),
      run(keyspace, HEAVY),
      run(keyspace, HEAVY),
    );
    t.strictSame(await Promise.all(answers), ['0', '1', '1', '10', '11', '12', '21 22', '22', '23', '24']);
    await expectEqualStates(t, cluster);
  });

  t.test(`at the ${at}, WATCH is decided against writes that are not committed yet`, async (t) => {
    const { [at]: node } = await started(t);
    const watched = (revision: number): Command => ({
      ...calls(COUNT),
      guards: [{ key: 'n', condition: { kind: 'revision', revision: revision as Revision } }],
    });
    const { revision } = node.member;
    const results = await Promise.all([0, 0, 1, 1].map((ahead) => submit(node.keyspace, watched(revision + ahead))));
    const texts = (results as CommandResult[]).map(({ held, replies }) =>
      held === false ? 'aborted' : textOf(replies ?? null),
    );
    t.strictSame(texts, ['1', 'aborted', '2', 'aborted']);
  });

  t.test(`at the ${at}, a reply larger than one entry arrives whole`, async (t) => {
    const { [at]: node } = await started(t);
    const large = script(`redis.call('INCR', 'n') local s = string.rep('ab', ${MIB}) return {s, s, s, s, s, 'end'}`);
    const [reply, next] = await Promise.all([run(node.keyspace, large), run(node.keyspace, COUNT)]);
    t.ok(reply === `${`${'ab'.repeat(MIB)} `.repeat(5)}end`);
    t.equal(next, '2');
  });
}

t.test('a script sees entries that are appended and not committed, and nobody sees its changes early', async (t) => {
  const { cluster, leader } = await started(t);
  const others = cluster.running.filter((node) => node !== leader);
  for (const { id } of others) cluster.network.pause(id, true);
  const { raft } = leader.member;
  const { lastIndex } = raft;
  const put = new Caller().put(leader.keyspace, 'n', '41');
  await cluster.until('the put is appended', () => raft.lastIndex > lastIndex);
  const answers: string[] = [];
  const counted = run(leader.keyspace, COUNT).then((reply) => answers.push(reply));
  await cluster.until('the effects are appended', () => raft.lastIndex > lastIndex + 1);
  t.equal(raft.commitIndex, lastIndex);
  t.equal(valueOf(leader.member.reader, 'n'), '0');
  t.strictSame(answers, []);
  for (const { id } of others) cluster.network.pause(id, false);
  await Promise.all([put, counted]);
  t.strictSame(answers, ['42']);
});

t.test('a deposed leader discards its effects, and the script runs again on the state of the new leader', async (t) => {
  const { cluster, leader } = await started(t);
  cluster.isolate(leader.id);
  const counted = run(leader.keyspace, COUNT);
  const read = run(leader.keyspace, script("return redis.call('GET', 'n')"));
  const next = await cluster.leader(
    GROUP,
    cluster.running.filter((node) => node !== leader),
  );
  await run(next.keyspace, call('set', 'n', '100'));
  cluster.isolate(leader.id, false);
  t.strictSame(await Promise.all([counted, read]), ['101', '101']);
  await expectEqualStates(t, cluster);
});

t.test('a pipeline that a failover interrupts goes on, and each script takes effect once', async (t) => {
  const { cluster, follower, leader } = await started(t);
  const counted = countTo(10).map(() => run(follower.keyspace, HEAVY));
  await counted[1];
  await cluster.stop(leader.id);
  t.ok(Number(valueOf(follower.member.reader, 'n')) < 10);
  t.strictSame(await Promise.all(counted), countTo(10));
  await expectEqualStates(t, cluster);
});

t.test('a pipeline goes on through a transfer of the leadership', async (t) => {
  const { cluster, follower, leader } = await started(t);
  const counted = countTo(10).map(() => run(leader.keyspace, HEAVY));
  await counted[1];
  await adminOf(leader.keyspace).transferLeader(follower.id);
  t.strictSame(await Promise.all(counted), countTo(10));
  await expectEqualStates(t, cluster);
});

t.test('the writes of another replica do not wait for the end of a long pipeline', async (t) => {
  const { follower, leader } = await started(t);
  const counted = countTo(12).map((_, at) => {
    // Batches of one script, and a long one.
    if (at < 8) leader.member.writes.seal();
    return run(leader.keyspace, HEAVY);
  });
  await counted[0];
  t.ok(Number(await run(follower.keyspace, script("return redis.call('GET', 'n')"))) < 7);
  t.strictSame(await Promise.all(counted), countTo(12));
});

t.test('a script of 100,000 write calls is replicated', async (t) => {
  const { cluster, follower } = await started(t);
  t.equal(await run(follower.keyspace, script("for i = 1, 100000 do redis.call('INCR', 'n') end return 1")), '1');
  t.equal(valueOf(follower.member.reader, 'n'), '100000');
  await expectEqualStates(t, cluster);
});

t.test('a semisync leader runs scripts, and answers none that it could not commit', async (t) => {
  const cluster = await startSemisync(t, { hasDisks: false });
  const leader = await led(cluster);
  const { keyspace } = leader;
  t.strictSame(await Promise.all([run(keyspace, COUNT), run(keyspace, HEAVY), run(keyspace, COUNT)]), countTo(3));
  await converged(cluster);
  t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
  for (const { id } of cluster.running) if (id !== leader.id) cluster.network.pause(id, true);
  t.equal(await run(keyspace, COUNT), 'outcome_unknown');
  t.equal(valueOf(leader.member.reader, 'n'), '3');
});

t.test('a pipeline that takes longer than the request timeout succeeds while it makes progress', async (t) => {
  const { cluster, follower, leader } = await started(t);
  const { requestTimeoutMs } = cluster.topology.timing;
  const startMs = cluster.nowMs;
  const counted = countTo(12).map(() => run(follower.keyspace, HEAVY));
  await counted[0];
  const put = new Caller().put(follower.keyspace, 'n', 'last');
  // The leader applies seldom, which pauses its queue.
  const { member } = leader;
  const apply = member.apply.bind(member);
  member.apply = () => undefined;
  t.teardown(cluster.time.scheduler.every(requestTimeoutMs / 3, apply));
  t.strictSame(await Promise.all(counted), countTo(12));
  t.matchStrict(await put, { ok: true });
  t.ok(cluster.nowMs - startMs > requestTimeoutMs);
  t.equal(valueOf(follower.member.reader, 'n'), 'last');
});

t.test('requests that wait behind an entry which is not applied are refused, and have no effect', async (t) => {
  const { follower, leader } = await started(t);
  const { member } = leader;
  const apply = member.apply.bind(member);
  member.apply = () => undefined;
  await submit(follower.keyspace, setOnce('10', 1));
  const [forwarded, own] = await Promise.all([run(follower.keyspace, COUNT), run(leader.keyspace, COUNT)]);
  t.equal(own, 'busy');
  t.matchStrict(forwarded, /^(busy|outcome_unknown)$/);
  member.apply = apply;
  apply();
  t.equal(await run(follower.keyspace, COUNT), '11');
});

t.test('a follower gets the commit of each entry of its request without waiting for a heartbeat', async (t) => {
  const { cluster, follower } = await started(t, { tickMs: 50, heartbeatMs: 500, electionTimeoutMs: [2000, 4000] });
  await run(follower.keyspace, COUNT);
  const startMs = cluster.nowMs;
  await Promise.all([submit(follower.keyspace, setOnce('10', 1)), run(follower.keyspace, COUNT)]);
  t.ok(cluster.nowMs - startMs < 50, 'no tick of virtual time was needed');
});

for (const at of ['leader', 'follower'] as const) {
  t.test(`scripts at the ${at} are logged as change sets, unless the leader is outvoted`, async (t) => {
    const { cluster, ...nodes } = await started(t);
    const node = nodes[at];
    const answers = [
      run(node.keyspace, COUNT),
      run(node.keyspace, COUNT),
      readInOrder(node),
      run(node.keyspace, COUNT),
    ];
    t.strictSame(await Promise.all(answers), ['1', '2', '2', '3']);
    await expectEqualStates(t, cluster);
    t.notMatch(logOf(node), /incr(?!by)/, 'the log has the event incrby, and no command');
    nodes.leader.member.withholdsState = true;
    t.equal(await run(node.keyspace, COUNT), '4');
    t.matchStrict(logOf(node), /incr(?!by)/);
  });
}
