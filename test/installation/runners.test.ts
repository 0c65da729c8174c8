/** The project in runners/ embeds a cluster in its tests, under the real Jest and Vitest, which this test installs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { projectRoot } from '../fixtures/project-root.js';
import { testDirectory } from '../fixtures/test-directory.js';

t.setTimeout(900_000);

const root = projectRoot();
const project = testDirectory(t);
const installed = join(project, 'node_modules/kvorum');
const REPORT = join(project, 'report.json');
const RUNNERS = {
  Jest: ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js', '--runInBand', '--json'],
  Vitest: ['node_modules/vitest/vitest.mjs', 'run', 'vitest.spec', '--testTimeout=120000', '--reporter=json'],
};

cpSync(join(root, 'test/installation/runners'), project, { recursive: true });
execFileSync('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'], { cwd: project });
// A copy, since runners treat a linked package as the project's own source.
for (const path of ['package.json', 'dist/src', 'dist/native-like']) {
  cpSync(join(root, path), join(installed, path), { recursive: true });
}
symlinkSync(join(root, 'node_modules'), join(installed, 'node_modules'));

for (const [name, args] of Object.entries(RUNNERS)) {
  for (const [when, FAKED_AT_IMPORT] of [
    ['after', '0'],
    ['before', '1'],
  ]) {
    t.test(`${name}, with timers faked ${when} the package is loaded`, async (t) => {
      const { status, stderr } = spawnSync(process.execPath, [...args, `--outputFile=${REPORT}`], {
        cwd: project,
        env: { ...process.env, FAKED_AT_IMPORT },
        encoding: 'utf8',
        timeout: 200_000,
      });
      t.equal(status, 0, 'the runner ends by itself', { stderr });
      t.hasStrict(JSON.parse(readFileSync(REPORT, 'utf8')), { numPassedTests: 3, numTotalTests: 3 });
    });
  }
}
