import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { connect } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const PRELUDE =
  "import { connect, isKvorumError } from 'kvorum';\nconst kv = connect({ nodes: ['http://127.0.0.1:8101'] });\n";

interface Example {
  readonly code: string;
  /** The expected output, taken from the comments after the lines that print. */
  readonly prints: readonly string[];
}

function examples(): Example[] {
  const page = ['docs/client.md', 'docs/watching.md', 'docs/locks.md', 'docs/discovery.md', 'docs/regions.md']
    .map((path) => readFileSync(join(ROOT, path), 'utf8'))
    .join('');
  return [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => ({
    code: code.includes('import ') ? code : PRELUDE + code,
    prints: [...code.matchAll(/console\.log\(.*; *\/\/ (.*)$|console\.log\(.*\)\); \/\/ (.*)$/gm)].flatMap(
      ([, one, other]) => (one ?? other ?? '').split(' | '),
    ),
  }));
}

t.test('the examples of the client compile, run, and print what their comments promise', async (t) => {
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  const keyspaces = { default: { engine: 'raft' }, likes: { engine: 'lww', conflicts: 'merge' } };
  const text = JSON.stringify({ cluster: 'docs', memory: true, replicas, keyspaces, timing: CALM });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await untilReady(cluster.nodes);
  using kv = connect(`http://${replicas[0]?.http}`);
  await kv.put('greeting', 'hello');

  const folder = testDirectory(t);
  const all = examples();
  t.ok(all.length > 8);
  const files = all.map(({ code }, at) => {
    const file = join(folder, `example${at}.ts`);
    writeFileSync(
      file,
      code.replaceAll(/127\.0\.0\.1:810(\d)/g, (_, digit: string) => replicas[Number(digit) - 1]?.http ?? ''),
    );
    return file;
  });
  const options =
    '--strict --module nodenext --target es2022 --lib es2023,esnext.disposable --types node --skipLibCheck false';
  // The package finds itself by its name, as an installed one is found.
  const tsc = [join(ROOT, 'node_modules/.bin/tsc'), ...options.split(' '), '--ignoreConfig', ...files];
  // With the options that the test runner gives to every process, tsc does not load.
  execFileSync('env', ['-u', 'NODE_OPTIONS', ...tsc], { cwd: ROOT, stdio: ['ignore', 'inherit', 'inherit'] });
  for (const [at, { code, prints }] of all.entries()) {
    const printed: string[] = [];
    const log = t.capture(console, 'log', (...words: unknown[]) => void printed.push(words.map(String).join(' ')));
    await import(join(folder, `example${at}.js`));
    log.restore();
    t.strictSame(printed, prints, code);
  }
});
