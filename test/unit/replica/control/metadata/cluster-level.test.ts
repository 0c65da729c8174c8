import t from 'tap';
import { admitCall } from '../../../../../src/api/call-checks.js';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { ClusterLevel } from '../../../../../src/replica/control/metadata/cluster-level.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { converged, prepareRaft, startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { script, submit, textOf } from '../../../../fixtures/replica/scripts.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, REPLICAS } from '../members/support.js';

const [N1, N2, N3, N4] = ['n1', 'n2', 'n3', 'n4'].map(replicaId) as [ReplicaId, ReplicaId, ReplicaId, ReplicaId];

/** The surroundings of n1, whose build supports level 12. */
class World {
  members = [N1, N2, N3];
  role: 'leader' | 'follower' | null = 'follower';
  nowMs = 0;
  readonly up = new Set<ReplicaId>();
  readonly recorded: number[] = [];
  readonly level: ClusterLevel;

  constructor({ featureLevel = 0, hasStorage = true } = {}) {
    const storage = {
      featureLevel,
      folder: hasStorage ? 'f' : null,
      recordFeatureLevel: (level: number) => void this.recorded.push((storage.featureLevel = level)),
    };
    this.level = new ClusterLevel({
      self: N1,
      supported: 12,
      storage,
      transport: { isUp: (peer) => this.up.has(peer) },
      clock: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs },
      logger: silentLogger,
      members: () => this.members,
      role: () => this.role,
      onRaised: () => undefined,
    });
  }

  connect(peer: ReplicaId, supported: number, current = 0): this {
    this.up.add(peer);
    this.level.handshake().onAccepted(peer, { current, supported });
    return this;
  }

  check(): number {
    this.level.check();
    return this.level.current;
  }
}

t.test('the level follows the oldest member, and each rise is recorded', async (t) => {
  const world = new World().connect(N2, 13).connect(N3, 9);
  t.strictSame([world.check(), world.level.waitsFor], [9, [N3]]);
  t.equal(world.connect(N3, 11).check(), 11);
  t.strictSame([world.connect(N3, 13).check(), world.level.waitsFor], [12, []]);
  t.strictSame(world.recorded, [9, 11, 12]);
});

t.test('a new directory writes at the lowest level, and states none until all members have been up', async (t) => {
  const world = new World().connect(N2, 9);
  const stated = world.level.handshake();
  t.strictSame([world.check(), stated.current, world.level.isRecorded], [9, 0, false]);
  t.strictSame([world.connect(N3, 9).check(), stated.current, world.level.isRecorded], [9, 9, true]);
});

t.test('a peer that was held at a lower level does not lower the record', async (t) => {
  const world = new World().connect(N2, 9, 3);
  t.strictSame([world.check(), world.recorded], [9, [9]]);
});

t.test('a member that is down blocks the rise, whatever it supported before', async (t) => {
  const world = new World().connect(N2, 12).connect(N3, 12);
  world.up.delete(N3);
  world.role = 'leader';
  t.strictSame([world.check(), world.level.waitsFor], [9, [N3]]);
  world.members = [N1, N2];
  t.equal(world.check(), 12, 'until it is removed');
});

t.test('an outdated membership, or an old replica that is about to join, blocks the rise', async (t) => {
  const world = new World().connect(N2, 12).connect(N3, 12);
  world.role = null;
  t.equal(world.check(), 9);
  world.role = 'follower';
  t.equal(world.connect(N4, 10).check(), 10);
});

t.test('a new cluster and a single replica do not wait for a leader', async (t) => {
  const world = new World().connect(N2, 12).connect(N3, 12);
  world.role = null;
  world.up.clear();
  world.level.onBootstrapped([]);
  t.equal(world.level.current, 9, 'a replica that joins has met no first replicas');
  world.level.onBootstrapped(world.members);
  t.equal(world.level.current, 12);
  const single = Object.assign(new World(), { members: [N1], role: null });
  t.equal(single.check(), 12);
});

t.test('a rise is learned from an applied entry or from a member, not from a stranger', async (t) => {
  const world = new World();
  t.equal(world.connect(N4, 12, 12).check(), 9);
  world.level.onApplied(10);
  t.equal(world.check(), 10);
  t.equal(world.connect(N2, 12, 11).check(), 11);
});

t.test('without storage the leader does not wait for a member that is down', async (t) => {
  const world = new World({ hasStorage: false }).connect(N2, 12);
  t.equal(world.check(), 9);
  world.role = 'leader';
  t.equal(world.check(), 12);
});

t.test("replicas do not connect if one lacks the other's level", async (t) => {
  const world = new World({ featureLevel: 11 });
  const { level } = world;
  const handshake = level.handshake();
  t.equal(handshake.conflictWith(N2, { current: 0, supported: 11 }), null);
  t.matchStrict(
    handshake.conflictWith(N3, { current: 13, supported: 13 }),
    /n3 is at feature level 13.* n1 supports levels up to 12/,
  );
  t.matchStrict(
    handshake.conflictWith(N4, { current: 10, supported: 10 }),
    /n1 is at feature level 11.* start n4 with the version/,
  );
  t.matchStrict(level.refusalOf(N4), /supports levels up to 10/);
  handshake.conflictWith(N4, { current: 10, supported: 11 });
  t.equal(level.refusalOf(N4), null, 'an upgrade ends the refusal');
  world.nowMs += 60_000;
  t.equal(level.refusalOf(N3), null, 'and so does time');
});

t.test('the level is settled by a rise, by a peer that rules one out, or by the time', async (t) => {
  const [raised, blocked, alone] = [new World(), new World(), new World()];
  const waits = [raised, blocked, alone].flatMap(({ level }) => level.settling ?? []);
  raised.connect(N2, 12).connect(N3, 12);
  alone.level.tick(4999);
  t.strictSame([waits.length, raised.level.settling === null, alone.level.settling === null], [3, false, false]);
  raised.check();
  blocked.connect(N2, 9);
  alone.level.tick(5000);
  await Promise.all(waits);
  t.strictSame(
    [raised, blocked, alone, new World({ featureLevel: 12 })].map(({ level }) => level.settling),
    [null, null, null, null],
  );
});

t.test('a data directory of a higher level is refused', async (t) => {
  t.throws(() => new World({ featureLevel: 13 }), {
    code: exactly('data_dir_newer'),
    message: /n1 is at feature level 13.* up to 12/,
  });
});

t.test('the first script of a new cluster runs at the top level, although a member has gone down', async (t) => {
  const cluster = prepareRaft(t, { hasDisks: true });
  await cluster.startAll();
  await cluster.until('the bootstrap', () => cluster.running.every(({ replica }) => replica.admission.open));
  await cluster.stop(N3);
  const calls = { list: [script("return string.format('%d', 2^40)")], keyBytes: 100, valueBytes: 100 };
  const result = await submit(cluster.node(N2).keyspace, { operations: [], calls });
  t.equal(result instanceof Error ? result.code : textOf(result?.replies ?? null), String(2 ** 40));
});

t.test('a replica that is being added refuses no command for good before it has the level', async (t) => {
  const founder = { id: 'n1', peer: '127.0.0.1:1' };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: [founder] } });
  const { router } = await cluster.start('n4', { topology: { replicas: [founder, REPLICAS[3] as object] } });
  const added = change(cluster, 'n1', add('n4'));
  const refusals = new Set<string>();
  await cluster.until('the level', () => {
    const refusal = admitCall(router, { name: 'lease', level: SUPPORTED_LEVEL });
    if (refusal !== null) refusals.add(refusal.code);
    return refusal === null;
  });
  t.strictSame([...refusals], ['no_leader']);
  t.equal(await added, 'ok');
});

t.test('a leader raises its group once, without a revision', async (t) => {
  const cluster = await startRaft(t);
  await cluster.until('the raise', () =>
    cluster.running.every(({ member }) => member.reader.level === SUPPORTED_LEVEL),
  );
  const { id, member } = await cluster.leader();
  const { lastIndex, term } = member.raft;
  t.equal(member.revision, 0);
  await cluster.stop(id);
  await converged(cluster);
  const { raft } = (await cluster.leader()).member;
  t.ok(raft.lastIndex - lastIndex <= raft.term - term, 'the next leader appends only the entry that opens its term');
});
