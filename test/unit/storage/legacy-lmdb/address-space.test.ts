import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { logIndex, term } from '../../../../src/base/brand.js';
import { checkAddressSpace } from '../../../../src/storage/legacy-lmdb/address-space.js';
import { Generation } from '../../../../src/storage/legacy-lmdb/generation.js';
import { withMachineCause } from '../../../../src/storage/machine-failure.js';
import type { KvorumError } from '../../../../src/base/errors/error.js';
import type { CheckpointChange, CheckpointMark } from '../../../../src/storage/storage.js';
import { formedBy } from '../../../fixtures/membership.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const MIB = 1024 ** 2;

function markAt(index: number): CheckpointMark {
  return { index: logIndex(index), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
}

function* changes(round: number, count: number): Iterable<CheckpointChange> {
  for (let at = 0; at < count; at++) yield [`key${at}`, Buffer.alloc(1000, round)];
}

t.test('a file outgrows its map many times over, while it is read and streamed', async (t) => {
  const generation = new Generation(join(testDirectory(t), 'gen-1.mdb'), false, MIB);
  await generation.write(markAt(1), changes(1, 10));
  const snapshot = generation.snapshot();
  let reads = 0;
  for (let round = 2; round < 6; round++) {
    const writing = generation.write(markAt(round), changes(round, 10_000 * round));
    const progress = { over: false };
    void writing.then(() => (progress.over = true));
    while (!progress.over) {
      if (generation.get('key7')?.[0] !== round - 1) t.fail('a reader saw a write that had not resolved');
      reads++;
      await new Promise((resolve) => setImmediate(resolve));
    }
    await writing;
    t.equal(generation.get(`key${10_000 * round - 1}`)?.[999], round);
  }
  t.ok(reads > 10);
  t.ok(generation.bytes > 40 * MIB);
  const streamed = [...{ [Symbol.iterator]: () => snapshot.pairs }];
  t.equal(streamed.length, 10, 'the first state, from the first map');
  t.ok(streamed.every(([, value]) => value[0] === 1));
  snapshot.close();
  await generation.close();
});

t.test('too few addresses are refused with the cause', async (t) => {
  checkAddressSpace('gen-1.mdb', 1024 * MIB, 2048 * MIB);
  const refused = new Promise(() => checkAddressSpace('gen-1.mdb', 1024 * MIB, 1100 * MIB));
  const error = await refused.catch((reason: unknown) => reason);
  t.matchStrict(error, { code: exactly('storage_failed'), message: /needs 1024 MiB of address space.*1100 MiB left/ });
  t.matchStrict(withMachineCause(error as KvorumError), { code: exactly('out_of_memory'), message: /ulimit -v/ });
});

const OPEN = `
  const { Generation } = await import(${JSON.stringify(new URL('../../../../src/storage/legacy-lmdb/generation.js', import.meta.url).href)});
  try {
    for (let at = 1; at <= 12; at++) new Generation(process.argv[1] + at + '.mdb', false);
    console.log('12 files');
  } catch (error) {
    console.log(error.code, error.message);
  }
`;

t.test('twelve files open in 2^39 addresses; where there are far fewer, the refusal is in words', async (t) => {
  const within = (kib: number): string => {
    const command = `ulimit -v ${kib}; exec "$0" --input-type=module -e "$1" "$2"`;
    const args = ['-c', command, process.execPath, OPEN, join(testDirectory(t), 'gen-')];
    const { signal, stdout } = spawnSync('bash', args, { encoding: 'utf8' });
    return signal ?? stdout.trim();
  };
  t.equal(within(2 ** 29), '12 files');
  t.matchStrict(within(8 * 2 ** 20), /^storage_failed .*gen-\d+\.mdb needs 1024 MiB of address space/);
});
