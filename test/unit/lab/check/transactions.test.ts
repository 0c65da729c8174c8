import t from 'tap';
import { checkTransactions } from '../../../../src/lab/check/transactions/check.js';
import type { Transaction } from '../../../../src/lab/check/transactions/types.js';

type Lists = Readonly<Record<string, string | number>>;

/** `writes`: keys with a space between them. `end` null: the outcome is unknown. */
function transaction(mark: string, call: number, end: number | null, writes: string, reads: Lists = {}): Transaction {
  const keys = writes.split(' ').filter((key) => key !== '');
  return { client: 'c', mark, call, return: end, writes: keys, reads: new Map(Object.entries(reads)) };
}

function read(call: number, end: number, reads: Lists): Transaction {
  return transaction('', call, end, '', reads);
}

function nothingDone(call: number, end: number, watched: Readonly<Record<string, string>>): Transaction {
  return { ...read(call, end, {}), changed: new Map(Object.entries(watched)) };
}

t.test('transactions that can be put in an order are accepted, however they overlap', async (t) => {
  t.equal(checkTransactions([]), null);
  const both = transaction('a;', 1, 9, 'x y', { x: '', y: 'b;' });
  const one = transaction('b;', 2, 8, 'y', { y: 0 });
  t.equal(checkTransactions([both, one, read(10, 11, { x: 'a;', y: 'b;a;' })]), null);
  t.equal(checkTransactions([both, one, read(3, 4, { x: '', y: 'b;' })]), null, 'a read in between');
});

t.test('half of a transaction is never there', async (t) => {
  const both = transaction('a;', 1, 9, 'x y');
  t.matchStrict(checkTransactions([both, read(2, 3, { x: 'a;', y: '' })]), /have a cycle: .*a;.* before /);
  const unknown = transaction('a;', 1, null, 'x y');
  t.equal(checkTransactions([unknown, read(20, 21, { x: '', y: '' })]), null, 'it did not happen, or has not yet');
  t.equal(checkTransactions([unknown, read(20, 21, { x: 'a;', y: 'a;' })]), null, 'it did');
  t.matchStrict(checkTransactions([unknown, read(20, 21, { x: 'a;', y: '' })]), /have a cycle/);
});

t.test('what was acknowledged is there from then on', async (t) => {
  const written = transaction('a;', 1, 2, 'x');
  t.matchStrict(
    checkTransactions([written, read(3, 4, { x: '' })]),
    /a; \[1, 2\].* returned at 2, but must be serialized after .*\[3, 4\]/,
  );
  t.equal(checkTransactions([{ ...written, return: 4 }, read(3, 5, { x: '' })]), null, 'they overlap');
  const chain = [transaction('a;', 1, 2, 'x y'), read(3, 4, { x: 'a;' }), read(5, 6, { y: '' })];
  t.matchStrict(checkTransactions(chain), /must be serialized after/, 'also by another key');
});

t.test('updates are not lost, done twice, or done although they were refused', async (t) => {
  const a = transaction('a;', 1, 2, 'x', { x: '' });
  t.matchStrict(checkTransactions([a, transaction('b;', 3, 4, 'x', { x: '' })]), /neither is a prefix of the other/);
  t.matchStrict(checkTransactions([a, read(5, 6, { x: 'a;a;' })]), /x holds a; twice/);
  t.matchStrict(
    checkTransactions([a, read(5, 6, { x: 'a;r;' })]),
    /x holds r;, which no possibly committed transaction/,
  );
  t.matchStrict(
    checkTransactions([a, transaction('b;', 3, 4, 'y'), read(5, 6, { x: 'a;b;' })]),
    /x holds b;, which no/,
  );
  t.matchStrict(checkTransactions([a, read(5, 6, { x: 'a;' }), read(7, 8, { x: 1 })]), /was never that long/);
  const skewed = [transaction('a;', 1, 9, 'x', { x: '', y: '' }), transaction('b;', 2, 8, 'y', { x: '', y: '' })];
  t.matchStrict(checkTransactions([...skewed, read(10, 11, { x: 'a;', y: 'b;' })]), /have a cycle/, 'write skew');
});

t.test('a transaction does nothing only if a key that it watched has changed', async (t) => {
  const a = transaction('a;', 1, 4, 'x');
  const last = read(20, 21, { x: 'a;', y: '' });
  t.equal(checkTransactions([a, nothingDone(5, 6, { x: '', y: '' }), last]), null);
  t.equal(checkTransactions([a, nothingDone(2, 3, { x: '' }), last]), null, 'it can have changed by then');
  t.matchStrict(checkTransactions([a, nothingDone(5, 6, { x: 'a;', y: '' }), last]), /no watched key had changed/);
  t.matchStrict(
    checkTransactions([{ ...a, call: 7, return: 8 }, nothingDone(5, 6, { x: '' }), last]),
    /had changed/,
    'later',
  );
  const unknown = transaction('a;', 1, null, 'x');
  t.equal(checkTransactions([unknown, nothingDone(5, 6, { x: '' })]), null, 'no transaction has read x since');
  t.matchStrict(checkTransactions([unknown, nothingDone(5, 6, { x: '' }), read(20, 21, { x: '' })]), /had changed/);
});
