/** Tests of bounds, random members and cursors, which the comparison with redis-server cannot cover. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { BUDGET, BudgetExceeded } from '../../../src/commands/budget.js';
import { REPLY_TOO_LARGE } from '../../../src/commands/reply-limit.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { CollectionState } from '../../fixtures/collection-state.js';

const MIB = 1024 * 1024;

type Call = (name: string, ...words: readonly (string | Uint8Array)[]) => Reply;

/** Runs calls within the budget, on a state whose key `z` has the members m0, m1, … with the scores 0, 1, …. */
function withSet(length: number): Call {
  const state = new CollectionState();
  const call: Call = (name, ...words) => {
    const args = words.map((word) => (typeof word === 'string' ? Buffer.from(word) : word));
    return state.transact((tx) => runCall(tx, callNamed(name), args), BUDGET);
  };
  call('zadd', 'z', ...Array.from({ length }, (_, at) => [String(at), `m${at}`]).flat());
  return call;
}

function texts(reply: Reply): string[] {
  return (reply as readonly Uint8Array[]).map((bytes) => Buffer.from(bytes).toString());
}

t.test('ZRANDMEMBER draws distinct members, or with a negative count each member about equally often', async (t) => {
  const call = withSet(300);
  t.equal(new Set(texts(call('zrandmember', 'z', '299'))).size, 299);
  t.strictSame(texts(call('zrandmember', 'z', '300')), texts(call('zrevrange', 'z', '0', '-1')));
  const counts = new Map<string, number>();
  for (const member of texts(call('zrandmember', 'z', '-30000'))) counts.set(member, (counts.get(member) ?? 0) + 1);
  t.equal(counts.size, 300);
  t.ok([...counts.values()].every((count) => count > 50 && count < 150));
});

t.test('a huge count is refused by the budget before anything is drawn', async (t) => {
  t.throws(() => withSet(1)('zrandmember', 'z', '-9223372036854775807'), BudgetExceeded);
});

t.test('ZSCAN returns each lasting member once, while scores change and other members come and go', async (t) => {
  const call = withSet(500);
  const seen: string[] = [];
  let cursor = '0';
  let pages = 0;
  do {
    const [next, page] = call('zscan', 'z', cursor, 'MATCH', 'm*', 'COUNT', '20') as readonly [Uint8Array, Reply];
    seen.push(...texts(page).filter((_, at) => at % 2 === 0));
    cursor = Buffer.from(next).toString();
    call('zadd', 'z', '-1', `m${7 * pages}`, '3', `other${pages}`);
    call('zrem', 'z', `other${pages++ - 2}`);
  } while (cursor !== '0');
  t.ok(pages > 20);
  t.strictSame([seen.length, new Set(seen).size], [500, 500]);
});

t.test('long members: a pop that no reply could carry removes nothing, and a union tells them apart', async (t) => {
  const call = withSet(1);
  for (let at = 1; at <= 9; at++) call('zadd', 'z', String(at), Buffer.alloc(8 * MIB).fill(at, 8 * MIB - 1));
  t.strictSame(call('zpopmax', 'z', '9'), REPLY_TOO_LARGE);
  t.strictSame(call('zrange', 'z', '0', '-1'), REPLY_TOO_LARGE);
  t.equal(call('zcard', 'z'), 10);
  t.equal(call('zrangestore', 'two', 'z', '1', '2'), 2);
  t.equal(call('zunionstore', 'union', '2', 'two', 'two'), 2);
});
