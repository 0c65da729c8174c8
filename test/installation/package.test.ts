import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import t from 'tap';
import { effort } from '../fixtures/effort.js';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';

const root = projectRoot();

function node(args: readonly string[]): string {
  return execFileSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
}

const EMBEDDED = `
  const cluster = await createCluster({ replicas: 1 });
  const client = cluster.client(await cluster.leader());
  await client.put('x', '1');
  console.log((await client.get('x')).value);
  await cluster.close();`;
/** Of fastify's: later versions need Node 22. A dependency of ours, as npm ignores the `overrides` of a package that is installed. */
const CAPPED = 'light-my-request';
const HERE = new URL('.', import.meta.url).href;

t.test('an embedded cluster runs under Vite and Vitest, where this package is linked', async (t) => {
  const index = new URL('../../src/index.js', import.meta.url).href;
  const program = `import { createCluster } from '${index}'; ${EMBEDDED}`;
  t.equal(node(['--import', `${HERE}vite-imports.js`, '--input-type=module', '-e', program]), '1\n');
});

t.test('an embedded cluster runs under the fake timers of node:test, also if they precede its import', async (t) => {
  const cwd = testDirectory(t);
  for (const name of ['node.spec.mjs', 'scenario.mjs'])
    cpSync(join(root, 'test/installation/runners', name), join(cwd, name));
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(root, join(cwd, 'node_modules/kvorum'));
  for (const [FAKED_AT_IMPORT, name] of [
    ['0', 'after the start'],
    ['1', 'in memory'],
  ].slice(effort(1, 0))) {
    const options = { cwd, env: { ...process.env, FAKED_AT_IMPORT }, encoding: 'utf8', timeout: 120_000 } as const;
    const ended = spawnSync(
      process.execPath,
      ['--test-reporter=tap', `--test-name-pattern=${name}`, 'node.spec.mjs'],
      options,
    );
    t.matchStrict(ended, { status: 0, stdout: /^# pass 1$/m });
  }
});

t.test('an embedded cluster opens its data directory where the errors of Node.js are of another realm', async (t) => {
  const program = `globalThis.Error = (await import('node:vm')).runInNewContext('Error');
    const { createCluster } = await import('kvorum');
    ${EMBEDDED.replace('replicas: 1', `replicas: 1, dataDir: ${JSON.stringify(testDirectory(t))}`)}`;
  t.equal(node(['--input-type=module', '-e', program]), '1\n');
});

t.test('in a bundle, an embedded cluster says what to mark as external', async (t) => {
  const folder = testDirectory(t);
  const banner = { js: "import { createRequire as of } from 'node:module'; const require = of(import.meta.url);" };
  const contents = `import { createCluster } from 'kvorum'; (async () => {${EMBEDDED}})();`;
  for (const [name, options] of (
    [
      ['a.cjs', { format: 'cjs' }],
      ['b.mjs', { format: 'esm' }],
      ['c.mjs', { format: 'esm', banner }],
    ] as const
  ).slice(0, effort(1, 3))) {
    const outfile = join(folder, name);
    await build({
      stdin: { contents, resolveDir: root },
      bundle: true,
      platform: 'node',
      logLevel: 'silent',
      outfile,
      ...options,
    });
    const ended = spawnSync(process.execPath, [outfile], { encoding: 'utf8' });
    t.matchStrict(ended, { status: 1, stderr: /^\w*Error: An embedded cluster .* mark 'kvorum' as external/m }, name);
  }
});

t.test('the README shows a program and a topology that work as they stand', async (t) => {
  const readme = readFileSync(join(root, 'README.md'), 'utf8');
  const block = (language: string): string => readme.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
  t.equal(node(['--input-type=module', '-e', block('js')]), '1\n');
  const file = join(testDirectory(t, { 'kvorum.yaml': block('yaml') }), 'kvorum.yaml');
  t.matchStrict(node(['dist/src/cli/kvorum.cjs', 'config', 'check', file]), /ok · cluster shop · 3 replicas/);
});

t.test('the package can be required by CommonJS programs', async (t) => {
  const program = `const { createCluster } = require('kvorum'); (async () => {${EMBEDDED}})();`;
  t.equal(node(['--disable-warning=ExperimentalWarning', '-e', program]), '1\n');
});

t.test('the client can be required where ES modules cannot', async (t) => {
  const program = `const { connect, isKvorumError } = require('kvorum/client');
    connect('http://127.0.0.1:1').get('').catch((error) => console.log(isKvorumError(error), error.code));`;
  const hasSwitch = process.allowedNodeEnvironmentFlags.has('--no-experimental-require-module');
  t.equal(node([...(hasSwitch ? ['--no-experimental-require-module'] : []), '-e', program]), 'true empty_key\n');
});

t.test('importing the client loads no native addon', async (t) => {
  for (const name of ['kvorum', 'kvorum/client']) {
    const program = `const { connect } = await import('${name}');
      console.log(typeof connect, process.report.getReport().sharedObjects.filter((path) => path.endsWith('.node')));`;
    t.equal(node(['--input-type=module', '-e', program]), 'function []\n', name);
  }
});

t.test('the package holds what a server needs, and nothing else', async (t) => {
  const listed = execFileSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], {
    cwd: root,
    encoding: 'utf8',
  });
  const parsed = JSON.parse(listed) as unknown;
  const [manifest] = Object.values(parsed as Record<string, { files: { path: string }[] }>);
  const paths = (manifest?.files ?? []).map(({ path }) => path);
  const forbidden = /\.map$|^configs\/broken|^dist\/(test|bench)|\.tsx?$(?<!\.d\.ts)|\.tsbuildinfo$|^\.|\/\.sources$/;
  t.strictSame(
    paths.filter((path) => forbidden.test(path)),
    [],
  );
  const needed = ['dist/src/index.js', 'dist/src/index.d.ts', 'dist/src/cli/kvorum.cjs', 'dist/src/host/worker.js'];
  needed.push('dist/src/host/replica-thread.cjs', 'dist/src/host/replica-thread.cjs.compiled');
  needed.push('dist/src/host/bundle.cjs', 'dist/src/cli/key-commands.cjs', 'dist/src/cli/key-commands.cjs.compiled');
  needed.push(
    ...['index.html', 'main.js', 'main.css', 'main.js.licenses.txt'].map((name) => `dist/src/ui/static/${name}`),
  );
  for (const path of [
    ...needed,
    'configs/local.yaml',
    'configs/hosts/n1.yaml',
    'configs/chart/files/alerts.yaml',
    'README.md',
  ]) {
    t.ok(paths.includes(path), path);
  }
  for (const page of paths.filter((path) => /^(docs\/.*|README)\.md$/.test(path))) {
    const links = readFileSync(join(root, page), 'utf8').match(/(?<=\]\()(?!https?:)[\w./-]+(?=[#)])/g) ?? [];
    const omitted = links.filter(
      (link) => !paths.some((path) => `${path}/`.startsWith(join(dirname(page), link, '/'))),
    );
    t.strictSame(omitted, [], `the package has the files that ${page} links to`);
  }
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { dependencies: object };
  const code = paths.filter((path) => path.endsWith('js')).map((path) => readFileSync(join(root, path), 'utf8'));
  for (const name of Object.keys(dependencies).filter((name) => name !== CAPPED)) {
    t.ok(
      code.some((text) => text.includes(`'${name}`)),
      `${name} is used`,
    );
  }
});

t.test('every package that a server needs runs on Node 20', async (t) => {
  const manifest = readFileSync(join(root, 'package.json'), 'utf8');
  const { devDependencies, overrides } = JSON.parse(manifest) as Record<'devDependencies' | 'overrides', object>;
  for (const name of Object.keys(overrides)) {
    t.ok(name in devDependencies, `projects that install Kvorum do not get the override of ${name}`);
  }
  const lock = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { dev?: boolean; engines?: { node?: string } }>;
  };
  const installed = Object.entries(lock.packages).filter(([, { dev }]) => dev !== true);
  for (const [path, { engines }] of installed) {
    const oldest = Math.min(...(engines?.node ?? '0').split('||').map((range) => Number(/\d+/.exec(range)?.[0])));
    t.ok(oldest <= 20, `${path} needs Node ${oldest}`);
  }
  // The S3 client names its parts by ranges, whose later versions need Node 22. npm would then omit the whole client on Node 20.
  const { optionalDependencies } = JSON.parse(manifest) as { optionalDependencies: object };
  const parts = installed.flatMap(([path]) => /@(?:aws|aws-sdk|smithy)\/[^/]+$/.exec(path)?.[0] ?? []);
  t.strictSame(
    parts.filter((name) => !(name in optionalDependencies)),
    [],
    'every part of the S3 client is pinned',
  );
});
