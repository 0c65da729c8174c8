import t from 'tap';
import { limitsOf, type BudgetLimits } from '../../../src/commands/budget.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { isError } from '../../../src/commands/replies.js';
import { call } from '../../fixtures/replica/scripts.js';
import { callsOf, LargeKeys } from './large-calls.js';
import { runAtLeader, stageAtLeader } from './leader.js';

const MIB = 1024 * 1024;
const LENGTH = 12_000;
const ROOMY = limitsOf({ timeMs: 60_000, heapBytes: 2048 * MIB });
/** Less than a Uint8Array for each element. */
const TIGHT: BudgetLimits = { ...ROOMY, heapBytes: 90 * LENGTH };
const NO_HEAP = { error: /^ERR Request too large: it needs more than \d+ MiB of heap/ };

const keys = new LargeKeys(LENGTH, 1);

t.test('a call whose size is known is refused before its work', async (t) => {
  for (const line of [
    'copy hash new',
    'copy zset new',
    'zrangestore new zset 0 -1',
    'sunionstore new set tiny',
    'sdiffstore new set tiny',
    'zunionstore new 2 zset tiny',
    'zdiffstore new 2 zset tiny',
    'zunion 1 zset',
    'sort list alpha',
    'sort_ro set alpha limit 0 1',
    'sort_ro zset by nosort',
  ]) {
    const request = keys.callOf(line);
    const [refused, admitted] = [TIGHT, ROOMY].map((limits) => stageAtLeader(keys.state, request, limits));
    t.matchStrict(refused?.replies[0], NO_HEAP, line);
    t.notOk(isError(admitted?.replies[0]));
    t.ok(Number(refused?.tx.budget.spent) < Number(admitted?.tx.budget.spent) / 5, 'with a fraction of the work');
  }
});

t.test('a working set that grows with the data is refused once it exceeds the heap', async (t) => {
  for (const line of [
    'hrandfield hash <most>',
    'srandmember set <most>',
    'sunion set set2',
    'zinter 2 zset set',
    'zdiff 2 zset set2',
    'dump stream',
    'restore new 0 <dump:list>',
    'restore new 0 <dump:stream>',
    'xclaim stream busy other 0 <ids> justid',
    'xreadgroup group idle reader streams stream >',
    'bitop or new <keys>',
    'keys *',
  ]) {
    t.matchStrict(stageAtLeader(keys.state, keys.callOf(line), TIGHT).replies[0], NO_HEAP, line);
  }
});

t.test('a call with a small result fits, however large its inputs are', async (t) => {
  for (const line of [
    'sinterstore new set tiny',
    'sdiffstore new tiny set',
    'zinterstore new 2 zset tiny',
    'zrangestore new zset 0 9',
  ]) {
    t.notOk(isError(stageAtLeader(keys.state, keys.callOf(line), TIGHT).replies[0]), line);
  }
});

t.test('XREADGROUP delivers what the smallest heap can hold, and every replica delivers the same', async (t) => {
  const { state } = keys;
  const small = limitsOf({ timeMs: 60_000, heapBytes: 6 * MIB });
  const { tx } = stageAtLeader(state, keys.callOf('xreadgroup group idle reader count 99999 streams stream >'), small);
  const applied = stageCalls(state, { ...callsOf(tx.done), isEffects: true }, { wantsReplies: false }).tx;
  t.strictSame([...applied.elementChanges], [...tx.elementChanges]);
  state.commit(applied);
  t.matchStrict(runAtLeader(state, call('xpending', 'stream', 'idle')), [1024]);
});

t.test('XAUTOCLAIM with a huge COUNT claims a part with a heap of 128 MiB, and returns a cursor', async (t) => {
  keys.callOf('xlen stream');
  const limits = limitsOf({ timeMs: 60_000, heapBytes: 128 * MIB });
  const claimFrom = (start: string): unknown => {
    const request = call('xautoclaim', 'stream', 'busy', 'other', '0', start, 'count', '1000000', 'justid');
    const [cursor, claimed] = runAtLeader(keys.state, request, limits) as [string, string[]];
    return [cursor, claimed.length];
  };
  t.strictSame(claimFrom('0'), ['10001-0', 10_000]);
  t.strictSame(claimFrom('10001-0'), ['0-0', 2000]);
});
