/** The pass after one of several generations has expired or returned, and backups of keys that need one. */
import t from 'tap';
import { elementsOf } from '../../../../src/kv/collections/chunk.js';
import { copyOfMerged } from '../../../../src/replica/groups/common/merged-copy.js';
import type { SnapshotSource } from '../../../../src/storage/storage.js';
import { Group, Member } from './members.js';

const TYPES = [
  { add: 'sadd', remove: 'srem', all: 'smembers k', element: (at: number) => `m${at}` },
  { add: 'hset', remove: 'hdel', all: 'hgetall k', element: (at: number, value: number) => `m${at} ${value}` },
  {
    add: 'zadd',
    remove: 'zrem',
    all: 'zrange k 0 -1 withscores',
    element: (at: number, value: number) => `${value} m${at}`,
  },
] as const;

/** Three overlapping generations, of which the second member's has just expired. */
function prepare({ add, element }: (typeof TYPES)[number], length: number): Group {
  const group = new Group();
  for (const [index, member] of group.members.entries()) {
    const elements = Array.from({ length }, (_, at) => element(at + (index * length) / 4, index));
    member.run(`${add} k ${elements.join(' ')}; expire k ${[50, 1, 99][index]}`);
  }
  group.heal();
  group.nowMs += 1000;
  return group;
}

function backupOf(member: Member): string[] {
  member.flush();
  const source = { reader: member.base, mark: { meta: member.meta } } as unknown as SnapshotSource;
  const items = copyOfMerged(source, 'lww', member.reader.nowMs).next(Infinity) ?? [];
  const chunks = items.flatMap((item) => ('chunks' in item ? [...item.chunks()] : []));
  return chunks.flatMap((chunk) => elementsOf(chunk).map((each) => JSON.stringify(each))).sort();
}

for (const type of TYPES) {
  t.test(`${type.add}: steps are bounded, and resume after batches, full syncs and restarts`, async (t) => {
    const group = prepare(type, 200);
    const [a, , c] = group.members;
    for (const aheadMs of [0, -1000, 0]) {
      a.aheadMs = aheadMs;
      let [steps, mostChanges] = [0, 0];
      for (; !a.kv.merged.isArranged('k', a.reader.nowMs) && steps < 100; steps++) {
        a.restart();
        a.kv.merged.arrange('k', a.reader.nowMs, 16);
        mostChanges = Math.max(mostChanges, a.kv.changes);
        c.run(`${type.add} k ${type.element(steps * 11, steps)}; ${type.remove} k m${steps * 7}`);
        if (steps === 5) a.syncFrom(c);
        else a.receive();
      }
      t.ok(steps > 5 && steps < 100 && mostChanges <= 5 * 16, `${steps} steps of up to ${mostChanges} records`);
      const replayed = new Member(group, 'replayed');
      replayed.aheadMs = aheadMs;
      replayed.receive();
      t.equal(a.read(type.all), replayed.read(type.all));
      t.equal(a.kv.digest(), c.kv.digest());
    }
  });

  t.test(`${type.add}: a backup has the shown elements before, during and after a pass`, async (t) => {
    const [a] = prepare(type, 700).members;
    const before = backupOf(a);
    a.stepPasses(['k']);
    const during = backupOf(a);
    a.read(type.all);
    t.equal(before.length, 1050);
    t.ok(before.join() === during.join() && before.join() === backupOf(a).join());
  });
}
