import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { reserveLockFile } from '../../../../src/storage/lock/lock-file.js';
import { exactly } from '../../../fixtures/patterns.js';
import { SmallDisk } from '../../../fixtures/small-disk.js';

t.test('a lock file has all of its blocks, or none', { skip: SmallDisk.missing() ?? false }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-'));
  const disk = new SmallDisk(folder, 1);
  t.teardown(() => {
    disk.unmount();
    rmSync(folder, { recursive: true });
  });
  const path = join(folder, 'gen-1.mdb');
  writeFileSync(join(folder, 'room'), Buffer.alloc(8192));
  disk.fill();
  rmSync(join(folder, 'room'));
  t.throws(() => reserveLockFile(path), { code: exactly('ENOSPC') });
  t.equal(statSync(`${path}-lock`).size, 0, 'LMDB would write to a hole in it, and end the process');
  disk.makeRoom();
  reserveLockFile(path);
  t.equal(statSync(`${path}-lock`).size, 16_384);
  writeFileSync(`${path}-lock`, 'in use');
  reserveLockFile(path);
  t.equal(statSync(`${path}-lock`).size, 6, 'what is there is left alone');
});
