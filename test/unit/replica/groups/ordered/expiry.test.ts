import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { runningClock } from '../../../../../src/base/running-clock.js';
import type { Operation } from '../../../../../src/state-machine/index.js';
import type { Consistency, Keyspace } from '../../../../../src/replica/router.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { LocalCluster, until } from '../../../../fixtures/replica/local-cluster.js';
import { SemisyncCluster } from '../../../../fixtures/replica/semisync-cluster.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { bytes } from '../../../kv/support.js';

const putFor = (key: string, ttlMs: number) => ({ op: 'put', key, value: bytes('v'), ttlMs }) as const;

/** Reads again and again until the key is gone. */
async function expired(caller: Caller, keyspace: Keyspace, key: string, consistency?: Consistency): Promise<void> {
  for (;;) {
    const read = await caller.read(keyspace, key, consistency);
    if (read.ok && read.value === null) return;
  }
}

t.test('raft: a key expires at every replica, and does not come back when another one leads', async (t) => {
  const cluster = await LocalCluster.start({ dir: testDirectory(t), fsync: false });
  t.teardown(() => cluster.close());
  const caller = new Caller();
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  t.matchStrict(await caller.submit(follower.keyspace, putFor('short', 50)), { ok: true });
  t.matchStrict(await caller.submit(leader.keyspace, putFor('long', 3_600_000)), { ok: true });
  t.hasStrict(await caller.read(leader.keyspace, 'long'), { value: 'v' });
  await expired(caller, follower.keyspace, 'short');
  for (const { keyspace } of cluster.running) t.matchStrict(await caller.read(keyspace, 'short'), { value: null });
  await cluster.stopReplica(leader.id);
  const next = await cluster.leader();
  t.matchStrict(await caller.read(next.keyspace, 'short'), { value: null });
  t.hasStrict(await caller.read(next.keyspace, 'long'), { value: 'v' });
  const ifAbsent: Operation = { ...putFor('short', 3_600_000), condition: { kind: 'absent' } };
  t.hasStrict(await caller.submit(next.keyspace, ifAbsent), { result: { operations: [{ status: 'created' }] } });
  await cluster.startReplica(leader.id);
  await cluster.converged();
  t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
  t.equal(cluster.node(leader.id).member.reader.get('long')?.expiresAtMs, next.member.reader.get('long')?.expiresAtMs);
});

t.test('raft: a read after the time of a key never shows it, at no replica', async (t) => {
  let passedMs = 0;
  const running = runningClock(20);
  const clock = { monotonicMs: () => running.monotonicMs() + passedMs, wallMs: () => running.wallMs() + passedMs };
  const cluster = await LocalCluster.start({ clock, timing: { requestTimeoutMs: 60_000 } });
  t.teardown(() => cluster.close());
  const caller = new Caller();
  for (let round = 0; round < 5; round++) {
    await cluster.leader();
    for (const { keyspace } of cluster.running) {
      const key = `k${round}`;
      // So much time at once makes leaders step down.
      while (!(await caller.submit(keyspace, putFor(key, 20_000))).ok);
      t.hasStrict(await caller.read(keyspace, key), { value: 'v' });
      passedMs += 20_000;
      t.matchStrict(await caller.read(keyspace, key), { value: null });
    }
  }
});

t.test('raft: keys that nobody reads are removed, and the members then rest', async (t) => {
  const cluster = await LocalCluster.start();
  t.teardown(() => cluster.close());
  const caller = new Caller();
  const { keyspace } = await cluster.leader();
  for (let key = 0; key < 300; key++) void caller.submit(keyspace, putFor(`k${key}`, 20));
  await until('all are written', () => (caller.waiting === 0 ? true : undefined));
  await until('all are removed', () => cluster.running.every(({ member }) => member.reader.size === 0) || undefined);
  await cluster.converged();
  const [first] = cluster.running;
  t.ok((first?.member.reader.revision ?? 0) > 300, 'which is a change');
});

t.test('semisync: the leader shows nothing that has expired', async (t) => {
  const cluster = await SemisyncCluster.start({ dir: testDirectory(t) });
  t.teardown(() => cluster.close());
  const caller = new Caller();
  const { keyspace } = cluster.node('n1');
  t.matchStrict(await caller.submit(keyspace, putFor('short', 50)), { ok: true });
  t.matchStrict(await caller.submit(keyspace, putFor('other', 50)), { ok: true });
  await expired(caller, keyspace, 'short', 'leader');
  await expired(caller, keyspace, 'other', 'strong');
  await expired(caller, cluster.node('n2').keyspace, 'short', 'follower');
});

t.test(
  'beside a member of an older version, which would keep it for ever, nothing that expires is written',
  async (t) => {
    const cluster = await LocalCluster.start({ older: replicaId('n3') });
    t.teardown(() => cluster.close());
    const caller = new Caller();
    const { keyspace } = await cluster.leader();
    t.hasStrict(await caller.submit(keyspace, putFor('a', 50)), { ok: false, code: 'unsupported_operation' });
    t.matchStrict(await caller.put(keyspace, 'a', '1'), { ok: true });
  },
);
