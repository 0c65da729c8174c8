// tap loads this module before a test file (.taprc). It builds, and runs the compiled test in place of that file.
import { spawnSync } from 'node:child_process';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const [file, ...args] = process.argv.slice(1);
const compiled = join(
  root,
  'dist',
  relative(root, file)
    .replace(/^dist\//, '')
    .replace(/\.ts$/, '.js'),
);

/** tap adds its loaders to the NODE_OPTIONS of every child. They would double the time in which a replica starts. */
function runWithoutLoaders(...words) {
  const { status } = spawnSync('env', ['-u', 'NODE_OPTIONS', process.execPath, ...words], { stdio: 'inherit' });
  return status ?? 1;
}

process.exit(
  runWithoutLoaders(join(root, 'scripts/build.mjs')) || runWithoutLoaders('--enable-source-maps', compiled, ...args),
);
