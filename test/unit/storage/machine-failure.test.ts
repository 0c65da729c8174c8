import t from 'tap';
import { logIndex, term } from '../../../src/base/brand.js';
import { KvorumError } from '../../../src/base/errors/error.js';
import { isDiskFull, isMachineCode, withMachineCause } from '../../../src/storage/machine-failure.js';
import { nodeFileSystem } from '../../../src/storage/node-file-system.js';
import { RunHost, RunStore } from '../../../src/storage/runs/index.js';
import { formedBy } from '../../fixtures/membership.js';
import { containing } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

function refused(code: string, syscall = 'open'): Error {
  return Object.assign(new Error(`${code}: refused, ${syscall}`), { code, syscall });
}

t.test('what the machine refuses has a code of its own, and the cure in its text', async (t) => {
  const expected: readonly [errno: string, code: string, cure: RegExp][] = [
    ['ENOSPC', 'disk_full', /make room/],
    ['EDQUOT', 'disk_full', /quota/],
    ['EMFILE', 'too_many_open_files', /ulimit -n/],
    ['ENFILE', 'too_many_open_files', /file-max/],
    ['ENOMEM', 'out_of_memory', /ulimit -v/],
    ['EROFS', 'data_dir_not_writable', /read-only/],
    ['EACCES', 'data_dir_not_writable', /User .* may not write there/],
  ];
  for (const [errno, code, cure] of expected) {
    // As it comes from the log: wrapped twice.
    const inner = new KvorumError('storage_failed', `/data/n1: ${errno}`, { cause: refused(errno) });
    const named = withMachineCause(new KvorumError('storage_failed', inner.message, { cause: inner }));
    t.equal(named.code, code);
    t.ok(isMachineCode(named.code));
    t.matchStrict(named.message, containing('/data/n1'));
    t.matchStrict(named.message, cure);
  }
});

t.test('everything else stays what it is', async (t) => {
  const disk = new KvorumError('storage_failed', 'a bad disk', { cause: refused('EIO') });
  t.equal(withMachineCause(disk), disk);
  t.notOk(isMachineCode(disk.code));
  const damaged = new KvorumError('log_corrupt', 'damaged', { cause: refused('EACCES') });
  t.equal(withMachineCause(damaged), damaged);
  const port = new KvorumError('internal', 'listen EACCES', { cause: refused('EACCES', 'listen') });
  t.equal(withMachineCause(port), port, 'a port below 1024 is no matter of the disk');
});

t.test('a full disk after the rename of a checkpoint has its cure, but is not waited out', async (t) => {
  const fs = Object.create(nodeFileSystem) as typeof nodeFileSystem;
  fs.renameSync = (from, to) => {
    nodeFileSystem.renameSync(from, to);
    fs.syncDir = (_dir, done) => done(refused('ENOSPC', 'fsync'));
  };
  const store = new RunStore(new RunHost({ fs, jobs: 'none' }), testDirectory(t));
  const mark = { index: logIndex(1), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
  const error = (await store.write(mark, []).catch((failure: unknown) => failure)) as KvorumError;
  t.strictSame([isDiskFull(error), withMachineCause(error).code], [false, 'disk_full']);
  await store.close();
});
