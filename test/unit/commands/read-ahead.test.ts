import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { Budget, UNLIMITED } from '../../../src/commands/budget.js';
import { compiledPattern } from '../../../src/commands/matching.js';
import { ReadAhead, sieveOf } from '../../../src/commands/read-ahead.js';
import type { KvState } from '../../../src/kv/state.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort } from '../../fixtures/effort.js';
import { script } from '../../fixtures/replica/scripts.js';
import { runAtLeader } from './leader.js';

t.test('a page that was read ahead equals a page that is read now, whatever was written', async (t) => {
  for (let seed = 1; seed <= effort(20, 1000); seed++) {
    const prng = createPrng(seed);
    const anyKey = (): string => String(prng.between(100, 400));
    const data = new Map(Array.from({ length: 200 }, () => [anyKey(), 0]));
    const ahead = new ReadAhead<number>();
    let [start, end] = ['', null as string | null];
    const read = (limit: number) => {
      const all = [...data].filter(([key]) => key >= start && key < (end ?? 'z'));
      all.sort(([one], [other]) => Number(one) - Number(other));
      return { items: all.slice(0, limit), next: all[limit]?.[0] ?? null };
    };
    for (let step = 1; step <= 60; step++) {
      const limit = prng.between(1, 6);
      const expected = read(limit);
      // A batch may end early, at its bound in bytes.
      const page = ahead.page({ start, end, limit }, (most) => read(Math.min(most, prng.between(1, 80)))) ?? expected;
      if (JSON.stringify(page) !== JSON.stringify(expected)) t.strictSame(page, expected, `seed ${seed}`);
      start = prng.between(0, 15) === 0 ? anyKey() : (page.next ?? '');
      if (prng.between(0, 30) === 0) end = end === null ? anyKey() : null;
      const key = anyKey();
      if (prng.between(0, 1) === 0 || !data.delete(key)) data.set(key, step);
      ahead.onWritten(key, data.get(key));
    }
  }
  t.pass('all pages are equal');
});

const COUNT = 2000;
const KINDS = [
  { scan: `'SCAN'`, add: `'SET', name, 1`, remove: `'DEL'`, step: 1 },
  { scan: `'HSCAN', 'k'`, add: `'HSET', 'k', name, 1`, remove: `'HDEL', 'k'`, step: 2 },
  { scan: `'SSCAN', 'k'`, add: `'SADD', 'k', name`, remove: `'SREM', 'k'`, step: 1 },
  { scan: `'ZSCAN', 'k'`, add: `'ZADD', 'k', 1, name`, remove: `'ZREM', 'k'`, step: 2 },
];

for (const { add, remove, scan, step } of KINDS) {
  const each = (words: string): string => `for i = 1, ${COUNT} do local name = 'm' .. i redis.call(${words}) end`;
  const filled = (): KvState => {
    const { state } = new CollectionState();
    runAtLeader(state, script(each(add)));
    return state;
  };
  const loop = (body: string) =>
    script(`local at, n = 0, 0 repeat local page = redis.call(${scan}, at) at = page[1]
      for i = 1, #page[2], ${step} do n = n + 1 ${body} end until at == '0' return n`);

  t.test(`a loop over ${scan} that deletes opens few cursors for its 200 pages`, async (t) => {
    const state = filled();
    const source = scan === `'SCAN'` ? state : state.elements;
    const scans = t.capture(source, 'scan', source.scan.bind(source) as never);
    t.equal(runAtLeader(state, loop(`redis.call(${remove}, page[2][i])`)), COUNT);
    const { length } = scans();
    t.strictSame([state.size, length > 0 && length < 20], [0, true], `${length} cursors`);
  });

  t.test(`a loop over ${scan} does not get what it has deleted ahead`, async (t) => {
    const allButOne = each(`${remove}, name == page[2][1] and 'none' or name`);
    t.equal(runAtLeader(filled(), loop(`if n == 500 then ${allButOne} end`)), 500);
  });
}

t.test('loops with patterns find exactly their keys, and the keys that they pass stay', async (t) => {
  const { state } = new CollectionState();
  const fill = `for i = 1, ${COUNT} do redis.call('SET', 'm' .. i, 1) if i % 2 == 0 then redis.call('DEL', 'm' .. i) end end`;
  runAtLeader(state, script(fill));
  const purge = `
    local at, n = 0, 0
    repeat
      redis.call('SCAN', at, 'MATCH', ARGV[2], 'COUNT', 1)
      for _ = 1, 4 do
        local page = redis.call('SCAN', at, 'MATCH', ARGV[1], 'COUNT', 2)
        at = tonumber(page[1])
        for _, key in ipairs(page[2]) do n = n + redis.call('DEL', key, key) end
        if at == 0 then break end
      end
    until at == 0
    return {n, #redis.call('KEYS', '*')}`;
  t.strictSame(runAtLeader(state, script(purge, 'm*77', 'm*x')), [20, 980]);
  t.strictSame(runAtLeader(state, script(purge, 'm*3', 'm*3')), [200, 780]);
});

t.test('all layers that have a key agree on keeping it, so a page without matches ends', async (t) => {
  const mayOmit = sieveOf(compiledPattern('*x'), new Budget(UNLIMITED));
  const keys = Array.from({ length: 3200 }, (_, at) => `m${at}`);
  const kept = keys.filter((key) => !mayOmit(key));
  t.ok(kept.length > 50 && kept.length < 200);
  t.strictSame(
    keys.filter((key) => ![key, key].map(mayOmit).includes(true)),
    kept,
  );
});
