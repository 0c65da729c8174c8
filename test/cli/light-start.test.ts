/** How a command on keys finds its cluster, and what it loads on the way. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { KEY_COMMANDS } from '../../src/cli/key-commands.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, writeTopology } from './program.js';

/** Writes the modules of Node.js and the CommonJS files that a process has loaded. */
const RECORDER = `process.on('exit', () => require('node:fs').writeFileSync(__dirname + '/loaded.json',
  JSON.stringify([...process.moduleLoadList, ...Object.keys(require.cache)])));`;
/** Each costs at least a tenth of the start of Node.js. The job of an ES module stands for the unbundled program. */
const HEAVY = /^NativeModule (?:crypto|tls|https|child_process|worker_threads)$|undici|esm\/module_job|node_modules\//;

t.setTimeout(120_000);

const withFile = testDirectory(t, { 'record.cjs': RECORDER, empty: {} });
const withoutFile = join(withFile, 'empty');
const { file, http } = await writeTopology(withFile, 'kvorum.yaml');
const server = new Server([file]);
t.teardown(() => server.kill());
await server.ready();

/** The heavy modules that a command loads. */
async function heavyOf(args: readonly string[], cwd: string): Promise<{ exit: number | null; heavy: string[] }> {
  const { exit } = await run(args, { cwd, env: { NODE_OPTIONS: `--require "${join(withFile, 'record.cjs')}"` } });
  const loaded = JSON.parse(readFileSync(join(withFile, 'loaded.json'), 'utf8')) as string[];
  return { exit, heavy: loaded.filter((name) => HEAVY.test(name)) };
}

t.test('commands go to the cluster of a kvorum.yaml without TLS', async (t) => {
  t.hasStrict(await run(['put', 'x', '1'], { cwd: withFile }), { exit: 0 });
  t.hasStrict(await run(['get', 'x', '--node', String(http[1])], { cwd: withoutFile }), { exit: 0, stdout: '1\n' });
  t.matchStrict(await run(['member', 'list'], { cwd: withFile }), { exit: 0, stdout: /^n3 /m });
});

t.test('a local replica that listens on all interfaces is reached on loopback, and first', async (t) => {
  const cwd = testDirectory(t);
  const replicas = [1, 2].map(
    (n) => `  - { id: n${n}, peer: '127.0.0.1:710${n}', http: { listen: '0.0.0.0:810${n}', advertise: 'db${n}:80' } }`,
  );
  writeFileSync(
    join(cwd, 'kvorum.yaml'),
    ['cluster: a', 'insecureAllowRemote: true', 'local: [n2]', 'replicas:', ...replicas].join('\n'),
  );
  t.matchStrict((await run(['get', '--help'], { cwd })).stdout, /"http:\/\/127\.0\.0\.1:8102,http:\/\/db1:80"/);
});

t.test('get loads no heavy module, with or without a kvorum.yaml', async (t) => {
  t.strictSame(await heavyOf(['get', 'x'], withFile), { exit: 0, heavy: [] });
  t.strictSame(await heavyOf(['--node', String(http[0]), 'get', 'x'], withoutFile), { exit: 0, heavy: [] });
  t.ok((await heavyOf(['status'], withFile)).heavy.length > 3, 'the recorder sees the modules of another command');
});

t.test('all commands on keys run from their bundle', async (t) => {
  for (const name of Object.keys(KEY_COMMANDS)) {
    t.strictSame(await heavyOf([name, '--help'], withoutFile), { exit: 0, heavy: [] }, name);
  }
});

t.test('the bundle reports an invalid file, and checks an option of the environment', async (t) => {
  const cwd = testDirectory(t, { 'kvorum.yaml': `${readFileSync(file, 'utf8')}tsl: {}\n` });
  t.matchStrict(await run(['get', 'x'], { cwd }), { exit: 3, stderr: /tsl/ });
  const withHeartbeat = (value: string): ReturnType<typeof run> =>
    run(['get', 'x'], { cwd: withFile, env: { KVORUM_TIMING_HEARTBEAT_MS: value } });
  t.hasStrict(await withHeartbeat('100'), { exit: 0, stdout: '1\n' });
  t.matchStrict(await withHeartbeat('often'), { exit: 3, stderr: /KVORUM_TIMING_HEARTBEAT_MS/ });
});
