import t from 'tap';
import { commandOf } from '../../../../../../src/api/resp/across/move-side.js';
import type { GroupId } from '../../../../../../src/base/brand.js';
import type { Entry } from '../../../../../../src/engines/entry.js';
import { BatchBuilder } from '../../../../../../src/kv/batch-builder.js';
import { withTime } from '../../../../../../src/kv/batch-time.js';
import { PartitionHistories } from '../../../../../../src/lab/sim/checks/archive/histories.js';
import type { SimProcess, Violation } from '../../../../../../src/lab/sim/world/types.js';
import type { StoredRecord } from '../../../../../../src/storage/wal/unit-encoder.js';

const GROUP = 'app/0';

/** One of `replicas` replicas applies entries. The digest of its state is the index of the last one. */
function recorded(replicas = 1) {
  const state = { trueMs: 0, shownMs: 0, index: 0, revision: 0 };
  const clocks = new Map<string, number>();
  const process = {
    wallMs: 0,
    served: { time: { nowMs: () => state.shownMs, ahead: () => clocks } },
    memberOf: () => ({ appliedIndex: state.index, revision: state.revision, digest: () => String(state.index) }),
  } as unknown as SimProcess;
  const histories = new PartitionHistories(
    () => state.trueMs,
    () => Array.from({ length: replicas }, () => process),
  );
  /** Applies a write with a timestamp, or else an entry without commands. */
  const apply = (trueMs: number, shownMs: number, stampMs?: number, group = GROUP): void => {
    const index = state.index + 1;
    Object.assign(state, { trueMs, shownMs, index, revision: state.revision + Number(stampMs !== undefined) });
    const builder = new BatchBuilder(true);
    builder.addCommand(commandOf([['incr', 'a']]));
    const content =
      stampMs === undefined
        ? { kind: 'noop', payload: new Uint8Array() }
        : { kind: 'commands', payload: withTime(builder.take(), stampMs) };
    histories.onApplied(process, group as GroupId, { index, term: 1, ...content } as Entry);
  };
  /** Makes the next index durable. */
  const log = (trueMs: number, term: number): void => {
    state.trueMs = trueMs;
    histories.onDurable(process, [
      { kind: 'entry', group: GROUP, entry: { index: state.index + 1, term } } as StoredRecord,
    ]);
  };
  /** The invariant that a restore of the state after `index` violates. */
  const restore = (index: number, atMs: number, passedMs = Infinity, completeMs = Infinity) => {
    try {
      histories.checkState(GROUP, String(index), atMs, passedMs, completeMs);
      return null;
    } catch (error) {
      return (error as Violation).invariant;
    }
  };
  return { apply, clocks, histories, log, restore };
}

t.test('a write is due at its timestamp only as far as a pause of the cluster time explains it', (t) => {
  const paused = recorded();
  paused.apply(0, 10_000, 10_000);
  paused.apply(100, 10_070, 10_100);
  t.equal(paused.restore(1, 10_090), null);
  t.equal(paused.restore(1, 10_110), 'restore-complete');

  paused.apply(30_100, 10_100, 40_100);
  t.equal(paused.restore(2, 12_200), 'restore-complete', 'and by no more than correct clocks differ');

  const steady = recorded();
  steady.apply(0, 10_000, 10_000);
  steady.apply(70, 10_070, 10_100);
  t.equal(steady.restore(1, 10_090), 'restore-complete');
  t.end();
});

t.test('a keyspace may be restored empty before its creation, but never with a write', (t) => {
  const { apply, restore } = recorded();
  apply(5000, 15_000);
  apply(5001, 15_001);
  apply(5002, 15_002, 15_002);
  t.equal(restore(2, 11_000, 4000), null);
  t.equal(restore(3, 11_000, 4000), 'restore-not-later');
  t.end();
});

t.test('a restore may have a write that was logged before its moment and committed after it', (t) => {
  for (const [loggedMs, term, violated] of [
    [100, 1, null],
    [4500, 1, 'restore-not-later'],
    [100, 2, 'restore-not-later'],
  ] as const) {
    const { apply, log, restore } = recorded();
    apply(0, 10_000, 10_000);
    log(loggedMs, term);
    apply(6000, 16_000, 10_100);
    t.equal(restore(2, 14_000, 4000), violated, `logged at ${loggedMs} in term ${term}`);
    t.equal(restore(2, 14_000, 4000, 5000), 'restore-not-later', 'not once its chain was complete');
  }
  t.end();
});

t.test('the writes after a split are due no earlier than the last batch before it', (t) => {
  const afterSplitOf = (parent: string) => {
    const { apply, histories } = recorded();
    apply(0, 10_000, 10_000, parent);
    apply(500, 10_000, 10_500, parent);
    apply(550, 10_050, undefined, 'app~7x2/0');
    apply(600, 10_100, 10_100, 'app~7x2/0');
    return (atMs: number) => () => histories.checkChoice([parent], atMs, []);
  };
  t.doesNotThrow(afterSplitOf('app~7/0')(10_400));
  t.throws(afterSplitOf('app~7/0')(10_510), /lacks the writes of app~7x2\/0/);
  t.throws(afterSplitOf('app~3/0')(10_400), /lacks the writes of app~7x2\/0/, 'a dropped keyspace is no parent');
  t.end();
});

t.test('the fast clock of a replica that has heard no peer counts only with a timestamp', (t) => {
  const afterFirstEntry = (stampMs?: number) => {
    const { apply, clocks, restore } = recorded(3);
    apply(0, 3_610_000, stampMs);
    clocks.set('n1', 3_600_000).set('n2', 0).set('n3', 0);
    apply(100, 10_100, 10_100);
    return restore(1, 10_200);
  };
  t.equal(afterFirstEntry(), 'restore-complete');
  t.equal(afterFirstEntry(3_610_000), null);
  t.end();
});
