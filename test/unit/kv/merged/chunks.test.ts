import t from 'tap';
import { ChunkCutter } from '../../../../src/transfer/backup/format/chunks.js';
import { abandoning, LOAD_ID_MAX, loadCall } from '../../../../src/commands/chunks.js';
import type { CollectionChunk } from '../../../../src/kv/collections/chunk.js';
import { FORMAT_LEVEL } from '../../../../src/kv/feature-level.js';
import { Group, type Member } from './members.js';

const TARGET = { key: 'k', staging: 'staging', id: LOAD_ID_MAX, replaces: true };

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
  t.equal(load(b, LAST, SECOND, LAST), 'loaded loaded loaded');
  group.heal();
  t.strictSame([c.read('smembers k'), c.read('ttl k'), c.reader.size], ['x y z', '-1', 1]);
});

t.test('an abandoned load leaves no part of its collection', async (t) => {
  const [a] = new Group().members;
  t.strictSame([load(a, FIRST, abandoning('set')), a.reader.size], ['staged expired', 0]);
});

t.test('a load has no key of its own, and continues after a restart and a full sync', async (t) => {
  const [a, b] = new Group().members;
  t.strictSame([load(a, FIRST), a.reader.size], ['staged', 1]);
  a.run('sadd k w');
  a.flush();
  a.restart();
  t.equal(load(a, SECOND), 'staged');
  b.syncFrom(a);
  t.strictSame([b.reader.size, load(b, LAST)], [1, 'loaded']);
  t.strictSame(
    [load(b, FIRST, abandoning('set')), b.read('scard k')],
    ['loaded loaded', '4'],
    'late chunks change nothing',
  );
});

t.test('a load that two members have begun continues behind the further one', async (t) => {
  const group = new Group();
  const [a, b, c] = group.members;
  load(a, FIRST);
  load(b, FIRST, SECOND);
  group.heal();
  t.strictSame([load(c, LAST), c.read('scard k')], ['loaded', '3']);
});

t.test('a load is lost if its key was replaced, and leaves the new value', async (t) => {
  const [a] = new Group().members;
  load(a, FIRST);
  a.run('del k', 'sadd k new');
  t.strictSame([load(a, SECOND, abandoning('set')), a.read('smembers k')], ['lost expired', 'new']);
  t.equal(a.reader.stored('k')?.generations.length, 1, 'the mark goes with its generation');
});
