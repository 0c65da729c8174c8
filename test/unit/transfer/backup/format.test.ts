import { createHash } from 'node:crypto';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { readBackup, type BackupSummary } from '../../../../src/transfer/backup/format/checker.js';
import { MAGIC } from '../../../../src/transfer/backup/format/documents.js';
import { FRAME, sealFrame, sealJson } from '../../../../src/transfer/backup/format/frames.js';
import { ItemWriter, readItems, type BackupItem } from '../../../../src/transfer/backup/format/items.js';
import { exactly } from '../../../fixtures/patterns.js';

function bytesOf(prng: Prng, length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => prng.between(0, 255)));
}

function randomItem(prng: Prng): BackupItem {
  const values = Array.from({ length: prng.between(1, 3) }, () => {
    const source = bytesOf(prng, prng.between(0, 40));
    return {
      source,
      start: 0,
      end: source.length,
      expiresAtMs: prng.between(0, 1) === 0 ? null : prng.between(1, 9e9),
    };
  });
  const key = bytesOf(prng, prng.between(1, 20)).toString('latin1');
  return { key, revision: prng.between(1, 1e9), values };
}

/** An item in a form that can be compared by value. */
function plain({ key, revision, values }: BackupItem): unknown {
  return {
    key,
    revision,
    values: values.map(({ end, expiresAtMs, source, start }) => [
      Buffer.from(source.slice(start, end)).toString('hex'),
      expiresAtMs,
    ]),
  };
}

function fileOf(parts: readonly (readonly BackupItem[])[]): Buffer {
  const frames = [Buffer.from(MAGIC), sealJson(FRAME.file, { cluster: 'c', keyspaces: ['k'], taken_at_ms: 1 })];
  for (const [partition, items] of parts.entries()) {
    const head = { keyspace: 'k', engine: 'raft', partitions: parts.length, partition, revision: 7 };
    frames.push(sealJson(FRAME.part, head));
    const writer = new ItemWriter();
    for (const item of items) {
      writer.add(item);
      if (writer.bytes > 100) frames.push(sealFrame(FRAME.items, writer.take()));
    }
    if (writer.items > 0) frames.push(sealFrame(FRAME.items, writer.take()));
    frames.push(sealJson(FRAME.partEnd, { keys: items.length }));
  }
  const sha256 = createHash('sha256').update(Buffer.concat(frames)).digest('hex');
  return Buffer.concat([...frames, sealJson(FRAME.fileEnd, { sha256 })]);
}

async function read(file: Buffer, pieceBytes = file.length): Promise<BackupSummary & { items: BackupItem[] }> {
  async function* pieces(): AsyncGenerator<Buffer> {
    for (let at = 0; at < file.length; at += pieceBytes) yield file.subarray(at, at + pieceBytes);
  }
  const frames = readBackup(pieces());
  const items: BackupItem[] = [];
  for (;;) {
    const next = await frames.next();
    if (next.done === true) return { ...next.value, items };
    if (next.value.frame.kind === FRAME.items) items.push(...readItems(next.value.frame.body));
  }
}

t.test('what is written is read, however it arrives', async (t) => {
  for (let seed = 1; seed <= 60; seed++) {
    const prng = createPrng(seed);
    const parts = Array.from({ length: prng.between(1, 3) }, () =>
      Array.from({ length: prng.between(0, 12) }, () => randomItem(prng)),
    );
    const file = fileOf(parts);
    const result = await read(file, prng.between(1, 300));
    t.strictSame(result.items.map(plain), parts.flat().map(plain), `seed ${seed}`);
    t.hasStrict(result, { keys: parts.flat().length, bytes: file.length, cluster: 'c' });
  }
});

t.test('any damage is found', async (t) => {
  for (let seed = 1; seed <= 200; seed++) {
    const prng = createPrng(seed);
    const file = fileOf([Array.from({ length: 8 }, () => randomItem(prng))]);
    const cut = file.subarray(0, prng.between(0, file.length - 1));
    const flipped = Buffer.from(file);
    const at = prng.between(0, file.length - 1);
    flipped.writeUInt8(flipped.readUInt8(at) ^ (1 << prng.between(0, 7)), at);
    await t.rejects(read(cut), { code: exactly('backup_damaged') }, `seed ${seed}: cut at ${cut.length}`);
    await t.rejects(read(flipped), { code: exactly('backup_damaged') }, `seed ${seed}: a bit at ${at}`);
  }
  const whole = fileOf([[], []]);
  await t.rejects(read(Buffer.concat([whole, whole])), /extra data after its end|no frame/);
  await t.rejects(read(Buffer.from(whole.toString('latin1').replace('BACKUP 5', 'BACKUP 9'), 'latin1')), /format 9/);
  await t.rejects(read(Buffer.from('{"a":1}, which is another file')), /not a Kvorum backup file/);
});
