import assert from 'node:assert/strict';
import t from 'tap';
import { Budget, UNLIMITED } from '../../../../src/commands/budget.js';
import { callNamed, runCall } from '../../../../src/commands/table.js';
import { StagedTransaction } from '../../../../src/commands/transaction.js';
import { SIEVE_LEVEL } from '../../../../src/kv/feature-level.js';
import { names, StoredState } from '../stored-state.js';
import { bytes } from '../support.js';

const stored = new StoredState();
const SCORES = ['-0', '0', 'inf', '-inf', '0.1', '1e308', '-7'];
const MEMBERS: Readonly<Record<string, readonly string[]>> = {
  a: names('m', 3000),
  b: names('m', 3500, 1500),
  c: [...names('m', 4000, 2000), '', ...names('w'.repeat(100), 50)],
  d: [...names('m', 100, 2500), '', ...names('w'.repeat(100), 50, 25)],
  long: [...names('m', 3000, 1000), 'x'.repeat(200_000)],
  few: names('m', 5, 2600),
  numbers: Array.from({ length: 300 }, (_, at) => String(7 * at - 99)),
  numbers2: Array.from({ length: 400 }, (_, at) => String(3 * at)),
  batches: names('m', 30_000),
  batches2: names('m', 31_000, 9000),
};
for (const [key, members] of Object.entries(MEMBERS)) {
  stored.run('sadd', key, members);
  stored.run(
    'zadd',
    `z${key}`,
    members.flatMap((member, at) => [SCORES[(at + key.length) % 100] ?? String(at / 7), member]),
  );
}
await stored.checkpoint();
stored.run('srem', 'b', names('m', 100, 2550));
stored.run('zrem', 'zb', names('m', 100, 2550));

/** Runs a call after a staged change, and counts the records that it reads. */
function runAt(level: number, line: string): { readonly reply: unknown; readonly reads: number } {
  const { elements } = stored.state;
  const tx = new StagedTransaction(stored.state, { level, valueBytes: 1 << 20, budget: new Budget(UNLIMITED) });
  const run = ([name = '', ...args]: string[]): unknown => runCall(tx, callNamed(name), args.map(bytes));
  run(['srem', 'c', 'm02700']);
  run(['zadd', 'zc', '5', 'm01700']);
  const get = elements.get.bind(elements);
  let reads = 0;
  elements.get = (key) => {
    reads++;
    return get(key);
  };
  const reply = run(line.split(' '));
  elements.get = get;
  return { reply, reads };
}

t.test('whole reads give the replies of point reads, in their order', async () => {
  for (const keys of [
    'a b',
    'c b a',
    'd c',
    'c d',
    'a long',
    'long a',
    'a few b',
    'numbers numbers2',
    'batches batches2',
  ]) {
    const { length } = keys.split(' ');
    const sorted = `${length} ${keys.replaceAll(/\w+/g, 'z$&')}`;
    const weights = ['0', '-2', '0.3'].slice(0, length).join(' ');
    for (const line of [
      `sinter ${keys}`,
      `sdiff ${keys}`,
      `sintercard ${length} ${keys}`,
      `sintercard ${length} ${keys} limit 700`,
      `zinter ${sorted} withscores`,
      `zinter ${sorted} weights ${weights} aggregate min withscores`,
      `zinter ${length} z${keys} withscores`,
      `zdiff ${sorted} withscores`,
      `zintercard ${sorted} limit 700`,
    ]) {
      assert.deepEqual(runAt(SIEVE_LEVEL, line).reply, runAt(SIEVE_LEVEL - 1, line).reply, line);
    }
  }
  assert.equal(runAt(SIEVE_LEVEL, 'sintercard 2 a b').reply, 1400);
  assert.equal(runAt(SIEVE_LEVEL, 'zintercard 2 zbatches zbatches2').reply, 21_000);
});

t.test('an operand is read whole only from its level on, and only if that saves reads', async () => {
  for (const line of ['sinter a b', 'sdiff a b', 'zintercard 2 za zb', 'zdiff 2 za zb']) {
    assert.ok(runAt(SIEVE_LEVEL - 1, line).reads > 3000, line);
    assert.ok(runAt(SIEVE_LEVEL, line).reads < 500, line);
  }
  assert.ok(runAt(SIEVE_LEVEL, 'sinter d batches').reads < 200);
  assert.ok(runAt(SIEVE_LEVEL, 'sintercard 2 b c limit 1').reads < 1000);
});
