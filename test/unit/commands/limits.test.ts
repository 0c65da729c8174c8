/** A limit that Redis lacks ends a script or transaction as a whole. An error that Redis has leaves the rest in effect. */
import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { budgetRefusal, DEFAULT_POLICY, limitsOf, type RequestPolicy } from '../../../src/commands/budget.js';
import { stageCalls, type StagedCalls } from '../../../src/commands/execute.js';
import { KvState } from '../../../src/kv/state.js';
import type { CallRequest, Calls } from '../../../src/kv/types.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { call, script, textOf } from '../../fixtures/replica/scripts.js';
import { MapBase } from '../kv/support.js';

const MIB = 1024 * 1024;
const BEFORE = call('set', 'before', 'x'.repeat(100));

function stage(
  list: readonly CallRequest[],
  policy: Partial<RequestPolicy> = {},
  more: Partial<Calls> = {},
): StagedCalls {
  const state = new KvState(new MapBase(), { revision: 0 as Revision, size: 0 });
  const limits = limitsOf({ ...DEFAULT_POLICY, ...policy });
  return stageCalls(
    state,
    { list, keyBytes: 10, valueBytes: 100, level: SUPPORTED_LEVEL, ...more },
    { wantsReplies: true, limits },
  );
}

/** The refusal of a request that has changed nothing; otherwise its replies. */
function outcomeOf({ replies, tx }: StagedCalls): string {
  return tx.hasChanges || tx.done.length > 0
    ? `changed: ${textOf(replies)}`
    : (budgetRefusal(replies) ?? textOf(replies));
}

/** The requests that run `words` behind a write. */
function formsOf([name = '', ...args]: readonly string[]): Record<string, readonly CallRequest[]> {
  const write = "redis.call('SET', 'before', string.rep('x', 100))";
  return {
    MULTI: [BEFORE, call(name, ...args), call('set', 'after', '1')],
    call: [script(`${write} return redis.call(unpack(ARGV))`, name, ...args)],
    pcall: [script(`${write} pcall(redis.pcall, unpack(ARGV)) return 1`, name, ...args)],
    'a script in MULTI': [call('set', 'first', '1'), script(`${write} redis.call(unpack(ARGV))`, name, ...args)],
  };
}

t.test('a limit on keys or values undoes the whole request, and its error names the option', async (t) => {
  const long = 'x'.repeat(101);
  for (const [words, option] of [
    [['set', 'k', long], 'limits.valueBytes'],
    [['hset', 'k', 'field', long], 'limits.valueBytes'],
    [['xadd', 'k', '*', 'field', long], 'limits.valueBytes'],
    [['xgroup', 'create', 'k', long, '$', 'mkstream'], 'limits.valueBytes'],
    [['append', 'before', 'x'], 'limits.valueBytes'],
    [['setrange', 'k', '100', 'x'], 'limits.valueBytes'],
    [['setbit', 'k', '800', '1'], 'limits.valueBytes'],
    [['bitfield', 'k', 'set', 'u8', '799', '1'], 'limits.valueBytes'],
    [['set', 'x'.repeat(11), 'v'], 'limits.keyBytes'],
    [['rename', 'before', 'x'.repeat(11)], 'limits.keyBytes'],
    [['set', '', 'v'], 'empty'],
  ] as const) {
    for (const [form, list] of Object.entries(formsOf(words))) {
      t.matchStrict(
        outcomeOf(stage(list)),
        new RegExp(`^Request too large: .*${option}.*Nothing was changed`),
        `${words[0]}: ${form}`,
      );
    }
  }
});

t.test('an error that Redis has leaves the earlier changes', async (t) => {
  for (const words of [
    ['incr', 'before'],
    ['lpush', 'before', 'x'],
    ['setrange', 'k', String(2 ** 29), 'x'],
    ['setbit', 'k', String(2 ** 32), '1'],
  ]) {
    for (const [form, list] of Object.entries(formsOf(words)))
      t.matchStrict(outcomeOf(stage(list)), /^changed/, `${words[0]}: ${form}`);
  }
});

t.test('a single command keeps its own error', async (t) => {
  t.matchStrict(outcomeOf(stage([call('setrange', 'k', '100', 'x')])), /^ERR string exceeds maximum allowed size/);
});

t.test('the limits of replies and of Lua undo the whole request', async (t) => {
  const large = call('setrange', 'large', String(8 * MIB - 1), 'x');
  const reads = Array.from({ length: 9 }, () => call('get', 'large'));
  const outcome = (...list: readonly CallRequest[]): string =>
    outcomeOf(stage([large, ...list], {}, { valueBytes: 8 * MIB }));
  t.matchStrict(outcome(...reads), /^Request too large: the replies of one request/);
  t.matchStrict(outcome(call('mget', ...reads.map(() => 'large'))), /^Request too large: the replies of one request/);
  const repeating = "local v, t = redis.call('GET', 'large'), {} for i = 1, 9 do t[i] = v end return t";
  t.matchStrict(outcome(script(repeating)), /^Request too large: the replies of one request/);
  const doubling = "pcall(function() local s = 'x' while true do s = s .. s end end)";
  t.matchStrict(outcome(script(doubling)), /^Request too large: a script has ended: not enough memory/);
  t.matchStrict(
    outcomeOf(stage([script(`redis.call('SET', 'k', 1) ${doubling}`)])),
    /^ERR Script ended: not enough memory/,
  );
});

t.test('a forwarded request is refused if its replies would not fit one frame', async (t) => {
  const reads = Array.from({ length: 4 }, () => call('get', 'large'));
  const list = [call('setrange', 'large', String(8 * MIB - 1), 'x'), ...reads];
  const { replies, tx } = stage(list, {}, { valueBytes: 8 * MIB, isForwarded: true });
  t.matchStrict([tx.hasChanges, budgetRefusal(replies)], [false, /a request that another replica runs/]);
  t.ok(stage(list, {}, { valueBytes: 8 * MIB }).tx.hasChanges);
});

t.test('the clock ends a request at limits.commandTimeMs', async (t) => {
  let nowMs = 0;
  const policy = { timeMs: 60_000, clock: { monotonicMs: () => (nowMs += 1000) } };
  const outcome = outcomeOf(stage([script("redis.call('SET', 'k', 1) while true do end")], policy));
  t.matchStrict(outcome, /^Request too large: .*60000 ms \(limits.commandTimeMs\)/);
  t.equal(nowMs, 62_000);
});

t.test('what a request may stage follows from the heap', async (t) => {
  const filling = [script("for i = 1, 50000 do redis.call('SET', i, i) end return 1")];
  t.matchStrict(outcomeOf(stage(filling, { heapBytes: 128 * MIB })), /a heap of 128 MiB \(--max-old-space-size\)/);
  t.equal(outcomeOf(stage(filling, { heapBytes: 512 * MIB })), 'changed: 1');
});

t.test('a pop is refused if the replicas could not build its reply', async (t) => {
  const state = new KvState(new MapBase(), { revision: 0 as Revision, size: 0 });
  const members = Array.from({ length: 100_000 }, (_, at) => String(at));
  const run = (request: CallRequest, heapBytes: number): StagedCalls =>
    stageCalls(
      state,
      { list: [request], keyBytes: 10, valueBytes: 100, level: SUPPORTED_LEVEL },
      { wantsReplies: true, limits: limitsOf({ ...DEFAULT_POLICY, heapBytes }) },
    );
  state.commit(run(call('rpush', 'list', ...members), 1024 * MIB).tx);
  t.matchStrict(outcomeOf(run(call('lpop', 'list', '100000'), 100 * MIB)), /a heap of 100 MiB/);
  t.ok(run(call('lpop', 'list', '100000'), 256 * MIB).tx.hasChanges);
});

t.test('the log carries DEL with the keys that it has deleted', async (t) => {
  const { tx } = stage([BEFORE, call('del', 'absent', 'before', 'before'), call('del', 'absent')]);
  t.strictSame(
    tx.done.map(({ args, name }) => `${name} ${args.length}`),
    ['set 2', 'del 1'],
  );
});
