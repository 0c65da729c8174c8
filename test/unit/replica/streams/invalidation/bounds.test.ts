/** The bounds of key logs and deadlines. */
import t from 'tap';
import type { GroupId } from '../../../../../src/base/brand.js';
import { systemClock } from '../../../../../src/base/clock.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import { LeaderlessKeyFeed } from '../../../../../src/replica/groups/leaderless/key-feed.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { KeyLogs, type ChangedKeys, type KeyPosition } from '../../../../../src/replica/routing/forwarding/key-logs.js';

function observedFeed(nowMs: () => number): { readonly feed: LeaderlessKeyFeed; readonly heard: string[] } {
  const feed = new LeaderlessKeyFeed({ bytesMax: 1000, nowMs, onObservers: () => undefined });
  const heard: string[] = [];
  feed.observe({ onKey: (key) => heard.push(key), onFlush: () => heard.push('flush'), onGap: () => heard.push('gap') });
  return { feed, heard };
}

t.test('a key log answers with a gap for a position that it does not have', async (t) => {
  const { feed } = observedFeed(() => 0);
  const member = { can: { order: false }, feed: { keys: feed } } as unknown as Keyspace;
  const ticks: (() => void)[] = [];
  const after = (_ms: number, tick: () => void) => {
    ticks.push(tick);
    return () => undefined;
  };
  const scheduler = { after, nextTurn: (task: () => void) => task() };
  const logs = new KeyLogs({ clock: { ...systemClock, monotonicMs: () => 0 }, scheduler, ownGroup: () => member });
  const poll = (position: KeyPosition, changes: number): ChangedKeys => {
    for (let at = 0; at < changes; at++) feed.onKey(String(at));
    feed.report();
    let answer: ChangedKeys = { ...position, isGap: false, keys: [] };
    logs.poll('default' as GroupId, member, feed, position, (changed) => (answer = changed));
    return answer;
  };
  const first = poll({ log: '', next: 0 }, 0);
  t.ok(first.isGap, 'a first answer is a gap');
  const page = poll(first, 12_000);
  const rest = poll(page, 0);
  t.ok(page.keys.length <= LIMITS.batchOperations, 'an answer can be decoded');
  t.equal(new Set([...page.keys, ...rest.keys].map(({ key }) => key)).size, 12_000);
  const slow = poll(rest, 12_000);
  for (let count = 0; count < 3; count++) ticks.shift()?.();
  const skipped = poll(slow, 0);
  t.ok(skipped.isGap, 'a backlog that has lasted a second is a gap');
  const late = poll(skipped, 70_000);
  t.ok(late.isGap, 'a dropped position is a gap');
  t.ok(logs.bytes <= 8 * 1024 * 1024, 'the log is bounded');
  feed.onGap();
  t.ok(poll(late, 1).isGap, 'the gap of a feed is passed on');
  logs.closeAll();
  t.equal(logs.bytes, 0);
});

t.test('deadlines beyond the bound are reported early, and a step back of the time is a gap', async (t) => {
  let nowMs = 0;
  const { feed, heard } = observedFeed(() => nowMs);
  const keys = Array.from({ length: 30 }, (_, at) => `k${at}`);
  for (const key of keys) feed.onExpiring(key, 5000);
  feed.report();
  t.ok(heard.length >= 18 && heard.length < keys.length, 'only the oldest keys are reported');
  nowMs = 5000;
  feed.report();
  t.strictSame(heard.splice(0), keys);
  nowMs = 3000;
  feed.report();
  t.strictSame(heard, ['gap'], 'expired values may be back');
});
