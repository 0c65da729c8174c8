import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { replicaOf } from '../../../../src/base/brand.js';
import { createPrng } from '../../../../src/base/prng.js';
import { LEAVES } from '../../../../src/kv/dotted/leaf-sums.js';
import { EffectWriter } from '../../../../src/kv/merged/effects.js';
import { PAGE_BYTES } from '../../../../src/kv/page-digest.js';
import { judgeVersions } from '../../../../src/replica/control/repair/verdicts.js';
import { effort } from '../../../fixtures/effort.js';
import { Group } from './members.js';
import { commandsOf } from './random-commands.js';

const SEEDS = Array.from({ length: effort(30, 400) }, (_, at) => at + 1);
const ALL_LEAVES = Array.from({ length: LEAVES }, (_, at) => at);

/** One pass of the comparison, which the first member coordinates. */
function compare({ members }: Group): { differing: string[]; costs: number[] } {
  const [differing, costs] = [new Set<string>(), [] as number[]];
  for (let start: string | null = ''; start !== null;) {
    const from: string = start;
    const pages = members.map(
      ({ kv, origin }) => [replicaOf(origin), assertDefined(kv.digestPage(from), 'sorted')] as const,
    );
    for (const id of judgeVersions(new Map(pages), 3)?.differing ?? []) differing.add(id);
    costs.push(pages[0]?.[1].costBytes ?? 0);
    start = pages[0]?.[1].next ?? null;
  }
  return { differing: [...differing], costs };
}

t.test('sound copies never differ, whichever writes each has', async (t) => {
  const alarms = SEEDS.filter((seed) => {
    const [prng, group] = [createPrng(seed), new Group()];
    const { batch, pick } = commandsOf(prng);
    return Array.from({ length: 40 }).some(() => {
      const [member, other, action] = [pick(group.members), pick(group.members), prng.between(0, 19)];
      group.nowMs += prng.between(0, 60);
      if (action < 9) member.run(...batch());
      else if (action < 14) member.receive(() => prng.between(0, 3) > 0);
      else if (action < 16) member.restart();
      else if (action === 16) group.settle();
      else if (member !== other) member.syncFrom(other);
      return compare(group).differing.length > 0;
    });
  });
  t.strictSame(alarms, []);
});

t.test('the comparison finds a wrong string, field or member, in bounded pages', async (t) => {
  const group = new Group();
  const [a, , c] = group.members;
  const fields = Array.from({ length: 2000 }, (_, at) => `f${at} value-${at}.`).join(' ');
  a.run(`hset hash ${fields}`, 'sadd set member.', 'set string text.');
  group.heal();
  c.run('hset hash written meanwhile');
  for (const member of group.members) member.restart();
  const { costs, differing } = compare(group);
  t.strictSame([differing, costs.length > 10, Math.max(...costs) < 1.1 * PAGE_BYTES], [[], true, true]);
  const sound = new Map(c.records);
  for (const text of ['value-7.', 'value-1999.', 'member.', 'text.']) {
    for (const [key, record] of sound)
      c.records.set(
        key,
        Buffer.from(Buffer.from(record).toString('latin1').replaceAll(text, text.replace('.', '!')), 'latin1'),
      );
    c.open();
    t.strictSame(compare(group).differing, ['c'], text);
  }
});

t.test('a scrub repairs the keys of a write that one member has missed, and only there', async (t) => {
  const group = new Group();
  const [a, b] = group.members;
  a.run('incr count', `hset hash old ${'l'.repeat(5000)} kept v`, 'sadd gone m');
  group.heal();
  a.run('incr count; hdel hash old; hincrby hash new 4; del gone; zadd made 1 m');
  const nothing = new EffectWriter();
  nothing.addCommand([]);
  b.kv.apply({ ...assertDefined(group.batches.at(-1), 'written'), payload: nothing.take() }, null);
  t.equal(a.kv.mergeItems(b.kv.itemsOfLeaves(ALL_LEAVES)), 0);
  t.throws(() => b.kv.mergeItems(a.kv.itemsOfLeaves(ALL_LEAVES).subarray(0, -1)), /another member/);
  t.equal(b.kv.mergeItems(a.kv.itemsOfLeaves(ALL_LEAVES)), 4);
  b.restart();
  t.strictSame([b.kv.digest(), b.kv.root(), b.read('get count')], [a.kv.digest(), a.kv.root(), '2']);
});
