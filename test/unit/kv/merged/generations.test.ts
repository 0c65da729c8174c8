/** The cost of generations, their count in DBSIZE, and their events. */
import t from 'tap';
import { FORMAT_LEVEL, MERGE_LEVEL } from '../../../../src/kv/feature-level.js';
import { GenerationDraft } from '../../../../src/kv/merged/generation-draft.js';
import { Group, Member } from './members.js';

function members(prefix: string, length: number): string {
  return Array.from({ length }, (_, at) => `${prefix}${at}`).join(' ');
}

/** The bytes that `work` writes to the memtables. */
function written(member: Member, work: () => unknown): number {
  member.restart();
  work();
  return member.kv.flushBytes;
}

function pagesOf({ kv }: Member): number[] {
  const versions: number[] = [];
  for (let start: string | null = 'k0 0 '; start !== null;) {
    const page = kv.digestPage(start);
    versions.push(...(page?.versions ?? []));
    if (page !== null) start = page.next;
  }
  return versions;
}

t.test('a key that is created each second while a member is away keeps a small record, and all renewals', async (t) => {
  const group = new Group();
  const [a, b, c] = group.members;
  const count = () => a.run('hincrby k f 1; expire k 1');
  a.run('hincrby k f 100; expire k 1');
  group.heal();
  c.run('persist k');
  for (let second = 0; second < 600; second++) {
    group.nowMs += 1000;
    count();
  }
  group.nowMs += 1000;
  t.ok(written(a, count) < 2048);
  t.ok((a.records.get('kk')?.length ?? Infinity) < 400);
  b.syncFrom(a);
  c.syncFrom(b);
  group.heal();
  t.strictSame(
    group.members.map((each) => each.read('hget k f')),
    ['101', '101', '101'],
  );
  b.aheadMs = -50_000;
  t.equal(b.read('hget k f'), '151', 'a clock that is set back shows archived generations');
  t.strictSame(pagesOf(b), pagesOf(a));
  t.equal(new Set(group.members.map(({ kv }) => kv.digest())).size, 1);
  a.run('del k');
  for (let barrier = 0; barrier < 4; barrier++) group.settle();
  for (const each of group.members) t.ok(each.restart() < 10);
});

t.test('a write after the expiry of a large set, and its return, touch only the new members', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run(`sadd k ${members('old', 2000)}; expire k 1`);
  group.heal();
  a.run('persist k');
  group.nowMs += 1000;
  t.ok(written(b, () => b.run('sadd k old7 new; expire k 1')) < 4096);
  t.ok(written(b, () => group.heal()) < 4096);
  t.ok(written(b, () => t.equal(b.read('scard k'), '2001')) < 4096);
  group.nowMs += 1000;
  t.ok(written(b, () => t.equal(b.read('scard k'), '2000')) < 4096);
  t.equal(b.read('smismember k old7 new'), '1 0');
});

t.test('two large creations unite as they arrive, so that no read passes over them', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  const empty = new Member(group, 'd');
  a.run(`sadd k both ${members('a', 1000)}`);
  b.run(`sadd k both ${members('b', 1000)}`);
  a.syncFrom(b);
  b.receive();
  empty.syncFrom(a, true);
  for (const each of [a, b, empty]) {
    t.equal(
      written(each, () => t.equal(each.read('scard k'), '2001')),
      0,
    );
    t.ok(written(each, () => each.run('srem k both', 'sadd k b1 more', 'scard k')) < 8192);
  }
});

t.test('a read that arranges a key does not disturb the collections that its batch has staged', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run(`sadd k ${members('a', 400)}`);
  b.run(`sadd k ${members('b', 500)}; expire k 1`);
  group.heal();
  group.nowMs += 1000;
  t.equal(a.run(`sadd j ${members('j', 400)}`, 'sismember k j1; sismember j a1'), '400, 0 0');
});

t.test('DBSIZE subtracts any number of expired keys', async (t) => {
  const group = new Group();
  const [a] = group.members;
  a.run(...Array.from({ length: 10_100 }, (_, at) => `set k${at} v ex 1`), 'set kept v');
  group.nowMs += 1000;
  t.equal(a.read('dbsize'), '1');
  a.run('incr k1');
  t.equal(a.read('dbsize'), '2');
  group.nowMs -= 1000;
  t.equal(a.read('dbsize'), '10101');
});

t.test('an expiry is announced once, by the next write or by the settler', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run(...['again', 'emptied', 'idle', 'past'].map((key) => `sadd ${key} m; expire ${key} 1`), 'expireat past 1');
  group.heal();
  const seen: string[] = [];
  b.kv.merged.onCommand = (keys, events) =>
    seen.push(`${[...keys].join()}: ${events?.map(([{ name }]) => name).join()}`);
  group.nowMs += 1000;
  a.run('sadd again m', 'sadd emptied m; srem emptied m');
  group.settle();
  group.settle();
  t.strictSame(seen, ['again: expired,new,sadd', 'emptied: expired,new,sadd,srem,del', 'idle: expired']);
});

for (const end of ['del k', 'expireat k 1']) {
  t.test(`a transaction that repeats SADD and ${end} applies in linear time`, async (t) => {
    const group = new Group();
    const [a, b, c] = group.members;
    const creations = 300;
    a.run(`${`sadd k old; ${end}; `.repeat(creations)}sadd k x y`);
    const { prototype } = GenerationDraft;
    const flush = Reflect.get(prototype, 'flush');
    let visits = 0;
    prototype.flush = function () {
      visits++;
      flush.call(this);
    };
    b.receive();
    prototype.flush = flush;
    t.ok(visits < 50 * creations, `${visits} visits of generations`);
    c.syncFrom(b);
    for (const each of group.members) t.equal(each.read('smembers k'), 'x y');
    t.equal(c.kv.digest(), a.kv.digest());
  });
}

t.test('a lapsed increment does not return at a member that collects its key later than the writer', async (t) => {
  const group = new Group(MERGE_LEVEL);
  const [a, b, c] = group.members;
  a.run('set k 1');
  group.heal();
  a.run('set k 7', 'set k 8', 'set k 9 px 200');
  b.run('incrby k 3');
  group.nowMs += 1000;
  c.run('del k');
  group.heal();
  const settled = { counter: a.kv.counter, origins: [] };
  a.run({ operations: [], upkeep: { settled, expiring: { fromMs: 0, toMs: group.nowMs }, expired: [] } });
  a.kv.collect(settled.counter, group.nowMs, Infinity);
  a.level = FORMAT_LEVEL;
  a.run('set k 4');
  b.receive();
  c.syncFrom(a);
  t.strictSame(
    group.members.map((member) => member.read('get k')),
    ['4', '4', '4'],
  );
});
