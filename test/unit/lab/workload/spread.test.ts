import t from 'tap';
import { agree, percentOf, spreadOf } from '../../../../src/lab/workload/spread.js';

const of = (...values: number[]) => spreadOf(values)!;

t.test('a spread is the median and the range of the finite values', async (t) => {
  t.strictSame(of(100, 9, 20), { median: 20, low: 9, high: 100, samples: 3 });
  t.equal(of(1, 2, 4, 8).median, 3);
  t.strictSame(spreadOf([null, Number.NaN, Infinity, 5]), { median: 5, low: 5, high: 5, samples: 1 });
  t.equal(spreadOf([null]), null);
});

t.test('from ten samples on, a tenth at each end is left out', async (t) => {
  const middle = Array.from({ length: 7 }, () => 100);
  t.matchStrict(of(1, ...middle, 900), { low: 1, high: 900 });
  t.matchStrict(of(1, ...middle, 110, 900), { low: 100, high: 110 });
});

t.test('the percentage is half of the range, rounded up, and one sample has none', async (t) => {
  t.equal(percentOf(of(90, 100, 110)), 10);
  t.equal(percentOf(of(100, 100, 101)), 1);
  t.equal(percentOf(of(100)), null);
  t.equal(percentOf(of(0, 0, 3)), null);
});

t.test('figures agree if their stated intervals overlap', async (t) => {
  const hundred = of(90, 100, 110);
  t.ok(agree(hundred, of(108, 120, 132)));
  t.notOk(agree(hundred, of(118, 120, 122)));
  t.notOk(agree(of(118, 120, 122), hundred));
  t.ok(agree(hundred, of(110)));
  t.notOk(agree(hundred, of(111)));
});
