import t from 'tap';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';
import { connectTo } from '../../fixtures/virtual-redis.js';
import { FairShare } from '../../../src/replica/fair-share.js';
import type { LaneHold } from '../../../src/replica/write-lane.js';

t.test('a small write passes between bulk writes, and a connection keeps its order', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { replicas: 1 } });
  const node = cluster.node('n1');
  const members = Array.from({ length: 11_000 }, () => 'm');
  const senders = Array.from({ length: 6 }, () => connectTo(node));
  const writer = connectTo(node);
  for (const [at, sender] of senders.entries())
    sender.send(['RPUSH', 'list', ...members], `LLEN list`, `SET done:${at} 1`);
  senders[2]?.destroy();
  const lengths: number[] = [];
  while (lengths.at(-1) !== 5 * members.length) {
    writer.send('RPUSHX list m', 'RPOP list');
    const replies: string[] = [];
    await cluster.until('the replies', () => replies.push(...writer.take()) === 2);
    lengths.push(Number(replies[0]?.slice(1)) - 1);
  }
  t.equal(lengths[0], members.length, 'the first small write follows one bulk write');
  for (const sender of senders.toSpliced(2, 1)) {
    const replies: string[] = [];
    await cluster.until('the replies', () => replies.push(...sender.take()) === 3);
    t.equal(replies[2], '+OK');
    t.ok(Number(replies[1]?.slice(1)) >= Number(replies[0]?.slice(1)) - 1);
  }
});

function shareOf() {
  const time = { nowMs: 0, turns: [] as (() => void)[], timers: new Set<() => void>() };
  const after = (_ms: number, task: () => void) => (time.timers.add(task), () => void time.timers.delete(task));
  const scheduler = { after, nextTurn: (task: () => void) => void time.turns.push(task) };
  const share = new FairShare({
    clock: { monotonicMs: () => time.nowMs },
    scheduler,
    commandTimeMs: 1000,
    keepAlive: () => undefined,
  });
  const holds = new Map<string, LaneHold | true>();
  const enter = (name: string, count: number, keyspace: object = share): void => {
    const attempt = (): void => {
      const hold = share.enterLane(keyspace, count, true, attempt);
      if (hold !== false) holds.set(name, hold);
    };
    attempt();
  };
  const release = (name: string): void => (holds.get(name) as LaneHold).release();
  return { enter, entered: () => [...holds.keys()].join(), release, share, time };
}

t.test('heavy writes enter in their order, as many as fit the window', async (t) => {
  const { enter, entered, release } = shareOf();
  for (const [name, count] of Object.entries({ a: 60_000, b: 8000, c: 8000, d: 8000, small: 100 })) enter(name, count);
  enter('other', 60_000, {});
  t.equal(entered(), 'a,small,other');
  release('a');
  release('a');
  t.equal(entered(), 'a,small,other,b,c');
  release('c');
  t.equal(entered(), 'a,small,other,b,c,d');
});

t.test('scripts take the lane only while they are heavy', async (t) => {
  const { enter, entered, share } = shareOf();
  share.onExecuted(100, 0);
  for (let count = 0; count < 3; count++) share.onExecuted(0, 0);
  t.equal(share.executesHeavy, false, 'one stall is soon forgotten');
  for (let count = 0; count < 8; count++) share.onExecuted(200, 0);
  enter('a', 3);
  enter('b', 3);
  t.equal(entered(), 'a');
  t.equal(
    share.enterLane(share, 3, false, () => undefined),
    true,
    'a light call passes',
  );
});

t.test('neither a waiter that has gone nor a write without an answer closes the lane', async (t) => {
  const { enter, entered, release, share, time } = shareOf();
  enter('a', 60_000);
  t.equal(
    share.enterLane(share, 60_000, false, () => undefined),
    false,
  );
  enter('b', 60_000);
  enter('c', 60_000);
  release('a');
  t.equal(entered(), 'a');
  while (time.turns.length > 0) time.turns.shift()?.();
  t.equal(entered(), 'a,b');
  time.nowMs = 1000;
  for (const task of Array.from(time.timers)) task();
  t.equal(entered(), 'a,b,c');
});
