import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { isLight } from '../../../src/commands/light.js';
import { CALLS } from '../../../src/commands/table.js';
import { KvState } from '../../../src/kv/state.js';
import type { Calls } from '../../../src/kv/types.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { call } from '../../fixtures/replica/scripts.js';
import { MapBase } from '../kv/support.js';

const MIB = 1024 * 1024;
const LIGHT = `set text v; setnx text v; incr text; decr text; incrby text 1; decrby text 1;
  hset hash new v; hset hash field v; hmset hash new v; hsetnx hash new v; hdel hash field; hincrby hash n 1;
  hsetex hash ex 1 fields 1 field v; hsetex hash keepttl fields 1 expiring v; hset hash expiring v;
  sadd set new; srem set short; zadd zset 2 new; zincrby zset 5 short; zrem zset short; geoadd zset 1 1 short;
  lpush list new; rpush list new; lpop list; rpop list; xadd stream * field v`.split(/;\s+/);

function callsOf(...lines: readonly string[]): Calls {
  const list = lines.map((line) => line.split(' ')).map(([name = '', ...args]) => call(name, ...args));
  return { list, keyBytes: 100, valueBytes: MIB, level: SUPPORTED_LEVEL };
}

t.test('a light call stages none of the large values beside it', async (t) => {
  const state = new KvState(new MapBase(), { revision: 0 as Revision, size: 0 });
  const [a, b, c] = ['a', 'b', 'c'].map((letter) => letter.repeat(MIB));
  const filling = callsOf(
    `set text ${a}`,
    `hset hash field ${a} ${b} v`,
    `hsetex hash ex 1 fields 2 expiring ${a} ${c} v`,
    `sadd set ${a} ${b} short`,
    `zadd zset 1 ${a} 2 short 3 ${b}`,
    `rpush list ${a} ${b} ${c}`,
    `xadd stream 1-1 field ${a}`,
  );
  state.commit(stageCalls(state, filling, { wantsReplies: false }).tx);
  for (const line of LIGHT) {
    const { changes, elementChanges } = stageCalls(state, callsOf(line), { wantsReplies: false }).tx;
    const sizes = [...changes.values()].map((item) => (item === null ? 0 : item.end - item.start));
    sizes.push(...[...elementChanges.values()].map((value) => value?.length ?? 0));
    t.strictSame([isLight(callsOf(line)), Math.max(0, ...sizes) < 16 * 1024], [true, true], line);
  }
  const marked = [...CALLS.values()].filter((spec) => spec.isLight !== undefined).map(({ name }) => name);
  t.strictSame(new Set(LIGHT.map((line) => line.split(' ')[0])), new Set(marked), 'every light command has a case');
});

t.test('other calls are not light', async (t) => {
  for (const line of ['lpop list 1000', 'xadd stream maxlen 1 * f v', 'expire text 1', `sadd set${' m'.repeat(100)}`])
    t.notOk(isLight(callsOf(line)), line.slice(0, 30));
  t.notOk(isLight(callsOf('incr a', 'incr b')));
});
