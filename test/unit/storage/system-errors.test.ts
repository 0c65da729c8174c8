/** A system error that left the storage unwrapped would stop the replica as an internal fault. */
import t from 'tap';
import { openStorage, setAsideDirectory } from '../../../src/storage/index.js';
import type { SimulatedDiskHooks, SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import { exactly } from '../../fixtures/patterns.js';
import { DIR, filledDisk, GROUP, optionsOn } from './damage-fixture.js';

const FAILED = { code: exactly('storage_failed'), cause: { code: exactly('EIO') } };

function diskWith(fault: SimulatedDiskHooks['fault']): Promise<SimulatedFileSystem> {
  return filledDisk({
    hooks: { fault, later: (complete) => queueMicrotask(() => complete()()), onDurable: () => undefined },
  });
}

function fail(): never {
  throw Object.assign(new Error('i/o error'), { code: 'EIO' });
}

for (const name of ['checkpoint', 'salvaged']) {
  t.test(`a group whose files in ${name}/ cannot be deleted`, async (t) => {
    let isBroken = false;
    const fs = await diskWith((_, path) => (isBroken && path.startsWith(`${DIR}/${name}/`) ? 'EIO' : null));
    const storage = await openStorage(optionsOn(fs));
    storage.salvage?.write(GROUP, [Buffer.from('batch')]);
    isBroken = true;
    await t.rejects(storage.forget(GROUP), FAILED);
    await storage.close();
  });
}

t.test('a directory that cannot be listed', async (t) => {
  const fs = await filledDisk();
  const storage = await openStorage(optionsOn(fs));
  fs.listSync = fs.existsSync = fail;
  t.throws(() => storage.groups(), FAILED);
  t.throws(() => storage.lostWrites.list(GROUP), FAILED);
  await storage.close();
});

t.test('a data directory that cannot be locked to be set aside', async (t) => {
  const fs = await filledDisk();
  fs.lockSync = fail;
  t.throws(() => setAsideDirectory({ dir: DIR, fs, reason: 'damaged' }), FAILED);
});

t.test('a full disk that refuses to shrink the reserve, as a copy-on-write file system may', async (t) => {
  let isFull = false;
  const storage = await openStorage(optionsOn(await diskWith(() => (isFull ? 'ENOSPC' : null))));
  await storage.reserve?.make();
  isFull = true;
  t.throws(() => storage.recordPromise(1), { code: exactly('storage_failed'), cause: { code: exactly('ENOSPC') } });
  isFull = false;
  await storage.close();
});
