import t from 'tap';
import { logIndex } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { RaftEvent, ReadOutcome } from '../../../../../src/engines/raft/events.js';
import { KvStateMachine } from '../../../../../src/state-machine/index.js';
import { ReadPath } from '../../../../../src/replica/groups/raft/read-path.js';
import type { ReadWaiter } from '../../../../../src/replica/router.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';

class Bench implements ReadWaiter {
  nowMs = 0;
  leaseValid = true;
  isCurrent = false;
  showsExpired = false;
  readonly asked: { readonly id: number; readonly lease: boolean }[] = [];
  readonly answers: string[] = [];
  readonly reader = KvStateMachine.open(new MemoryCheckpoint(), null).reader;
  readonly path = new ReadPath({
    clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
    requestTimeoutMs: 5000,
    stats: createMemberStats(),
    step: (event: RaftEvent) => {
      if (event.type === 'readIndex') this.asked.push({ id: event.id, lease: event.lease });
    },
    wake: () => undefined,
    noLeader: () => new KvorumError('no_leader'),
    time: { isBehind: () => false, isBehindOrHides: () => false, showsExpired: () => this.showsExpired },
    leaseValid: () => this.leaseValid,
    isCurrent: () => this.isCurrent,
    onLeaseRead: () => undefined,
    reader: () => this.reader,
  });

  onReadable(token: number): void {
    this.answers.push(`${token} ok`);
  }
  onError(token: number, error: KvorumError): void {
    this.answers.push(`${token} ${error.code}`);
  }
  read(token: number, lease = false): void {
    this.path.read(this, token, lease);
    this.path.seal();
  }
  answer(outcome: Partial<ReadOutcome>, applied: number): void {
    const id = this.asked.at(-1)?.id ?? 0;
    const whole: ReadOutcome = { id, index: null, refused: null, lease: false, ...outcome };
    this.path.onOutcome(whole, logIndex(applied));
  }
}

t.test('all reads of a turn share one index, and wait until it is applied', async (t) => {
  const bench = new Bench();
  bench.path.read(bench, 1, false);
  bench.path.read(bench, 2, false);
  bench.path.seal();
  t.equal(bench.asked.length, 1);
  bench.answer({ index: logIndex(5) }, 4);
  t.strictSame(bench.answers, []);
  bench.path.onApplied(logIndex(4));
  t.strictSame(bench.answers, []);
  bench.path.onApplied(logIndex(5));
  t.strictSame(bench.answers, ['1 ok', '2 ok']);
  t.equal(bench.path.pendingBatches, 0);
});

t.test('a lease read is served at once, if the applied state is current under a valid lease', async (t) => {
  const answersWith = (change: Partial<Bench>, lease = true): string[] => {
    const bench = Object.assign(new Bench(), { isCurrent: true }, change);
    bench.path.read(bench, 1, lease);
    return bench.answers;
  };
  t.strictSame(answersWith({}), ['1 ok']);
  t.strictSame(answersWith({}, false), [], 'a linearizable read trusts no clock');
  t.strictSame(answersWith({ isCurrent: false }), []);
  t.strictSame(answersWith({ leaseValid: false }), []);
  t.strictSame(answersWith({ showsExpired: true }), []);
});

t.test('a lease that has run out meanwhile is no lease: the read takes a round', async (t) => {
  const bench = new Bench();
  bench.read(1, true);
  t.equal(bench.asked[0]?.lease, true);
  bench.leaseValid = false;
  bench.answer({ index: logIndex(3), lease: true }, 3);
  t.strictSame(bench.answers, []);
  t.strictSame(bench.asked[1], { id: 2, lease: false }, 'with a new id (rule L7), and without the lease');
  bench.answer({ index: logIndex(3) }, 3);
  t.strictSame(bench.answers, ['1 ok']);
});

t.test('a refused read tries again for a while; an answer to an older attempt is ignored', async (t) => {
  const bench = new Bench();
  bench.read(1);
  bench.answer({ refused: 'no_leader' }, 3);
  t.strictSame(bench.answers, []);
  bench.path.retry();
  t.equal(bench.asked.length, 2);
  bench.answer({ id: 1, index: logIndex(1) }, 3);
  t.strictSame(bench.answers, []);
  bench.answer({ refused: 'not_leader' }, 3);
  bench.path.expire(2001);
  t.strictSame(bench.answers, ['1 no_leader']);
});

t.test('deadlines, busy, and the end', async (t) => {
  const bench = new Bench();
  bench.read(1);
  bench.path.expire(5000);
  t.strictSame(bench.answers, ['1 read_timeout']);
  bench.answer({ index: logIndex(1) }, 3);
  t.equal(bench.answers.length, 1, 'once');
  bench.read(2);
  bench.answer({ refused: 'busy' }, 3);
  t.equal(bench.answers[1], '2 busy');
  bench.read(3);
  bench.answer({ index: logIndex(9) }, 3);
  bench.path.read(bench, 4, false);
  bench.path.failAll(new KvorumError('draining'));
  t.strictSame(bench.answers.slice(2).sort(), ['3 draining', '4 draining']);
  bench.path.read(bench, 5, false);
  t.equal(bench.answers[4], '5 draining');
  t.equal(bench.path.pendingBatches, 0);
});

t.test('a read with a bound is served here while a round that was asked for so recently is applied', async (t) => {
  const bench = new Bench();
  const bounded = (token: number, ms: number): void => {
    bench.path.bounded(bench, token, ms);
    bench.path.seal();
  };
  bounded(1, 100);
  t.equal(bench.asked.length, 1, 'nothing is known: it asks itself');
  bench.nowMs = 30;
  bench.answer({ index: logIndex(5) }, 5);
  bench.nowMs = 100;
  bounded(2, 100);
  t.strictSame(bench.answers, ['1 ok', '2 ok']);
  t.equal(bench.asked.length, 1);
  bench.nowMs = 101;
  bounded(3, 100);
  t.equal(bench.asked.length, 2, 'counted from the question, not from the answer');
  bench.answer({ index: logIndex(9) }, 8);
  bench.nowMs = 110;
  bounded(4, 100);
  t.equal(bench.asked.length, 3, 'what was confirmed is not applied yet');
  bench.path.onApplied(logIndex(9));
  bounded(5, 100);
  t.strictSame(bench.answers.slice(2), ['3 ok', '5 ok']);
  bounded(6, 0);
  t.equal(bench.asked.length, 4);
  bench.answer({ index: logIndex(9), lease: true }, 9);
  bench.nowMs = 500;
  bounded(7, 100);
  t.equal(bench.asked.length, 5);
});
