/**
 * `npm run bench` runs the micro-benchmarks, and ends with their ratios to .out/bench/baseline.json; `--baseline` stores
 * the results there instead. `--seconds` is the time per case; `--json` also writes .out/bench/<date>-<commit>.json.
 * Ends with 1 when a case fails.
 */
import { argument, checkUsage, hasFlag, numberArgument } from '../arguments.js';
import { ratiosToBaseline, storeBaseline } from './baseline.js';
import { runCase, sink, type BenchResult } from './harness.js';
import { environment, tableOf, writeResults } from './report.js';
import { SUITES } from './suites/index.js';

checkUsage('[--filter <substring>] [--seconds 1] [--json] [--baseline]');

const filter = argument('filter') ?? '';
const seconds = numberArgument('seconds', 1);

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

const where = environment();
print(`node ${where.node}, ${where.cpu} x ${where.cpus}, ${where.platform}, commit ${where.commit}`);
let header = '';
const results: BenchResult[] = [];
// Opening a suite may start workers: a filter that names suites opens only those.
const named = SUITES.filter(({ name }) => name.includes(filter) || filter.startsWith(`${name}/`));
for (const suite of named.length > 0 ? named : SUITES) {
  const table = tableOf(suite);
  const { cases, close } = await suite.create();
  try {
    for (const one of cases) {
      const name = `${suite.name}/${one.name}`;
      if (!name.includes(filter)) continue;
      if (header !== table.header) print(`\n${table.header}`);
      ({ header } = table);
      const result = await runCase({ ...one, name }, seconds);
      results.push(result);
      print(table.row(result));
    }
  } finally {
    await close?.();
  }
}
if (results.length === 0) throw new Error(`no case has '${filter}' in its name`);
if (hasFlag('json')) print(`written to ${writeResults(results, where)}`);
if (hasFlag('baseline')) print(`stored in ${storeBaseline(results, where)}`);
else print(`\n${ratiosToBaseline(results).join('\n')}`);
if (Number.isNaN(sink.value)) throw new Error('a case gave no number');
