import t from 'tap';
import { ChunkCutter } from '../../../../src/backup/chunks.js';
import { abandoning, loadCall } from '../../../../src/commands/chunks.js';
import type { CollectionChunk } from '../../../../src/kv/collections/chunk.js';
import { FORMAT_LEVEL } from '../../../../src/kv/feature-level.js';
import { Group, type Member } from './members.js';

const TARGET = { key: 'k', staging: 'staging', id: 1, replaces: true };

function chunkOf(value: string, index: number): CollectionChunk {
  const cutter = new ChunkCutter('k', 'set');
  const [item] = [...cutter.add([{ kind: 'value', value: Buffer.from(value) }]), cutter.end(null)];
  return { ...(item.chunk as CollectionChunk), index, isLast: index === 2 };
}

const [FIRST, SECOND, LAST] = [chunkOf('x', 0), chunkOf('y', 1), chunkOf('z', 2)];

function load(member: Member, ...chunks: readonly CollectionChunk[]): string {
  const list = chunks.map((chunk) => loadCall(TARGET, chunk, true));
  return member.run({ operations: [], calls: { list, keyBytes: 9, valueBytes: 9, level: FORMAT_LEVEL } });
}

t.test('a load replaces its key, whichever chunks are repeated, and at whichever member', async (t) => {
  const group = new Group();
  const [a, b, c] = group.members;
  a.run('sadd k old', 'expire k 100');
  group.heal();
  t.equal(load(a, FIRST, LAST, SECOND, FIRST), 'staged lost staged staged');
  t.equal(load(b, LAST), 'lost', 'the earlier chunks have yet to arrive');
  group.heal();
  t.equal(load(b, LAST, SECOND, LAST), 'loaded staged loaded');
  group.heal();
  t.same([c.read('smembers k'), c.read('ttl k'), c.reader.size], ['x y z', '-1', 1]);
});

t.test('an abandoned load leaves no part of its collection', async (t) => {
  const [a] = new Group().members;
  t.same([load(a, FIRST, abandoning('set')), a.reader.size], ['staged expired', 0]);
});
