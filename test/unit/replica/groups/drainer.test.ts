import t from 'tap';
import { replicaId, term } from '../../../../src/base/brand.js';
import { leaderWaitMsOf } from '../../../../src/replica/groups/common/parked.js';
import { Drainer } from '../../../../src/replica/groups/ordered/drainer.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';

const [LEADER, CANDIDATE] = [replicaId('n1'), replicaId('n2')];

function pair(leads = true) {
  const state = { nowMs: 0, isIdle: false, isUp: true, drains: 0 };
  const shared = {
    clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
    leaderWaitMs: 2000,
    isUp: () => state.isUp,
    isIdle: () => state.isIdle,
    wake() {},
  };
  const ledEpoch = () => (leads ? term(64) : null);
  const asked: Drainer = new Drainer({ ...shared, self: LEADER, ledEpoch, send: (sent) => asking.onMessage(sent) });
  const asking = new Drainer({ ...shared, self: CANDIDATE, ledEpoch, send: (sent) => asked.onMessage(sent) });
  const after = (ms: number) => {
    state.nowMs += ms;
    for (const each of [asked, asking]) each.check();
    return { drains: state.drains, isPaused: asked.isPaused };
  };
  return { after, asked, state, drain: () => asking.drain(LEADER, () => state.drains++) };
}

t.test('a promotion waits until the paused leader has answered its writes', async (t) => {
  const { after, drain, state } = pair();
  drain();
  t.strictSame(after(10), { drains: 0, isPaused: true });
  state.isIdle = true;
  t.strictSame(after(10), { drains: 1, isPaused: true });
});

t.test('the wait and the pause end, and failing promotions do not keep a leader paused', async (t) => {
  const { after, drain } = pair();
  drain();
  t.strictSame(after(1000), { drains: 1, isPaused: true });
  t.strictSame(after(500), { drains: 1, isPaused: false });
  drain();
  t.strictSame(after(15_000), { drains: 2, isPaused: false });
  drain();
  t.strictSame(after(0), { drains: 2, isPaused: true });
});

t.test('the source of a move answers only once it gets no further request', async (t) => {
  const { after, asked, drain, state } = pair(false);
  state.isIdle = true;
  drain();
  t.strictSame(after(10), { drains: 0, isPaused: false });
  asked.isUnrouted = true;
  t.strictSame(after(10), { drains: 1, isPaused: false });
});

t.test('an older or disconnected peer is not waited for', async (t) => {
  const { drain, state } = pair();
  state.isUp = false;
  drain();
  t.equal(state.drains, 1);
});

t.test('in a quiescent group, an unanswered drain ends in time, and the group quiesces again', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces: { default: { partitions: 4 } } } });
  const quiescence = () => cluster.running.map(({ member }) => member.quiescent);
  await cluster.sleep(40_000);
  t.strictSame(quiescence(), [true, true, true]);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  for (let round = 0; round < 3; round++) {
    const onEnd = t.captureFn(() => undefined);
    leader.member.drainer.drain(follower.id, onEnd);
    await cluster.sleep(leaderWaitMsOf(cluster.topology.timing) / 2 + 100);
    t.equal(onEnd.calls.length, 1);
    await cluster.sleep(7300);
  }
  t.strictSame(quiescence(), [true, true, true]);
});
