import t from 'tap';
import { assert } from '../../../../../src/base/assert.js';
import { groupId, logIndex, replicaId, term, type GroupId } from '../../../../../src/base/brand.js';
import { Checkpointer, type CheckpointerOptions } from '../../../../../src/replica/groups/common/checkpointer.js';
import type { LogPosition } from '../../../../../src/replica/groups/common/log-retention.js';
import { CheckpointQueue } from '../../../../../src/replica/groups/common/checkpoint-queue.js';
import { MemtableBudget } from '../../../../../src/replica/groups/common/memtable-budget.js';
import type { MemberOptions } from '../../../../../src/replica/groups/common/options.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { storageError } from '../../../../../src/storage/runs/errors.js';
import { formedBy } from '../../../../fixtures/membership.js';
import { memberOptions } from '../../../../fixtures/replica/member-options.js';

const KIB = 1024;
/** Logs of two origins, or the one log of a group with a leader. */
const A = groupId('a', 0);
const B = groupId('b', 0);

/** A member that does nothing but checkpoints. */
function stage(
  retainBytes: number,
  entryBytes = 64 * KIB,
  options: Partial<CheckpointerOptions> = { milestoneBytes: Math.max(KIB, retainBytes >> 2) },
  shared: Partial<MemberOptions> = {},
) {
  const positions = new Map<GroupId, LogPosition>();
  const cuts: ReadonlyMap<GroupId, number>[] = [];
  const pins: { at: ReadonlyMap<GroupId, LogPosition> | null } = { at: null };
  const member = memberOptions({ retainBytes, ...shared });
  const kv = {
    changes: 0,
    heapBytes: 0,
    flushBytes: 0,
    hasDeletes: false,
    freeze: () => ({ dropped: [], changes: () => [], meta: new Uint8Array(1), revision: 0 as never }),
    thaw: () => undefined,
    abandonFreeze: () => undefined,
  };
  let count = 0;
  const checkpointer = new Checkpointer({
    member,
    stats: createMemberStats(),
    appliesAhead: false,
    pinnedBytesMax: 4 * retainBytes,
    kv: () => kv,
    positions: () => positions,
    mark: () => ({ index: logIndex(++count), term: term(1), membership: formedBy('n1') }),
    termOf: () => term(1),
    pinned: () => pins.at,
    onCheckpointed: (cut) => cuts.push(new Map([...cut].map(([log, { index }]) => [log, index]))),
    ...options,
  });
  const apply = (log: GroupId, entries: number): void => {
    for (let left = entries; left > 0; left--) {
      const position = { log, index: logIndex((positions.get(log)?.index ?? 0) + 1), term: term(1) };
      positions.set(log, position);
      checkpointer.onApplied(position, entryBytes);
    }
  };
  const checkpoint = async (): Promise<ReadonlyMap<GroupId, number>> => {
    checkpointer.start();
    assert(!checkpointer.tryLock(), 'one at a time');
    await checkpointer.idle();
    return cuts.at(-1) ?? new Map();
  };
  const pin = (log: GroupId, index: number): void => {
    pins.at = new Map([[log, { log, index: logIndex(index), term: term(1) }]]);
  };
  return { apply, checkpoint, checkpointer, kv, member, pin, pins };
}

t.test('tombstones that fill no memtable are flushed after a while, unless the state is small', async (t) => {
  for (const stateBytes of [0, 2048 * KIB]) {
    const store = Object.defineProperty(new MemoryCheckpoint(), 'bytes', { value: stateBytes });
    const { apply, checkpointer, kv } = stage(0, 10, {}, { store });
    const isFlushedAt = async (nowMs: number): Promise<boolean> => {
      checkpointer.check(nowMs);
      await checkpointer.idle();
      return store.mark !== null;
    };
    apply(A, 1);
    t.strictSame([await isFlushedAt(0), await isFlushedAt(60_000)], [false, false]);
    kv.hasDeletes = true;
    t.strictSame([await isFlushedAt(61_000), await isFlushedAt(66_000)], [false, stateBytes > 0]);
  }
});

t.test(
  'a log that grows slowly is flushed after a minute, unless it is small in itself or beside the state',
  async (t) => {
    const secondsOfFlushes = async (
      bytesPerSecond: number,
      stateBytes = 0,
      self = replicaId('n1'),
    ): Promise<number[]> => {
      const store = Object.defineProperty(new MemoryCheckpoint(), 'bytes', { value: stateBytes });
      const { apply, checkpointer } = stage(0, bytesPerSecond, {}, { self, store, checkpointBytes: 128 * KIB * KIB });
      const seconds: number[] = [];
      for (let second = 1; second <= 150; second++) {
        apply(A, 1);
        checkpointer.startIfDue();
        checkpointer.check(1000 * second);
        await checkpointer.idle();
        if ((store.mark?.index ?? 0) > seconds.length) seconds.push(second);
      }
      return seconds;
    };
    t.strictSame(await secondsOfFlushes(128 * KIB), [65, 130]);
    t.strictSame(await secondsOfFlushes(128 * KIB, 0, replicaId('n2')), [75, 150], 'another replica');
    t.strictSame(await secondsOfFlushes(32 * KIB), [128], '4 MiB');
    t.strictSame(await secondsOfFlushes(128 * KIB, KIB ** 3), [128], '1/64 of the state');
    t.strictSame(await secondsOfFlushes(1024 * KIB), [48, 96, 144], 'a faster log gets no additional flush');
  },
);

t.test('a flush that is due by time is paced, until something waits for it', async (t) => {
  for (const cause of ['lock', 'idle', 'now', 'writes'] as const) {
    const store = Object.assign(new MemoryCheckpoint(), {
      isPaced: false,
      setPaced: (isPaced: boolean): void => void (store.isPaced = isPaced),
    });
    const { apply, checkpointer } = stage(0, KIB * KIB, {}, { store, checkpointBytes: 128 * KIB * KIB });
    apply(A, 5);
    for (const nowMs of [0, 80_000, 80_010]) checkpointer.check(nowMs);
    t.equal(store.isPaced, true);
    if (cause === 'lock') checkpointer.tryLock();
    else if (cause === 'writes') apply(A, 50);
    else void checkpointer[cause]();
    checkpointer.check(80_020);
    t.equal(store.isPaced, false, cause);
    await checkpointer.now();
  }
});

t.test('a checkpoint is due by the bytes that were applied', async (t) => {
  const { apply, checkpoint, checkpointer, member } = stage(0);
  apply(A, 15);
  t.notOk(checkpointer.due);
  apply(B, 1);
  t.ok(checkpointer.due);
  await checkpoint();
  t.notOk(checkpointer.due);
  t.equal(member.store.mark?.index, 1);
});

t.test('a checkpoint is due by the keys that were changed, however few bytes they have', (t) => {
  const { apply, checkpointer, kv } = stage(0);
  apply(A, 1);
  kv.changes = 109_999;
  t.notOk(checkpointer.due);
  kv.changes++;
  t.ok(checkpointer.due);
  t.end();
});

t.test('groups write their checkpoints one after the other; more at a time where the log is too long', async (t) => {
  for (const slots of [1, 3]) {
    const checkpoints = new CheckpointQueue(() => slots);
    const events: string[] = [];
    let running = 0;
    let most = 0;
    const stages = Array.from({ length: 8 }, (_, at) => {
      const made = stage(0, KIB, undefined, { checkpoints });
      const write = made.member.store.write.bind(made.member.store);
      made.member.store.write = async (mark, changes) => {
        events.push(`${at}`);
        most = Math.max(most, ++running);
        await write(mark, changes).finally(() => running--);
      };
      made.apply(A, 1);
      return made;
    });
    for (const { checkpointer } of stages) checkpointer.start();
    stages[6]?.checkpointer.cancel();
    await Promise.all(stages.map(({ checkpointer }) => checkpointer.idle()));
    t.strictSame(events, ['0', '1', '2', '3', '4', '5', '7'], 'in order, without the one that ended');
    t.equal(most, slots);
    t.equal(checkpoints.enter(), null, 'nothing is left in the queue');
  }
});

t.test('of all logs together about retainBytes stay, and no more', async (t) => {
  const { apply, checkpoint } = stage(1024 * KIB);
  apply(A, 10);
  apply(B, 10);
  const first = await checkpoint();
  t.ok((first.get(A) ?? 0) >= 1 && (first.get(A) ?? 0) <= 4, '20 of 64 KiB were written, 16 are kept');
  t.notOk(first.has(B));
  apply(B, 32);
  const cut = await checkpoint();
  t.equal(cut.get(A), 10);
  t.ok((cut.get(B) ?? 0) >= 22 && (cut.get(B) ?? 0) <= 26, `${cut.get(B)}`);
});

t.test('a log that is silent since the start is cut when others have grown enough', async (t) => {
  const { apply, checkpoint } = stage(256 * KIB);
  apply(A, 3);
  apply(B, 40);
  t.equal((await checkpoint()).get(A), 3);
});

t.test('what follows a state that is being sent is kept for its receiver, but not for ever (rule G5)', async (t) => {
  const { apply, checkpoint, pin } = stage(256 * KIB);
  apply(A, 4);
  pin(A, 4);
  apply(A, 12);
  t.strictSame(await checkpoint(), new Map([[A, 4]]), 'nothing after it, although 8 would be enough');
  apply(A, 40);
  t.ok(((await checkpoint()).get(A) ?? 0) > 4, 'a receiver that takes too long begins again');
});

t.test('with one log it is kept for as long as it is sent (rule S2)', async (t) => {
  const { apply, checkpoint, pin, pins } = stage(1024 * KIB, 256 * KIB, { pinnedBytesMax: Number.POSITIVE_INFINITY });
  apply(A, 4);
  t.strictSame(await checkpoint(), new Map(), 'everything is within what is retained');
  apply(A, 4);
  t.strictSame(await checkpoint(), new Map([[A, 4]]), 'a megabyte stays');
  pin(A, 5);
  apply(A, 4);
  t.strictSame(await checkpoint(), new Map([[A, 5]]), 'entry 6 is needed by a stream');
  pins.at = null;
  apply(A, 4);
  t.strictSame(await checkpoint(), new Map([[A, 12]]));
});

const MIB = 1024 * KIB;

t.test('a memtable of many keys that are overwritten waits for a kibibyte of log per key', async (t) => {
  const { apply, checkpointer, kv } = stage(0, MIB, undefined, { checkpointBytes: 128 * MIB });
  apply(A, 48);
  t.ok(checkpointer.due);
  kv.changes = 80 * KIB;
  apply(A, 31);
  t.notOk(checkpointer.due);
  apply(A, 1);
  t.ok(checkpointer.due);
});

t.test('writes stall while two memtables are unflushed, and a tick starts the checkpoint they wait for', async (t) => {
  const { apply, checkpointer } = stage(0, MIB, undefined, { checkpointBytes: 10 * MIB });
  apply(A, 10);
  checkpointer.startIfDue();
  apply(A, 9);
  t.notOk(checkpointer.isStalled);
  apply(A, 1);
  t.ok(checkpointer.isStalled);
  apply(A, 10);
  await checkpointer.idle();
  t.ok(checkpointer.isStalled, 'the active memtable alone is too large');
  checkpointer.check(0);
  await checkpointer.idle();
  t.notOk(checkpointer.isStalled);
});

t.test('a task that excludes checkpoints leaves room for eight memtables', async (t) => {
  const memtables = new MemtableBudget(16 * MIB);
  const { apply, checkpointer } = stage(0, MIB, undefined, { checkpointBytes: 10 * MIB, memtables });
  checkpointer.tryLock();
  apply(A, 79);
  checkpointer.startIfDue();
  t.strictSame([checkpointer.isStalled, memtables.isExhausted(false)], [false, false]);
  apply(A, 1);
  t.ok(checkpointer.isStalled);
});

t.test("the replica's budget flushes the largest memtables, and stalls all but small groups", async (t) => {
  const memtables = new MemtableBudget(MIB);
  const stages = [1, 5, 7, 6].map((entries) => {
    const made = stage(0, 64 * KIB, undefined, { memtables });
    made.apply(A, entries);
    made.checkpointer.startIfDue();
    return made;
  });
  t.strictSame(
    stages.map(({ checkpointer }) => checkpointer.mayStart),
    [true, true, false, true],
  );
  stages[2]?.apply(A, 13);
  stages[2]?.checkpointer.startIfDue();
  t.strictSame(
    stages.map(({ checkpointer }) => checkpointer.isStalled),
    [false, true, true, true],
  );
  await stages[2]?.checkpointer.idle();
  t.notOk(stages.some(({ checkpointer }) => checkpointer.isStalled));
  stages[2]?.apply(A, 20);
  stages[2]?.checkpointer.startIfDue();
  stages[2]?.checkpointer.close();
  t.notOk(memtables.isExhausted(false), 'a closed group does not count');
});

t.test('a large state retains its log for a connected follower, up to checkpointBytes', async (t) => {
  for (const [stateBytes, cuts] of [
    [MIB, [8, 16]],
    [1024 * MIB, [2, 6]],
  ] as const) {
    const options = { isAwaited: ({ index }: LogPosition) => index > 2 };
    const { apply, checkpoint, member } = stage(0, MIB, options, { checkpointBytes: 10 * MIB });
    Object.defineProperty(member.store, 'bytes', { value: stateBytes });
    for (const index of cuts) {
      apply(A, 8);
      t.equal((await checkpoint()).get(A), index);
    }
  }
});

t.test('a small heap flushes, stalls and waits by the heap that the changes take', async (t) => {
  const memtables = new MemtableBudget(128 * MIB, 120 * MIB);
  const heavy = stage(0, MIB, undefined, { checkpointBytes: 128 * MIB, memtables });
  const small = stage(0, KIB, undefined, { memtables });
  const system = stage(0, KIB, undefined, { memtables, isEssential: true });
  for (const { apply } of [heavy, small, system]) apply(A, 1);
  const statesAt = (heapMiB: number): string[] => {
    heavy.kv.heapBytes = heapMiB * MIB;
    heavy.checkpointer.startIfDue();
    return [heavy, small, system].map(({ checkpointer }) => {
      if (checkpointer.mustWaitForFlush()) return 'waits';
      if (checkpointer.isStalled) return 'stalled';
      return checkpointer.mayStart ? 'runs' : 'flushes';
    });
  };
  t.strictSame(statesAt(10), ['runs', 'runs', 'runs']);
  t.strictSame(statesAt(11), ['flushes', 'runs', 'runs']);
  t.strictSame(statesAt(20), ['stalled', 'runs', 'runs']);
  t.strictSame(statesAt(30), ['waits', 'waits', 'runs']);
  await heavy.checkpointer.idle();

  heavy.checkpointer.tryLock();
  heavy.apply(A, 1);
  t.strictSame(statesAt(20), ['stalled', 'runs', 'runs']);
  t.strictSame(statesAt(30), ['waits', 'runs', 'runs'], 'no flush would release the memory of a held group');
});

t.test('a frozen memtable of any size counts as one, and its values count in the budget', async (t) => {
  const memtables = new MemtableBudget(128 * MIB);
  const { apply, checkpointer, kv } = stage(0, MIB, undefined, { checkpointBytes: 128 * MIB, memtables });
  apply(A, 1);
  kv.changes = 600_000;
  checkpointer.startIfDue();
  t.notOk(checkpointer.isStalled, 'the active memtable is empty');
  kv.changes += 200_000;
  t.ok(checkpointer.isStalled);
  await checkpointer.idle();

  Object.assign(kv, { changes: 1, valueBytes: 300 * MIB });
  checkpointer.start();
  Object.assign(kv, { valueBytes: 0 });
  checkpointer.startIfDue();
  t.ok(checkpointer.isStalled);
  await checkpointer.idle();
  t.notOk(checkpointer.isStalled);
});

t.test('a checkpoint that is cancelled while it waits for its turn compacts no log', async (t) => {
  const checkpoints = new CheckpointQueue(() => 1);
  const [first, second] = [stage(0, KIB, undefined, { checkpoints }), stage(0, KIB, undefined, { checkpoints })];
  second.apply(A, 10);
  t.capture(second.member.log, 'heldBeyond', () => logIndex(10));
  const cut = t.capture(second.member.log, 'cut');
  first.checkpointer.start();
  const reclaimed = second.checkpointer.reclaim({ logBytes: 0, snapshotBytes: 0, isShort: false });
  await Promise.resolve();
  second.checkpointer.cancel();
  await reclaimed;
  t.strictSame([second.member.store.mark, cut.calls.length], [null, 0]);
});

t.test('the pause after a checkpoint on a full disk ends when the disk takes writes again', async (t) => {
  const store = new MemoryCheckpoint();
  store.write = () => Promise.reject(storageError('1.run', Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })));
  const space = { reliefs: 0, beginFlush: () => () => undefined, addUnflushed: () => undefined };
  const { apply, checkpoint, checkpointer } = stage(0, 10, {}, { store, disks: { space } as never });
  apply(A, 1);
  await checkpoint();
  t.equal(checkpointer.mayStart, false);
  space.reliefs++;
  t.equal(checkpointer.mayStart, true);
});
