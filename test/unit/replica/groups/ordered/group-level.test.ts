import { Buffer } from 'node:buffer';
import t from 'tap';
import { groupId } from '../../../../../src/base/brand.js';
import { decodeMeta, encodeMeta } from '../../../../../src/kv/records.js';
import { metasOfParts } from '../../../../../src/kv/split.js';
import type { Command } from '../../../../../src/kv/types.js';
import { atKnownLevel, GroupLevel } from '../../../../../src/replica/groups/ordered/group-level.js';
import { BatchBuilder, decodeBatch, KvStateMachine, type KvBase } from '../../../../../src/state-machine/index.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { call } from '../../../../fixtures/replica/scripts.js';

const EMPTY: KvBase = { get: () => undefined, has: () => false, range: () => [] };
const RAISE: Command = { operations: [], level: 1 };
const INCREMENT: Command = { operations: [], calls: { list: [call('incr', 'a')], keyBytes: 9, valueBytes: 9 } };

function batchOf(command: Command): Uint8Array {
  const builder = new BatchBuilder(true);
  builder.addCommand(command);
  return builder.take();
}

function machineAfter(...commands: readonly Command[]): KvStateMachine {
  const machine = KvStateMachine.open(EMPTY, null);
  for (const command of commands) machine.applyBatch(batchOf(command), null);
  return machine;
}

/** A leader whose log is `appended`, and is applied only by the test. */
function leaderOf(machine: KvStateMachine, current: number) {
  const appended: Uint8Array[] = [];
  const cluster = { current, onApplied: (level: number) => void (cluster.current = level) };
  const level = new GroupLevel({
    cluster,
    reader: () => machine.reader,
    leads: () => true,
    append: (payload) => appended.push(payload) > 0,
  });
  return { appended, cluster, level };
}

t.test(
  'the level is part of the digest, the checkpoint and the halves of a split, and takes no revision',
  async (t) => {
    const [old, raised] = [machineAfter(), machineAfter(RAISE)];
    t.strictSame([raised.reader.level, raised.reader.revision], [1, 0]);
    t.not(raised.digest(), old.digest());
    t.equal(KvStateMachine.open(EMPTY, old.freeze().meta).reader.level, 0);
    const { meta } = raised.freeze();
    t.equal(KvStateMachine.open(EMPTY, meta).reader.level, 1);
    t.matchStrict(
      metasOfParts(EMPTY, meta, 2, () => 0)
        .next()
        .value?.map(decodeMeta),
      [{ level: 1 }, { level: 1 }],
    );
  },
);

t.test(
  'calls are stamped ahead of the applied level, raise the group, and an older entry does not lower it',
  async (t) => {
    t.equal(leaderOf(machineAfter(), 0).level.stamp(INCREMENT), INCREMENT);
    const stamped = leaderOf(machineAfter(), 1).level.stamp(INCREMENT);
    t.matchStrict(decodeBatch(batchOf(stamped)), { commands: [{ calls: { level: 1 } }] });
    t.matchStrict(machineAfter(stamped, INCREMENT).reader, { level: 1, revision: 2 });
  },
);

t.test('a leader appends one raise in its term, and none to a closed group', async (t) => {
  const { appended, level } = leaderOf(machineAfter(), 1);
  level.check();
  level.check();
  t.strictSame(appended, [batchOf(RAISE)]);
  level.forget();
  level.check();
  t.equal(appended.length, 2);
  const close: Command = {
    operations: [{ op: 'put', key: 'a', value: Buffer.alloc(0), condition: { kind: 'present' } }],
    closes: 1,
  };
  const closed = leaderOf(machineAfter(close), 1);
  closed.level.check();
  t.strictSame(closed.appended, []);
});

t.test('an applied raise is reported to the replica', async (t) => {
  const { appended, cluster, level } = leaderOf(machineAfter(RAISE), 0);
  level.check();
  t.strictSame([cluster.current, appended], [1, []]);
});

t.test('an entry or a checkpoint of an unknown level is refused with group, levels and remedy', async (t) => {
  const level = SUPPORTED_LEVEL + 1;
  const group = groupId('orders', 3);
  const message = new RegExp(`orders/3 is at feature level ${level}.* up to ${SUPPORTED_LEVEL}. Use the version`);
  const machine = machineAfter();
  // The command has a field that no version can decode.
  const newer = Buffer.from([0x0a, 7, ...batchOf({ operations: [], level }).subarray(2), 0xff]);
  t.throws(() => atKnownLevel(group, () => machine.applyBatch(newer, null)), {
    code: exactly('data_dir_newer'),
    message,
  });
  const meta = encodeMeta({ ...decodeMeta(machine.freeze().meta), level });
  t.throws(() => atKnownLevel(group, () => KvStateMachine.open(EMPTY, meta)), {
    code: exactly('data_dir_newer'),
    message,
  });
});
