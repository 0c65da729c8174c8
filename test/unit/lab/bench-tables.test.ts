import { readFileSync } from 'node:fs';
import t from 'tap';
import { agreementOf } from '../../../bench/macro/agreement.js';
import {
  commandsOf,
  figuresOf,
  fillBlocks,
  isHeadline,
  MICRO_SUMMARY,
  otherCommandsOf,
  refusalOf,
  type Figures,
} from '../../../bench/macro/blocks.js';
import { doubtsOf, headlineOf } from '../../../bench/macro/headline.js';
import { formatRows, type Row } from '../../../bench/macro/output.js';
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
  t.strictSame(differing, ['write']);
  t.hasStrict(rows, [
    { workload: 'write', agree: '**no**' },
    { workload: 'read', a: '1,000 ± 10 %', c: '', agree: 'yes' },
  ]);
  t.equal(rows.length, 2);
});

t.test("the README's table quotes rows that the page measures, with their marks", async (t) => {
  const rows = chosenLoads('headline').map(({ id, shape, work }) => {
    return {
      work: work.name,
      shape,
      system: 'kvorum',
      'per second': id,
      marks: id === 'script' ? 'disturbed 1/5' : '',
    };
  });
  t.strictSame(
    headlineOf(rows).map((row) => Object.values(row).slice(1).join()),
    ['set-1', 'get-1', 'set-800', 'set-million', 'get-800', 'script (disturbed)', 'jobs-100'],
  );
  t.throws(() => chosenLoads('core,hste'), /hste is none of/);
});

t.test('a figure is unfit to publish with a mark, or from a spread of 15 %', async (t) => {
  const doubts = (rate: string, marks = ''): string[] =>
    doubtsOf([{ work: 'read', shape: 'serial', system: 'kvorum', 'per second': rate, marks }]);
  t.strictSame(doubts('900 ± 14 %', 'generator busy'), []);
  t.strictSame(doubts('900 ± 15 %'), ['reads per second, one client; Kvorum: 900 ± 15 %']);
  for (const marks of ['cold', 'disturbed 1/3', '2 errors']) t.equal(doubts('900 ± 1 %', marks).length, 1, marks);
});

t.test('figures are published only from Node 24 on', async (t) => {
  t.matchStrict(refusalOf('23.11.0'), /^Published figures need Node 24 or newer, and this is Node 23\.11\.0\./);
  t.strictSame(['24.0.0', '100.1.0'].map(refusalOf), [null, null]);
});

const pageOf = (name: string): string => readFileSync(new URL(`../../../../${name}`, import.meta.url), 'utf8');

/** The figures of a run in which each command prints a few fixed rows. */
function figuresAt(commit: string, commands: readonly string[]): Figures {
  const light = { work: 'write', shape: '200 per second, 50 jobs' };
  const rowsOf = (command: string): Row[] => {
    if (command === MICRO_SUMMARY)
      return [
        { microbenchmark: 'raft', 'entries per second': '800 ± 2 %', 'µs per batch': '2.5', marks: 'disturbed 1/3' },
      ];
    if (!command.startsWith('peers/light-load')) {
      return [
        {
          work: 'script',
          shape: '800 in flight',
          system: 'kvorum',
          'per second': isHeadline(command) ? '41,300 ± 5 %' : '1',
        },
      ];
    }
    return [
      { ...light, system: 'kvorum', 'RSS, leader': '333 MiB', cores: '0.90', marks: '' },
      { ...light, system: 'kvorum', 'RSS, leader': '217 MiB', cores: '0.61', marks: '' },
      { ...light, system: 'valkey', 'RSS, leader': '13 MiB', cores: '0.20', marks: 'disturbed 1/1' },
    ];
  };
  const results = commands.map((command) => {
    const rows = rowsOf(command);
    return [command, { stdout: `${formatRows(rows)}\n${JSON.stringify({ rows })}\n`, disturbance: null }] as const;
  });
  return figuresOf({ commit, date: '2026-01-02', machine: 'a machine', results: new Map(results) });
}

t.test('the pages have the figures of one commit, and other benchmarks go only into the report', async (t) => {
  const pages = pageOf('bench/README.md') + pageOf('README.md');
  const commitsOf = (text: string): string[] => [...new Set(text.match(/(?<=commit `)\w+/g))];
  t.equal(commitsOf(pages).length, 1);
  const { contents, report } = figuresAt('aaaaaaaa', [...commandsOf(pages), ...otherCommandsOf(pages)]);
  t.strictSame(commitsOf(fillBlocks(pages, contents)), ['aaaaaaaa']);
  t.equal(fillBlocks(pages, contents), fillBlocks(pages, figuresAt('aaaaaaaa', commandsOf(pages)).contents));
  t.matchStrict(report, /failover\.js 20` at commit `aaaaaaaa`\.\n\n\| work/);
});

t.test(
  "the README's table and picture quote the headline's blocks, and the last interval of the light load",
  async (t) => {
    const { contents, doubts, picture } = figuresAt('aaaaaaaa', [
      ...commandsOf(pageOf('bench/README.md')),
      MICRO_SUMMARY,
    ]);
    const readme = fillBlocks(pageOf('README.md'), contents);
    t.matchStrict(readme, /^\| rate-limiter .* \| 41,300 ± 5 % \| {2}\|$/m);
    t.matchStrict(readme, /^\| a small application: the leader's memory \| 217 MiB \| 13 MiB \|$/m);
    t.matchStrict(readme, /^\| a small application: cores .* \| 0\.61 \| 0\.20 \(disturbed\) \|$/m);
    t.matchStrict(
      readme,
      /^\| raft \| 800 ± 2 % \(disturbed\) \| 2\.5 \|\n\nMeasured at commit `aaaaaaaa` on 2026-01-02/m,
    );
    t.strictSame(doubts, [
      'peers/light-load: a small application: cores of all replicas; Valkey: 0.20 (disturbed)',
      'micro/summary: raft; entries per second: 800 ± 2 % (disturbed)',
    ]);
    const labels = new Set(picture.match(/(?<=>)[^<]+/g));
    t.strictSame(
      ['Commit aaaaaaaa; a machine', '41,300', 'Scripts, 800 in flight', '217'].filter((label) => !labels.has(label)),
      [],
    );
  },
);
