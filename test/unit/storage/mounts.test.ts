import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { checkMounts } from '../../../src/storage/mounts.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const MODULE = new URL('../../../src/storage/mounts.js', import.meta.url).href;
const CHECK = `import('${MODULE}').then((it) => it.checkMounts(process.argv[1])).then(() => 'ok', (error) => error.code).then(console.log)`;
const canMount = spawnSync('unshare', ['-rm', 'mount', '--bind', '.', '.']).status === 0;

t.test('a missing, a plain and a linked directory on one mount are accepted', async (t) => {
  const dir = testDirectory(t);
  t.doesNotThrow(() => checkMounts(join(dir, 'missing')));
  mkdirSync(join(dir, 'checkpoint', 'group'), { recursive: true });
  symlinkSync(join(dir, 'checkpoint'), join(dir, 'log'));
  t.doesNotThrow(() => checkMounts(dir));
});

for (const [part, outcome] of [
  ['log', 'data_dir_split'],
  ['checkpoint', 'data_dir_split'],
  ['checkpoint/group', 'data_dir_split'],
  ['set-aside', 'data_dir_split'],
  ['.', 'ok'],
] as const) {
  t.test(`a bind mount at ${part} gives ${outcome}`, async (t) => {
    if (!canMount) return t.plan(0, 'needs a mount namespace');
    const [data, disk] = [join(testDirectory(t), 'data'), testDirectory(t)];
    mkdirSync(join(data, part), { recursive: true });
    const script = 'mount --bind "$1" "$2" && exec "$3" -e "$4" "$5"';
    const words = ['-rm', 'sh', '-c', script, 'sh', disk, join(data, part), process.execPath, CHECK, data];
    t.equal(spawnSync('unshare', words, { encoding: 'utf8' }).stdout.trim(), outcome);
  });
}
