import t, { type Test } from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { VERIFY_MS } from '../../../../../src/replica/groups/leaderless/member.js';
import { converged, prepareLeaderless, type LeaderlessCluster } from '../../../../fixtures/replica/engine-clusters.js';
import { del, put, read } from '../../../../fixtures/replica/leaderless-caller.js';
import { wrongBy } from '../../../../fixtures/replica/test-time.js';

/** Whole replicas in virtual time. The fixture gossips every 50 ms, and ticks every 5 ms. */

const GOSSIP_MS = 50;

/** Starts a cluster at the beginning of a verification interval, so that none ends by chance during a test. */
async function start(t: Test, partitions = 1, wrongMs = new Map<string, number>()): Promise<LeaderlessCluster> {
  const cluster = prepareLeaderless(t, { keyspace: { partitions }, setup: wrongBy(wrongMs) });
  for (const id of cluster.ids) wrongMs.set(id, 1000 - (cluster.time.clock.wallMs() % VERIFY_MS));
  await cluster.startAll();
  await quiescent(cluster);
  return cluster;
}

function membersOf(cluster: LeaderlessCluster) {
  return cluster.running.flatMap(({ replica }) => replica.leaderlessMembers);
}

function quiescent(cluster: LeaderlessCluster): Promise<boolean> {
  return cluster.until('quiescence', () => membersOf(cluster).every((member) => member.quiescent), {
    timeoutMs: 120_000,
  });
}

function sum(cluster: LeaderlessCluster, counter: 'messagesSent' | 'turns'): number {
  return cluster.running.reduce((total, { replica }) => total + replica.stats[counter], 0);
}

t.test('an idle cluster takes no turn and hardly ticks, until it verifies its digests', async (t) => {
  const cluster = await start(t, 16);
  await put(cluster.node('n1').keyspace, 'k', 'v');
  await cluster.sleep(20_000);
  const members = membersOf(cluster);
  let ticks = 0;
  for (const member of members) {
    const tick = member.tick.bind(member);
    member.tick = (...args) => {
      ticks++;
      tick(...args);
    };
  }
  const [messages, turns] = [sum(cluster, 'messagesSent'), sum(cluster, 'turns')];
  await cluster.sleep(60_000);
  t.strictSame([sum(cluster, 'messagesSent'), sum(cluster, 'turns')], [messages, turns]);
  t.ok(ticks <= 2 * members.length, `${ticks} ticks of ${members.length} members in a minute`);
  await cluster.sleep(VERIFY_MS);
  const digestsPerPeer = (sum(cluster, 'messagesSent') - messages) / members.length / 2;
  t.ok(digestsPerPeer >= 1 && digestsPerPeer <= 4, `${digestsPerPeer} digests per member and peer`);
});

t.test('the active groups of a replica gossip in the same turns', async (t) => {
  const partitions = 32;
  const cluster = await start(t, partitions);
  const waiter = { onReadable: () => undefined, onError: () => undefined };
  for (const member of membersOf(cluster)) member.bounded.read(waiter, 0, 1000);
  await cluster.sleep(10 * GOSSIP_MS);
  const [messages, turns] = [sum(cluster, 'messagesSent'), sum(cluster, 'turns')];
  await cluster.sleep(20 * GOSSIP_MS);
  const rounds = (sum(cluster, 'messagesSent') - messages) / 2 / partitions;
  t.ok(rounds > 3 * 15 && rounds < 3 * 25, `${rounds} rounds of three replicas in 20 intervals`);
  const turnsPerRound = (sum(cluster, 'turns') - turns) / rounds;
  t.ok(turnsPerRound <= 5, `${turnsPerRound} turns per round: one to ask, and two per peer for its answers`);
});

t.test('a quiescent group serves every level, scrubs, and collects tombstones', async (t) => {
  const cluster = await start(t);
  const [n1, n2] = [cluster.node('n1'), cluster.node('n2')];
  t.matchStrict(await put(n1.keyspace, 'k', 'v', { level: 'all' }), { ok: true });
  await cluster.sleep(20_000);
  t.hasStrict(await read(n2.keyspace, 'k', 'all'), { value: 'v' });
  t.strictSame(await n2.member.scrub(), []);
  await del(n2.keyspace, 'k');
  await converged(cluster);
  await quiescent(cluster);
  t.strictSame(
    cluster.running.map(({ member }) => member.kv.tombstones.count),
    [0, 0, 0],
  );
});

t.test('after a bounded-staleness read the group gossips, so later ones are served while a peer is away', async (t) => {
  const cluster = await start(t);
  const { keyspace } = cluster.node('n1');
  await put(cluster.node('n2').keyspace, 'k', 'v');
  await cluster.sleep(20_000);
  t.hasStrict(await read(keyspace, 'k', 'bounded', { maxStalenessMs: 1000 }), { value: 'v' });
  await cluster.sleep(5000);
  cluster.isolate('n3');
  t.hasStrict(await read(keyspace, 'k', 'bounded', { maxStalenessMs: 1000 }), { value: 'v' });
  await cluster.sleep(2000);
  t.hasStrict(await read(keyspace, 'k', 'bounded', { maxStalenessMs: 1000 }), { code: 'too_stale' });
  await quiescent(cluster);
});

t.test('the first bounded-staleness read of an idle group is served until the outage exceeds its bound', async (t) => {
  const cluster = await start(t, 4);
  const { keyspace } = cluster.node('n1');
  await put(cluster.node('n3').keyspace, 'k', 'v');
  await cluster.sleep(60_000);
  cluster.isolate('n3');
  await cluster.sleep(1000);
  t.hasStrict(await read(keyspace, 'k', 'bounded', { maxStalenessMs: 2000 }), { value: 'v' });
  await cluster.sleep(1100);
  t.hasStrict(await read(keyspace, 'k', 'bounded', { maxStalenessMs: 2000 }), { code: 'too_stale' });
});

t.test('a freshness probe confirms nothing while the peer has a write that the quiescent member lacks', async (t) => {
  const cluster = await start(t);
  const { member } = cluster.node('n1');
  const stalenessMs = (): number => cluster.nowMs - member.bounded.freshness.sinceMs([replicaId('n2')]);
  await cluster.sleep(20_000);
  t.ok(stalenessMs() < 1000);
  member.onMessage = () => undefined;
  await put(cluster.node('n2').keyspace, 'k', 'v');
  await cluster.sleep(5000);
  t.ok(member.quiescent);
  t.ok(stalenessMs() >= 5000);
});

t.test('an idle cluster suspects peers whose links are open but silent, and trusts them again', async (t) => {
  const cluster = await start(t);
  const { member } = cluster.node('n1');
  await cluster.sleep(20_000);
  cluster.network.pause('n1', true);
  await cluster.sleep(4000);
  t.strictSame(member.core.aliveMembers(), ['n1']);
  t.notOk(member.canMeet('quorum', 'read'));
  cluster.network.pause('n1', false);
  await cluster.sleep(4000);
  t.strictSame(member.core.aliveMembers(), ['n1', 'n2', 'n3']);
  t.ok(member.quiescent);
});

t.test('a quiescent group removes expired values, and learns of a stepped clock', async (t) => {
  const wrongMs = new Map<string, number>();
  const cluster = await start(t, 1, wrongMs);
  const { keyspace, member } = cluster.node('n1');
  await put(keyspace, 'k', 'v', { expiresAtMs: member.time.expiryMs(20_000) });
  await cluster.sleep(15_000);
  t.ok(member.quiescent);
  t.ok(member.waitsForTime);
  wrongMs.set('n3', (wrongMs.get('n3') ?? 0) + 10_000);
  await cluster.sleep(8000);
  t.equal(Math.round((member.time.ahead().get(replicaId('n3')) ?? 0) / 1000), 10);
  t.notOk(
    cluster.running.some((node) => node.member.waitsForTime),
    'no expiring value is left',
  );
});

t.test('a quiescent member keeps its deadlines for a scrub and a quorum read that get no answer', async (t) => {
  const cluster = await start(t);
  const { keyspace, member } = cluster.node('n1');
  await cluster.sleep(20_000);
  for (const id of ['n2', 'n3']) cluster.node(id).member.onMessage = () => undefined;
  for (const request of [() => member.scrub(), () => read(keyspace, 'k', 'quorum')]) {
    const startMs = cluster.nowMs;
    await request();
    t.equal(Math.round((cluster.nowMs - startMs) / 100), cluster.topology.timing.requestTimeoutMs / 100);
    await cluster.sleep(20_000);
  }
});
