import t from 'tap';
import { originOf, replicaId, type OriginId } from '../../src/base/brand.js';
import { describeValue } from '../../src/lab/sim/checks/merging/describe.js';
import { MergeHistory } from '../../src/lab/sim/checks/merging/history.js';
import { commandOf } from '../../src/lab/sim/clients/mixed/client.js';

/** The key k after a common past and two concurrent sides, of which the second is later. The past is at time 0, the rest at 100. */
function merged(...sides: readonly [past: string, first: string, second: string]): string {
  const history = new MergeHistory();
  const vector = new Map<OriginId, number>();
  for (const [at, side] of sides.entries()) {
    const dot = { origin: originOf(replicaId(`n${at}`), '0000000000000001'), seq: 1 };
    const seen = new Map([...vector].slice(0, 1));
    const commands = side === '' ? [] : [commandOf(side.split('; ').map((line) => line.split(' ')))];
    history.add({
      dot,
      counter: at + 1,
      dependencies: seen,
      writes: [],
      execution: { commands, seen, nowMs: at === 0 ? 0 : 100 },
    });
    vector.set(dot.origin, 1);
  }
  return describeValue(history.valueAt('k', vector, 100)).replace(' until Infinity', '');
}

const TIMELINES = [
  ['incrby k 1', 'incrby k 2', 'incrby k 4', 'string 7'],
  ['incrby k 1', 'incrby k 2', 'set k 10', 'string 12'],
  ['incrby k 1', 'incrby k 2', 'del k', 'string 2'],
  ['set k a', 'set k b', 'del k', 'absent'],
  ['set k a', 'del k', 'set k b', 'string b'],
  ['set k a', 'set k b', 'set k c pxat 50', 'absent'],
  ['', 'set k b', 'set k c pxat 50', 'string b'],
  ['hset k a 1', 'hset k a 2; hset k b 2', 'hset k a 3', 'hash 2 a 3 b 2'],
  ['hincrby k a 1', 'hincrby k a 2', 'hdel k a', 'hash 1 a 2'],
  ['sadd k a b c', 'sadd k a', 'srem k a b', 'set 2 a c'],
  ['zadd k 1 a', 'zadd k 5 a; zincrby k 1 a', 'zadd k 2 a', 'zset 1 a 3'],
  ['', 'pfadd k a b', 'pfadd k b c', 'hyperloglog 3'],
  ['set k a', 'pexpire k 900', 'pexpire k 400', 'string a until 1000'],
  ['set k a px 500', 'persist k', 'pexpire k 900', 'string a'],
  ['set k 9 px 50', 'incrby k 1', 'incrby k 1', 'string 2'],
  ['set k 9 px 500', 'incrby k 1', 'del k', 'string 1 until 500'],
  ['', 'hset k a 1', 'sadd k a', 'hash 1 a 1'],
] as const;

for (const [past, first, second, expected] of TIMELINES) {
  t.equal(merged(past, first, second), expected, `after "${past}", "${first}" is concurrent with "${second}"`);
}
