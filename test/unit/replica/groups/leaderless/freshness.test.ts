import t from 'tap';
import { replicaId, type OriginId } from '../../../../../src/base/brand.js';
import type { Dot } from '../../../../../src/base/dot.js';
import type { GossipDigest } from '../../../../../src/engines/leaderless/messages.js';
import { Freshness } from '../../../../../src/replica/groups/leaderless/freshness.js';
import { startLeaderless } from '../../../../fixtures/replica/engine-clusters.js';
import { put, read } from '../../../../fixtures/replica/leaderless-caller.js';

const [B, C] = [replicaId('b'), replicaId('c')];

class Bench {
  nowMs = 0;
  asleepMs = 0;
  applied = 0;
  readonly freshness = new Freshness({
    clock: { monotonicMs: () => this.nowMs, wallMs: () => 0, asleepMs: () => this.asleepMs },
    covers: (dots: readonly Dot[]) => dots.every(({ seq }) => seq <= this.applied),
  });

  sent(atMs: number, to: typeof B, round: number): void {
    this.nowMs = atMs;
    this.freshness.onSent({ to, round } as GossipDigest);
  }

  received(atMs: number, from: typeof B, answers: number, seq: number): void {
    this.nowMs = atMs;
    const vector = [{ origin: `${from}~1` as OriginId, seq, boot: 1, first: 1 }];
    this.freshness.onReceived({ from, answers, vector: vector as GossipDigest['vector'] } as GossipDigest);
  }
}

t.test('what a member had acknowledged when we asked is here once its answer is applied', async (t) => {
  const bench = new Bench();
  t.equal(bench.freshness.sinceMs([]), 0, 'alone nothing is missing');
  t.equal(bench.freshness.sinceMs([B]), -Infinity);
  bench.sent(10, B, 5);
  bench.sent(20, B, 6);
  bench.received(25, B, 4, 1);
  bench.received(30, B, 6, 7);
  t.equal(bench.freshness.sinceMs([B]), -Infinity, 'not applied yet');
  bench.applied = 7;
  t.equal(bench.freshness.sinceMs([B]), 20, 'since the last question that it had received');
  t.equal(bench.freshness.sinceMs([B, C]), -Infinity, 'of every member');
  bench.sent(40, C, 7);
  bench.received(50, C, 7, 2);
  t.equal(bench.freshness.sinceMs([B, C]), 20);
});

t.test('a stream of newer writes does not put it off for ever', async (t) => {
  const bench = new Bench();
  for (let round = 1; round < 10; round++) {
    bench.sent(round * 10, B, round);
    bench.received(round * 10 + 5, B, round, round);
    bench.applied = round - 1; // Always one behind.
  }
  t.equal(bench.freshness.sinceMs([B]), 70);
});

t.test('the monotonic clock does not show a suspension: nothing is known after it', async (t) => {
  const bench = new Bench();
  bench.sent(10, B, 1);
  bench.received(20, B, 1, 0);
  t.equal(bench.freshness.sinceMs([B]), 10);
  bench.asleepMs = 5000;
  t.equal(bench.freshness.sinceMs([B]), -Infinity);
});

t.test('a read with a bound sees what was acknowledged before, or is refused', async (t) => {
  const cluster = await startLeaderless(t, { timing: { gossipMs: 60_000, requestTimeoutMs: 2000 } });
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  cluster.isolate('n2');
  await put(n2.keyspace, 'k', 'new');
  cluster.isolate('n2', false);
  await cluster.until('all are back', () => n1.member.canMeet('all', 'read'));
  t.hasStrict(await read(n1.keyspace, 'k', 'bounded', { maxStalenessMs: 0 }), { ok: true, value: 'new' });
  t.hasStrict(await read(n1.keyspace, 'k', 'bounded', { maxStalenessMs: 60_000 }), { ok: true, value: 'new' });
  cluster.isolate('n2');
  await cluster.until('n1 misses n2', () => !n1.member.canMeet('all', 'read'));
  const refused = await read(n1.keyspace, 'k', 'bounded', { maxStalenessMs: 0 });
  t.equal(refused.code, 'too_stale');
  t.type(refused.error?.extra?.['staleness_ms'], 'number');
  t.matchStrict(
    await read(n1.keyspace, 'k', 'bounded', { maxStalenessMs: 600_000 }),
    { ok: true },
    'while that is known',
  );
});
