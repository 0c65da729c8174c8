import fs from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

t.test('every directory that gets a new entry is synced: a name is in its parent', async (t) => {
  const root = fs.realpathSync(testDirectory(t));
  const synced: string[] = [];
  const { fsyncSync } = fs;
  t.teardown(() => {
    fs.fsyncSync = fsyncSync;
  });
  fs.fsyncSync = (fd: number): void => {
    synced.push(fs.readlinkSync(`/proc/self/fd/${fd}`));
    fsyncSync(fd);
  };
  nodeFileSystem.makeDirSync(join(root, 'deep', 'a', 'b'));
  t.strictSame(synced, [root, join(root, 'deep'), join(root, 'deep', 'a')], 'parents first');
  t.equal(fs.statSync(join(root, 'deep', 'a')).mode & 0o777, 0o700);
  synced.length = 0;
  nodeFileSystem.makeDirSync(join(root, 'deep', 'a', 'b'));
  t.strictSame(synced, [], 'nothing is new');
});

t.test('what stands in the way is named by its own error', async (t) => {
  const root = testDirectory(t, { file: 'here' });
  t.throws(() => nodeFileSystem.makeDirSync(join(root, 'file')), { code: exactly('EEXIST') });
  t.throws(() => nodeFileSystem.makeDirSync(join(root, 'file', 'below')), { code: exactly('ENOTDIR') });
});

t.test('replicas that start together make their common parent at the same time', async (t) => {
  const root = fs.realpathSync(testDirectory(t));
  const { mkdirSync } = fs;
  t.teardown(() => {
    fs.mkdirSync = mkdirSync;
  });
  const dir = join(root, 'data', 'n1');
  // Another replica makes each directory between our first attempt and the next.
  fs.mkdirSync = ((path: string, mode: { readonly mode: number }) => {
    try {
      return mkdirSync(path, mode);
    } finally {
      if (path === dir) mkdirSync(path, { recursive: true });
    }
  }) as typeof fs.mkdirSync;
  nodeFileSystem.makeDirSync(dir);
  t.ok(fs.statSync(dir).isDirectory());
});

t.test('a file that is freed later loses its name at once, and is closed in the background', async (t) => {
  const path = join(fs.realpathSync(testDirectory(t, { segment: 'bytes' })), 'segment');
  const closed: string[] = [];
  const { close } = fs;
  fs.close = ((fd: number, done: fs.NoParamCallback) => {
    closed.push(fs.readlinkSync(`/proc/self/fd/${fd}`));
    close(fd, done);
  }) as typeof close;
  try {
    nodeFileSystem.unlinkSync(path, true);
  } finally {
    fs.close = close;
  }
  t.strictSame(closed, [`${path} (deleted)`]);
  t.throws(() => nodeFileSystem.unlinkSync(path, true), { code: exactly('ENOENT') });
});
