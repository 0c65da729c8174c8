import t from 'tap';
import { DEFAULT_LIMITS } from '../../../../../src/commands/budget.js';
import { withTime } from '../../../../../src/kv/batch-time.js';
import type { CallRequest, Command } from '../../../../../src/kv/types.js';
import { Projection } from '../../../../../src/replica/groups/execution/projection.js';
import { BatchBuilder, KvStateMachine } from '../../../../../src/state-machine/index.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { call, calls, script, textOf } from '../../../../fixtures/replica/scripts.js';

const DBSIZE = call('dbsize');
const EXPIRED_MS = 2000;

function entry(timeMs: number, command: Command): Uint8Array {
  const builder = new BatchBuilder(true);
  builder.addCommand(command);
  return withTime(builder.take(), timeMs);
}

function atLevel(level: number, ...list: readonly CallRequest[]): Command {
  return { operations: [], calls: { list, keyBytes: 100, valueBytes: 100, level } };
}

/** A state whose only key, `k`, has expired by EXPIRED_MS. */
function withExpiringKey(level: number): KvStateMachine {
  const machine = KvStateMachine.open(new MemoryCheckpoint(), null);
  machine.applyBatch(entry(1000, atLevel(level, call('set', 'k', '1', 'px', '10'))), null);
  return machine;
}

function applied(level: number, ...list: readonly CallRequest[]): string {
  let text = '';
  withExpiringKey(level).applyBatch(entry(EXPIRED_MS, atLevel(level, ...list)), {
    onPut: () => undefined,
    onResult: (_position, { replies }) => void (text = textOf(replies ?? null)),
  });
  return text;
}

function projected(projection: Projection, ...list: readonly CallRequest[]): string {
  projection.begin(EXPIRED_MS);
  return textOf(projection.stage({ list, keyBytes: 100, valueBytes: 100, level: 1 }, DEFAULT_LIMITS).replies);
}

t.test('DBSIZE in a transaction counts a rewritten expired key once', async (t) => {
  const set = call('set', 'k', '2');
  t.equal(applied(1, set, DBSIZE), 'OK 1');
  t.equal(applied(1, DBSIZE, set, DBSIZE, set, call('set', 'other', '1'), DBSIZE), '1 OK 1 OK OK 2');
  t.equal(applied(1, set, call('del', 'k'), DBSIZE), 'OK 1 0');
  t.equal(applied(1, DBSIZE, call('flushdb'), set, DBSIZE), '1 OK OK 1');
  t.equal(applied(0, set, DBSIZE), 'OK 2', 'entries of level 0 replay as the releases applied them');
});

t.test('DBSIZE in a script counts a rewritten expired key once', async (t) => {
  const projection = new Projection(withExpiringKey(1).projectionBase, () => undefined);
  t.equal(projected(projection, script("redis.call('SET', 'k', '2') return redis.call('DBSIZE')")), '1');
});

t.test('an unapplied write to an expired key counts once, before and after the removal of the key', async (t) => {
  const machine = withExpiringKey(1);
  const projection = new Projection(machine.projectionBase, () => undefined);
  const entries = [calls(call('get', 'other')), calls(call('set', 'k', '2'))].map((it) => entry(EXPIRED_MS, it));
  for (const [at, payload] of entries.entries()) t.ok(projection.addEntry(at + 2, payload));
  t.equal(projected(projection, DBSIZE), '1');
  for (const [at, payload] of entries.entries()) {
    machine.applyBatch(payload, null);
    projection.dropUpTo(at + 2);
    t.equal(machine.reader.size, at, 'the first entry removes the key, and the second writes it');
    t.equal(projected(projection, DBSIZE), '1');
  }
});
