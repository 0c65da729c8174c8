import t from 'tap';
import { logIndex, replicaId, type LogIndex, type ReplicaId, type Revision } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { WriteLevels } from '../../../../../src/replica/groups/ordered/write-levels.js';
import type { Acknowledged, Level, WriteWaiter } from '../../../../../src/replica/router.js';

const MEMBERS = ['a1', 'a2', 'b1', 'b2', 'c1'].map(replicaId);

class Bench implements WriteWaiter {
  nowMs = 0;
  leads = true;
  alive: readonly ReplicaId[] = MEMBERS;
  readonly has = new Map<ReplicaId, LogIndex>();
  readonly answers: unknown[] = [];
  acknowledged: Acknowledged | null = null;
  readonly levels = new WriteLevels({
    clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
    requestTimeoutMs: 100,
    holders: () =>
      this.leads
        ? { alive: this.alive, at: (index) => MEMBERS.filter((id) => (this.has.get(id) ?? 0) >= index) }
        : null,
    leader: () => replicaId('a2'),
    committedAt: () => 3,
    applying: () => logIndex(7),
  });

  begin(level: Level, askedAt = 'a1'): WriteWaiter | KvorumError {
    const scope = { self: replicaId(askedAt), members: MEMBERS, regionOf: (id: string) => id.charAt(0) };
    const onAcknowledged = (acknowledged: Acknowledged): void => void (this.acknowledged = acknowledged);
    return this.levels.begin({ level, onAcknowledged }, scope, this);
  }

  /** The write is committed, and these members have it. */
  commit(level: Level, askedAt: string, ...members: readonly string[]): void {
    for (const id of members) this.has.set(replicaId(id), logIndex(7));
    const waiter = this.begin(level, askedAt);
    if (waiter instanceof KvorumError) throw waiter;
    waiter.onPut(1, true, 5 as Revision);
    this.levels.check();
  }

  onPut(_token: number, created: boolean): void {
    this.answers.push(created);
  }
  onResult(): void {
    this.answers.push('result');
  }
  onError(_token: number, error: KvorumError): void {
    this.answers.push([error.code, error.extra]);
  }
}

t.test('a write is answered when the members that its level names have it', async (t) => {
  const bench = new Bench();
  bench.commit('each_quorum', 'a1', 'a1', 'a2', 'b1');
  t.strictSame(bench.answers, []);
  bench.has.set(replicaId('c1'), logIndex(6));
  bench.has.set(replicaId('b2'), logIndex(7));
  bench.levels.check();
  t.strictSame(bench.answers, [], 'c1 has only what came before');
  bench.has.set(replicaId('c1'), logIndex(7));
  bench.levels.check();
  t.strictSame(bench.answers, [true]);
  t.strictSame(Object.fromEntries(bench.acknowledged?.regions ?? []), { a: 2, b: 2, c: 1 });
  t.equal(bench.acknowledged?.required, 5);
});

t.test('local is the region of the replica that the client asked', async (t) => {
  const bench = new Bench();
  bench.commit('local_quorum', 'b1', 'a1', 'a2', 'c1');
  t.strictSame(bench.answers, []);
  for (const id of ['b1', 'b2']) bench.has.set(replicaId(id), logIndex(9));
  bench.levels.check();
  t.strictSame(bench.answers, [true]);
});

t.test('too few are alive: nothing is written; too few confirm in time: how many did', async (t) => {
  const bench = new Bench();
  bench.alive = MEMBERS.slice(0, 4);
  t.hasStrict(bench.begin('all'), { code: 'not_enough_replicas', extra: { alive: 4, required: 5 } });
  bench.alive = MEMBERS;
  bench.commit('all', 'a1', 'a1', 'a2', 'b1');
  bench.nowMs = 99;
  bench.levels.expire(99);
  t.strictSame(bench.answers, []);
  bench.levels.expire(100);
  t.strictSame(bench.answers, [['outcome_unknown', { acks: 3, required: 5, acks_by_region: { a: 2, b: 1 } }]]);
  for (const id of MEMBERS) bench.has.set(id, logIndex(7));
  bench.levels.check();
  t.equal(bench.answers.length, 1, 'it is answered once');
});

t.test(
  'a follower reports what follows from the commit, whichever members have it, and leaves the rest to the leader',
  async (t) => {
    const bench = new Bench();
    bench.leads = false;
    for (const level of ['one', 'session', 'quorum'] as const) {
      bench.commit(level, 'a1');
      t.strictSame(bench.acknowledged, { required: 3, regions: null }, level);
    }
    for (const level of ['local_one', 'local_quorum', 'each_quorum', 'all'] as const) {
      t.hasStrict(bench.begin(level), { code: 'not_leader', extra: { leader: 'a2' } }, level);
    }
  },
);

t.test('a leader that is replaced meanwhile does not know who has the write', async (t) => {
  const bench = new Bench();
  bench.commit('all', 'a1', 'a1', 'a2', 'b1');
  bench.leads = false;
  bench.levels.check();
  t.hasStrict(bench.answers, [['outcome_unknown']]);
});

t.test('what was not written waits for no member', async (t) => {
  const bench = new Bench();
  const waiter = bench.begin('all') as WriteWaiter;
  const unmet = { status: 'unmet', previous: null, integer: null, revision: 0 as Revision } as const;
  waiter.onResult(1, { revision: 5 as Revision, operations: [unmet], error: null, duplicate: false });
  t.strictSame(bench.answers, ['result']);
});
