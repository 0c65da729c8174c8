import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import t from 'tap';
import { withFiles } from '../../../../src/transfer/shared/files/input-file.js';
import { OutputFile } from '../../../../src/transfer/shared/files/output-file.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

/** More than a pipe holds. */
const CONTENT = Buffer.alloc(300_000, 'backup');

async function write(path: string): Promise<void> {
  const file = await OutputFile.open(path);
  await file.write(CONTENT);
  await file.finish();
}

function read(path: string): Promise<Buffer> {
  return withFiles([path], ([file = '']) => readFile(file));
}

t.test('a symbolic link stays, and its target gets the backup', async (t) => {
  const folder = testDirectory(t);
  mkdirSync(join(folder, 'share'));
  writeFileSync(join(folder, 'share/old'), 'old');
  for (const name of ['old', 'new']) {
    symlinkSync(`share/${name}`, join(folder, name));
    await write(join(folder, name));
    t.ok(lstatSync(join(folder, name)).isSymbolicLink());
    t.ok((await read(join(folder, name))).equals(CONTENT));
    t.equal(statSync(join(folder, 'share', name)).mode & 0o777, 0o600);
  }
  const failed = await OutputFile.open(join(folder, 'old'));
  await failed.write(Buffer.from('half'));
  failed.discard();
  t.strictSame(readdirSync(join(folder, 'share')), ['new', 'old']);
  t.ok(readFileSync(join(folder, 'old')).equals(CONTENT));
});

t.test('named pipes are written and read', async (t) => {
  const pipe = join(testDirectory(t), 'pipe.gz');
  execFileSync('mkfifo', [pipe]);
  const [written] = await Promise.all([readFile(pipe), write(pipe)]);
  t.ok(gunzipSync(written).equals(CONTENT));
  t.ok(statSync(pipe).isFIFO());
  for (const bytes of [CONTENT, gzipSync(CONTENT)]) {
    t.ok((await Promise.all([read(pipe), writeFile(pipe, bytes)]))[0].equals(CONTENT));
  }
});

t.test('what cannot be written or read is named', async (t) => {
  const folder = testDirectory(t);
  symlinkSync('loop', join(folder, 'loop'));
  const attempts: readonly ((path: string) => Promise<unknown>)[] = [write, read];
  for (const attempt of attempts) {
    await t.rejects(attempt(folder), { code: exactly('file_unusable'), message: /is a directory/ });
    for (const name of ['loop', 'missing/file'])
      await t.rejects(attempt(join(folder, name)), { code: exactly('file_unusable') }, name);
  }
  await t.rejects(write('/dev/full'), {
    code: exactly('system_failed'),
    message: /^\/dev\/full cannot be written: ENOSPC/,
  });
  writeFileSync(join(folder, 'cut'), gzipSync(CONTENT).subarray(0, 100));
  await t.rejects(read(join(folder, 'cut')), { code: exactly('backup_damaged') });
});

t.test('only copies need the temporary directory, and they are removed', async (t) => {
  const folder = testDirectory(t);
  const [plain, packed, temporary] = [join(folder, 'plain'), join(folder, 'packed.gz'), join(folder, 'tmp')];
  for (const path of [plain, packed]) await write(path);
  const before = process.env['TMPDIR'];
  t.teardown(() => void (before === undefined ? delete process.env['TMPDIR'] : (process.env['TMPDIR'] = before)));
  process.env['TMPDIR'] = temporary;
  t.ok((await read(plain)).equals(CONTENT));
  await t.rejects(read(packed), { code: exactly('file_unusable'), message: /TMPDIR/ });
  mkdirSync(temporary);
  t.ok((await read(packed)).equals(CONTENT));
  t.strictSame(readdirSync(temporary), []);
});
