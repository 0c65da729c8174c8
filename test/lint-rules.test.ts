import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { projectRoot } from './fixtures/project-root.js';
import { testDirectory } from './fixtures/test-directory.js';

type Case = readonly [directory: string, code: string];

const REFUSED: readonly Case[] = [
  ['src/base', "import { a } from '../commands/index.js';"],
  ['src/host', "import { a } from '../cli/main.js';"],
  ['src/host', "import '../lab/live/documents.js';"],
  ['src/lua', "import type { A } from '../kv/types.js';"],
  ['src/access', "export { a } from '../replica/router.js';"],
  ['src/engines/raft', "export * from '../../state-machine/index.js';"],
  ['src/client', "await import('../api/databases.js');"],
  ['src/observe', "export type A = import('../api/databases.js').A;"],
  ['src/config', "require('../backup/items.js');"],
  ['src/replica/disks', "import '../../host/cluster.js';"],
  ['src/replica', "import './groups/any-member.js';"],
  ['src/replica/loop', "import '../streams/watch/hub.js';"],
  ['src/replica/streams', "import '../control/founding/cluster-identity.js';"],
  ['src/lab/check', "import '../../kv/types.js';"],
  ['src/lab/sim', "import '../../host/cluster.js';"],
  ['native-like/bytes', "import '../../src/base/assert.js';"],
  ['src/kv', "import 'node:fs';"],
  ['src/commands', "import 'fs';"],
  ['src/base', "import '../index.js';"],
  ['src/base', "import 'kvorum/client';"],
  ['src/base', 'await import(name);'],
  ['src/cli', "import '../../test/fixtures/ci.js';"],
  ['src/unlisted', 'export const a = 1;'],
  ['src/replica/unlisted', 'export const a = 1;'],
];

const ALLOWED: readonly Case[] = [
  ['src/cli', "import '../host/cluster.js';"],
  ['src/kv/merged', "import '../types.js';"],
  ['src/base', "import '../../native-like/bytes/index.js';"],
  ['src/storage', "import 'node:fs';"],
  ['src/lab/sim', "import '../../host/node-router.js';"],
];

/** Asserts that a rule of scripts/lint-rules.mjs reports exactly the `refused` cases. */
function checkRule(t: Test, rule: string, refused: readonly Case[], allowed: readonly Case[]): void {
  const [root, copy] = [projectRoot(), testDirectory(t)];
  cpSync(join(root, 'scripts'), join(copy, 'scripts'), { recursive: true });
  const config = JSON.parse(readFileSync(join(root, '.oxlintrc.json'), 'utf8')) as object;
  writeFileSync(join(copy, '.oxlintrc.json'), JSON.stringify({ ...config, options: { typeAware: false } }));
  const cases = [...refused, ...allowed].map(([directory, code], at) => ({ path: `${directory}/case-${at}.ts`, code }));
  for (const { code, path } of cases) {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    writeFileSync(join(copy, path), code);
  }
  const args = ['--format', 'json', '--config', '.oxlintrc.json', ...cases.map(({ path }) => path)];
  const { stdout } = spawnSync(join(root, 'node_modules/.bin/oxlint'), args, { cwd: copy, encoding: 'utf8' });
  const { diagnostics } = JSON.parse(stdout) as { diagnostics: { code: string; filename: string; severity: string }[] };
  const errors = diagnostics.filter(({ code, severity }) => code === `kvorum(${rule})` && severity === 'error');
  for (const [at, { code, path }] of cases.entries())
    t.equal(
      errors.some(({ filename }) => filename === path),
      at < refused.length,
      `${path}: ${code}`,
    );
}

t.test("the project's lint refuses every form of an upward import", async (t) => {
  checkRule(t, 'layers', REFUSED, ALLOWED);
});

t.test('it keeps the globals of a test runner from code that can be embedded', async (t) => {
  const refused = [
    'setTimeout(a, 1);',
    'const b = { clearInterval };',
    'globalThis.setImmediate(a);',
    'performance.now();',
    'Date.now();',
    'new Date();',
    'process.nextTick(a);',
    "import { setTimeout as sleep } from 'node:timers/promises';",
    'a instanceof Error;',
    'a instanceof RangeError;',
  ];
  const allowed = [
    "import { setTimeout } from '../base/timers.js'; setTimeout(a, 1);",
    'a.setTimeout(1);',
    'new Date(a);',
  ];
  const inClient = (code: string): Case => ['src/client', code];
  checkRule(t, 'embeddable', refused.map(inClient), [...allowed.map(inClient), ['src/cli', 'setTimeout(a, 1);']]);
});

t.test('it refuses loose assertions, and a pass in place of a skip', async (t) => {
  const inTest = (code: string): Case => ['test', `export function f(t, a) { ${code} }`];
  const refused = [
    't.same(a, 1);',
    't.has(a, { b: 1 });',
    't.match(a, /b/);',
    "if (a) return t.pass('skipped');",
    "if (a) { t.comment('skipped'); return; }",
    "if (a) t.pass('skipped'); else t.equal(a, 1);",
  ];
  const allowed = ['t.strictSame(a, 1);', "if (a) return t.plan(0, 'skipped');", "a(); t.pass('it has not thrown');"];
  checkRule(t, 'no-loose-assertion', refused.map(inTest), allowed.map(inTest));
});
