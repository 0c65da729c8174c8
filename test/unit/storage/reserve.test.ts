import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { groupId, logIndex, replicaId, term } from '../../../src/base/brand.js';
import { openStorage, type StorageOptions } from '../../../src/storage/index.js';
import { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import { ReserveFile, START_BYTES } from '../../../src/storage/reserve.js';
import type { Storage } from '../../../src/storage/storage.js';
import { formedBy } from '../../fixtures/membership.js';
import { SmallDisk } from '../../fixtures/small-disk.js';

const MIB = 1024 ** 2;
const GROUP = groupId('default', 0);
const DIR = '/data/n1';

function options(dir: string): StorageOptions {
  return { dir, identity: { cluster: 'demo', replica: replicaId('n1') }, segmentBytes: 64 * MIB, fsync: true };
}

function append({ log }: Storage, index: number, bytes: number): Promise<void> {
  const entry = { index: logIndex(index), term: term(1), kind: 'commands', payload: Buffer.alloc(bytes, 1) } as const;
  return new Promise((resolve) => log.append([{ kind: 'entry', group: GROUP, entry }], true, resolve));
}

t.test('the reserve is durable, gives half of what it has, and is made whole again', async (t) => {
  const fs = new SimulatedFileSystem();
  const reserve = new ReserveFile(fs, DIR);
  t.equal(reserve.give(), false, 'directories of older versions have none');
  await reserve.make();
  t.equal(reserve.missingBytes, 0);
  t.equal(new ReserveFile(fs.crash({ survives: () => false }), DIR).missingBytes, 0);
  t.ok(reserve.give(START_BYTES));
  t.equal(reserve.missingBytes, MIB);
  while (reserve.give(START_BYTES));
  t.equal(fs.content(`${DIR}/RESERVE`).length, START_BYTES);
  let starts = 0;
  while (reserve.give()) starts++;
  t.ok(starts > 5, `${starts} more times`);
  fs.capacityBytes = MIB;
  await reserve.make();
  t.equal(reserve.refused, true);
  t.equal(fs.freeBytes, MIB, 'it takes no room that it cannot use');
  fs.capacityBytes = 3 * MIB;
  await reserve.make();
  t.equal(reserve.refused, false);
  t.equal(reserve.missingBytes, 0);
  fs.replace(`${DIR}/RESERVE`, null);
  t.equal(reserve.missingBytes, 2 * MIB, 'an operator has deleted it');
  t.equal(reserve.give(), false);
});

t.test('a start on a full disk takes the room that it needs from the reserve', async (t) => {
  const fs = new SimulatedFileSystem();
  const wanted = { ...options(DIR), fs };
  const first = await openStorage(wanted);
  await first.reserve?.make();
  await append(first, 1, 100);
  // The power goes in the middle of a write: the next start copies what is there of it before it cuts it off.
  void append(first, 2, 100_000);
  const after = fs.crash({ survives: (what) => what === 'write' && ++sectors < 100 });
  after.capacityBytes = 0;
  after.capacityBytes = -after.freeBytes;
  const second = await openStorage({ ...wanted, fs: after });
  t.matchStrict(second.log.report.tornTail, { savedAs: /torn-1/ });
  t.equal(second.log.recovered.get(GROUP)?.entries.length, 1);
  t.equal(second.beginWriting().boot, 1);
  t.ok((second.reserve?.missingBytes ?? 0) > 0);
  await second.close();
});
let sectors = 0;

t.test(
  'a replica starts again and again on a disk that is filled to the last byte',
  { skip: SmallDisk.missing() ?? false },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'kvorum-')); // A killed test leaves no mount in the repository.
    const disk = new SmallDisk(folder, 32);
    t.teardown(() => {
      disk.unmount();
      rmSync(folder, { recursive: true });
    });
    const wanted = options(join(folder, 'n1'));
    const first = await openStorage(wanted);
    await first.reserve?.make();
    await append(first, 1, 100);
    const mark = { index: logIndex(1), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
    await first.checkpoint(GROUP).write(mark, [['key', Buffer.from('value')]]);
    disk.fill();
    await append(first, 2, 500_000);
    void append(first, 3, 4 * MIB).then(() => t.fail('there is no room for it'));
    await first.close();
    for (let start = 2; start < 7; start++) {
      disk.fill();
      const storage = await openStorage(wanted);
      t.equal(Buffer.from(storage.checkpoint(GROUP).get('key') ?? []).toString(), 'value');
      t.equal(storage.log.recovered.get(GROUP)?.entries.length, 2);
      storage.beginWriting();
      await storage.close();
    }
  },
);
