import t from 'tap';
import { joinAll, sentBy } from '../../../fixtures/full-sync.js';
import { Group } from './members.js';

function words(from: number, end: number, wordOf: (at: number) => string): string {
  return Array.from({ length: end - from }, (_, at) => wordOf(from + at)).join(' ');
}

const member = (at: number): string => (at % 50 === 0 ? `m${at}`.padEnd(80, '-') : `m${at}`);

for (const [add, remove, count, element] of [
  ['sadd', 'srem', 'scard', member],
  ['hset', 'hdel', 'hlen', (at: number) => `${member(at)} v`],
  ['zadd', 'zrem', 'zcard', (at: number) => `${at} ${member(at)}`],
] as const) {
  t.test(
    `${add}: a large collection that both sides have changed is joined in small steps, with flushes between`,
    async (t) => {
      const group = new Group();
      const [a, b, c] = group.members;
      a.run(`${add} k ${words(0, 1500, element)}`);
      group.heal();
      a.run(`${remove} k ${words(0, 1000, member)}`, `${add} k ${words(1500, 3000, element)}`);
      b.run(`${remove} k ${words(1400, 1500, member)}`, `${add} k ${words(0, 10, element)}`);
      b.restart();
      const sent = sentBy(a.kv.openItems(b.kv.vector), Infinity);
      let [before, most] = [0, 0];
      joinAll(b.kv, sent.pieces, sent, () => {
        most = Math.max(most, b.kv.changes - before);
        if (b.kv.changes > 2000) b.flush();
        before = b.kv.changes;
      });
      t.ok(most > 0 && most < 600, `${most} records in one step`);
      t.equal(b.read(`${count} k`), '1910');
      c.receive();
      t.equal(b.kv.digest(), c.kv.digest());
    },
  );
}

t.test('keys out of order are refused, since a whole sync would drop the keys between them', async (t) => {
  const [a, b] = new Group().members;
  a.run('mset x 1 y 2 z 3');
  const sent = sentBy(a.kv.openItems(new Map()), 1);
  t.throws(() => joinAll(b.kv, sent.pieces.toReversed(), sent), {
    code: /^checkpoint_corrupt$/,
    message: /out of order/,
  });
});
