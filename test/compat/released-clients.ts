/** Runs the client's tests of a release, as they stand in its commit, against this build's client, server and fixtures. */
import { execFile, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { transformSync } from 'esbuild';
import type { Test } from 'tap';
import { testDirectory } from '../fixtures/test-directory.js';
import type { Release } from './build.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** The tests, and the manual, whose examples one of them runs. */
const PATHS = ['test/unit/client', 'test/cluster/client', 'docs'];
const FILE_MS = 300_000;
export const RELEASE_MS = 4 * FILE_MS;

/** What is left out, and why: a whole file, or the tests in it that have these names. */
export interface Exception {
  readonly file: string;
  readonly tests?: readonly string[];
  readonly reason: string;
}

function git(...args: string[]): string {
  return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}

/** Links every entry of a directory of this build that `folder` lacks, and descends into those that it has. */
function linkMissing(folder: string, path: string): void {
  for (const entry of readdirSync(join(ROOT, path), { withFileTypes: true })) {
    const own = join(path, entry.name);
    if (!existsSync(join(folder, own))) symlinkSync(join(ROOT, own), join(folder, own));
    else if (entry.isDirectory() && entry.name !== 'client') linkMissing(folder, own);
  }
}

/** Lays out a checkout in `folder`, and returns its test files without their extension. */
function checkOut(release: Release, folder: string, paths: readonly string[]): string[] {
  for (const path of paths.filter((each) => /\.(?:ts|md)$/.test(each))) {
    const source = git('show', `${release}:${path}`);
    const isCode = path.endsWith('.ts');
    const file = join(folder, isCode ? join('dist', path.replace(/ts$/, 'js')) : path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, isCode ? transformSync(source, { loader: 'ts', target: 'es2022' }).code : source);
  }
  linkMissing(folder, 'dist');
  for (const name of ['node_modules', 'package.json']) symlinkSync(join(ROOT, name), join(folder, name));
  return paths.flatMap((path) => /^test\/(.*)\.test\.ts$/.exec(path)?.[1] ?? []);
}

/** Resolves to the exit code and the output of a test file. */
function run(file: string, skipped: readonly string[]): Promise<{ code: unknown; output: string }> {
  const pattern = `/^(?:${skipped.map((name) => name.replaceAll(/[^\w ]/g, '\\$&')).join('|')})$/`;
  // Tap takes one pattern for each depth. The variables of the runner would make the file report to it.
  const filter = skipped.length > 0 && { TAP_GREP: `${pattern}\n${pattern}`, TAP_INVERT: '1' };
  const inherited = Object.entries(process.env).filter(([name]) => !/^_?TAP|^NODE_OPTIONS$/.test(name));
  const env = { ...Object.fromEntries(inherited), ...filter, TAP_TIMEOUT: String(FILE_MS / 1000) };
  return new Promise((resolve) => {
    execFile(process.execPath, [file], { env, timeout: FILE_MS, maxBuffer: 1 << 26 }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : (error.code ?? error.signal), output: stdout + stderr }),
    );
  });
}

export async function testReleasedClient(t: Test, release: Release, exceptions: readonly Exception[]): Promise<void> {
  let paths: string[];
  try {
    paths = git('ls-tree', '-r', '--name-only', release, ...PATHS).split('\n');
  } catch {
    return t.plan(0, `the history of this repository lacks ${release}`);
  }
  const folder = testDirectory(t);
  const files = checkOut(release, folder, paths);
  t.strictSame(
    exceptions.filter(({ file }) => !files.includes(file)),
    [],
    'every exception names a file',
  );
  for (const file of files) {
    const own = exceptions.filter((exception) => exception.file === file);
    if (own.some(({ tests }) => tests === undefined)) continue;
    const skipped = own.flatMap(({ tests = [] }) => tests);
    const { code, output } = await run(join(folder, 'dist/test', `${file}.test.js`), skipped);
    const filtered = [...output.matchAll(/^ *ok \d+ - (.*?) # SKIP filter/gm)].map(([, name]) => name);
    const passes = Number(/^# \{ total: \d+, pass: (\d+)/m.exec(output)?.[1]);
    t.strictSame({ code, filtered, hasRun: passes > 0 }, { code: 0, filtered: skipped, hasRun: true }, file, {
      output,
    });
  }
}
