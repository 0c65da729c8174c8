import { readdirSync } from 'node:fs';
import t from 'tap';
import { containing } from '../fixtures/patterns.js';
import { lackOfBreadth, seedsComment, seedsIn, sumSeeds } from './breadth.js';
import { processesOf, TESTS, tierOf, type Tier } from './files.js';
import { LONG_FILES, RANDOM_FILES } from './long-files.js';
import { resultOf, timesOf } from './result.js';

t.test('each test file runs once in CI, or in the gate or the search', async (t) => {
  const all = readdirSync(TESTS, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.test.js'));
  const filesOf = (tier: Tier): string[] => processesOf(tier).flatMap(({ files }) => files);
  const run = [...filesOf('quick'), ...filesOf('system')];
  t.equal(new Set(run).size, run.length);
  const [long, search] = [filesOf('long'), filesOf('search')];
  t.strictSame([...new Set([...run, ...long, ...search])].sort(), all.sort());
  const tiersOf = (name: string): boolean[] => [run, long, search].map((files) => files.includes(`${name}.test.js`));
  t.strictSame(tiersOf('sim/raft'), [true, true, true], 'a sweep');
  t.strictSame(tiersOf('unit/wire/codec'), [true, false, true], 'a property test of one size');
  t.strictSame(tiersOf('mutants/search'), [false, false, true]);
  t.strictSame(tiersOf('cluster/smoke'), [true, false, false]);
  for (const name of RANDOM_FILES) t.strictSame(tiersOf(name), [true, false, true], name);
  t.strictSame(
    LONG_FILES.filter((name) => !all.includes(`${name}.test.js`)),
    [],
    'every listed file exists',
  );
});

t.test('the quick tier has the whole systems, and no file that is slow or needs another program', async (t) => {
  const names = ['sim/smoke', 'cluster/smoke', 'lint', 'compat/pinned/replay', 'unit/transfer/import/redis-usage'];
  t.strictSame(
    names.map((name) => tierOf(`${name}.test.js`)),
    ['quick', 'quick', 'system', 'system', 'system'],
  );
});

t.test('a new file runs in CI, even if its name extends that of a long one', async (t) => {
  const names = ['unit/new', 'new/new', 'cluster/faults/new', 'cluster/backup-new', 'cluster/backup'];
  t.strictSame(
    names.map((name) => tierOf(`${name}.test.js`)),
    ['quick', 'system', 'system', 'system', 'long'],
  );
});

t.test('assertions are counted, and those that failed are shown with their details', async (t) => {
  t.hasStrict(resultOf('ok 1 - a\n1..1\n# { total: 3, pass: 3 }\n# time=5ms\n', null), {
    pass: 3,
    fail: 0,
    failures: '',
  });
  const failed = '    not ok 2 - b\n      ---\n      diff: x\n      ...\n';
  const output = `    ok 1 - a\n${failed}    not ok 3 - c # todo later\n    1..3\n# { total: 3, pass: 2, fail: 1 }\n`;
  t.hasStrict(resultOf(output, 'exit code 1'), { pass: 2, fail: 1, failures: `${failed}exit code 1` });
});

t.test('a process that ends without a result, or otherwise than with 0, has failed', async (t) => {
  t.hasStrict(resultOf('Error: no such module\n', 'exit code 1'), {
    pass: 0,
    fail: 1,
    failures: 'Error: no such module\nexit code 1',
  });
  t.matchStrict(resultOf('ok 1 - a\n', null), { fail: 1, failures: containing('it printed no result') });
  t.matchStrict(resultOf('# { total: 1, pass: 1 }\n', 'SIGSEGV'), {
    pass: 1,
    fail: 1,
    failures: containing('SIGSEGV'),
  });
});

t.test('a skipped test is listed, and fails in CI', async (t) => {
  for (const line of ['ok 1 - a # SKIP needs root', '1..0 # there is no redis-server']) {
    const output = `    ${line}\nok 2 - skip list\n# { total: 2, pass: 1, skip: 1 }\n`;
    t.strictSame(resultOf(output, null), { pass: 1, fail: 0, failures: '', skipped: [line] });
    t.hasStrict(resultOf(output, null, true), { fail: 1, failures: `No test may be skipped in CI:\n${line}` });
  }
});

t.test('each file has its time, also where files share a process', async (t) => {
  const shell = '0m0.000000s 0m0.000000s\n1m2.500000s 0m1.000000s\n';
  t.strictSame(timesOf(`ok 1 - a\n${shell}`, 'a.test.js', 70), [{ file: 'a.test.js', seconds: 70, cpuSeconds: 63.5 }]);
  t.strictSame(
    timesOf(`# file d/a.js took 2.0 s, 1.5 s of CPU\n# file d/b.js took 3.0 s, 0.5 s of CPU\n${shell}`, 'd', 70),
    [
      { file: 'd/a.js', seconds: 2, cpuSeconds: 1.5 },
      { file: 'd/b.js', seconds: 3, cpuSeconds: 0.5 },
      { file: 'd (start and child processes)', seconds: 65, cpuSeconds: 61.5 },
    ],
  );
});

t.test('a tier fails with too few seeds, or too many undecided ones', async (t) => {
  const line = `    # ${seedsComment({ fixed: 50, drawn: 650, undecided: 6 })}; 9 events\n`;
  const seeds = sumSeeds(seedsIn(`${line}ok 1 - a\n${line}`));
  t.strictSame(seeds, { fixed: 100, drawn: 1300, undecided: 12 });
  t.equal(lackOfBreadth('search', seeds), null);
  t.matchStrict(lackOfBreadth('search', { ...seeds, drawn: 1299 }), /1300 new seeds/);
  t.matchStrict(lackOfBreadth('search', { ...seeds, undecided: 14 }), /undecided/);
  t.matchStrict(lackOfBreadth('system', { fixed: 99, drawn: 0, undecided: 0 }), /100 fixed/);
});
