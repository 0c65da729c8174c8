import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { createPrng } from '../../../src/base/prng.js';
import { BUDGET, BudgetExceeded } from '../../../src/commands/budget.js';
import { REPLY_TOO_LARGE } from '../../../src/commands/reply-limit.js';
import { sizeReadsFor } from '../../../src/commands/reply-limit.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/lua/reply.js';
import { encodeReply } from '../../fixtures/call-state.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';

function call(state: CollectionState, [name = '', ...args]: readonly string[]): Reply {
  return state.transact((tx) => runCall(tx, callNamed(name), args.map(latin1ToBytes)), BUDGET);
}

const numbers = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, at) => String(from + at));

t.test('a huge sample is refused before it is drawn', async (t) => {
  sizeReadsFor(0); // Other tests in this process may have raised the bound.
  const state = new CollectionState();
  call(state, ['sadd', 's', 'a']);
  call(state, ['hset', 'h', 'a', 'b']);
  t.throws(() => call(state, ['srandmember', 's', '-9223372036854775807']), BudgetExceeded);
  t.throws(() => call(state, ['hrandfield', 'h', '-4611686018427387903', 'withvalues']), BudgetExceeded);
  t.throws(() => call(state, ['srandmember', 's', '-1500000']), /Reply too large/);
  t.equal(encodeReply(call(state, ['srandmember', 's', '9223372036854775807'])), '*1\r\n$1\r\na\r\n');
});

t.test('a sample of large values is refused before it fills the memory', async (t) => {
  const state = new CollectionState();
  const value = 'v'.repeat(1024 * 1024);
  call(state, ['hset', 'h', ...numbers(0, 8).flatMap((field) => [field, value])]);
  const sample = (count: string) => () =>
    state.transact((tx) => runCall(tx, callNamed('hrandfield'), ['h', count].map(latin1ToBytes)), {
      ...BUDGET,
      work: 1e6,
    });
  t.doesNotThrow(sample('2'));
  for (const count of ['7', '8']) t.throws(sample(count), BudgetExceeded);
});

t.test('HMGET gives up once its reply is too large', async (t) => {
  const state = new CollectionState();
  call(state, ['hset', 'h', 'f', 'v'.repeat(1024 * 1024)]);
  t.equal(call(state, ['hmget', 'h', ...Array.from({ length: 1000 }, () => 'f')]), REPLY_TOO_LARGE);
});

t.test('SPOP keeps the members that would not fit into its reply', async (t) => {
  const state = new CollectionState();
  call(state, ['sadd', 's', ...numbers(0, 10).map((number) => number.padEnd(8 * 1024 * 1024))]);
  for (const count of ['9', '10']) t.throws(() => call(state, ['spop', 's', count]), /Reply too large/);
  t.equal(call(state, ['scard', 's']), 10);
});

t.test('an operation on large sets may replace one of its operands', async (t) => {
  const state = new CollectionState();
  call(state, ['sadd', 'a', ...numbers(0, 6000)]);
  call(state, ['sadd', 'b', ...numbers(5000, 7000)]);
  t.equal(call(state, ['sintercard', '2', 'a', 'b']), 1000);
  t.equal(call(state, ['sunionstore', 'a', 'a', 'b']), 7000);
  t.equal(call(state, ['sdiffstore', 'b', 'a', 'b']), 5000);
  t.equal(call(state, ['sinterstore', 'a', 'a', 'b']), 5000);
  t.equal(call(state, ['sdiffstore', 'a', 'a', 'b']), 0);
  call(state, ['spop', 'b', '5000']);
  t.equal(state.storedElements(), 0);
});

t.test('SPOP pops the same members from the same state', async (t) => {
  const [first, second] = [new CollectionState(), new CollectionState()].map((state, writes) => {
    if (writes > 0) call(state, ['set', 'other', 'revision']);
    call(state, ['sadd', 's', ...numbers(0, 100)]);
    return encodeReply([call(state, ['spop', 's']), call(state, ['spop', 's', '10'])]);
  });
  t.equal(first, second);
});

t.test('HyperLogLog', async (t) => {
  const state = new CollectionState();
  t.equal(encodeReply(call(state, ['pfselftest'])), '+OK\r\n');

  call(state, ['set', 'cached', 'HYLL\x01\0\0\0\x07\0\0\0\0\0\0\0\x7f\xff']);
  t.equal(call(state, ['pfcount', 'cached']), 7n, 'a count that Redis has cached is used');
  call(state, ['pfadd', 'cached', 'a']);
  t.equal(call(state, ['pfcount', 'cached']), 1n, 'until a register changes');
  t.equal((call(state, ['pfdebug', 'getreg', 'cached']) as number[]).filter((value) => value > 0).length, 1);

  const random = createPrng(FIRST_SEED);
  const draw = (length: number): string => String.fromCharCode(...Array.from({ length }, () => random.between(0, 255)));
  for (let round = 0; round < effort(100, 1000); round++) {
    const isDense = round % 10 === 0;
    const value = `HYLL${isDense ? '\0' : '\x01'}${draw(11)}${draw(isDense ? 12_288 : random.between(0, 12))}`;
    for (const words of [['pfcount'], ['pfmerge'], ['pfadd']]) {
      call(state, ['set', 'k', value]);
      const reply = encodeReply(call(state, [...words, 'k', ...numbers(0, 5)]));
      if (!/^(:|\+OK|-INVALIDOBJ)/.test(reply)) t.fail(`${words[0]} replies ${reply}`);
      const isUnchanged = encodeReply(call(state, ['get', 'k'])) === encodeReply(latin1ToBytes(value));
      if (reply.startsWith('-') && !isUnchanged) t.fail(`${words[0]} failed and changed the key`);
    }
  }
});
