import t from 'tap';
import { TIMED_OUT } from '../../../../../src/replica/streams/blocking/blocked-calls.js';
import { begin, block, CUT_OFF_MS, entriesIn, start, TIMING, write, type Waiter } from './support.js';

function ends(waiters: readonly Waiter[]): Promise<string[]> {
  return Promise.all(waiters.map(({ ended }) => ended));
}

t.test('waiting', async (t) => {
  const [cluster, nodes] = await start(t);
  const [leader, follower, other] = nodes;

  t.test('an arrival, a wait and a timeout write nothing, and let the group go quiescent', async (t) => {
    const [entries, nowMs] = [entriesIn(cluster), cluster.nowMs];
    const waiters = nodes.map((node) => begin(node, 'BLPOP none 4.5'));
    await cluster.sleep(4000);
    t.ok(nodes.every(({ replica }) => replica.raftMembers.every(({ quiescent }) => quiescent)));
    t.strictSame(await ends(waiters), ['nil', 'nil', 'nil']);
    t.equal(Math.round((cluster.nowMs - nowMs) / 100), 45);
    t.equal(entriesIn(cluster), entries);
  });

  t.test('a push of n elements serves the first n calls in one entry, before the next heartbeat', async (t) => {
    const waiters = Array.from({ length: 6 }, () => begin(follower, 'BLPOP fifo 0'));
    await Promise.all(waiters.map(({ blocked }) => blocked));
    for (const round of [0, 2, 4]) {
      const [entries, nowMs] = [entriesIn(cluster), cluster.nowMs];
      await write(leader, 'RPUSH fifo a b');
      t.strictSame(await ends(waiters.slice(round, round + 2)), ['fifo a', 'fifo b']);
      t.ok(cluster.nowMs - nowMs < 2 * TIMING.tickMs);
      await cluster.sleep(3 * TIMING.tickMs);
      t.equal(entriesIn(cluster), entries + 2);
    }
  });

  t.test('the losers of a race between replicas keep their places and their deadlines', async (t) => {
    const { nowMs } = cluster;
    const winner = await block(leader, 'BLPOP race 0');
    const losers = [await block(follower, 'BLPOP race 0'), await block(follower, 'BLPOP race 1')];
    await write(leader, 'RPUSH race a');
    t.equal(await winner.ended, 'race a');
    await cluster.sleep(500);
    await write(other, 'RPUSH race b');
    t.strictSame(await ends(losers), ['race b', 'nil']);
    t.equal(Math.round((cluster.nowMs - nowMs) / 100), 10);
  });

  t.test('a call that finds an element costs one entry and no read', async (t) => {
    await write(follower, 'RPUSH busy a b');
    const { stats } = follower.replica.raftMembers[0] ?? {};
    const [entries, reads] = [entriesIn(cluster), stats?.readsServed];
    t.strictSame(await ends([begin(follower, 'BRPOP none busy 1'), begin(follower, 'BRPOP none busy 1')]), [
      'busy b',
      'busy a',
    ]);
    t.strictSame([entriesIn(cluster), stats?.readsServed], [entries + 1, reads]);
  });

  t.test('a call does not time out on state that lacks an acknowledged push', async (t) => {
    cluster.network.pause(follower.id, true);
    await write(leader, 'RPUSH stale a');
    const waiter = begin(follower, 'BLPOP stale 0.001');
    await cluster.sleep(100);
    cluster.network.pause(follower.id, false);
    t.equal(await waiter.ended, 'stale a');
  });

  t.test('an interruption yields to a pop in flight, and otherwise leaves the element', async (t) => {
    const [racing, gone] = [await block(leader, 'BLPOP late 0'), await block(leader, 'BLPOP late 0')];
    gone.call?.interrupt({ kind: 'abandoned' });
    await write(leader, 'RPUSH late a b');
    racing.call?.interrupt(TIMED_OUT);
    t.strictSame(await ends([racing, gone]), ['late a', 'abandoned']);
    t.equal(await write(leader, 'LPOP late'), 'b');
  });

  t.test('a key that changes its type under a pop in flight leaves the call waiting', async (t) => {
    const waiter = await block(follower, 'BLMOVE typed to LEFT LEFT 0');
    await write(leader, 'RPUSH typed b');
    await write(leader, 'SET typed text');
    await cluster.sleep(200);
    t.notOk(waiter.hasEnded);
    await write(leader, 'DEL typed', 'RPUSH typed c');
    t.equal(await waiter.ended, 'c');
  });

  t.test('the expiry of a stream ends the calls of its groups', async (t) => {
    await write(leader, 'XGROUP CREATE s g $ MKSTREAM', 'PEXPIRE s 500');
    const waiter = await block(other, 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
    t.matchStrict(await waiter.ended, /^NOGROUP/);
  });

  t.test('a pause holds back pops, but no reads', async (t) => {
    const [pop, read] = [await block(other, 'BZPOPMIN z 0'), await block(other, 'XREAD BLOCK 0 STREAMS s $')];
    other.calls.setPaused(true);
    await write(leader, 'ZADD z 1 a', 'XADD s 1 f v');
    t.equal(await read.ended, 's 1-0 f v');
    await cluster.sleep(200);
    t.notOk(pop.hasEnded);
    other.calls.setPaused(false);
    t.equal(await pop.ended, 'z a 1');
  });

  t.test('calls are bounded, and leave nothing behind', async (t) => {
    const keys = (count: number): string => Array.from({ length: count }, (_, at) => `k${at}`).join(' ');
    t.equal(await begin(leader, `BLPOP ${keys(1100)} 0`).ended, 'error request_too_large');
    const waiters = Array.from({ length: 135 }, () => begin(leader, `BRPOPLPUSH k ${'d'.repeat(1_000_000)} 0`));
    t.equal(await waiters.at(-1)?.ended, 'error busy');
    for (const { call } of waiters) call?.interrupt(TIMED_OUT);
    t.strictSame(nodes.map(({ calls }) => calls.size), [0, 0, 0]); // prettier-ignore
    t.notOk(nodes.some(({ replica }) => replica.raftMembers[0]?.feed.isUrgent));
  });
});

t.test('a pop in flight when the leader stops gets its element, once', async (t) => {
  const [cluster, [leader, follower, other]] = await start(t);
  const waiters = [await block(follower, 'BLPOP k 0'), await block(other, 'BLPOP k 0')];
  await write(follower, 'RPUSH k a b c');
  await cluster.stop(leader.id);
  t.strictSame((await ends(waiters)).sort(), ['k a', 'k b']);
  t.equal(await write(other, 'LPOP k 5'), 'c');
});

t.test('a pop outlasts the request timeout while there is no majority', async (t) => {
  for (const engine of ['raft', 'semisync']) {
    const [cluster, [leader, ...followers]] = await start(t, {
      engine,
      ...(engine === 'semisync' && { promotion: 'manual' }),
    });
    await write(leader, 'RPUSH k a');
    for (const { id } of followers) cluster.network.pause(id, true);
    const waiter = begin(leader, 'BLPOP k 1');
    t.equal(await write(leader, 'INCR n'), 'outcome_unknown', `${engine}: another write of the batch times out`);
    await cluster.sleep(500);
    for (const { id } of followers) cluster.network.pause(id, false);
    t.equal(await waiter.ended, 'k a', engine);
  }
});

t.test('calls wait through a time without a leader, but not for ever', async (t) => {
  const [cluster, [leader, follower]] = await start(t);
  const before = await block(follower, 'BLPOP k 0');
  cluster.isolate(follower.id);
  const meanwhile = begin(follower, 'BLPOP k 0.1');
  await write(leader, 'RPUSH k a b');
  await cluster.sleep(CUT_OFF_MS / 2);
  cluster.isolate(follower.id, false);
  t.strictSame(await ends([before, meanwhile]), ['k a', 'k b']);

  const { nowMs } = cluster;
  const blocked = await block(follower, 'BLPOP k 0');
  cluster.isolate(follower.id);
  t.strictSame(await ends([blocked, begin(follower, 'BLPOP other 1')]), [
    'unavailable no_leader',
    'unavailable no_leader',
  ]);
  t.ok(cluster.nowMs - nowMs >= CUT_OFF_MS);
});

t.test('a semisync leader that was deposed without knowing it lets no call time out', async (t) => {
  const [cluster, [deposed, ...others]] = await start(t, { engine: 'semisync' });
  cluster.isolate(deposed.id);
  const leads = ({ keyspace }: (typeof others)[number]): boolean => keyspace.leader()?.isSelf === true;
  await cluster.until('a failover', () => others.some(leads));
  t.equal(await write(others.find(leads) ?? deposed, 'RPUSH k a'), '1');
  t.equal(await begin(deposed, 'BLPOP k 0.1').ended, 'unavailable no_leader');
});

t.test('a deposed semisync leader sends its clients away', async (t) => {
  const [, [leader, follower]] = await start(t, { engine: 'semisync' });
  const waiter = await block(leader, 'BLPOP k 0');
  await follower.keyspace.admin?.transferLeader(follower.id);
  t.equal(await waiter.ended, 'unavailable not_leader');
});
