import { readFileSync } from 'node:fs';
import { brotliDecompressSync } from 'node:zlib';
import t from 'tap';
import { joinAll } from '../../fixtures/full-sync.js';
import { Group } from '../../unit/kv/merged/members.js';
import { MERGED_FILES, mergedBytes } from './merged-bytes.js';

for (const [level, file] of Object.entries(MERGED_FILES)) {
  const pinned = JSON.parse(brotliDecompressSync(readFileSync(file)).toString()) as ReturnType<typeof mergedBytes>;

  t.test(`a merging group writes the recorded bytes of level ${level}`, async (t) => {
    t.strictSame(mergedBytes(Number(level)), pinned);
  });

  t.test('the recorded log, checkpoint and full sync give the same keys', async (t) => {
    const { members } = new Group();
    const [replayed, opened, synced] = members;
    for (const batch of pinned.batches)
      replayed.kv.apply({ ...batch, payload: Buffer.from(batch.payload, 'hex') }, null);
    for (const [key, record] of Object.entries(pinned.records)) opened.records.set(key, Buffer.from(record, 'hex'));
    opened.open(Buffer.from(pinned.meta, 'hex'));
    joinAll(
      synced.kv,
      pinned.pieces.map((piece) => Buffer.from(piece, 'hex')),
      replayed.kv,
    );
    const reads =
      'mget old count gone|hget hash f|hstrlen hash long|smembers set|pexpiretime set|zscore zset m|pfcount sketch';
    for (const member of members) {
      t.equal(
        reads
          .split('|')
          .map((line) => member.read(line))
          .join('|'),
        '11 98 null|0.5|5000|y|5000000|3|2',
      );
      t.strictSame(member.kv.root().hash, replayed.kv.root().hash);
    }
  });
}
