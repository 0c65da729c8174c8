import t from 'tap';
import { groupId, originOf, replicaId } from '../../../../../src/base/brand.js';
import { systemClock } from '../../../../../src/base/clock.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { RebuildResponse } from '../../../../../src/engines/messages.js';
import { DamagedCopies, type DamagedCopiesOptions } from '../../../../../src/replica/control/repair/damaged-copies.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';

const group = groupId('default', 0);
const origin = originOf(replicaId('n2'), '0000000000000001');

/** Whether n1 sets aside a stopped leaderless copy with 7 writes, after sound peers have reported how many they hold. */
function isSetAside(held: Readonly<Record<string, number>>, pendingBatches = 0): boolean {
  const member = {
    engine: 'lww',
    group,
    core: { members: ['n1', 'n2', 'n3'] },
    kv: { vector: new Map([[origin, 7]]) },
    writes: { pendingBatches },
    halt: () => undefined,
    stop: () => undefined,
  } as unknown as AnyMember;
  let [id, isReplaced] = [0, false];
  const copies = new DamagedCopies({
    self: replicaId('n1'),
    members: new Map([[group, member]]),
    clock: systemClock,
    prng: createPrng(1),
    logger: silentLogger,
    repairs: () => true,
    holdsOnlyCopy: () => false,
    isPrepared: () => false,
    ask: (_group, fieldsFor) => ({ id } = fieldsFor(replicaId('n2'))),
    onChanged: () => undefined,
    onHalted: () => undefined,
    onStopped: () => undefined,
    replace: () => (isReplaced = true),
    abandon: () => undefined,
  });
  copies.stop(member, new KvorumError('checkpoint_corrupt', 'a block has a wrong checksum'));
  copies.check(0);
  for (const [from, seq] of Object.entries(held)) {
    copies.onResponse(group, {
      from,
      id,
      isSound: true,
      isVerified: true,
      vector: [{ origin, seq }],
    } as unknown as RebuildResponse);
  }
  copies.check(0);
  return isReplaced;
}

t.test('a damaged leaderless copy stays while it may be the last holder of a quorum write', async (t) => {
  t.equal(isSetAside({ n3: 6 }), false, 'the only sound peer lags');
  t.equal(isSetAside({ n3: 7 }), true, 'it has every write');
  t.equal(isSetAside({ n3: 7 }, 1), false, 'but for one in flight');
  t.equal(isSetAside({ n2: 6, n3: 6 }), true, 'the sound peers intersect every write quorum');
});

t.test('a halted member is stopped once it has answered its writes, and has handed over or had the time', async (t) => {
  const isStopped = (role: string, deferredEntries: number, haltedForMs: number): boolean => {
    const member = {
      engine: 'semisync',
      group,
      isLeader: role === 'leader',
      writes: { pendingBatches: deferredEntries, deferredEntries },
      reads: { pendingBatches: 0 },
      sessions: { waiting: 0 },
      levels: { waiting: 0 },
      halt: () => undefined,
      stop: () => undefined,
    } as unknown as AnyMember;
    const copies = new DamagedCopies({
      members: new Map([[group, member]]),
      clock: { monotonicMs: () => 0 },
      prng: createPrng(1),
      logger: silentLogger,
      repairs: () => true,
      ask: () => undefined,
      onChanged: () => undefined,
      onHalted: () => undefined,
      onStopped: () => undefined,
    } as unknown as DamagedCopiesOptions);
    copies.halt(member, new KvorumError('checkpoint_corrupt'));
    t.equal(copies.stageOf(group), 'halted', 'it serves no client');
    copies.check(haltedForMs);
    return copies.stageOf(group) === 'stopped';
  };
  t.ok(isStopped('follower', 0, 0));
  t.notOk(isStopped('follower', 1, 3000));
  t.notOk(isStopped('leader', 0, 1999));
  t.ok(isStopped('leader', 0, 2000));
});

t.test('the damage of a group ends when the replica gives the group up, with or without repair.auto', async (t) => {
  for (const isAuto of [false, true]) {
    const [parent, child] = [groupId('likes', 0), groupId('likes~0x2', 0)];
    const members = new Map([[parent, { engine: 'lww', group: parent }]]);
    const prepared = new Set([child]);
    const copies = new DamagedCopies({
      members,
      clock: systemClock,
      prng: createPrng(1),
      logger: silentLogger,
      repairs: () => isAuto,
      isPrepared: (group: typeof child) => prepared.has(group),
      ask: () => undefined,
    } as unknown as DamagedCopiesOptions);
    const damagedAfterCheck = (): readonly string[] => {
      copies.check(0);
      return copies.all.map(({ group }) => group);
    };
    for (const group of [parent, child]) copies.report(group, new KvorumError('checkpoint_corrupt'));
    t.strictSame(damagedAfterCheck(), [parent, child]);
    prepared.clear();
    t.strictSame(damagedAfterCheck(), [parent], 'the split was cancelled');
    members.clear();
    t.strictSame(damagedAfterCheck(), [], 'the keyspace was dropped');
  }
});

t.test('a member that becomes the leader long after its damage was found has the time to hand over', async (t) => {
  const member = { engine: 'semisync', group, isLeader: false, logEnd: { index: 0 } };
  let [id, nowMs] = [0, 0];
  const copies = new DamagedCopies({
    members: new Map([[group, member]]),
    clock: { monotonicMs: () => nowMs },
    prng: createPrng(1),
    logger: silentLogger,
    repairs: () => true,
    ask: (_group: unknown, fieldsFor: () => { id: number }) => ({ id } = fieldsFor()),
    onChanged: () => undefined,
  } as unknown as DamagedCopiesOptions);
  const isOverdueAt = (atMs: number): boolean => {
    nowMs = atMs;
    copies.check(nowMs);
    return copies.isOverdue(group);
  };
  copies.report(group, new KvorumError('checkpoint_corrupt'));
  t.ok(isOverdueAt(10_000));
  member.isLeader = true;
  t.ok(isOverdueAt(10_050), 'no peer can take over');
  copies.onResponse(group, { from: 'n2', id, isSound: true, isVerified: false } as RebuildResponse);
  t.notOk(isOverdueAt(11_999), 'calls wait for the sound peer');
  t.ok(isOverdueAt(12_000), 'the wait is bounded');
});
