import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { assertDefined } from '../../src/base/assert.js';

/** The commits of the releases, oldest first. What they have stored stays readable; only the recorders in pinned/ build them all. */
export const RELEASES = [
  '5daa68d',
  '4495295b',
  '01c1362b',
  'c9509517',
  '8d7ca481',
  'b405a445',
  '088b8f38',
  '777a6918',
  '35f55927',
  '9e2ce8c4d',
] as const;
export type Release = (typeof RELEASES)[number];

/** Its replicas share a cluster with this version, and its topologies and programs go on working. */
export const LAST_RELEASE: Release = assertDefined(RELEASES.at(-1), 'there is a release');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const BUILDS = join(ROOT, '.out');
/** Without the web pages, which no test asks a release for. */
const SOURCES = ['src', ':!src/ui', 'native-like', 'configs', 'scripts/build.mjs', 'package.json', 'tsconfig.json'];

/**
 * Builds a release out of the history of this repository, once. Resolves to its folder; null where the history is not
 * there (a shallow clone, an archive).
 */
export function buildReleased(release: Release): string | null {
  const folder = join(BUILDS, `released-${release}`);
  if (existsSync(folder)) return folder;
  const git = (...args: string[]): Buffer =>
    execFileSync('git', args, { cwd: ROOT, maxBuffer: 1 << 28, stdio: ['ignore', 'pipe', 'ignore'] });
  let archive: Buffer;
  try {
    archive = git('archive', release, ...SOURCES);
  } catch {
    return null;
  }
  const building = `${folder}.${process.pid}`;
  rmSync(building, { recursive: true, force: true });
  mkdirSync(building, { recursive: true });
  execFileSync('tar', ['x', '-C', building], { input: archive });
  symlinkSync(join(ROOT, 'node_modules'), join(building, 'node_modules'));
  // The types of a release have been checked, and checking takes most of the time of a build.
  renameSync(join(building, 'tsconfig.json'), join(building, 'checked.json'));
  const unchecked = {
    extends: './checked.json',
    compilerOptions: { noCheck: true, declaration: false, sourceMap: false },
  };
  writeFileSync(join(building, 'tsconfig.json'), JSON.stringify(unchecked));
  // The build of the first release needs protobufjs-cli, which nothing else uses.
  // Without the hooks that the test runner gives to every process of Node.js: the compiler does not start with them.
  const build = ['-u', 'NODE_OPTIONS', process.execPath, 'scripts/build.mjs'];
  execFileSync('env', build, { cwd: building, stdio: ['ignore', 'ignore', 'inherit'] });
  rmSync(join(building, 'src'), { recursive: true }); // Only what was built is needed.
  try {
    renameSync(building, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
    rmSync(building, { recursive: true }); // Another test file has built it meanwhile.
  }
  return folder;
}

/** As `buildReleased`, for tests that cannot do without the release. */
export function requireReleased(release: Release): string {
  return assertDefined(buildReleased(release), `the history of this repository holds ${release}`);
}

/** `kvorum` of this version. */
export const CURRENT_CLI = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));

export function releasedCli(folder: string): string {
  return join(folder, 'dist/src/cli/kvorum.cjs');
}
