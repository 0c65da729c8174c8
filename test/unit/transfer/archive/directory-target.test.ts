import { Buffer } from 'node:buffer';
import { mkdirSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { isArchiveAddress, openTarget } from '../../../../src/transfer/archive/targets/targets.js';
import { containing, exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { listing, opened, testContract } from './contract.js';

t.setTimeout(120_000);
const CONTENT = Buffer.from('x');

t.test('a directory keeps the contract of a target', (t) => testContract(t, testDirectory(t)));

t.test('the first write makes the folders, for the owner alone', async (t) => {
  const folder = testDirectory(t);
  const target = await opened(t, join(folder, 'archives/shop'));
  await Promise.all([listing(target, 'log/'), target.get('log/1'), target.delete(['log/1'])]);
  t.strictSame(readdirSync(folder), []);
  await target.put('log/1', CONTENT);
  const paths = ['archives', 'archives/shop', 'archives/shop/log', 'archives/shop/log/1'];
  t.strictSame(
    paths.map((path) => statSync(join(folder, path)).mode & 0o777),
    [0o700, 0o700, 0o700, 0o600],
  );
});

t.test('a file system without fsync for directories is written, and a failed fsync is an error', async (t) => {
  const folder = testDirectory(t);
  await using handle = await open(folder);
  let code = 'EINVAL';
  t.capture(Object.getPrototypeOf(handle) as FileHandle, 'sync', async function (this: FileHandle) {
    if ((await this.stat()).isDirectory()) throw Object.assign(new Error(code), { code });
  });
  const target = await opened(t, folder);
  await target.put('log/1', CONTENT);
  t.strictSame(readdirSync(join(folder, 'log')), ['1']);
  code = 'EIO';
  await t.rejects(target.put('log/2', CONTENT), { message: /cannot be written/ });
});

t.test('temporary files are not listed, and a writer removes the stale ones', async (t) => {
  const [stale, young, foreign] = ['.kvorum-0000000000000000.part', '.kvorum-1111111111111111.part', '.notes.part'];
  const folder = testDirectory(t, { log: { [stale]: 'torn', [young]: 'half', [foreign]: 'mine' } });
  for (const name of [stale, foreign]) utimesSync(join(folder, 'log', name), 1, 1);
  const target = await opened(t, folder);
  t.strictSame(await listing(target, 'log/'), []);
  t.equal(readdirSync(join(folder, 'log')).length, 3, 'a reader changes nothing');
  await target.put('log/1', CONTENT);
  t.strictSame(readdirSync(join(folder, 'log')).sort(), [young, foreign, '1']);
});

t.test('an error names the file and the cause, and the call may be repeated', async (t) => {
  const folder = testDirectory(t);
  writeFileSync(join(folder, 'file'), '');
  const wrong = await opened(t, join(folder, 'file'));
  const path = join(folder, 'file/log/1');
  const failure = (action: string, call: string): Record<'code' | 'message', RegExp> => ({
    code: exactly('file_unusable'),
    message: exactly(`${path} cannot be ${action}: not a directory (ENOTDIR in ${call})`),
  });
  await t.rejects(wrong.get('log/1'), failure('read', 'stat'));
  await t.rejects(wrong.delete(['log/1']), failure('deleted', 'unlink'));
  await t.rejects(listing(wrong, 'log/'), {
    code: exactly('file_unusable'),
    message: containing('log/ cannot be listed'),
  });
  await t.rejects(wrong.put('log/1', CONTENT), { message: containing(`${path} cannot be written`) });

  const target = await opened(t, join(folder, 'shop'));
  mkdirSync(join(folder, 'shop/log/1'), { recursive: true });
  await t.rejects(target.put('log/1', CONTENT), { code: exactly('file_unusable'), message: /EISDIR in rename/ });
  await target.put('log/2', CONTENT);
  t.strictSame(readdirSync(join(folder, 'shop/log')).sort(), ['1', '2'], 'the failed write has left no file');
});

t.test('a mistyped address does not become a directory', async (t) => {
  t.strictSame(['s3://b/p', 'S3://b', 's3', './s3://b'].map(isArchiveAddress), [true, true, false, false]);
  for (const address of ['', 's3:/bucket/shop', 'gs://bucket', 'https://ann:hunter2@host/bucket']) {
    await t.rejects(openTarget(address), {
      code: exactly('usage'),
      message: /^An archive is a directory(?!.*hunter2)/,
    });
  }
});
