/** The runner as a program, on a small project of its own. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { CONTENT } from './files.js';

const PASS = "console.log('# { total: 1, pass: 1 }');";
const MODULES = CONTENT.withImports(['main', 'traced', 'together'].map((name) => `dist/test/runner/${name}.js`));

function project(t: Test, files: Readonly<Record<string, string>>) {
  const root = testDirectory(t, { 'package.json': '{ "type": "module" }' });
  for (const path of MODULES) if (CONTENT.text(path) !== '') cpSync(join(projectRoot(), path), join(root, path));
  const write = (): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
  };
  write();
  const options = { cwd: root, encoding: 'utf8', env: { PATH: process.env['PATH'] } } as const;
  // RUNNER is the runner's process id, so that a test can interrupt it.
  const command = ['-c', 'export RUNNER=$$; exec "$@"', 'sh', process.execPath, 'dist/test/runner/main.js'];
  const run = (...args: readonly string[]) => spawnSync('sh', [...command, ...args], options);
  return { root, run, write };
}

t.test('--resume runs exactly the tests whose imports, files or programs have changed', async (t) => {
  const { root, run, write } = project(t, {
    'dist/test/contract/imports.test.js': `import '../../src/a.js'; ${PASS}`,
    'dist/test/contract/reads.test.js': `import { readFileSync } from 'fs'; readFileSync('docs/queues.md'); ${PASS}`,
    'dist/test/contract/spawns.test.js': `import { execFile } from 'child_process'; execFile('true'); ${PASS}`,
    'dist/src/a.js': "import './b.js';",
    'dist/src/b.js': '',
    'docs/queues.md': '',
  });
  const ranAfter = (changed: string): string[] => {
    appendFileSync(join(root, changed), '\n');
    const { status, stdout } = run('quick', '--resume');
    t.equal(status, 0);
    return [...stdout.matchAll(/^\[\d\/3, \d+ s\] ok contract\/(\w+).* passed$/gm)].map(([, name = '']) => name).sort();
  };
  t.strictSame(ranAfter('docs/locks.md'), ['imports', 'reads', 'spawns']);
  write();
  t.strictSame(ranAfter('docs/locks.md'), [], 'neither another page nor a modification time voids a pass');
  t.strictSame(ranAfter('docs/queues.md'), ['reads']);
  t.strictSame(ranAfter('dist/src/bundle.cjs'), ['spawns']);
  t.strictSame(ranAfter('dist/src/b.js'), ['imports', 'spawns']);
});

t.test('the time of a file in a shared process includes all of its tests', async (t) => {
  const spin = 'const from = process.cpuUsage(); while (process.cpuUsage(from).user < 3e5) Array(1e4).fill(0);';
  const test = (body: string): string =>
    `t.test('x', async (t) => { await new Promise(setImmediate); ${body} t.pass(); });`;
  const { root, run } = project(t, {
    'dist/test/unit/d/a.test.js': `import t from 'tap'; ${test('')} ${test('')} ${test(spin)}`,
    'dist/test/unit/d/b.test.js': `import t from 'tap'; ${test('')}`,
  });
  t.matchStrict(run('quick').stdout, /total: 4, pass: 4 \}/);
  const [, seconds] =
    /([\d.]+) s CPU +unit\/d\/a/.exec(readFileSync(join(root, '.out/tests/quick-times.txt'), 'utf8')) ?? [];
  t.ok(Number(seconds) >= 0.3, `${seconds} s`);
});

t.test('--record moves a slow file out of the quick tier, and forgets a deleted one', async (t) => {
  const spin = 'while (process.cpuUsage().user < 1e6) Array(1e4).fill(0);';
  const { root, run } = project(t, {
    'dist/test/contract/slow.test.js': `${spin} ${PASS}`,
    'dist/test/contract/other.test.js': PASS,
    'test/runner/times.txt': '  0.1   0.1 contract/deleted\n  0.2   0.1 contract/other\n',
  });
  t.matchStrict(run('quick', '--record', 'contract/slow').stdout, /ok contract\/slow/);
  const recorded = readFileSync(join(root, 'test/runner/times.txt'), 'utf8');
  t.matchStrict(recorded, /^ {2}0\.2 {3}0\.1 contract\/other\n +[\d.]+ +[\d.]+ contract\/slow\n$/);
  t.matchStrict(run('quick').stdout, /quick: 1 files[^]*ok contract\/other/);
  t.matchStrict(run('system', 'contract').stdout, /system: 1 files[^]*ok contract\/slow/);
});

t.test("a file's teardown runs before the next file of its process, and does not end the run", async (t) => {
  const test = "t.test('x', async (t) => t.equal(globalThis.isOpen, import.meta.url.endsWith('a.test.js')));";
  const { run } = project(t, {
    'dist/test/unit/d/a.test.js': `import t from 'tap'; globalThis.isOpen = true; t.teardown(() => (globalThis.isOpen = false)); ${test}`,
    'dist/test/unit/d/b.test.js': `import t from 'tap'; ${test}`,
  });
  t.matchStrict(run('quick').stdout, /total: 2, pass: 2 \}/);
});

t.test('a search that is ended records a failed assertion, but no unfinished pass', async (t) => {
  const endless = "import { FIRST_SEED } from './seed.js'; setInterval(() => FIRST_SEED, 1000);";
  const { run } = project(t, {
    'dist/test/seed.js': 'export const FIRST_SEED = 1;',
    'dist/test/slow.test.js': endless,
    'dist/test/wrong.test.js': `${endless} console.log('not ok 1 - lost'); process.kill(Number(process.env.RUNNER));`,
  });
  t.matchStrict(run('search', '--minutes', '0.002', 'slow'), {
    status: 0,
    stdout: /not passed: slow.*\n.*NOT complete/,
  });
  t.equal(run('search', '--report', 'slow').status, 1);
  t.matchStrict(run('search', 'wrong'), { status: 1, stdout: /not ok 1 - lost[^]*OPEN FAILURE wrong\.test\.js/ });
});
