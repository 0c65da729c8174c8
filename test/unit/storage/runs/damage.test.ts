import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import t from 'tap';
import { isKvorumError } from '../../../../src/base/errors/error.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { createRunsSource } from '../../../../src/storage/checkpoint/snapshot-chunks.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { TINY_TUNING } from '../../../../src/storage/runs/index.js';
import { decodeManifest, encodeManifest } from '../../../../src/storage/runs/manifest.js';
import { mapTables, tablesOf } from '../../../../src/storage/runs/run.js';
import type { CheckpointChange } from '../../../../src/storage/storage.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { exactly } from '../../../fixtures/patterns.js';
import { chunksOf, contentOf, DIR, keyAt, listed, openStore, text } from './fixture.js';

const MANIFEST = `${DIR}/MANIFEST`;
const KEYS = Array.from({ length: 40 }, (_, at) => keyAt(at));

/** A store of several runs with compressed values, point and range tombstones, and an embedded table. */
async function createDisk(): Promise<SimulatedFileSystem> {
  const fs = new SimulatedFileSystem();
  const { store } = openStore(fs, { jobs: 'none', compresses: true });
  const puts = (step: number): CheckpointChange[] => {
    return KEYS.filter((_, at) => at % step === 0).map((key, at) => [
      key,
      Buffer.alloc(at === 3 ? 1024 : 12, `${step}${at}`),
    ]);
  };
  await store.write(markAt(1), puts(1));
  await store.write(
    markAt(2),
    [...puts(4), [keyAt(1), null]],
    [
      [keyAt(10), keyAt(15)],
      [keyAt(30), keyAt(33)],
    ],
  );
  await store.write(markAt(3), [[keyAt(2), null], ...puts(30)]);
  await store.close();
  return fs;
}

const disk = await createDisk();
const paths = disk.listSync(DIR).map((name) => `${DIR}/${name}`);
const tablePaths = paths.filter((path) => path !== MANIFEST);

/** Reads a store in every way. Each result is its text, or the error. */
function readAll(fs: SimulatedFileSystem): unknown[] {
  const attempt = (read: () => unknown): unknown => {
    try {
      return read();
    } catch (error) {
      return error;
    }
  };
  const opened = attempt(() => openStore(fs, { jobs: 'none' }).store) as Error | ReturnType<typeof openStore>['store'];
  if (opened instanceof Error) return [opened];
  return [
    () => contentOf(opened),
    () => listed(opened.range('', null, true)).join(),
    () => chunksOf(opened.openSnapshot('runs')).length,
    ...KEYS.map((key) => () => text(opened.get(key))),
  ].map(attempt);
}

function isCorrupt(result: unknown): result is Error {
  return isKvorumError(result) && result.code === 'checkpoint_corrupt';
}

function damaged(path: string, change: (bytes: Buffer) => Uint8Array | null): SimulatedFileSystem {
  const fs = disk.clone();
  fs.replace(path, change(Buffer.from(fs.content(path))));
  return fs;
}

function flipped(bytes: Buffer, at: number): Buffer {
  bytes[at] = (bytes[at] as number) ^ (1 << (at % 8));
  return bytes;
}

const expected = readAll(disk);

function assertDetected(fs: SimulatedFileSystem, path: string): void {
  const results = readAll(fs);
  assert.ok(results.some(isCorrupt), `damage to ${path} is found`);
  for (const [at, result] of results.entries()) {
    if (isCorrupt(result)) assert.match(result.message, new RegExp(`^${path} at offset \\d+`));
    else assert.equal(result, expected[at]);
  }
}

t.test('a flipped bit in any file is reported with file and offset, and gives no wrong or missing value', async (t) => {
  t.ok(tablePaths.length >= 3 && !expected.some(isCorrupt));
  for (const path of paths) {
    for (let at = 0; at < disk.content(path).length; at += effort(23, 1))
      assertDetected(
        damaged(path, (bytes) => flipped(bytes, at)),
        path,
      );
  }
});

t.test('a missing or truncated file is found at startup, an exchanged one when it is read', async (t) => {
  for (const path of paths) {
    for (const change of [
      (): null => null,
      (bytes: Buffer): Buffer => bytes.subarray(0, -1),
      (): Buffer => Buffer.alloc(0),
    ]) {
      t.throws(() => openStore(damaged(path, change)), {
        code: exactly('checkpoint_corrupt'),
        message: new RegExp(`^${path} `),
      });
    }
  }
  const twins = await Promise.all(
    ['a', 'b'].map(async (fill) => {
      const fs = new SimulatedFileSystem();
      await openStore(fs).store.write(markAt(1), [['key', Buffer.alloc(300, fill)]]);
      return fs;
    }),
  );
  const [fs, other] = twins as [SimulatedFileSystem, SimulatedFileSystem];
  fs.replace(`${DIR}/1.run`, other.content(`${DIR}/1.run`));
  t.throws(() => openStore(fs).store.get('key'), { code: exactly('checkpoint_corrupt') });
});

function resealed(manifest: Buffer): Buffer {
  manifest.writeUInt32LE(crc32(manifest.subarray(4)), 0);
  return manifest;
}

t.test('a newer format is refused', async (t) => {
  const fs = damaged(MANIFEST, (bytes) => resealed(bytes.fill(2, 4, 5)));
  t.throws(() => openStore(fs), { code: exactly('data_dir_newer'), message: /MANIFEST has format 2/ });
});

t.test('a merge that meets damage reports it, and does not copy it under a new checksum', async (t) => {
  const path = tablePaths[0] as string;
  const fs = damaged(path, (bytes) => flipped(bytes, 10));
  const { failures, store } = openStore(fs, { tuning: { ...TINY_TUNING, fanIn: 2, runBytesMin: 1e6 } });
  await store.compacted();
  t.hasStrict(failures, [{ code: 'checkpoint_corrupt' }]);
  t.ok(fs.existsSync(path));
});

/** Changes bytes of one table, and then repairs the checksums of its blocks and its index. */
function withMalformedTable(prng: Prng): SimulatedFileSystem {
  const fs = disk.clone();
  const manifest = decodeManifest(MANIFEST, fs.content(MANIFEST));
  const files = [...tablesOf(manifest.runs)].filter(({ image }) => image === null);
  const table = files[prng.between(0, files.length - 1)] as (typeof files)[number];
  const path = `${DIR}/${table.id}.run`;
  const original = fs.content(path);
  const bytes = Buffer.from(original);
  for (let count = prng.between(1, 4); count > 0; count--)
    bytes[prng.between(0, bytes.length - 1)] = [0, 0xff, prng.uint32()][prng.between(0, 2)] as number;
  const blocks = original.readUInt32LE(table.dataBytes);
  const endsAt = table.dataBytes + 32 + 4 * original.readUInt32LE(table.dataBytes + 8);
  for (let block = 0, from = 0; block < blocks; block++) {
    const end = original.readUInt32LE(endsAt + 4 * block);
    bytes.writeUInt32LE(crc32(bytes.subarray(from, end)), endsAt + 4 * (blocks + block));
    from = end;
  }
  const changed = { ...table, indexChecksum: crc32(bytes.subarray(table.dataBytes)) };
  fs.replace(path, bytes);
  fs.replace(
    MANIFEST,
    encodeManifest({ ...manifest, runs: mapTables(manifest.runs, (each) => (each === table ? changed : each)) }),
  );
  return fs;
}

function withMalformedManifest(prng: Prng): SimulatedFileSystem {
  return damaged(MANIFEST, (bytes) => {
    bytes[prng.between(8, bytes.length - 1)] = prng.between(0, 1) === 0 ? prng.uint32() : prng.between(0x30, 0x39);
    return resealed(bytes);
  });
}

t.test('malformed bytes under valid checksums end in checkpoint_corrupt or in some result', async (t) => {
  let refused = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(1000, 5000); seed++) {
    const results = readAll((seed % 4 === 0 ? withMalformedManifest : withMalformedTable)(createPrng(seed)));
    if (results.some(isCorrupt)) refused++;
    const other = results.find((result) => result instanceof Error && !isCorrupt(result));
    if (other !== undefined) t.error(other, `seed ${seed}`);
  }
  t.ok(refused > 20, `${refused} refused`);
});

t.test('a receiver verifies the tables of a snapshot, and keeps nothing of a bad one', async (t) => {
  const source = openStore(disk.clone(), { jobs: 'none' }).store;
  const [manifest, ...pieces] = chunksOf(source.openSnapshot('runs'))
    .slice(1, -1)
    .map((chunk): Buffer => Buffer.from(chunk.subarray(9)));
  const fs = new SimulatedFileSystem();
  const { store } = openStore(fs, { jobs: 'none' });
  const receive = async (sent: Buffer[]): Promise<void> => {
    const sink = store.openInstall();
    try {
      const stream = createRunsSource(
        markAt(3),
        manifest as Buffer,
        () => sent.shift() ?? null,
        () => undefined,
      );
      for (const chunk of chunksOf(stream)) sink.write(chunk);
      await sink.finish();
    } finally {
      sink.abort();
    }
  };
  const variants = pieces.flatMap((piece, at) => [
    pieces.with(at, flipped(Buffer.from(piece), 5)),
    pieces.toSpliced(at, 1),
    pieces.toSpliced(at, 0, piece),
  ]);
  for (const variant of variants) await assert.rejects(receive(variant), isCorrupt);
  t.strictSame([fs.listSync(DIR), store.mark], [[], null]);
  await receive([...pieces]);
  t.equal(contentOf(store), expected[0]);
});
