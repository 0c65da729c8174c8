import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const sourceOf = (name: string): string => readFileSync(join(ROOT, 'bench', `${name}.ts`), 'utf8');

/** The programs are the modules that export nothing. */
const PROGRAMS = readdirSync(join(ROOT, 'bench'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => file.slice(0, -'.ts'.length))
  .filter((name) => !/^export /m.test(sourceOf(name)));

function run(program: string, ...args: string[]): { status: number | null; stdout: string; stderr: string } {
  const options = { cwd: ROOT, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stderr, stdout } = spawnSync(process.execPath, [`dist/bench/${program}.js`, ...args], options);
  return { status, stdout, stderr };
}

const optionsIn = (text: string): string[] => text.match(/--[a-z-]+/g) ?? [];

t.test('each program prints a usage with the options that it reads and that its figures use', async (t) => {
  t.ok(PROGRAMS.includes('macro/peers/main') && PROGRAMS.includes('micro/main'));
  const pages = ['bench/README.md', 'bench/TOOLS.md'].map((page) => readFileSync(join(ROOT, page), 'utf8')).join('\n');
  const blocks = [...pages.matchAll(/node dist\/bench\/macro\/(\S+)\.js([^`#\n]*)/g)];
  for (const program of PROGRAMS) {
    const { stdout, ...rest } = run(program, '--help');
    t.strictSame(rest, { status: 0, stderr: '' }, program);
    t.matchStrict(stdout, new RegExp(`^usage: node dist/bench/${program}\\.js.*\\n$`));
    const read = [...sourceOf(program).matchAll(/(?:rgument|hasFlag)\('([a-z-]+)'/g)].map(([, name]) => `--${name}`);
    const used = blocks.flatMap(([, name, args = '']) => (`macro/${name}` === program ? optionsIn(args) : []));
    const undeclared = [...read, ...used].filter((option) => !optionsIn(stdout).includes(option));
    t.strictSame(undeclared, [], program);
  }
});

t.test('a program refuses a command line that its usage does not describe', async (t) => {
  for (const [reason, program, ...args] of [
    ['unknown option --row', 'macro/peers/main', '--row', 'get-1'],
    ['unknown option --rounds', 'macro/placement', '--rounds', '1'],
    ['unknown option --keys=1', 'macro/convergence', '--keys=1'],
    ['--rows needs a value', 'macro/peers/main', '--rows', '--rounds', '1'],
    ['--keys needs a value', 'macro/idle', '--keys'],
    ['--keys is given twice', 'macro/idle', '--keys', '1', '--keys', '2'],
    ['--rounds takes a positive number', 'macro/engines', '--rounds', 'few'],
    ['unexpected argument 2', 'macro/failover', '1', '2'],
    ['unexpected argument kv', 'micro/main', '--json', 'kv'],
    ['<directory of the other build> is missing', 'macro/pairs', '--driver', 'http'],
  ] as const) {
    const { status, stderr, stdout } = run(program, ...args);
    t.strictSame([status, stdout, stderr.split('\n')[0]], [2, '', reason]);
  }
});

t.test('a replication benchmark says what a batch is, and prints the units of the README', async (t) => {
  const { stdout } = run(
    'micro/main',
    '--filter',
    'replication/frames/JSON, encode and decode 16',
    '--seconds',
    '0.01',
  );
  t.matchStrict(stdout, /^A batch is encoded .*\ncase +entries per second +± +µs per batch\n/m);
  const [, rate = '', micros] = /256 B +([\d,]+) +[\d.]+ % +([\d.]+)$/m.exec(stdout) ?? [];
  const entriesPerBatch = (Number(rate.replaceAll(',', '')) * Number(micros)) / 1e6;
  t.equal(Math.round(entriesPerBatch), 16);
});

t.test('a program runs with the options of its usage', async (t) => {
  const { status, stdout } = run('micro/main', '--filter', 'key-hash', '--seconds', '0.01');
  t.equal(status, 0);
  t.matchStrict(stdout, /key-hash\//);
});
