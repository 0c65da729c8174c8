import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';

/** .ci/run where npm is a script that prints what tests print: the exit code and the last line decide about a change. */
function run(t: Test, npm: string): { readonly status: number | null; readonly last: string | undefined } {
  const script = readFileSync(join(projectRoot(), '.ci/run'), 'utf8');
  const folder = testDirectory(t, {
    '.ci': { run: script },
    bin: {
      npm: `#!/bin/sh\n${npm}\n`,
      helm: '',
      node24: '',
      'redis-server': '',
      'redis-server-7.4': '',
      'redis-server-8': '',
      'apt-get': '#!/bin/sh\n',
    },
  });
  const bin = join(folder, 'bin');
  spawnSync('chmod', [
    '+x',
    join(bin, 'npm'),
    join(bin, 'helm'),
    join(bin, 'node24'),
    join(bin, 'redis-server'),
    join(bin, 'redis-server-7.4'),
    join(bin, 'redis-server-8'),
    join(bin, 'apt-get'),
  ]);
  const env = { PATH: `${bin}:${process.env['PATH']}` };
  const { status, stdout } = spawnSync('bash', [join(folder, '.ci/run')], { encoding: 'utf8', env });
  return { status, last: stdout.trimEnd().split('\n').at(-1) };
}

t.test('continuous integration passes when all tests pass', async (t) => {
  const npm = `case "$*" in test) echo '# { total: 12, pass: 12 }';; 'run test:system') echo '# { total: 3, pass: 3 }';; esac`;
  t.strictSame(run(t, npm), { status: 0, last: '27 passed, 0 failed' });
});

t.test('it fails when a test fails, and runs the others all the same', async (t) => {
  const npm = `case "$*" in test) echo '# { total: 12, pass: 10, fail: 2 }'; exit 1;; 'run test:system') echo '# { total: 3, pass: 3 }';; esac`;
  t.strictSame(run(t, npm), { status: 1, last: '23 passed, 4 failed' });
});

t.test('it fails when nothing can be installed', async (t) => {
  t.strictSame(run(t, 'exit 7'), { status: 7, last: '0 passed, 1 failed' });
});
