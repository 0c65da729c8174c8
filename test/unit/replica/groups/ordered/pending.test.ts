import assert from 'node:assert/strict';
import t from 'tap';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { ProposalTable, type WriteBatch } from '../../../../../src/replica/groups/common/pending.js';
import { exactly } from '../../../../fixtures/patterns.js';

const N1 = replicaId('n1');
const N2 = replicaId('n2');

function batch(id: number, deadlineMs = 1000): WriteBatch {
  return {
    id,
    payload: new Uint8Array(1),
    waiters: [],
    tokens: [],
    levels: null,
    seenCounter: 0,
    reads: null,
    needsLeader: false,
    answered: 0,
    deadlineMs,
    proposedMs: 0,
  };
}

t.test('a batch is known by its id, then by where it was appended', async (t) => {
  const table = new ProposalTable();
  const one = batch(1);
  table.propose(one, N1, term(1));
  t.equal(table.size, 1);
  t.equal(table.takeProposed(1), one);
  t.equal(table.takeProposed(1), undefined, 'once');
  table.appended(one, logIndex(5), term(1));
  t.strictSame(table.takeAppended(logIndex(4)), []);
  t.strictSame(table.takeAppended(logIndex(5)), [{ batch: one, index: 5, term: 1 }]);
  t.equal(table.size, 0);
});

t.test('what leaders of several terms appended at one index stays open until one is committed there', async (t) => {
  const table = new ProposalTable();
  const [one, two, three] = [batch(1), batch(2), batch(3)];
  table.appended(one, logIndex(5), term(2));
  table.appended(two, logIndex(5), term(3));
  table.appended(three, logIndex(9), term(3));
  t.equal(table.size, 3);
  t.strictSame(
    table.takeAppended(logIndex(5)).map(({ batch: { id }, term }) => [id, term]),
    [
      [1, 2],
      [2, 3],
    ],
  );
  t.equal(table.size, 1);
  t.throws(
    () => table.appended(batch(4), logIndex(9), term(3)),
    { name: exactly('InvariantViolation') },
    'one leader fills an index once',
  );
});

t.test('an entry of a newer term settles what is older, wherever it was', async (t) => {
  const table = new ProposalTable();
  table.appended(batch(1), logIndex(5), term(2));
  table.appended(batch(2), logIndex(6), term(3));
  table.appended(batch(3), logIndex(6), term(4));
  t.strictSame(
    table.takeOlderThan(term(4)).map(({ id }) => id),
    [1, 2],
  );
  t.strictSame(
    table.takeAppended(logIndex(6)).map(({ batch: { id } }) => id),
    [3],
  );
});

t.test('deadlines: their own, or earlier when nobody will answer', async (t) => {
  const table = new ProposalTable();
  table.propose(batch(1), N1, term(1));
  table.propose(batch(2), N2, term(2));
  table.propose(batch(3), null, term(2));
  table.appended(batch(4, 500), logIndex(1), term(1));
  t.strictSame(table.takeExpired(499), []);
  table.shortenDeadlinesAt(N1, 100);
  t.strictSame(
    table.takeExpired(100).map(({ id }) => id),
    [1],
    'what went to the lost peer',
  );
  table.shortenDeadlinesBefore(term(2), 100);
  t.strictSame(table.takeExpired(100), [], 'the current term may still answer');
  table.shortenDeadlinesBefore(term(3), 200);
  table.shortenDeadlinesBefore(term(3), 900);
  t.strictSame(
    table.takeExpired(200).map(({ id }) => id),
    [2, 3],
    'a deadline is never put off',
  );
  t.strictSame(
    table.takeExpired(500).map(({ id }) => id),
    [4],
  );
  t.equal(table.size, 0);
});

t.test('order: later batches are noticed wherever they are', async (t) => {
  const table = new ProposalTable();
  t.notOk(table.hasLater(1));
  table.propose(batch(3), N1, term(1));
  t.ok(table.hasLater(2));
  t.notOk(table.hasLater(3));
  table.takeProposed(3);
  table.appended(batch(4), logIndex(1), term(1));
  t.ok(table.hasLater(3));
});

t.test('a snapshot and the end take out what they concern', async (t) => {
  const table = new ProposalTable();
  table.appended(batch(1), logIndex(1), term(1));
  table.appended(batch(2), logIndex(2), term(1));
  table.appended(batch(3), logIndex(3), term(1));
  table.propose(batch(4), N1, term(1));
  t.strictSame(
    table.takeUpTo(logIndex(2)).map(({ id }) => id),
    [1, 2],
  );
  t.strictSame(
    table.takeAll().map(({ id }) => id),
    [4, 3],
  );
  t.equal(table.size, 0);
});

t.test('an extension covers the later batches that were proposed before it', async (t) => {
  const table = new ProposalTable();
  for (const id of [1, 2, 3]) table.propose(batch(id, 100), N1, term(1));
  table.prolong(2, 50, 100);
  table.prolong(3, 70, 100);
  table.propose(batch(4, 120), N1, term(1));
  const expiredAt = (nowMs: number): number[] => table.takeExpired(nowMs).map(({ id }) => id);
  t.strictSame([100, 120, 149, 150, 169, 170].map(expiredAt), [[1], [4], [], [2], [], [3]]);
  table.propose(batch(5, 200), N1, term(1));
  table.prolong(5, 190, 100);
  t.hasStrict(table.takeProposed(5), { proposedMs: 190, deadlineMs: 290 });
});

/** The accesses to batches per request, while `backlog` others wait. The entries of other replicas come in between. */
function stepsPerRequest(backlog: number): number {
  const table = new ProposalTable();
  let steps = 0;
  const payloadOf = (id: number): Uint8Array => Uint8Array.of(0x0a, 0, 0x30, id & 0xff, id >> 8);
  const entryOf = (id: number) =>
    ({ kind: 'commands', index: logIndex(id), term: term(1), payload: payloadOf(id) }) as const;
  const propose = (id: number): void => {
    const counted = new Proxy(
      { ...batch(id), isTagged: true, payload: payloadOf(id) },
      { get: (...access) => (steps++, Reflect.get(...access) as unknown) },
    );
    table.propose(counted, N1, term(1));
  };
  for (let id = 1; id <= backlog; id++) propose(id);
  for (let id = 1; id <= 101; id++) {
    if (id === 2) steps = 0; // The first entry builds the index.
    table.prolong(id, id, 1000);
    assert.equal(table.takeTagged(entryOf(60_000 + id)), undefined);
    assert.equal(table.takeTagged(entryOf(id))?.id, id);
    assert.equal(table.hasRequests || table.hasLater(backlog + id), false);
    propose(backlog + id);
  }
  return steps / 100;
}

t.test('a request costs the same under ten times the backlog', async (t) => {
  t.equal(stepsPerRequest(1000), stepsPerRequest(100));
});
