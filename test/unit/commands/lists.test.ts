import assert from 'node:assert/strict';
import t from 'tap';
import { LIMITS } from '../../../src/base/limits.js';
import { createPrng } from '../../../src/base/prng.js';
import { BUDGET } from '../../../src/commands/budget.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { isError } from '../../../src/commands/replies.js';
import { callNamed, COLLECTIONS_LEVEL, runCall } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';

type Word = string | number | Uint8Array;

const argumentOf = (word: Word): Uint8Array => (word instanceof Uint8Array ? word : Buffer.from(String(word)));

function plain(reply: Reply | undefined): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString();
  if (Array.isArray(reply)) return reply.map(plain);
  return isError(reply) ? reply.error : reply;
}

function call(state: CollectionState, name: string, ...words: readonly Word[]): unknown {
  return plain(state.transact((tx) => runCall(tx, callNamed(name), words.map(argumentOf)), BUDGET));
}

t.test('a list behaves like an array through checkpoints and restarts', (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(3, 20); seed++) {
    const [random, state] = [createPrng(seed), new CollectionState()];
    const element = (): string => String(random.between(0, 5)).padEnd(random.between(0, 3) ** 7, '.');
    let model: string[] = [];
    for (let step = 0; step < 200; step++) {
      const [kind, count, value] = [random.between(0, 7), random.between(1, 12), element()];
      const values = Array.from({ length: count }, element);
      const isOk = (found: unknown, wanted: unknown): void => assert.deepEqual(found, wanted, `${seed}, step ${step}`);
      if (kind < 2) isOk(call(state, 'rpush', 'k', ...values), model.push(...values));
      else if (kind === 2) isOk(call(state, 'lpush', 'k', ...values), model.unshift(...values.toReversed()));
      else if (model.length === 0) isOk(call(state, 'exists', 'k'), 0);
      else if (kind === 3) isOk(call(state, 'lpop', 'k', count), model.splice(0, count));
      else if (kind === 4) isOk(call(state, 'rpop', 'k', count), model.splice(-count).reverse());
      else if (kind === 5) {
        const before = model.length;
        model = model.filter((each) => each !== value);
        isOk(call(state, 'lrem', 'k', 0, value), before - model.length);
      } else if (kind === 6) {
        const at = model.indexOf(value);
        if (at >= 0) model.splice(at, 0, 'new');
        isOk(call(state, 'linsert', 'k', 'before', value, 'new'), at < 0 ? -1 : model.length);
      } else {
        state[count % 2 === 0 ? 'checkpoint' : 'restart']();
        isOk(call(state, 'lrange', 'k', 0, -1), model);
      }
    }
    call(state, 'ltrim', 'k', 1, 0);
    assert.equal(state.storedElements(), 0);
  }
  t.end();
});

t.test('a queue keeps no records of the elements that have passed through it', (t) => {
  const state = new CollectionState();
  const jobs = Array<string>(100).fill('j'.repeat(400));
  call(state, 'lpush', 'k', ...jobs);
  const records = state.storedElements();
  for (let round = 0; round < 50; round++) {
    call(state, 'lpush', 'k', ...jobs);
    call(state, 'rpop', 'k', jobs.length);
  }
  t.ok(state.storedElements() <= records + 1);
  t.end();
});

t.test('one request can search and trim a list of a million elements', (t) => {
  const state = new CollectionState();
  const elements = Array<Uint8Array>(50_000).fill(Buffer.from('element'));
  for (let part = 0; part < 20; part++)
    state.transact((tx) => runCall(tx, callNamed('rpush'), [argumentOf('k'), ...elements]));
  call(state, 'lset', 'k', -2, 'needle!');
  t.equal(call(state, 'lpos', 'k', 'needle!'), 999_998);
  call(state, 'ltrim', 'k', -2, -1);
  t.strictSame(call(state, 'lrange', 'k', 0, -1), ['needle!', 'element']);
  t.end();
});

t.test('a pop that no reply can carry is refused, and removes nothing', (t) => {
  const state = new CollectionState();
  const large = new Uint8Array(LIMITS.replyBytes / 8);
  for (let count = 0; count < 8; count++) call(state, 'rpush', 'k', large);
  t.matchStrict(call(state, 'lpop', 'k', 8), /^ERR Reply too large/);
  t.matchStrict(call(state, 'lmpop', 1, 'k', 'right', 'count', 100), /^ERR Reply too large/);
  t.equal(call(state, 'llen', 'k'), 8);
  t.end();
});

function sortIn(state: CollectionState, isPartition: boolean, ...words: readonly Word[]): unknown {
  const list = [{ name: 'sort', args: words.map(argumentOf) }];
  const calls = { list, isPartition, keyBytes: 16, valueBytes: LIMITS.valueBytes, level: COLLECTIONS_LEVEL };
  return plain(stageCalls(state.state, calls, { wantsReplies: true }).replies[0]);
}

t.test('in a partition, SORT follows only patterns that keep the hash tag of its key', (t) => {
  const state = new CollectionState();
  call(state, 'rpush', '{q}ids', 1, 2);
  call(state, 'mset', '{q}w1', 9, '{q}w2', 8, 'w1', 7, 'w2', 6);
  t.strictSame(sortIn(state, true, '{q}ids', 'by', '{q}w*', 'get', '#', 'get', '{q}w*'), ['2', '8', '1', '9']);
  t.strictSame(sortIn(state, true, '{q}ids', 'by', 'nosort', 'get', 'nothing'), [null, null]);
  t.strictSame(sortIn(state, false, '{q}ids', 'by', 'w*'), ['2', '1']);
  for (const pattern of ['w*', '{p}w*', '*{q}', '{q*}', '{}{q}*', 'q*']) {
    t.matchStrict(sortIn(state, true, '{q}ids', 'by', pattern), /^ERR BY option of SORT denied/, pattern);
    t.matchStrict(sortIn(state, true, '{q}ids', 'get', pattern), /^ERR GET option of SORT denied/, pattern);
  }
  t.strictSame(sortIn(state, true, 'absent', 'by', 'w*'), [], 'an absent key needs no lookup');
  t.end();
});

t.test('SORT stores under no key that is out of bounds, and its results are bounded', (t) => {
  const state = new CollectionState();
  call(state, 'rpush', 'k', ...Array<number>(200).fill(1));
  t.matchStrict(sortIn(state, false, 'k', 'store', ''), /The key is empty/);
  t.matchStrict(sortIn(state, false, 'k', 'store', 'k'.repeat(17)), /The key has 17 bytes, the limit is 16/);
  call(state, 'set', 'v1', new Uint8Array(1 << 20));
  t.matchStrict(sortIn(state, false, 'k', 'get', 'v*', 'store', 'out'), /^ERR Request too large/);
  t.end();
});
