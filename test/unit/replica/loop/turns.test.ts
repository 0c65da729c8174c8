import t from 'tap';
import { groupId, type GroupId } from '../../../../src/base/brand.js';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import type { AnyMember } from '../../../../src/replica/groups/any-member.js';
import type { Outbox } from '../../../../src/replica/loop/outbox.js';
import { createReplicaStats } from '../../../../src/replica/groups/common/stats.js';
import { TickCounter } from '../../../../src/replica/groups/common/tick-counter.js';
import { Turns } from '../../../../src/replica/loop/turns.js';
import type { Log } from '../../../../src/storage/storage.js';

/** Turns of members that only note what is done with them. */
function noted(names: readonly string[]) {
  const calls: string[] = [];
  const next: (() => void)[] = [];
  const syncs: (() => void)[] = [];
  const members = new Map<GroupId, AnyMember>();
  const clock = { monotonicMs: () => 0, wallMs: () => 0 };
  const stats = createReplicaStats();
  const turns = new Turns({
    members,
    log: { append: (_records, _sync, done) => void syncs.push(done) } as Log,
    outbox: { add: (group) => void calls.push(`send ${group}`), flush: () => undefined } as Partial<Outbox> as Outbox,
    clock,
    scheduler: { nextTurn: (task) => next.push(task) } as Partial<Scheduler> as Scheduler,
    timer: { counter: new TickCounter(clock, 10), isSleeping: false, catchUp() {}, pulse() {}, wakeIn() {} },
    stats,
    onWoken: () => calls.push('woken'),
    onIdleTurn: () => undefined,
    onAppended: () => undefined,
    onFailed: (error) => {
      throw error;
    },
  });
  const onDrain = new Map<string, () => void>();
  const quiescent = new Set<string>();
  const expiring = new Set<string>();
  const wake = new Map<string, () => void>();
  for (const name of names) {
    const group = groupId(name, 0);
    wake.set(name, turns.wakerOf(group));
    const drain = (): null => {
      calls.push(`drain ${name}`);
      onDrain.get(name)?.();
      return null;
    };
    members.set(group, {
      group,
      drain,
      apply: () => calls.push(`apply ${name}`),
      tick: () => calls.push(`tick ${name}`),
      get waitsForTime() {
        return expiring.has(name);
      },
      get quiescent() {
        return quiescent.has(name);
      },
    } as Partial<AnyMember> as AnyMember);
  }
  const run = (): readonly string[] => {
    next.shift()?.();
    return calls.splice(0);
  };
  const tick = (nowMs: number, isIdle = false): readonly string[] => {
    turns.tick(1, nowMs, isIdle);
    if (turns.areAllQuiescent) calls.push('all quiescent');
    return calls.splice(0);
  };
  return { run, tick, turns, members, syncs, onDrain, quiescent, expiring, wake: (name: string) => wake.get(name)?.() };
}

t.test('a reply of a turn is flushed in that turn, and one of a flush in the next', (t) => {
  const { onDrain, run, turns, wake } = noted(['a']);
  const flushed: string[] = [];
  const first = (): void => {
    flushed.push('first');
    turns.atEnd(() => flushed.push('second'));
  };
  onDrain.set('a', () => turns.atEnd(first));
  wake('a');
  run();
  t.strictSame(flushed, ['first']);
  run();
  t.strictSame(flushed, ['first', 'second']);
  t.end();
});

t.test('a turn touches the members that asked for it, in the order of all members', (t) => {
  const { run, wake } = noted(['a', 'b', 'c', 'd']);
  for (const name of ['d', 'b', 'd']) wake(name);
  t.strictSame(run(), ['drain b', 'drain d', 'apply b', 'apply d']);
  t.strictSame(run(), [], 'and none that has not asked since');
  wake('c');
  t.strictSame(run(), ['drain c', 'apply c']);
  t.end();
});

t.test('a member that asks while it is drained is drained again, as is one that it wakes', (t) => {
  const { onDrain, run, wake } = noted(['a', 'b']);
  onDrain.set('b', () => {
    onDrain.clear();
    wake('b');
    wake('a');
  });
  wake('b');
  t.strictSame(run(), ['drain b', 'apply b', 'drain a', 'drain b', 'apply a', 'apply b']);
  t.end();
});

t.test('what waits for the end of a turn touches no member', (t) => {
  const { run, turns } = noted(['a']);
  let flushed = 0;
  turns.atEnd(() => flushed++);
  t.strictSame(run(), []);
  t.equal(flushed, 1);
  t.end();
});

t.test('quiescent members get a tick now and then, until they ask for a turn', (t) => {
  const { quiescent, run, tick, wake } = noted(['a', 'b', 'c']);
  quiescent.add('a').add('c');
  t.strictSame(tick(10_000), ['tick a', 'tick b', 'tick c'], 'the one after which they are known to be quiescent');
  t.strictSame(tick(10_010), ['tick b']);
  t.strictSame(tick(11_000), ['tick a', 'tick b', 'tick c']);
  wake('c');
  t.strictSame(tick(11_010), ['tick b', 'tick c']);
  t.strictSame(tick(11_020), ['tick b', 'tick c'], 'it has not had its turn yet');
  run();
  t.strictSame(tick(11_030), ['tick b', 'tick c']);
  t.strictSame(tick(11_040), ['tick b']);
  t.end();
});

t.test('a replica whose members are all quiescent skips ticks until one of them asks for a turn', (t) => {
  const { quiescent, run, tick, wake } = noted(['a', 'b']);
  quiescent.add('a');
  t.strictSame(tick(10_000), ['tick a', 'tick b']);
  quiescent.add('b');
  t.strictSame(tick(10_010), ['tick b', 'all quiescent']);
  wake('a');
  wake('b');
  t.strictSame(run(), ['woken', 'drain a', 'drain b', 'apply a', 'apply b']);
  t.strictSame(tick(10_020), ['tick a', 'tick b', 'all quiescent']);
  t.end();
});

t.test('members are not quiescent when one asks for a turn after the tick', (t) => {
  const { quiescent, tick, turns, wake } = noted(['a', 'b']);
  quiescent.add('a').add('b');
  t.strictSame(tick(10_000), ['tick a', 'tick b', 'all quiescent']);
  wake('b');
  t.notOk(turns.areAllQuiescent);
  t.end();
});

t.test('in an idle cluster quiescent members get a tick once a second only while keys are to expire', (t) => {
  const { expiring, quiescent, tick } = noted(['a', 'b']);
  const all = ['tick a', 'tick b', 'all quiescent'];
  quiescent.add('a').add('b');
  expiring.add('b');
  t.strictSame(tick(100_000), all);
  t.strictSame(tick(101_000, true), all);
  expiring.clear();
  t.strictSame(tick(102_000, true), all);
  t.strictSame(tick(103_000, true), ['all quiescent']);
  t.strictSame(tick(132_000, true), all);
  t.strictSame(tick(133_000), all, 'it is not idle any more');
  t.end();
});

t.test('a member that is stopped during an fsync acknowledges nothing', async (t) => {
  const { members, run, syncs, wake } = noted(['running', 'stopped']);
  const output = { messages: [], afterPersist: [{}], persist: { batch: 1, records: [{}], mustSync: true } };
  for (const member of members.values()) Object.assign(member, { drain: () => output, onPersisted: () => undefined });
  for (const name of ['running', 'stopped']) wake(name);
  run();
  Object.assign(members.get(groupId('stopped', 0)) ?? {}, { closed: true });
  syncs.shift()?.();
  t.strictSame(run(), ['send running/0']);
});
