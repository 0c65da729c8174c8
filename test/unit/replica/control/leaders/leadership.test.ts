import t from 'tap';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { nextBallot } from '../../../../../src/engines/semisync/ballot.js';
import { Leadership } from '../../../../../src/replica/control/leaders/leadership.js';
import { wantedLeader, type Reason, type Wish } from '../../../../../src/replica/control/leaders/wishes.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const [N1, N2, N3] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];
const wish = (reason: Reason, leader = N1, statedMs = 0): Wish => ({ reason, leader, statedMs });

t.test('the highest rank wins while it lasts', async (t) => {
  const wishes = [wish('placement', N2, 400), wish('departure', N3), wish('database', N1, 100)];
  t.strictSame(
    [0, 550, 650, 900].map((nowMs) => wantedLeader(wishes, [], nowMs)?.leader ?? null),
    [N3, N1, N2, null],
  );
});

t.test('a departing replica gets a leadership only where the group needs it', async (t) => {
  t.equal(wantedLeader([wish('database'), wish('placement')], [N1], 0), null);
  t.equal(wantedLeader([wish('database'), wish('placement', N2)], [N1], 0)?.leader, N2);
  t.equal(wantedLeader([wish('recovery')], [N1], 0)?.leader, N1);
});

t.test('a Raft leader transfers to the winner, and to no lower wish', async (t) => {
  const cluster = await VirtualCluster.start(t);
  const { member } = await cluster.lead('n1');
  const leadership = new Leadership({ self: N1, clock: cluster.time.clock, avoided: () => [] });
  leadership.wish(member, 'departure', N1);
  leadership.wish(member, 'placement', N2);
  await cluster.sleep(2000);
  t.equal((await cluster.leader()).id, N1);
  leadership.wish(member, 'placement', N2);
  await cluster.until('the transfer', () => member.raft.leader === N2);
});

t.test('a semisync member promotes only itself, once at a time', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const member = cluster.node('n2').replica.semisyncMember(groupId('feed', 0));
  const promotions = t.capture(member.operators, 'promote', member.operators.promote.bind(member.operators));
  const leadership = new Leadership({ self: N2, clock: cluster.time.clock, avoided: () => [] });
  leadership.wish(member, 'departure', N3);
  leadership.wish(member, 'database', N2);
  t.equal(promotions().length, 0);
  for (const reason of ['damage', 'damage', 'recovery'] as const) leadership.wish(member, reason, N2);
  await cluster.until('the promotion', () => member.core?.role === 'leader');
  t.equal(promotions().length, 1);
});

t.test('a semisync member gives a rival that has its promise the time to take over', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const memberAt = (name: string) => cluster.node(name).replica.semisyncMember(groupId('feed', 0));
  const member = memberAt('n2');
  const leadership = new Leadership({ self: N2, clock: cluster.time.clock, avoided: () => [] });
  await cluster.stop('n1');
  memberAt('n3')
    .operators.promote(false)
    .catch(() => undefined);
  await cluster.until('the promise', () => member.logEnd.ballot > member.logEnd.term);
  cluster.isolate('n3');
  leadership.wish(member, 'addressChange', N2);
  t.equal(member.core?.role, 'follower');
  await cluster.sleep(500);
  leadership.wish(member, 'addressChange', N2);
  t.equal(member.core?.role, 'pre-candidate', 'but does not wait for one that has failed');
});

t.test('a wished promotion ends when a rival gets its promise during the pre-vote', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const member = cluster.node('n2').replica.semisyncMember(groupId('feed', 0));
  cluster.isolate('n2');
  new Leadership({ self: N2, clock: cluster.time.clock, avoided: () => [] }).wish(member, 'addressChange', N2);
  await cluster.until('the pre-vote', () => member.core?.role === 'pre-candidate');
  const { ballot, term: lastTerm } = member.logEnd;
  const term = nextBallot(ballot, 2);
  member.onMessage({ type: 'promiseRequest', from: N3, to: N2, term, ask: false, wanted: true, lastTerm });
  t.strictSame([member.core?.role, member.core?.term], ['follower', term]);
});

t.test('a first election, which nobody repeats, outbids a rival that has failed', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const member = cluster.node('n2').replica.semisyncMember(groupId('feed', 0));
  await cluster.stop('n1');
  const { ballot, term: lastTerm } = member.logEnd;
  const term = nextBallot(ballot, 0);
  member.onMessage({ type: 'promiseRequest', from: N1, to: N2, term, ask: false, wanted: true, lastTerm });
  new Leadership({ self: N2, clock: cluster.time.clock, avoided: () => [] }).wish(member, 'firstElection', N2);
  await cluster.sleep(2000);
  t.equal(member.core?.role, 'leader');
});

t.test('a wished promotion ends when a rival takes over during the drain', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const memberAt = (name: string) => cluster.node(name).replica.semisyncMember(groupId('feed', 0));
  const member = memberAt('n2');
  const drains = t.capture(member.drainer, 'drain');
  const promotion = member.operators.promote(false, undefined, true);
  await memberAt('n3').operators.promote(false);
  await cluster.until('the new leader', () => member.core?.leader === N3);
  for (const [, onEnd] of drains.args()) onEnd();
  await t.rejects(promotion, { code: /^transfer_failed$/ });
  t.equal(member.core?.leader, N3);
});

t.test("an operator's promotion drains a rival that has taken over meanwhile", async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const memberAt = (name: string) => cluster.node(name).replica.semisyncMember(groupId('feed', 0));
  const { drainer, operators } = memberAt('n2');
  const drain = drainer.drain.bind(drainer);
  const rival = memberAt('n3').operators.promote(false);
  const drains = t.capture(drainer, 'drain', (peer, onEnd) => void rival.then(() => drain(peer, onEnd)));
  t.hasStrict(await operators.promote(false), { leader: N2 });
  t.strictSame(
    drains.args().map(([peer]) => peer),
    [N1, N3],
  );
});

t.test('a promotion that has yielded outlasts a busy engine', async (t) => {
  const keyspaces = { default: {}, feed: { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { keyspaces } });
  const member = cluster.node('n2').replica.semisyncMember(groupId('feed', 0));
  const step = member.step.bind(member);
  const refusals: ('yielded' | 'busy')[] = ['yielded', 'busy'];
  t.capture(member, 'step', (event) => {
    if (event.type !== 'promote' || refusals.length === 0) return step(event);
    const outcome = { id: event.id, accepted: null, promised: [], required: 2, lossPossible: false };
    member.operators.onPromotions([{ ...outcome, refused: refusals.shift() ?? null }]);
  });
  t.hasStrict(await member.operators.promote(false), { leader: N2 });
});
