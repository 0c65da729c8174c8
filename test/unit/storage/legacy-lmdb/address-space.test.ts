import { spawnSync } from 'node:child_process';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import type { KvorumError } from '../../../../src/base/errors/error.js';
import { checkAddressSpace } from '../../../../src/storage/legacy-lmdb/address-space.js';
import { withMachineCause } from '../../../../src/storage/machine-failure.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { writeLmdb } from '../../../fixtures/lmdb-file.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const MIB = 1024 * 1024;

t.test('too few addresses are refused with the cause', async (t) => {
  checkAddressSpace('gen-1.mdb', 1024 * MIB, 2048 * MIB);
  const refused = new Promise(() => checkAddressSpace('gen-1.mdb', 1024 * MIB, 1100 * MIB));
  const error = await refused.catch((reason: unknown) => reason);
  t.matchStrict(error, { code: exactly('storage_failed'), message: /needs 1024 MiB of address space.*1100 MiB left/ });
  t.matchStrict(withMachineCause(error as KvorumError), { code: exactly('out_of_memory'), message: /ulimit -v/ });
});

const OPEN = `
  const { readLmdb } = await import(${JSON.stringify(new URL('../../../../src/storage/legacy-lmdb/lmdb-reader.js', import.meta.url).href)});
  console.log(await readLmdb(process.argv[1], ({ mark }) => 'mark ' + mark.index).catch((error) => error.code + ' ' + error.message));
`;

t.test('a file that exceeds the address space is refused in words, not with a signal', async (t) => {
  const path = join(testDirectory(t), 'gen-1.mdb');
  await writeLmdb(path, markAt(1), []);
  truncateSync(path, 16 * 1024 * MIB);
  const within = (kib: number): string => {
    const command = `ulimit -v ${kib}; exec "$0" --input-type=module -e "$1" "$2"`;
    const { signal, stdout } = spawnSync('bash', ['-c', command, process.execPath, OPEN, path], { encoding: 'utf8' });
    return signal ?? stdout.trim();
  };
  t.equal(within(2 ** 29), 'mark 1');
  t.matchStrict(within(8 * 2 ** 20), /^storage_failed .*gen-1\.mdb needs 16384 MiB of address space/);
});
