/** The bytes that a merging group stores and sends. Run as a program, it records them for a level of `MERGED_FILES` that is not released. */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync } from 'node:zlib';
import { assertDefined } from '../../../src/base/assert.js';
import { CURRENT_RELEASE } from '../../../src/base/releases.js';
import { BatchBuilder } from '../../../src/kv/batch-builder.js';
import { LEAVES } from '../../../src/kv/dotted/leaf-sums.js';
import { Group } from '../../unit/kv/merged/members.js';

/** The recordings by feature level. */
export const MERGED_FILES: Readonly<Record<number, string>> = {
  4: 'test/compat/pinned/merged.json.br',
  5: 'test/compat/pinned/generations.json.br',
};

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

/** A history with every kind of effect and of record. */
function history(level: number): Group {
  const group = new Group(level);
  const [a, b] = group.members;
  const plain = new BatchBuilder();
  plain.addCommand({ operations: [{ op: 'put', key: 'old', value: Buffer.from('10') }] });
  a.append(plain.take(), 1);
  b.run('incrby count 5', 'incr gone', 'hincrbyfloat hash f 0.5', 'sadd set x y', 'pfadd sketch a');
  group.settle();
  a.run('incr old', 'set count 100', 'del gone', 'srem set x', 'pexpireat set 5000000', 'zadd zset 1 m');
  b.run('decrby count 2', 'pfadd sketch b', `hset hash long ${'l'.repeat(5000)}`, 'zincrby zset 2 m');
  for (let left = level > 4 ? 5 : 0; left > 0; left--, group.nowMs += 1000) b.run('incr archived; expire archived 1');
  group.heal();
  return group;
}

export function mergedBytes(level: number) {
  const {
    batches,
    members: [member],
  } = history(level);
  const source = member.kv.openItems(new Map());
  const pieces: string[] = [];
  for (let piece = source.next(1000); piece !== null; piece = source.next(1000)) pieces.push(hex(piece));
  member.restart();
  return {
    batches: batches.map((batch) => ({ ...batch, payload: hex(batch.payload) })),
    pieces,
    scrub: hex(member.kv.itemsOfLeaves(Array.from({ length: LEAVES }, (_, at) => at))),
    compared: member.kv.digestPage('k0 0 ')?.versions,
    meta: hex(member.meta),
    records: Object.fromEntries([...member.records].map(([key, record]) => [key, hex(record)])),
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { level } = CURRENT_RELEASE;
  const file = assertDefined(MERGED_FILES[level], `MERGED_FILES names a file for level ${level}`);
  writeFileSync(file, brotliCompressSync(JSON.stringify(mergedBytes(level))));
}
