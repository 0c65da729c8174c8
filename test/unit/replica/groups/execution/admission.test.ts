/** From feature level 3 the leader decides whether a request fits, and no replica repeats the decision. */
import t, { type Test } from 'tap';
import { latin1ToBytes } from '../../../../../native-like/bytes/index.js';
import { logIndex } from '../../../../../src/base/brand.js';
import { decodeBatch } from '../../../../../src/kv/batch-reader.js';
import type { CallRequest } from '../../../../../src/kv/types.js';
import { converged, startRaft, type RaftNode } from '../../../../fixtures/replica/engine-clusters.js';
import { call, run, script } from '../../../../fixtures/replica/scripts.js';
import type { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const HEAP_BYTES = 128 * 1024 * 1024;
const OVER_HEAP = /^ERR Request too large: .* a heap of 128 MiB \(--max-old-space-size\)\. Nothing was changed/;

function names(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `m${at}`);
}

function copies(count: number): CallRequest[] {
  return names(count).map((name) => call('copy', 'set', name));
}

function loggedNames({ member: { raft } }: RaftNode): string[] {
  return Array.from({ length: raft.lastIndex }, (_, at) => raft.entryAt(logIndex(at + 1))).flatMap((entry) => {
    const batch = entry.kind === 'commands' ? decodeBatch(entry.payload) : null;
    return batch?.ok === true ? batch.commands.flatMap(({ calls }) => calls?.list.map(({ name }) => name) ?? []) : [];
  });
}

async function started(t: Test): Promise<{ cluster: VirtualCluster; leader: RaftNode; follower: RaftNode }> {
  const cluster = await startRaft(t, { setup: () => ({ heapBytes: HEAP_BYTES }) });
  const leader = await cluster.leader();
  await run(leader.keyspace, call('sadd', 'set', ...names(10_000)));
  await converged(cluster);
  return { cluster, leader, follower: await cluster.follower() };
}

for (const at of ['leader', 'follower'] as const) {
  t.test(`at the ${at}, a transaction that would not fit the heap never enters the log`, async (t) => {
    const { cluster, [at]: node } = await started(t);
    t.matchStrict(await run(node.keyspace, ...copies(20)), OVER_HEAP);
    t.equal(
      await run(node.keyspace, call('dbsize'), ...copies(2), call('incr', 'set')),
      '1 1 1 WRONGTYPE Operation against a key holding the wrong kind of value',
    );
    await converged(cluster);
    t.strictSame(loggedNames(node), ['sadd', 'copy', 'copy'], 'reads and failed calls are not logged either');
    t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
  });
}

t.test('a command whose arguments would not fit the heap is refused, and the pipeline goes on', async (t) => {
  const { follower } = await started(t);
  const replies = await Promise.all([
    run(follower.keyspace, call('incr', 'n')),
    run(follower.keyspace, call('incr', 'n'), { name: 'del', args: names(300_000).map(latin1ToBytes) }),
    run(follower.keyspace, call('incr', 'n')),
  ]);
  t.matchStrict(replies, [/^1$/, OVER_HEAP, /^2$/]);
});

t.test('heavy commands of one batch become separate entries', async (t) => {
  const { leader } = await started(t);
  const before = leader.member.raft.lastIndex;
  await Promise.all(copies(4).map((copy) => run(leader.keyspace, copy)));
  t.ok(leader.member.raft.lastIndex >= before + 4);
});

t.test('a transaction may have more calls than a command has operations', async (t) => {
  const { follower } = await started(t);
  const replies = await run(follower.keyspace, ...names(12_000).map(() => call('incr', 'n')));
  t.ok(replies.endsWith(' 11999 12000'));
});

t.test('the reply of a script counts against the heap before it is built', async (t) => {
  const { leader } = await started(t);
  const source =
    "redis.call('set', 'a', 1) local row, rows = {'x'}, {} for i = 1, 100000 do rows[i] = row end return rows";
  t.matchStrict(await run(leader.keyspace, script(source)), OVER_HEAP);
  t.equal(await run(leader.keyspace, call('exists', 'a')), '0');
});

t.test(
  'heavy commands that have waited for the command time limit are refused, and light ones still run',
  async (t) => {
    const { cluster, follower, leader } = await started(t);
    // Each of these commands pauses the queue until it is applied, which the leader does seldom.
    const heavy = names(25).map((name) => call('setrange', name, '4000000', 'x'));
    const { member } = leader;
    const apply = member.apply.bind(member);
    member.apply = () => undefined;
    t.teardown(cluster.time.scheduler.every((2 * cluster.topology.timing.requestTimeoutMs) / 3, apply));
    const replies = await Promise.all([...heavy, call('incr', 'n')].map((each) => run(follower.keyspace, each)));
    t.strictSame([...new Set(replies)], ['4000001', 'busy', '1']);
    t.equal(follower.member.reader.size, 1 + replies.filter((reply) => reply !== 'busy').length);
  },
);
