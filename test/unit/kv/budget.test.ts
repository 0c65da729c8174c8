import { createHash } from 'node:crypto';
import t from 'tap';
import type { Revision } from '../../../src/base/brand.js';
import { LIMITS } from '../../../src/base/limits.js';
import {
  Budget,
  BudgetExceeded,
  budgetRefusal,
  DEFAULT_LIMITS,
  DEFAULT_POLICY,
  limitsOf,
  PROGRESS_WORK,
  UNLIMITED,
} from '../../../src/commands/budget.js';
import { readScript, stageCalls, type StagedCalls } from '../../../src/commands/execute.js';
import { readCall } from '../../../src/commands/read.js';
import { callNamed } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { weightOf } from '../../../src/commands/weight.js';
import { BatchReader } from '../../../src/kv/batch-reader.js';
import { ByteWriter } from '../../../src/kv/byte-writer.js';
import { writeCommand } from '../../../src/kv/command-encoder.js';
import { DEFAULT_CALLER } from '../../../src/kv/script-caller.js';
import { KvState } from '../../../src/kv/state.js';
import type { CallRequest, Calls, Command } from '../../../src/kv/types.js';
import type { KvStateMachine } from '../../../src/state-machine/index.js';
import { call } from './hostile-input.js';
import { batchOf, bytes, fresh, MapBase, put, run, textOf } from './support.js';

const MIB = 1024 * 1024;
const SIZES = { keyBytes: 1024, valueBytes: MIB };
const LAST_BIT = String(8 * MIB - 1);
const TOO_MUCH_WORK = /needs more than the \d+ (work units|ms)/;

function multi(list: readonly CallRequest[], more: Partial<Calls> = {}): Command {
  return { operations: [], calls: { list, ...SIZES, level: 1, ...more } };
}

function replies(machine: KvStateMachine, list: readonly CallRequest[], more?: Partial<Calls>): readonly Reply[] {
  return run(machine, multi(list, more)).replies ?? [];
}

function times(count: number, each: (at: number) => CallRequest): CallRequest[] {
  return Array.from({ length: count }, (_, at) => each(at));
}

function script(source: string, name = 'eval'): CallRequest {
  const sha = createHash('sha1').update(source).digest('hex');
  return { ...call(name, source, '0'), script: { sha, caller: DEFAULT_CALLER } };
}

function emptyState(): KvState {
  return new KvState(new MapBase(), { revision: 0 as Revision, size: 0 });
}

const LEADER_LIMITS = limitsOf({ ...DEFAULT_POLICY, timeMs: 200 });

/** Runs calls as a leader does, without committing them. */
function stage(...list: readonly CallRequest[]): StagedCalls {
  return stageCalls(emptyState(), { list, ...SIZES, level: 1 }, { wantsReplies: true, limits: LEADER_LIMITS });
}

function withBitmap(): KvStateMachine {
  const machine = fresh();
  replies(machine, [call('setbit', 'day', LAST_BIT, '1')]);
  return machine;
}

const HUGE_BITOP = call('bitop', 'or', 'all', ...Array.from({ length: 5000 }, () => 'day'));

t.test('a budget reports progress, and stays exceeded once it is', async (t) => {
  let reports = 0;
  const budget = new Budget({ ...UNLIMITED, work: 10 * PROGRESS_WORK }, () => reports++);
  for (let at = 0; at < 100; at++) budget.charge(PROGRESS_WORK / 10);
  t.strictSame([reports, budget.remaining, budget.exceeded], [9, 0, null]);
  t.throws(() => budget.charge(1), BudgetExceeded);
  const small = new Budget({ ...UNLIMITED, loggedBytes: 10 });
  t.throws(() => small.chargeLogged(11), BudgetExceeded);
  t.throws(() => small.charge(1), /write commands and messages/);
});

t.test('calls are free only up to their own work, and not without end', async (t) => {
  const callsUntilRefused = (workPerCall: number): number => {
    const budget = new Budget({ ...UNLIMITED, work: 1_000_000 });
    for (let calls = 0; ; calls++) {
      if (budget.remaining < 2 * workPerCall + 100) return calls;
      budget.chargeCall(0, 0);
      budget.charge(workPerCall);
    }
  };
  t.equal(Math.round(callsUntilRefused(960) / 1000), 121);
  t.equal(Math.round(callsUntilRefused(1960) / 100), 10);
  const budget = new Budget({ ...UNLIMITED, work: 1000 });
  for (let calls = 0; calls < 1000; calls++) budget.chargeCall(0, 0);
  t.ok(budget.remaining <= 1000, 'cheap calls save up nothing');
});

t.test('work that differs between replicas counts only in a request that runs on one', async (t) => {
  let reports = 0;
  const budget = new Budget({ ...UNLIMITED, work: 10 }, () => reports++);
  budget.chargeLocal(PROGRESS_WORK);
  t.strictSame([reports, budget.spent], [1, 0]);
  t.throws(() => new Budget({ ...DEFAULT_LIMITS, work: 10 }).chargeLocal(11), BudgetExceeded);
});

t.test('a transaction past its work is refused as a whole, before the work is done', async (t) => {
  const machine = withBitmap();
  const [digest, work] = [machine.digest(), machine.work];
  const found = replies(machine, [call('set', 'a', '1'), call('del', 'b'), HUGE_BITOP, call('set', 'c', '1')]);
  t.equal(found.length, 4);
  t.matchStrict(budgetRefusal(found), TOO_MUCH_WORK);
  t.equal(machine.digest(), digest);
  t.ok(machine.work - work < 4 * PROGRESS_WORK);
  t.equal(budgetRefusal(replies(machine, [call('set', 'a', 'x'), call('incr', 'a')])), null);
});

t.test('a replica without a waiting client counts the same work', async (t) => {
  const [leader, follower] = [withBitmap(), withBitmap()];
  const edits = times(20, (at) => call('setbit', 'day', String(at), '1'));
  const list = edits.flatMap((edit) => [edit, call('mget', 'day', 'a', 'b')]);
  replies(leader, list);
  follower.applyBatch(batchOf(multi(list)), null);
  t.strictSame([follower.work, follower.digest()], [leader.work, leader.digest()]);
});

t.test('staged bytes are bounded at level 1, but not at level 0 or for effects', async (t) => {
  const list = times(130, (at) => call('setrange', `k${at}`, String(MIB - 1), 'x'));
  const machine = fresh();
  t.matchStrict(budgetRefusal(replies(machine, list)), /more than 128 MiB of keys and values/);
  t.equal(machine.reader.size, 0);
  for (const more of [{ level: 0 }, { isEffects: true }]) {
    const unlimited = fresh();
    replies(unlimited, list, more);
    t.equal(unlimited.reader.size, 130);
  }
  const overwrites = list.flatMap(() => [call('del', 'k'), call('setrange', 'k', String(MIB - 1), 'x')]);
  t.equal(replies(machine, overwrites).at(-1), MIB, 'a replaced value no longer counts');
});

t.test('the largest transactions of ordinary commands fit', async (t) => {
  const count = LIMITS.batchOperations;
  const machine = withBitmap();
  const value = 'v'.repeat(1600);
  t.strictSame(
    replies(
      machine,
      times(count, (at) => call('set', `k${at}`, value)),
    ).at(-1),
    { status: 'OK' },
  );
  t.equal(
    replies(
      machine,
      times(count, (at) => call('setbit', 'day', String(at), '1')),
    ).at(-1),
    0,
  );
  t.equal(
    replies(
      machine,
      times(count, (at) => call('getbit', 'day', String(at))),
    ).at(-1),
    1,
  );
  t.equal(
    replies(
      machine,
      times(count, () => call('append', 'log', 'x'.repeat(100))),
    ).at(-1),
    100 * count,
  );
  t.equal(textOf(machine.reader.get('log')), 'x'.repeat(100 * count));
  replies(machine, [call('mset', 'a', 'a'.repeat(4095), 'b', 'a'.repeat(4095))]);
  t.strictSame(replies(machine, [call('lcs', 'a', 'b', 'len')]), [4095]);
});

t.test('edits in place reach no earlier reply, copy or revision', async (t) => {
  const machine = fresh();
  const large = 'a'.repeat(5000);
  run(machine, { operations: [put('k', large)] });
  const before = machine.reader.get('k');
  const write = (text: string): CallRequest => call('setrange', 'k', '0', text);
  const steps = [
    [write('1'), call('get', 'k')],
    [write('2'), call('mget', 'k')],
    [write('3'), call('getrange', 'k', '0', '0')],
    [write('4'), call('copy', 'k', 'copy')],
    [write('5'), call('append', 'k', 'b'), call('append', 'k', 'c'), call('setrange', 'k', '5003', 'd')],
  ];
  const found = replies(machine, steps.flat());
  const seen = [found[1], (found[3] as readonly Reply[])[0], found[5]];
  t.strictSame(
    seen.map((reply) => (reply as Uint8Array)[0]),
    [...bytes('123')],
  );
  const rest = large.slice(1);
  const values = [before, machine.reader.get('copy'), machine.reader.get('k')];
  t.strictSame(values.map(textOf), [large, `4${rest}`, `5${rest}bc\0d`]);
});

t.test('an aborted script leaves the edits before it as they were', async (t) => {
  const machine = fresh();
  const endless = call('eval', "redis.call('setrange', 'k', 0, 'script') while true do end", '0');
  const found = replies(machine, [call('setrange', 'k', '5000', 'x'), endless], { level: 0 });
  t.matchStrict(found, [5001, { error: /^ERR/ }]);
  t.equal(textOf(machine.reader.get('k')), `${'\0'.repeat(5000)}x`);
});

t.test('a script of 100,000 calls with computed names fits', async (t) => {
  const { replies: found, tx } = stage(
    script(
      "for i = 1, 100000 do redis.call('SET', string.format('bull:%s:%d', 'mail', i), i, 'PX', 60000) end return 1",
    ),
  );
  t.strictSame([found, tx.changes.size, tx.done.length], [[1], 100_000, 100_000]);
});

t.test('the scripts of a transaction share one budget, which pcall cannot catch', async (t) => {
  const sum = script('pcall(function() local n = 0 for i = 1, 4e6 do n = n + i end end) return 1');
  t.strictSame(stage(sum).replies, [1]);
  const publishing = script("redis.call('SET', 'a', 1) redis.call('PUBLISH', 'c', 'm')");
  const { replies: found, tx } = stage(publishing, ...times(100, () => sum));
  t.matchStrict(budgetRefusal(found), TOO_MUCH_WORK);
  t.strictSame([tx.changes.size, tx.done, tx.published], [0, [], []]);
});

t.test('the effects of a script fit one log command, and omit calls that changed nothing', async (t) => {
  const writing = (command: string, count: number): CallRequest =>
    script(`local v = string.rep('x', 1048576) for i = 1, ${count} do redis.pcall('${command}', 'k', v) end return 1`);
  const { replies: found, tx } = stage(writing('SET', 29));
  t.strictSame(found, [1]);
  t.ok(batchOf(multi(tx.done, { isEffects: true })).length < LIMITS.commandBytes);
  for (const command of ['SET', 'PUBLISH']) {
    t.matchStrict(budgetRefusal(stage(writing(command, 31)).replies), /more than the 31 MiB of one log entry/, command);
  }
  t.equal(stage(writing('SETNX', 31)).tx.done.length, 1);
});

t.test('reads outside the log have the same budget, and report progress', async (t) => {
  const machine = withBitmap();
  let reports = 0;
  machine.onProgress = () => reports++;
  const counting = script("for i = 1, 10000 do redis.pcall('BITCOUNT', 'day') end return 1", 'eval_ro');
  t.matchStrict(readScript(machine.reader, counting, SIZES), { error: TOO_MUCH_WORK });
  t.ok(reports > 100, `${reports} reports`);
  replies(machine, [call('set', 'a', 'a'.repeat(1000))]);
  reports = 0;
  t.equal(readCall(machine.reader, callNamed('lcs'), ['a', 'a', 'len'].map(bytes)), 1000);
  t.ok(reports > 4, `${reports} reports`);
});

t.test('a script pays for the deleted keys that its scans skip', async (t) => {
  const { replies: found, tx } = stage(
    script(`for i = 1, 5000 do redis.call('SET', 'k' .. i, 1) redis.call('DEL', 'k' .. i) end
      for i = 1, 1000 do redis.call('KEYS', 'k*') end`),
  );
  t.matchStrict(budgetRefusal(found), TOO_MUCH_WORK);
  t.equal(tx.changes.size, 0);
});

t.test('a long entry reports progress between small commands and while it commits', async (t) => {
  const machine = fresh();
  let reports = 0;
  machine.onProgress = () => reports++;
  machine.applyBatch(batchOf(...Array.from({ length: 5000 }, () => multi([call('incr', 'n')]))), null);
  t.ok(reports >= 3, `${reports} reports`);
  let whileCommitting = 0;
  const { revision } = machine.reader;
  machine.onProgress = () => (whileCommitting += Number(machine.reader.revision > revision));
  replies(
    machine,
    times(5000, (at) => call('set', `k${at}`, '1')),
  );
  t.ok(whileCommitting >= 4, `${whileCommitting} reports`);
});

t.test('encoding and decoding the effects of a long script report progress', async (t) => {
  const command = multi(
    times(20_000, (at) => call('set', `key:${at}`, 'value')),
    { isEffects: true },
  );
  const reports = { encoding: 0, decoding: 0 };
  const writer = new ByteWriter();
  writeCommand(writer, command, true, () => reports.encoding++);
  const reader = new BatchReader(writer.take());
  reader.next();
  reader.decode(() => reports.decoding++);
  t.strictSame(reports, { encoding: 7, decoding: 7 });
});

t.test('calls weigh by their arguments, and operations nothing', async (t) => {
  t.equal(weightOf(multi([call('incr', 'a'), call('del', 'a', 'b', 'c', 'd')])), 3);
  t.equal(weightOf({ operations: [put('a', '1')] }), 0);
});
