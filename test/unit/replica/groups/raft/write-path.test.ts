import t from 'tap';
import { logIndex, replicaId, revision, term, type ReplicaId, type Term } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { ProposalOutcome, RaftEvent } from '../../../../../src/engines/raft/events.js';
import type { Entry } from '../../../../../src/engines/raft/messages.js';
import { withTime } from '../../../../../src/kv/batch-time.js';
import { isSameBatch } from '../../../../../src/kv/compressed-batch.js';
import { KvStateMachine } from '../../../../../src/state-machine/index.js';
import type { ReadWaiter, WriteWaiter } from '../../../../../src/replica/router.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { WritePath } from '../../../../../src/replica/groups/raft/write-path.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { bytes } from '../../../../fixtures/replica/caller.js';

/** A write path with an engine that does nothing by itself. */
class Bench implements WriteWaiter {
  nowMs = 0;
  leader: ReplicaId | null = replicaId('n1');
  term: Term = term(1);
  readonly proposed: { readonly id: number; readonly payload: Uint8Array }[] = [];
  /** The answers, in order: `<token> <answer>`. */
  readonly answers: string[] = [];
  readonly stats = createMemberStats();
  readonly kv = KvStateMachine.open(new MemoryCheckpoint(), null);
  readonly path = new WritePath({
    clock: { monotonicMs: () => this.nowMs, wallMs: () => 0 },
    requestTimeoutMs: 5000,
    stats: this.stats,
    step: (event: RaftEvent) => {
      if (event.type === 'propose') this.proposed.push(event);
    },
    wake: () => undefined,
    noLeader: () => new KvorumError('no_leader'),
    time: { isReady: () => true, isWanted: false },
    self: replicaId('n2'),
    member: {
      state: { damage: null, revision: revision(0) },
      halts: () => false,
      peers: () => [],
      send: () => undefined,
    },
    prng: createPrng(1),
    executor: {
      passes: () => false,
      propose: (proposal) => {
        proposal.submit(proposal.payload);
        return true;
      },
      takeReceipt: () => null,
    },
    read: (_waiter, token) => this.answers.push(`${token} read index`),
    target: () => ({ leader: this.leader, term: this.term }),
  });

  onPut(token: number): void {
    this.answers.push(`${token} ok`);
  }
  onResult(token: number): void {
    this.answers.push(`${token} ok`);
  }
  onError(token: number, error: KvorumError): void {
    this.answers.push(`${token} ${error.code}`);
  }

  /** One request in a batch of its own. Returns the id of its proposal (undefined when it was parked). */
  write(token: number): number | undefined {
    const before = this.proposed.length;
    this.path.put(bytes(`k${token}`), bytes('v'), this, token);
    this.path.seal();
    return this.proposed[before]?.id;
  }

  tell(...outcomes: ProposalOutcome[]): void {
    this.path.onOutcomes(outcomes, logIndex(0));
  }

  /** The ids of all proposals so far. */
  get ids(): readonly number[] {
    return this.proposed.map(({ id }) => id);
  }

  entry(id: number, index: number, of: number): Entry {
    const payload = this.proposed.find((proposal) => proposal.id === id)?.payload ?? new Uint8Array(0);
    return { index: logIndex(index), term: term(of), kind: 'commands', payload };
  }
}

function accepted(id: number | undefined, index: number, of = 1): ProposalOutcome {
  return { id: id ?? 0, accepted: { index: logIndex(index), term: term(of) }, refused: null };
}
function refused(id: number | undefined, why: ProposalOutcome['refused'] = 'no_leader'): ProposalOutcome {
  return { id: id ?? 0, accepted: null, refused: why };
}
function noop(index: number, of: number): Entry {
  return { index: logIndex(index), term: term(of), kind: 'noop', payload: new Uint8Array(0) };
}

t.test('a write is answered when its entry is applied, not before', async (t) => {
  const bench = new Bench();
  const id = bench.write(7);
  bench.tell(accepted(id, 3));
  t.strictSame(bench.answers, []);
  bench.path.applyEntry(bench.entry(id ?? 0, 3, 1), bench.kv);
  t.strictSame(bench.answers, ['7 ok']);
  t.equal(bench.path.pendingBatches, 0);
});

t.test('figure 8: an entry that a later leader seemed to replace may still be committed', async (t) => {
  const bench = new Bench();
  const [first, second] = [bench.write(1), bench.write(2)];
  bench.tell(accepted(first, 3, 2));
  bench.tell(accepted(second, 3, 3));
  t.strictSame(bench.answers, [], 'nothing is certain yet');
  bench.path.applyEntry(bench.entry(first ?? 0, 3, 2), bench.kv);
  t.strictSame(bench.answers, ['1 ok']);
  t.strictSame(bench.ids, [1, 2, 2], 'the other one is proposed again');
});

t.test('Raft paper §8: commands of another leader at the index of a write are not that write', async (t) => {
  const bench = new Bench();
  const mine = bench.write(1);
  bench.tell(accepted(mine, 3, 1));
  bench.path.applyEntry(bench.entry(mine ?? 0, 3, 2), bench.kv);
  t.strictSame(bench.answers, [], 'what was applied there is not what the client asked for');
  t.strictSame(bench.ids, [1, 1]);
});

t.test('writes that a failover has lost are repeated once, in order, before newer ones', async (t) => {
  const bench = new Bench();
  const ids = [bench.write(1), bench.write(2), bench.write(3)];
  bench.tell(accepted(ids[0], 10, 1), accepted(ids[1], 11, 1));
  bench.term = term(2);
  t.equal(bench.write(4), undefined, 'it would overtake writes whose fate is open');
  bench.tell(refused(ids[2]));
  bench.path.retryParked();
  t.strictSame(bench.ids, [1, 2, 3]);
  bench.nowMs = 3000;
  bench.path.applyEntry(noop(5, 2), bench.kv);
  t.strictSame(bench.ids, [1, 2, 3, 1, 2, 3, 4]);
  for (const id of [1, 2, 3, 4]) bench.tell(accepted(id, 5 + id, 2));
  for (const id of [1, 2, 3, 4]) bench.path.applyEntry(bench.entry(id, 5 + id, 2), bench.kv);
  t.strictSame(bench.answers, ['1 ok', '2 ok', '3 ok', '4 ok']);
  t.equal(bench.path.pendingBatches, 0);
});

t.test('a forward that may be committed holds up no newer write, and no older one is repeated behind it', async (t) => {
  const bench = new Bench();
  const [first, second] = [bench.write(1), bench.write(2)];
  bench.tell(refused(first));
  bench.term = term(2);
  bench.write(3);
  bench.path.applyEntry(noop(5, 2), bench.kv);
  t.strictSame(bench.answers, ['1 lost_leadership']);
  t.strictSame(bench.ids, [1, 2, 3]);
  bench.tell(accepted(3, 6, 2), accepted(second, 12, 1));
  bench.path.retryParked();
  t.strictSame(bench.ids, [1, 2, 3], 'reported late as lost, it waits for the fate of the newer write');
  bench.path.applyEntry(bench.entry(3, 6, 2), bench.kv);
  bench.path.retryParked();
  t.strictSame(bench.answers, ['1 lost_leadership', '3 ok', '2 lost_leadership']);
});

t.test('without a leader writes wait, and go out in order when there is one', async (t) => {
  const bench = new Bench();
  const first = bench.write(1);
  const second = bench.write(2);
  bench.tell(refused(first), refused(second));
  t.equal(bench.write(3), undefined, 'a later write queues up behind');
  t.strictSame(bench.answers, []);
  bench.path.retryParked();
  t.strictSame(
    bench.proposed.slice(2).map(({ id }) => id),
    [1, 2, 3],
  );
});

t.test('a refused write is not tried again once a later one has taken effect, or may have', async (t) => {
  for (const fate of ['ok', 'outcome_unknown']) {
    const bench = new Bench();
    const [first, second] = [bench.write(1), bench.write(2)];
    bench.tell(refused(first, 'not_leader'), accepted(second, 5));
    bench.path.retryParked();
    if (fate === 'ok') bench.path.applyEntry(bench.entry(second ?? 0, 5, 1), bench.kv);
    else bench.path.onSnapshotInstalled(logIndex(5), term(1));
    bench.path.retryParked();
    t.strictSame(bench.answers, [`2 ${fate}`, '1 lost_leadership']);
    t.strictSame(bench.ids, [1, 2]);
  }
});

t.test('deadlines: parked writes did not happen, proposed ones are unknown, each is answered once', async (t) => {
  const bench = new Bench();
  const first = bench.write(1);
  bench.tell(refused(first));
  bench.nowMs = 2000;
  bench.path.expire(bench.nowMs);
  const second = bench.write(2);
  bench.nowMs = 7000;
  bench.path.expire(bench.nowMs);
  bench.tell(accepted(second, 9));
  bench.path.applyEntry(bench.entry(second ?? 0, 9, 1), bench.kv);
  t.strictSame(bench.answers, ['1 no_leader', '2 outcome_unknown']);
});

t.test('what went to a leader that is gone, or deposed, is answered soon', async (t) => {
  const bench = new Bench();
  bench.write(1);
  bench.path.onPeerDown(replicaId('n1'));
  bench.leader = replicaId('n2');
  bench.write(2);
  bench.path.expire(2000);
  t.strictSame(bench.answers, ['1 outcome_unknown']);
  bench.path.onTerm(term(2));
  bench.path.expire(2000);
  t.strictSame(bench.answers, ['1 outcome_unknown', '2 outcome_unknown']);
});

t.test('busy is busy, and too much that waits for a leader is, too', async (t) => {
  const bench = new Bench();
  bench.tell(refused(bench.write(1), 'busy'));
  t.strictSame(bench.answers, ['1 busy']);
  const value = { source: new Uint8Array(7 * 1024 * 1024), start: 0, end: 7 * 1024 * 1024 };
  for (const token of [2, 3, 4]) {
    bench.path.put(bytes('k'), value, bench, token);
    bench.path.seal();
  }
  bench.tell(...bench.proposed.slice(1).map(({ id }) => refused(id)));
  t.strictSame(bench.answers, ['1 busy', '4 busy']);
});

t.test('a snapshot makes outcomes unknown up to its index only', async (t) => {
  const bench = new Bench();
  const ids = [bench.write(1), bench.write(2)];
  bench.tell(accepted(ids[0], 5), accepted(ids[1], 6));
  bench.path.onSnapshotInstalled(logIndex(5), term(1));
  t.strictSame(bench.answers, ['1 outcome_unknown']);
  bench.path.applyEntry(bench.entry(ids[1] ?? 0, 6, 1), bench.kv);
  t.strictSame(bench.answers, ['1 outcome_unknown', '2 ok']);
});

t.test('a snapshot of a newer term settles what was appended beyond it', async (t) => {
  const bench = new Bench();
  bench.tell(accepted(bench.write(1), 9, 1));
  bench.path.onSnapshotInstalled(logIndex(5), term(2));
  t.strictSame(bench.ids, [1, 1]);
});

t.test('the end: unknown for what the engine has, certain for the rest and for what comes later', async (t) => {
  const bench = new Bench();
  const ids = [bench.write(1), bench.write(2)];
  bench.tell(accepted(ids[0], 5));
  bench.tell(refused(ids[1]));
  bench.path.put(bytes('k'), bytes('v'), bench, 3);
  bench.path.failAll(new KvorumError('storage_failed'), new KvorumError('draining'));
  t.strictSame(bench.answers, ['1 storage_failed', '2 draining', '3 draining']);
  bench.write(4);
  t.equal(bench.answers[3], '4 draining');
  t.equal(bench.path.pendingBatches, 0);
});

/** Reads the keys that exist, as `<token> <keys>`. */
function reader(bench: Bench): ReadWaiter {
  return {
    onReadable: (token, { size }) => bench.answers.push(`${token} sees ${size}`),
    onError: (token, error) => bench.answers.push(`${token} ${error.code}`),
  };
}

t.test('a read between writes sees those before it and none after it', async (t) => {
  const bench = new Bench();
  const reads = reader(bench);
  bench.path.put(bytes('a'), bytes('v'), bench, 1);
  t.ok(bench.path.read(reads, 2));
  bench.path.put(bytes('b'), bytes('v'), bench, 3);
  bench.path.submit({ operations: [{ op: 'delete', key: 'a' }] }, bench, 4);
  t.ok(bench.path.read(reads, 5));
  t.ok(bench.path.read(reads, 6));
  bench.path.seal();
  const [proposed] = bench.proposed;
  bench.tell(accepted(proposed?.id, 1));
  t.strictSame(bench.answers, [], 'nothing is committed yet');
  bench.path.applyEntry(bench.entry(proposed?.id ?? 0, 1, 1), bench.kv);
  t.strictSame(bench.answers, ['1 ok', '2 sees 1', '3 ok', '4 ok', '5 sees 1', '6 sees 1']);
  t.equal(bench.stats.readsServed, 3);
  t.equal(bench.path.pendingBatches, 0);
});

t.test('a read behind a batch that is on its way stands before the next one, or asks for a read index', async (t) => {
  const bench = new Bench();
  const reads = reader(bench);
  const first = bench.write(1);
  bench.path.read(reads, 2);
  bench.path.seal();
  t.notOk(bench.path.hasReadsToHandOver, 'a write before it has no answer yet');
  const second = bench.write(3);
  bench.path.read(reads, 4);
  bench.path.seal();
  bench.tell(accepted(first, 1), accepted(second, 2));
  bench.path.applyEntry(bench.entry(first ?? 0, 1, 1), bench.kv);
  t.strictSame(bench.answers, ['1 ok']);
  bench.path.applyEntry(bench.entry(second ?? 0, 2, 1), bench.kv);
  t.strictSame(bench.answers, ['1 ok', '2 sees 1', '3 ok']);
  t.ok(bench.path.hasReadsToHandOver);
  bench.path.seal();
  t.strictSame(bench.answers.slice(3), ['4 read index']);
  t.equal(bench.path.pendingBatches, 0);
});

t.test('reads share the fate of the writes around them, but their outcome is never unknown', async (t) => {
  const bench = new Bench();
  const reads = reader(bench);
  bench.path.put(bytes('a'), bytes('v'), bench, 1);
  bench.path.read(reads, 2);
  bench.path.seal();
  bench.tell(accepted(bench.proposed[0]?.id, 1));
  bench.path.expire(5000);
  t.strictSame(bench.answers, ['1 outcome_unknown', '2 read_timeout']);
  bench.path.put(bytes('a'), bytes('v'), bench, 3);
  bench.path.read(reads, 4);
  bench.path.failAll(new KvorumError('outcome_unknown'), new KvorumError('draining'));
  t.strictSame(bench.answers.slice(2), ['3 draining', '4 draining']);
  t.notOk(bench.path.read(reads, 5), 'a member that has stopped takes none');
});

t.test('a write that is refused after a later one goes out before it again', async (t) => {
  const bench = new Bench();
  const [first, second] = [bench.write(1), bench.write(2)];
  bench.tell(refused(second));
  bench.tell(refused(first, 'transferring'));
  bench.path.retryParked();
  t.strictSame(
    bench.proposed.slice(2).map(({ id }) => id),
    [1, 2],
  );
});

t.test('a follower recognizes its tagged batch without the answer of the leader', async (t) => {
  const bench = new Bench();
  const [first = 0, second = 0] = [bench.write(1), bench.write(1)];
  const [committed, lost] = [bench.entry(first, 3, 1), bench.entry(second, 4, 1)];
  t.notOk(isSameBatch(committed.payload, lost.payload), 'the engine can tell equal commands apart');
  bench.path.applyEntry({ ...committed, payload: withTime(committed.payload, 1000) }, bench.kv);
  t.strictSame(bench.answers, ['1 ok']);
  bench.term = term(2);
  bench.tell(refused(second));
  bench.path.applyEntry(noop(4, 2), bench.kv);
  t.strictSame(bench.ids, [first, second, second]);
});

t.test('a batch has no tag at the leader', async (t) => {
  const bench = Object.assign(new Bench(), { leader: replicaId('n2') });
  bench.write(1);
  bench.write(1);
  t.strictSame(bench.proposed[0]?.payload, bench.proposed[1]?.payload);
});

t.test('a batch that has timed out for some of its waiters is not proposed again', async (t) => {
  const bench = new Bench();
  const answers = {
    onPut: bench.onPut.bind(bench),
    onResult: bench.onResult.bind(bench),
    onError: bench.onError.bind(bench),
  };
  bench.path.put(bytes('k'), bytes('v'), { ...answers, patienceMs: 9000 }, 1);
  const id = bench.write(2);
  bench.tell(accepted(id, 3));
  for (const nowMs of [5000, 8000]) bench.path.expire(nowMs);
  t.strictSame(bench.answers, ['2 outcome_unknown']);
  bench.path.applyEntry(noop(3, 2), bench.kv);
  t.strictSame(bench.answers, ['2 outcome_unknown', '1 lost_leadership']);
  t.strictSame(bench.ids, [id]);
});
