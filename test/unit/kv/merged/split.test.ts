import t from 'tap';
import { dottedMetas, keysOfDotted } from '../../../../src/kv/dotted/split.js';
import { recordsOfPart } from '../../../../src/kv/split.js';
import { Group } from './members.js';

const LONG = 'l'.repeat(5000);

function partOf(key: string): number {
  return Number(key[0]);
}

t.test('each child of a split has the keys, elements, cuts, counts and range hash of its part', async (t) => {
  const parent = new Group();
  const [a, b] = parent.members;
  for (const part of [0, 1]) b.run(`incr ${part}gone`, `hincrby ${part}h f 2`, `hset ${part}h long ${LONG}`);
  parent.heal();
  for (const part of [0, 1]) a.run(`del ${part}gone`, `hincrby ${part}h f 3`, `set ${part}brief v px 50`);
  const bytes = a.restart();
  const metas = dottedMetas(a.base, a.meta, 2, partOf).next().value ?? [];
  for (const part of [0, 1]) {
    const group = new Group();
    const [child] = group.members;
    const own = { keyOf: keysOfDotted(a.base), belongs: (key: string) => partOf(key) === part };
    for (const [record, value] of recordsOfPart(a.base, own)) child.records.set(record, value as Uint8Array);
    child.open(metas[part]);
    t.ok(child.restart() < bytes / 2 + 10);
    t.strictSame([child.reader.size, child.kv.tombstones.count], [2, 2]);
    t.equal(child.run(`sadd ${part}s ${LONG}`, `hincrby ${part}h f 1`, `hstrlen ${part}h long`), '1, 6, 5000');
    child.run(`del ${part}h ${part}s`);
    group.nowMs += 100;
    group.settle();
    group.settle();
    t.strictSame(
      [child.kv.root().hash, child.kv.tombstones, child.restart() <= 10],
      ['0'.repeat(16), { count: 0, bytes: 0 }, true],
    );
  }
});
