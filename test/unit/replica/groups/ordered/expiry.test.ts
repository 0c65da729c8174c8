import t from 'tap';
import type { Operation } from '../../../../../src/state-machine/index.js';
import type { Consistency } from '../../../../../src/replica/router.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { converged, startRaft, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { aheadBy } from '../../../../fixtures/replica/test-time.js';
import { until } from '../../../../fixtures/until.js';
import type { VirtualNode } from '../../../../fixtures/virtual-cluster.js';
import { bytes } from '../../../kv/support.js';

const putFor = (key: string, ttlMs: number) => ({ op: 'put', key, value: bytes('v'), ttlMs }) as const;

/** Reads again and again until the key is gone. */
function expired({ keyspace, time }: VirtualNode, key: string, consistency?: Consistency): Promise<boolean> {
  const isGone = async (): Promise<boolean> => {
    const read = await new Caller().read(keyspace, key, consistency);
    return read.ok && read.value === null;
  };
  return until(`the expiry of ${key}`, isGone, { time });
}

t.test('raft: a key expires at every replica, and does not come back when another one leads', async (t) => {
  const cluster = await startRaft(t, { hasDisks: true });
  const caller = new Caller();
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  t.matchStrict(await caller.submit(follower.keyspace, putFor('short', 50)), { ok: true });
  t.matchStrict(await caller.submit(leader.keyspace, putFor('long', 3_600_000)), { ok: true });
  t.hasStrict(await caller.read(leader.keyspace, 'long'), { value: 'v' });
  await expired(follower, 'short');
  for (const { keyspace } of cluster.running) t.matchStrict(await caller.read(keyspace, 'short'), { value: null });
  await cluster.stop(leader.id);
  const next = await cluster.leader();
  t.matchStrict(await caller.read(next.keyspace, 'short'), { value: null });
  t.hasStrict(await caller.read(next.keyspace, 'long'), { value: 'v' });
  const ifAbsent: Operation = { ...putFor('short', 3_600_000), condition: { kind: 'absent' } };
  t.hasStrict(await caller.submit(next.keyspace, ifAbsent), { result: { operations: [{ status: 'created' }] } });
  await cluster.start(leader.id);
  await converged(cluster);
  t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
  t.equal(cluster.node(leader.id).member.reader.get('long')?.expiresAtMs, next.member.reader.get('long')?.expiresAtMs);
});

t.test('raft: a read after the time of a key never shows it, at no replica', async (t) => {
  let passedMs = 0;
  const cluster = await startRaft(t, {
    setup: (_id, time) => aheadBy(time, () => passedMs),
    timing: { requestTimeoutMs: 60_000 },
  });
  const caller = new Caller();
  for (let round = 0; round < 5; round++) {
    await cluster.leader();
    for (const { keyspace } of cluster.running) {
      const key = `k${round}`;
      // So much time at once makes leaders step down.
      await cluster.until('a write', async () => (await caller.submit(keyspace, putFor(key, 20_000))).ok);
      t.hasStrict(await caller.read(keyspace, key), { value: 'v' });
      passedMs += 20_000;
      t.matchStrict(await caller.read(keyspace, key), { value: null });
    }
  }
});

t.test('raft: keys that nobody reads are removed, and the members then rest', async (t) => {
  const cluster = await startRaft(t);
  const caller = new Caller();
  const { keyspace } = await cluster.leader();
  for (let key = 0; key < 300; key++) void caller.submit(keyspace, putFor(`k${key}`, 20));
  await cluster.until('all are written', () => caller.waiting === 0);
  await cluster.until('all are removed', () => cluster.running.every(({ member }) => member.reader.size === 0));
  await converged(cluster);
  const [first] = cluster.running;
  t.ok((first?.member.reader.revision ?? 0) > 300, 'which is a change');
});

t.test('semisync: the leader shows nothing that has expired', async (t) => {
  const cluster = await startSemisync(t);
  const caller = new Caller();
  const { keyspace } = cluster.node('n1');
  t.matchStrict(await caller.submit(keyspace, putFor('short', 50)), { ok: true });
  t.matchStrict(await caller.submit(keyspace, putFor('other', 50)), { ok: true });
  await expired(cluster.node('n1'), 'short', 'leader');
  await expired(cluster.node('n1'), 'other', 'strong');
  await expired(cluster.node('n2'), 'short', 'follower');
});
