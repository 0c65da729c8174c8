/** Merge batches that meet the items of plain batches. */
import t from 'tap';
import { Group, type Member } from './members.js';

function putPlain(member: Member, key: string, value: string, expiry: { expiresAtMs?: number } = {}): void {
  member.writePlain({ op: 'put', key, value: Buffer.from(value), ...expiry });
}

/** The concurrent commands of `a` and then `b` on an item of value 10, a read, and its reply. `b` wins ties. */
const TIMELINES = [
  ['incr k', 'incr k', 'get k', '12'],
  ['set k 5', 'incr k', 'get k', '6'],
  ['del k', 'expire k 60', 'get k', 'null'],
  ['expire k 60', 'incr k', 'ttl k', '60'],
] as const;

for (const [atA, atB, read, expected] of TIMELINES) {
  t.test(`adopting an item is no SET: ${atA} beside ${atB}`, async (t) => {
    const group = new Group();
    const [a, b, c] = group.members;
    putPlain(c, 'k', '10');
    group.heal();
    a.run(atA);
    b.run(atB);
    b.restart();
    a.syncFrom(b);
    group.heal();
    for (const member of group.members) t.equal(member.read(read), expected);
  });
}

t.test('a key with a value in both states counts once', async (t) => {
  const group = new Group();
  const [a, b, c] = group.members;
  a.run('set k merged');
  putPlain(b, 'k', 'plain');
  c.syncFrom(a);
  c.syncFrom(b);
  group.heal();
  for (const member of group.members) {
    member.restart();
    t.equal(member.reader.size, 1);
  }
  for (const member of group.members) member.restate();
  a.run('del k');
  group.settle();
  for (const member of group.members) t.equal(member.restart(), 0, 'no record is left');
});

t.test('an item that has expired only by a wrong clock keeps its value and its deadline', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  putPlain(a, 'k', '100', { expiresAtMs: group.nowMs + 1000 });
  group.heal();
  b.aheadMs = 5000;
  t.equal(b.run('incr k'), '1');
  group.heal();
  t.strictSame([a.read('get k'), a.read('dbsize')], ['101', '1']);
  group.nowMs += 1000;
  t.equal(a.read('get k'), '1');
});
