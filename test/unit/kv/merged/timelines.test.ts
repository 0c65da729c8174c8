/** The outcome of concurrent commands, and the size of what they leave. */
import t from 'tap';
import { FIRST_WRITER_LEVEL, FORMAT_LEVEL, MERGE_LEVEL } from '../../../../src/kv/feature-level.js';
import { Group, Member } from './members.js';

/** What all have seen, what `a` and then `b` run without seeing each other, a read, and its reply. `b` wins ties. */
const TIMELINES = [
  ['set k 10', 'incrby k 5', 'decr k', 'get k', '14'],
  ['get k', 'incrbyfloat k 0.1', 'incrbyfloat k 0.2', 'get k', '0.3'],
  ['incrby k 10', 'incrby k 5', 'del k', 'get k', '5'],
  ['incrby k 10', 'incrby k 5', 'set k 100', 'get k', '105'],
  ['incrby k 10', 'incrby k 5', 'set k text', 'get k', 'text'],
  ['incrby k 10', 'del k; incr k', 'del k; incr k', 'get k', '2'],
  ['set k 9223372036854775806', 'incr k', 'incr k', 'get k', '9223372036854775808'],
  ['set k old', 'set k new', 'del k', 'get k', 'null'],
  ['set k old', 'del k', 'set k new', 'get k', 'new'],
  ['hset k f 0', 'hset k f a x 1', 'hset k f b y 2', 'hgetall k', 'f b x 1 y 2'],
  ['hset k f 0 g 0', 'hset k f a', 'del k', 'hgetall k', 'f a'],
  ['hincrby k f 7; hset k g 0', 'hincrby k f 1', 'hdel k f', 'hgetall k', 'f 1 g 0'],
  ['sadd k x y', 'sadd k x', 'srem k x y', 'smembers k', 'x'],
  ['sadd k x y', 'srem k x', 'srem k y', 'exists k', '0'],
  ['zadd k 1 m', 'zadd k 5 m', 'zadd k 3 m', 'zscore k m', '3'],
  ['zadd k 1 m 2 n', 'zincrby k 0.75 m', 'zadd k ch incr 0.75 m', 'zrange k 0 -1', 'n m'],
  ['zincrby k 9 m', 'zincrby k 2 m', 'rename k j', 'zscore k m', '2'],
  ['get k', 'pfadd k x y', 'pfadd k y z', 'pfcount k', '3'],
  ['pfadd k w', 'pfadd k x; expire k 9; pfadd k y', 'pfadd k z', 'pfcount k', '4'],
  ['set k v ex 5', 'expire k 90', 'getex k ex 60', 'ttl k', '90'],
  ['set k v ex 5', 'persist k', 'expire k 60', 'ttl k', '-1'],
  ['set k v ex 5', 'set k new keepttl', 'getex k ex 60', 'get k', 'new'],
  ['set k v ex 5', 'del k', 'expire k 60', 'exists k', '0'],
  ['incr k', 'expire k 60', 'incr k', 'ttl k', '60'],
  ['incr k; expire k 60', 'incr k', 'del k', 'ttl k', '60'],
  ['get k', 'hset k f v', 'sadd k m', 'type k', 'hash'],
] as const;

const WAYS = ['batches', 'full syncs'].flatMap((way) =>
  [MERGE_LEVEL, FORMAT_LEVEL].map((level) => [way, level] as const),
);

/** `get k` lets both members create the key, and so a generation each. */
const COMPARING = ['zadd k 5 m', 'get k'].flatMap((before) =>
  [
    ['zadd k gt 900 m', 'zadd k gt 10 m', '900'],
    ['zadd k lt 1 m', 'zadd k lt ch 3 m', '1'],
    ['zadd k gt 900 m', 'zadd k 10 m', '900'],
    ['zadd k gt 10 m', 'zadd k 900 m', '900'],
    ['zadd k gt 900 m; zadd k 7 m', 'zadd k gt 6 m', '7'],
    ['zadd k gt 900 m; zincrby k 1 m', 'zadd k gt 10 m', '901'],
  ].flatMap(([one = '', other = '', expected]) => [
    [before, one, other, 'zscore k m', expected] as const,
    [before, other, one, 'zscore k m', expected] as const,
  ]),
);

/** Both members add the member. Their clocks tie, so `a` is the first writer. */
const ADDING = ['zadd k 5 other', 'get k'].flatMap((before) =>
  [
    ['zadd k nx 7 m', 'zadd k nx 3 m', '7'],
    ['zadd k nx 3 m', 'zadd k nx incr 7 m', '3'],
    ['zadd k 3 m', 'zadd k nx 7 m', '3'],
    ['zadd k nx 7 m', 'zadd k 3 m', '3'],
    ['zadd k gt 3 m', 'zadd k nx 7 m', '7'],
    ['zadd k lt 3 m', 'zadd k nx 7 m', '3'],
    ['zincrby k 2 m', 'zadd k nx 7 m', '9'],
    ['zadd k nx 3 m; zrem k m', 'zadd k nx 7 m', '7'],
    ['geoadd k nx 0 0 m', 'geoadd k nx 9 9 m', '3377699720527872'],
  ].map(([atA = '', atB = '', expected]) => [before, atA, atB, 'zscore k m', expected] as const),
);

t.test('a condition or a claim that cannot merge is refused', async (t) => {
  const [member] = new Group().members;
  for (const line of ['zadd k gt xx 1 m', 'geoadd k xx 1 1 m', 'pexpire k 9 lt'])
    t.throws(() => member.run(line), /with (XX|LT) needs one order/, line);
  t.throws(() => member.run('smove k j m'), /SMOVE needs one order/);
  for (const line of ['copy k replace', 'restore replace 0 payload'])
    t.throws(() => member.run(line), /(COPY|RESTORE) without REPLACE needs one order/, line);
});

t.test('NX waits for the feature level at which every member can apply it', async (t) => {
  const [member] = new Group(FIRST_WRITER_LEVEL - 1).members;
  t.throws(() => member.run('zadd k nx 1 m'), /ZADD NX needs feature level 10, and the cluster is at level 9/);
});

for (const timeline of [...TIMELINES, ...COMPARING, ...ADDING]) {
  const [before, atA, atB, read, expected] = timeline;
  const levelMin = TIMELINES.some((each) => each === timeline) ? 0 : FORMAT_LEVEL;
  t.test(`after ${before}: ${atA} beside ${atB}`, async (t) => {
    for (const [way, level] of WAYS.filter(([, each]) => each >= levelMin)) {
      const group = new Group(level);
      const [a, b] = group.members;
      a.run(before);
      group.heal();
      a.run(atA);
      b.run(atB);
      if (way === 'full syncs') {
        a.syncFrom(b);
        b.syncFrom(a);
      }
      group.heal();
      t.strictSame([...new Set(group.members.map((member) => member.read(read)))], [expected], way);
    }
  });
}

t.test('the hidden type is logged, and does not return once a write has seen it', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run('hset k f v');
  b.run('sadd k x y');
  group.heal();
  for (const { kv } of group.members) {
    const entries = kv
      .overwritten(9)
      .entries.map(({ loser, value }) => [loser.origin, String(Buffer.from(value ?? []))]);
    t.strictSame(entries, [[b.origin, 'a set of 2 elements, hidden by a hash']]);
  }
  t.equal(b.run('hdel k f', 'exists k'), '1, 0');
  t.equal(b.read('exists k'), '0');
});

t.test('an expired counter starts anew, and a concurrent renewal brings an expired key back', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run('incrby hits 9; expire hits 1', 'set session v ex 1');
  group.heal();
  a.run('expire session 60');
  group.nowMs += 1000;
  t.strictSame([a.run('incr hits'), b.run('incr hits'), b.read('get session')], ['1', '1', 'null']);
  group.heal();
  t.strictSame([b.read('get hits'), b.read('ttl hits'), b.read('get session')], ['2', '-1', 'v']);
});

/** As TIMELINES, but at feature level 4, and `b` writes two seconds after `a`. The last column has the replies to the read and to TTL. */
const LAPSES = [
  ['get k', 'incrby k 100; expire k 1', 'incr k; expire k 300', 'get k', '1 300'],
  ['incr k; expire k 1', 'incrby k 100', 'incr k; expire k 300', 'get k', '1 300'],
  ['set k 1 ex 1', 'incrby k 100', 'set k 1 ex 300', 'get k', '1 300'],
  ['incr k; expire k 1', 'incrby k 100; expire k 62', 'incr k', 'get k', '101 60'],
  ['incr k', 'expire k 1', 'del k; incr k', 'get k', '1 -1'],
  ['get k', 'sadd k old; expire k 1', 'sadd k new', 'sismember k new', '1 -1'],
  ['sadd k x', 'sadd k old; expire k 1', 'del k', 'exists k', '0 -2'],
  ['get k', 'set k s ex 1', 'hset k f v', 'hgetall k', 'f v -1'],
] as const;

for (const [before, atA, atB, read, expected] of LAPSES) {
  t.test(`after ${before}: ${atA}, and much later ${atB}`, async (t) => {
    const group = new Group(MERGE_LEVEL);
    const [a, b, c] = group.members;
    a.run(before);
    group.heal();
    a.run(atA);
    group.nowMs += 2000;
    b.run(atB);
    b.syncFrom(a);
    group.heal();
    for (const member of group.members) t.equal(`${member.read(read)} ${member.read('ttl k')}`, expected);
    const shown = a.read(read);
    c.run('expire k 999');
    group.heal();
    t.equal(a.read(read), shown, 'a renewal brings nothing back');
  });
}

t.test('a deadline holds after a clear whose clock was ahead', async (t) => {
  const group = new Group(MERGE_LEVEL);
  const [a, b] = group.members;
  a.run('incr k');
  group.heal();
  group.nowMs -= 5000;
  b.run('expire k 1');
  t.strictSame([b.read('get k'), b.read('ttl k')], ['1', '1']);
});

t.test('one member of a large set logs and writes about one member', async (t) => {
  const group = new Group();
  const [a] = group.members;
  a.run(`sadd k ${Array.from({ length: 5000 }, (_, at) => `member${at}`).join(' ')}`);
  a.restart();
  a.run('sadd k another');
  t.ok((group.batches.at(-1)?.payload.length ?? Infinity) < 40);
  t.ok(a.kv.flushBytes < 2048, `${a.kv.flushBytes} bytes`);
  a.run('del k');
  t.ok((group.batches.at(-1)?.payload.length ?? Infinity) < 40);
  group.settle();
  t.ok(a.restart() < 10);
});

t.test('a counter grows neither with its increments nor with its retired origins', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  const sizes = Array.from({ length: 20 }, (_, disk) => {
    const replaced = new Member(group, `d${disk}`);
    replaced.syncFrom(a);
    for (let count = 0; count < 10; count++) replaced.run('incr k', 'hincrby h f 1');
    group.settle([replaced]);
    a.run('incr k', 'hincrby h f 1');
    b.run('incr k');
    b.syncFrom(a);
    return a.restart();
  });
  t.strictSame([b.read('get k'), b.read('hget h f')], ['240', '220']);
  t.ok(Math.max(...sizes) < (sizes[1] ?? 0) + 20, sizes.join());
  a.run('incr k');
  b.run('del k');
  group.heal();
  t.strictSame([a.read('get k'), b.read('get k')], ['1', '1']);
});

t.test('an expired collection of many counters is cleared in pages, and stays hidden meanwhile', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  b.run(...Array.from({ length: 2500 }, (_, at) => `hincrby k f${at} 1`), 'expire k 1');
  group.nowMs += 1000;
  group.settle();
  t.strictSame([a.read('exists k'), a.kv.merged.counts.size], ['0', 1]);
  group.settle();
  group.settle();
  t.ok(b.restart() < 10);
});

t.test('KEEPTTL does not bring back a deadline that had lost', async (t) => {
  const group = new Group(MERGE_LEVEL);
  const [a, b] = group.members;
  a.run('set k v', 'expire k 1');
  b.run('set k v', 'set k w');
  group.heal();
  group.nowMs += 5000;
  a.run('set k x keepttl');
  t.equal(a.read('ttl k'), '-1');
});

t.test('a rename is refused if the effects for its elements would not fit the heap', async (t) => {
  const group = new Group();
  const [a] = group.members;
  a.run(`sadd k ${Array.from({ length: 1000 }, (_, at) => `m${at}`).join(' ')}`);
  group.limits = { ...group.limits, heapBytes: 1000 * 400 };
  t.matchStrict(a.run('rename k j'), /Request too large: .* of heap/);
  t.strictSame([a.read('scard k'), a.read('exists j')], ['1000', '0']);
});

t.test('a deleted collection that 0.5 has kept for a full sync is released', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run(`sadd k ${Array.from({ length: 1000 }, (_, at) => `m${at}`).join(' ')}`);
  b.receive();
  const { elements, orphans } = a.kv.merged;
  elements.release = (id) => void orphans.push(id);
  a.run('del k');
  t.ok(a.restart() > 10_000);
  group.settle();
  t.ok(a.restart() < 10);
});

t.test('the lapsed share of a retired origin is not folded into a live one', async (t) => {
  const group = new Group(MERGE_LEVEL);
  const [a, b, c] = group.members;
  const [early, late] = [new Member(group, 'd'), new Member(group, 'e')];
  early.run('incrby k 100');
  c.receive();
  c.run('expire k 1');
  group.nowMs += 2000;
  late.run('incr k');
  b.receive(({ origin }) => origin !== c.origin);
  a.receive();
  a.run({ operations: [], upkeep: { settled: { counter: 0, origins: [early.origin, late.origin] }, expired: [] } });
  b.run('incr k');
  group.heal();
  for (const member of group.members) t.equal(member.read('get k'), '2');
});
