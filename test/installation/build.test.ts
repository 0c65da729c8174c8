import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';

/** scripts/build.mjs in a small tree whose compiler is a script: what matters is what becomes of dist/. */
const TSC = `#!/bin/sh
[ -e broken ] && { echo 'a.ts: wrong'; exit 2; }
[ "$1" = -p ] || { while [ "$1" != --outDir ]; do shift; done; exec mkdir -p "$2"; }
echo built >> compiled
mkdir -p "$4/src/cli" "$4/src/host" && echo "export const prepare = () => {}, precompileValidator = prepare;" > "$4/src/host/prepare.js" && cp src/a.ts "$4/src/a.js" && cp src/a.ts "$4/src/cli/kvorum.cjs"
`;
const ESBUILD = `#!/bin/sh
case "$1" in src/host/replica-thread.js | src/host/bundle.js | src/cli/key-commands.js) ;; *) exit 1;; esac
for option; do case "$option" in --metafile=*) echo '{"inputs":{}}' > "\${option#*=}";; --outfile=*) : > "\${option#*=}";; esac; done
`;
/** As much of protobufjs as describes no message. */
const PROTOBUFJS = `
exports.Root = class { loadSync() { return this; } resolveAll() { return this; } toJSON() { return {}; } };
exports.Type = class {};
`;

interface Outcome {
  readonly status: number | null;
  readonly stderr: string;
}

interface Tree {
  readonly folder: string;
  readonly main: string;
  readonly build: (args?: readonly string[], env?: Readonly<Record<string, string>>) => Outcome;
  readonly has: (path: string) => boolean;
}

function tree(t: Test): Tree {
  const script = readFileSync(join(projectRoot(), 'scripts/build.mjs'), 'utf8');
  const folder = testDirectory(t, {
    scripts: { 'build.mjs': script },
    src: { 'a.ts': 'one', wire: { proto: { 'a.proto': '' } } },
    node_modules: {
      '.bin': { tsc: TSC, esbuild: ESBUILD },
      protobufjs: { 'index.js': PROTOBUFJS },
      'wasmoon-lua5.1': { 'package.json': '{}' },
    },
  });
  for (const bin of ['tsc', 'esbuild']) chmodSync(join(folder, 'node_modules/.bin', bin), 0o755);
  return {
    folder,
    main: join(folder, 'dist/src/cli/kvorum.cjs'),
    has: (path) => existsSync(join(folder, path)),
    build: (args = [], env = {}) => {
      const options = { cwd: folder, encoding: 'utf8', env: { PATH: process.env['PATH'], ...env } } as const;
      return spawnSync(process.execPath, ['scripts/build.mjs', ...args], options);
    },
  };
}

t.test('a build replaces the one before as a whole, and a failed one leaves it', async (t) => {
  const { build, folder, has, main } = tree(t);
  t.matchStrict(build(), { status: 0, stderr: /building dist\/ from the sources/ });
  t.equal(readFileSync(main, 'utf8'), 'one');
  writeFileSync(join(folder, 'dist/src/old.js'), 'of a source that is gone');
  writeFileSync(join(folder, 'src/a.ts'), 'two, longer');
  writeFileSync(join(folder, 'broken'), '');
  t.matchStrict(build(), { status: 1, stderr: /the build failed; dist\/ is as it was before/ });
  t.equal(readFileSync(main, 'utf8'), 'one');
  rmSync(join(folder, 'broken'));
  t.matchStrict(build(), { status: 0 });
  t.equal(readFileSync(main, 'utf8'), 'two, longer');
  t.notOk(has('dist/src/old.js'));
  t.strictSame(
    readdirSync(folder).filter((name) => name.startsWith('.build')),
    [],
    'nothing is left beside it',
  );
});

t.test('nothing is compiled when nothing has changed, and everything when an output is missing', async (t) => {
  const { build, folder } = tree(t);
  const compilations = (): number => readFileSync(join(folder, 'compiled'), 'utf8').split('\n').length - 1;
  build();
  t.matchStrict(build(), { status: 0, stderr: '' });
  t.equal(compilations(), 1);
  rmSync(join(folder, 'dist/src/a.js'));
  t.matchStrict(build(), { status: 0 });
  t.matchStrict(build(['--force']), { status: 0 });
  t.equal(compilations(), 3);
});

t.test('without a compiler what was built stays, or one line says what to do', async (t) => {
  const { build, folder } = tree(t);
  rmSync(join(folder, 'node_modules'), { recursive: true });
  const advice = /^kvorum: the compiler is not installed .*npm ci --include=dev`\n$/;
  t.matchStrict(build(), { status: 1, stderr: advice }, 'npm start');
  t.matchStrict(build(['--prepare'], { npm_command: 'ci' }), { status: 0, stderr: advice }, 'npm ci goes on');
  t.matchStrict(
    build(['--prepare'], { npm_command: 'pack' }),
    { status: 1, stderr: advice },
    'no package without code',
  );
  const built = tree(t);
  built.build();
  rmSync(join(built.folder, 'node_modules'), { recursive: true });
  writeFileSync(join(built.folder, 'src/a.ts'), 'newer');
  t.matchStrict(built.build(), { status: 0, stderr: '' });
  t.equal(readFileSync(built.main, 'utf8'), 'one');
});

t.test('dependencies of an older version do not run an older build silently', async (t) => {
  const { build, folder } = tree(t);
  build();
  rmSync(join(folder, 'node_modules/.bin/esbuild'));
  t.matchStrict(build(), { status: 1, stderr: /^kvorum: esbuild is not installed: .*`npm ci`\n$/ });
});
