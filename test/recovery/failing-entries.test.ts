// failing-entries.json.gz holds two data directories (path → base64) of release 4495295b, whose last entry ended it at every start:
//   scripts     MULTI with sha1hex(false), cjson.encode of 600 MiB, a script that returns without memory, GET of a 5000-byte key, and SET
//   comparison  POST /txn with a condition on a value of 9 MiB
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { run, Server } from '../cli/program.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';

type Pair = Readonly<Record<'key' | 'value', string>>;

const RECORDED = JSON.parse(
  gunzipSync(readFileSync(join(projectRoot(), 'test/recovery/failing-entries.json.gz'))).toString(),
) as Readonly<Record<string, Readonly<Record<string, string>>>>;

for (const [name, expected] of [
  ['scripts', ['after=1', 'before=1', 'hash=da39a3ee5e6b4b0d3255bfef95601890afd80709']],
  ['comparison', ['before=1', 'else=1']],
] as const) {
  t.test(`a data directory whose log ended an earlier release is exported and starts: ${name}`, async (t) => {
    const folder = testDirectory(t);
    const dir = join(folder, 'n1');
    for (const [path, content] of Object.entries(RECORDED[name] ?? {})) {
      mkdirSync(dirname(join(dir, path)), { recursive: true });
      writeFileSync(join(dir, path), content, 'base64');
    }
    const shown = (pairs: readonly Pair[]): string[] => pairs.map(({ key, value }) => `${key}=${value}`);

    const { exit, stderr, stdout } = await run(['export', dir]);
    t.equal(exit, 0, stderr);
    t.strictSame(
      shown(
        stdout
          .trimEnd()
          .split('\n')
          .map((line) => JSON.parse(line) as Pair),
      ),
      expected,
    );

    const [peer, http] = (await portsBelowEphemeral(2)).map((port) => `127.0.0.1:${port}`);
    const file = join(folder, 'topology.yaml');
    writeFileSync(file, JSON.stringify({ cluster: 'test', dataDir: folder, replicas: [{ id: 'n1', peer, http }] }));
    const server = new Server([file], { NODE_OPTIONS: '--max-old-space-size=128' });
    t.teardown(() => server.kill());
    await server.ready();
    const listed = await run(['scan', '--node', `http://${http}`, '-o', 'json']);
    t.strictSame(shown((JSON.parse(listed.stdout) as { items: Pair[] }).items), expected);
  });
}
