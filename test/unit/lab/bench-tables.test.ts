import t from 'tap';
import { agreementOf } from '../../../bench/macro/agreement.js';
import { headlineOf } from '../../../bench/macro/headline.js';
import { chosenLoads } from '../../../bench/macro/peers/loads.js';
import { marksCell, RATE, rateCell, ratioCell, type Series } from '../../../bench/macro/series.js';
import { spreadOf } from '../../../src/lab/workload/spread.js';

function series(rates: readonly number[], disturbed = 0): Series {
  const samples = rates.map((operationsPerSecond, round) => {
    const disturbance = { others: 0, steal: 0, isDisturbed: round < disturbed };
    return { operations: 1, operationsPerSecond, cost: { serverUs: 1, generatorUs: 1, disturbance } };
  });
  return { name: 'kvorum', samples, isCold: false };
}

t.test('a ratio is formed within each round, and a rate has its spread', async (t) => {
  t.equal(ratioCell(series([20, 400, 90]), series([10, 200, 30]), RATE), '2.00 (2.00 to 3.00)');
  t.equal(rateCell(series([9000, 10_000, 11_000])), '10,000 ± 10 %');
  t.equal(marksCell(series([1, 1])), '');
  t.equal(marksCell({ ...series([1, 1], 1), isCold: true }, series([1])), 'cold, disturbed 1/3');
});

t.test('a workload of several programs agrees only if every pair does', async (t) => {
  const around = (rate: number) => spreadOf([0.9 * rate, rate, 1.1 * rate]);
  const { differing, rows } = agreementOf([
    { program: 'a', rates: { write: around(1000), read: around(1000), script: around(50) } },
    { program: 'b', rates: { write: around(850), read: around(1100) } },
    { program: 'c', rates: { write: around(1150), read: null } },
  ]);
  t.same(differing, ['write']);
  t.has(rows, [
    { workload: 'write', agree: '**no**' },
    { workload: 'read', a: '1,000 ± 10 %', c: '', agree: 'yes' },
  ]);
  t.equal(rows.length, 2);
});

t.test("the README's table quotes rows that the page measures, with their marks", async (t) => {
  const rows = chosenLoads('page,jobs')
    .filter(({ phase }) => phase === undefined)
    .map(({ id, shape, work }) => {
      return {
        work: work.name,
        shape,
        system: 'kvorum',
        'per second': id,
        p50: id,
        marks: id === 'script' ? 'disturbed 1/5' : '',
      };
    });
  t.same(
    headlineOf(rows).map((row) => Object.values(row).slice(1).join()),
    ['set-800', 'set-expiry', 'set-50', 'set-1', 'get-800', 'script (disturbed)', 'jobs-100'],
  );
  t.throws(() => chosenLoads('core,hste'), /hste is none of/);
});
