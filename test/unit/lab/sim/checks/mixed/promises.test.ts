import t, { type Test } from 'tap';
import { checkTotal, TransferCount } from '../../../../../../src/lab/sim/checks/mixed/bank.js';
import { ClockLimits } from '../../../../../../src/lab/sim/checks/mixed/clocks.js';
import { ExpiryCheck } from '../../../../../../src/lab/sim/checks/mixed/expiry.js';
import { Ledger, type Shown } from '../../../../../../src/lab/sim/checks/mixed/ledger.js';
import { RecreatedTokensCheck } from '../../../../../../src/lab/sim/checks/mixed/recreated-tokens.js';
import { LockCheck } from '../../../../../../src/lab/sim/checks/mixed/lock.js';
import { LostWrites } from '../../../../../../src/lab/sim/checks/mixed/lost-writes.js';
import { originId, replicaId, type GroupId } from '../../../../../../src/base/brand.js';
import { SessionCheck } from '../../../../../../src/lab/sim/checks/mixed/session.js';
import { WatchCheck } from '../../../../../../src/lab/sim/checks/mixed/watch.js';
import type { Served } from '../../../../../../src/lab/sim/world/served.js';

function at(revision: number, version = 1): Shown {
  return { value: `v${revision}`, revision, createRevision: 1, version };
}

function breaks(t: Test, invariant: string, check: () => unknown, message: string): void {
  t.throws(check, new RegExp(`^${invariant}: `), message);
}

t.test('a strong read shows every write that was acknowledged before it', async (t) => {
  const ledger = new Ledger(true);
  ledger.acknowledged(1, { key: 'k', revision: 5, calledMs: 0 });
  const check = ledger.beforeStrongRead(['k']);
  ledger.acknowledged(1, { key: 'k', revision: 6, calledMs: 0 });
  t.doesNotThrow(() => check(1, 'k', at(5)), 'a write that was acknowledged during the read may be missing');
  t.doesNotThrow(() => check(2, 'k', null), 'another history has other writes');
  breaks(t, 'acknowledged-present', () => check(1, 'k', at(4)), 'an older value');
  breaks(t, 'acknowledged-present', () => check(1, 'k', null), 'no value');
  ledger.mayVanish('k');
  t.doesNotThrow(() => check(1, 'k', null), 'a key that was deleted or may have expired');
  breaks(t, 'acknowledged-present', () => check(1, 'k', at(4)), 'an older value of that key');
});

t.test('a revision of a key has one value in each history', async (t) => {
  const ledger = new Ledger(true);
  ledger.sighted(1, 'k', { revision: 3, value: 'a' });
  t.doesNotThrow(() => ledger.sighted(2, 'k', { revision: 3, value: 'b' }));
  breaks(t, 'one-value', () => ledger.sighted(1, 'k', { revision: 3, value: 'b' }), 'another value');
});

t.test('a session reads its writes, in its own history, or is refused with a true reason', async (t) => {
  const dropped = new Set<number>();
  const lost = new LostWrites();
  const [n1, n2] = [{ id: replicaId('n1') }, { id: replicaId('n2') }];
  const origin = originId('n1~a');
  for (const [at, seq] of [
    [n1, 1],
    [n2, 1],
    [n1, 2],
  ] as const)
    lost.onDelivered(at, 'g' as GroupId, { origin, seq });
  const session = new SessionCheck({
    client: 'c',
    ledger: new Ledger(true),
    isDropped: (id) => dropped.has(id),
    isLost: lost.isLost,
  });
  breaks(t, 'true-refusal', () => session.refused(session.before([]), ''), 'a session that has seen nothing');
  t.ok(session.enter(1));
  session.wrote(session.before(['k']), 1, 'k', 5);
  const past = session.before(['k']);
  breaks(t, 'session-reads', () => session.read(past, 1, 'k', at(4)), 'a value from before its write');
  breaks(t, 'session-reads', () => session.read(past, 1, 'k', null), 'no value');
  breaks(t, 'session-writes', () => session.wrote(past, 1, 'k', 5), 'a write that does not follow it');
  session.read(past, 1, 'k', at(7));
  breaks(t, 'session-reads', () => session.read(session.before(['k']), 1, 'k', at(6)), 'reads go back');
  breaks(t, 'position-names-history', () => session.served(past, 2), 'a keyspace that was created again');
  breaks(t, 'true-refusal', () => session.refused(past, ''), 'its keyspace exists');
  const refusedFor = (need: number) => () => session.refused(past, '', [{ replica: 'n1', need }]);
  breaks(t, 'true-refusal', refusedFor(2), 'a write of a replica that has its disk');
  lost.onWiped(n1);
  breaks(t, 'true-refusal', refusedFor(1), 'a write that a peer holds');
  breaks(t, 'true-refusal', refusedFor(3), 'a write that was never made');
  t.doesNotThrow(refusedFor(2), 'a write whose only copy is gone');
  const both = [1, 2].map((need) => ({ replica: 'n1', need }));
  t.doesNotThrow(() => session.refused(past, '', both), 'a lost write beside one that has yet to arrive');
  lost.onSetAside(n2, 'other' as GroupId);
  breaks(t, 'true-refusal', refusedFor(1), 'its holder has set another group aside');
  lost.onSetAside(n2, 'g' as GroupId);
  t.doesNotThrow(refusedFor(1), 'its last copy was set aside');
  dropped.add(1);
  t.doesNotThrow(() => session.refused(past, ''), 'its keyspace was dropped');
  session.forget();
  t.doesNotThrow(() => session.served(session.before(['k']), 2), 'without the token it begins anew');
});

function watchOf(): WatchCheck {
  const watch = new WatchCheck({ client: 'c', history: 1, openedMs: 100, covers: (key) => !key.startsWith('{x}') });
  watch.event(5, [{ key: '{a}k', shown: at(5, 3) }]);
  return watch;
}

t.test('a watch gives each change once and in order', async (t) => {
  const event = (revision: number, key: string, shown: Shown | null) => () =>
    watchOf().event(revision, [{ key, shown }]);
  t.doesNotThrow(event(6, '{a}k', at(6, 4)));
  t.doesNotThrow(event(2, '{b}k', at(2)), 'another partition counts its own revisions');
  breaks(t, 'watch-in-order', event(5, '{a}k', at(5, 3)), 'a change twice');
  breaks(t, 'watch-in-order', event(4, '{a}other', at(4)), 'an older change');
  breaks(t, 'watch-complete', event(7, '{a}k', at(7, 5)), 'a put is missing');
  breaks(t, 'watch-complete', event(7, '{a}k', at(7, 1)), 'a delete is missing');
  breaks(t, 'watch-own-keys', event(6, '{x}k', at(6)), 'a key of another partition');
  breaks(t, 'position-names-history', () => watchOf().resumed(2), 'its id is taken by another history');
  const deleted = watchOf();
  deleted.event(6, [{ key: '{a}k', shown: null }]);
  breaks(t, 'watch-complete', () => deleted.event(8, [{ key: '{a}k', shown: null }]), 'a put between two deletes');
});

t.test('a watch gives every write that was sent after it began', async (t) => {
  const write = (key: string, revision: number, calledMs = 200) => [{ key, revision, calledMs }];
  const watch = watchOf();
  t.doesNotThrow(() => watch.checkComplete([...write('{a}k', 5), ...write('{a}k', 4, 50), ...write('{x}k', 9)]));
  breaks(t, 'watch-complete', () => watch.checkComplete(write('{b}k', 9)), 'a half of its partition is missing');
  t.doesNotThrow(() => watch.checkNoGap(write('{a}other', 6)), 'a watch that ended may lack later writes');
  breaks(t, 'watch-complete', () => watch.checkNoGap(write('{a}other', 4)), 'but none before its last event');
});

t.test('the events of a watch go on from the state that it began with', async (t) => {
  const begun = (): WatchCheck => {
    const watch = new WatchCheck({ client: 'c', history: 1, openedMs: null, covers: (key) => key !== '{x}k' });
    watch.state([{ key: '{a}k', shown: at(5, 3) }]);
    return watch;
  };
  const shown: unknown[] = [];
  begun().synced(0, ['{a}k', '{b}k', '{x}k'], (key, item) => shown.push([key, item?.revision]));
  t.strictSame(shown, [
    ['{a}k', 5],
    ['{b}k', undefined],
  ]);
  t.doesNotThrow(() => begun().event(6, [{ key: '{a}k', shown: at(6, 4) }]));
  breaks(
    t,
    'watch-in-order',
    () => begun().event(5, [{ key: '{a}k', shown: at(5, 3) }]),
    'a change that the state has',
  );
  breaks(t, 'watch-complete', () => begun().event(6, [{ key: '{b}k', shown: at(6, 2) }]), 'a key that the state lacks');
  breaks(t, 'watch-complete', () => begun().event(6, [{ key: '{b}k', shown: null }]), 'the delete of such a key');
  t.doesNotThrow(() => begun().event(6, [{ key: '{b}k', shown: null, hasExpired: true }]), 'its expiry');
});

t.test('a lock has one holder, and fencing tokens rise', async (t) => {
  const holder = (token: number, aborted = false) => ({ client: `c${token}`, token, lost: { aborted } });
  const after = (first: ReturnType<typeof holder>): LockCheck => {
    const locks = new LockCheck();
    locks.acquired(1, 'a', first);
    return locks;
  };
  breaks(t, 'one-holder', () => after(holder(5)).acquired(1, 'a', holder(6)), 'the first holder is not told');
  t.doesNotThrow(() => after(holder(5)).acquired(2, 'a', holder(1)), 'a drop deletes the lock');
  const first = holder(5);
  const [lost, released] = [after(first), after(first)];
  released.released(first);
  breaks(t, 'fencing-tokens-rise', () => released.acquired(1, 'a', holder(5)), 'the same token again');
  first.lost.aborted = true;
  t.doesNotThrow(() => lost.acquired(1, 'a', holder(6)), 'the first holder knows that it has lost the lock');
});

t.test('the tokens of a keyspace that is created again are above those of its predecessor', async (t) => {
  const after = (history: number, token: number): RecreatedTokensCheck => {
    const check = new RecreatedTokensCheck();
    check.issued(history, token);
    return check;
  };
  breaks(t, 'fencing-tokens-rise', () => after(1, 5).issued(2, 5), 'the same token again');
  breaks(t, 'fencing-tokens-rise', () => after(2, 5).issued(1, 6), 'the predecessor overtakes its successor');
  t.doesNotThrow(() => after(2, 9).issued(1, 6), 'the predecessor answers late');
});

t.test('a key lives for its time, and then stays gone', async (t) => {
  const life = (isOrdered: boolean, skewMs: number, hasSlewed = false, errorMs = 0) => {
    const clocks = {
      hasSlewed,
      wokeMs: -Infinity,
      followedMs: -Infinity,
      errorSince: (atMs: number) => ({ earlyMs: atMs * errorMs, lateMs: 0 }),
    };
    return new ExpiryCheck('k', 10_000, 0, 10, { isOrdered, skewMs, delayMs: 250, clocks });
  };
  t.doesNotThrow(
    () => life(true, 0, true).absent(1, 9000),
    'early by a tenth after an outage that no replica measured',
  );
  breaks(t, 'expires-not-early', () => life(true, 0, true, 4500).absent(1, 8900), 'never by more with a leader');
  t.doesNotThrow(() => life(false, 0, false, 4500).absent(1, 5500), 'by the error of a clock that is alone');
  breaks(t, 'expires-not-early', () => life(false, 0, false, 4500).absent(1, 5000), 'by more than that error');
  t.doesNotThrow(() => life(true, 0).absent(1, 9800), 'early by the delay of a message');
  breaks(t, 'expires-not-early', () => life(true, 0).absent(1, 9500), 'earlier, with clocks in step');
  t.doesNotThrow(() => life(true, 1500).absent(1, 9000), 'early by a tenth where right clocks differ');
  breaks(t, 'expires-not-early', () => life(true, 1500).absent(1, 8900), 'by more than a tenth');
  t.doesNotThrow(() => life(false, 1500).absent(1, 8500), 'without a leader: by the difference of right clocks');
  breaks(t, 'expires-not-early', () => life(false, 1500).absent(1, 8000), 'by more than that');
  t.doesNotThrow(() => life(true, 0).presentAfterHealing(12_000));
  breaks(t, 'expires', () => life(true, 0).presentAfterHealing(20_000), 'it does not expire');
  const gone = life(true, 0);
  gone.absent(1, 10_000);
  breaks(t, 'expired-stays-gone', () => gone.present(), 'it comes back');
});

t.test('only a replica that has restarted widens the bounds of expiry', async (t) => {
  const time = { agreedMs: () => 0, disputedMs: () => 9000, nowMs: () => 0, ahead: () => new Map([['n1', 0]]) };
  const served = { time } as unknown as Served;
  const machines = [9000, 0, 0].map((wallMs, at) => ({ id: replicaId(`n${at + 1}`), wallMs, served, reboots: 0 }));
  const limits = new ClockLimits(() => machines);
  const bounds = () => {
    limits.note(5, () => true);
    return [limits.hasSlewed, limits.errorSince(5)];
  };
  t.strictSame(bounds(), [false, { earlyMs: 0, lateMs: 0 }]);
  limits.onCrashed({ id: replicaId('n2') });
  t.strictSame(bounds(), [true, { earlyMs: 0, lateMs: 9000 }]);
  limits.onCrashed({ id: replicaId('n1') });
  t.strictSame(bounds(), [true, { earlyMs: 9000, lateMs: 9000 }]);
  t.strictSame(limits.errorSince(6), { earlyMs: 0, lateMs: 0 }, 'and only for the requests of that time');
});

t.test('a transfer happens as a whole, and once', async (t) => {
  t.doesNotThrow(() => checkTotal(new Map(Object.entries({ a: -5, b: 5 }))));
  breaks(t, 'transaction-atomic', () => checkTotal(new Map(Object.entries({ a: -5, b: 0 }))), 'half of it');
  const count = new TransferCount();
  for (let sent = 0; sent < 3; sent++) count.sent();
  count.acknowledged(1);
  count.refused();
  for (const possible of [1, 2]) t.doesNotThrow(() => count.check(1, 'k', possible), 'one outcome is unknown');
  breaks(t, 'transaction-once', () => count.check(1, 'k', 0), 'an acknowledged one is lost');
  breaks(t, 'transaction-once', () => count.check(1, 'k', 3), 'a refused one was done, or one was done twice');
});
