/** The joint floor of a semisync group whose survivors lag in different ways when the leader loses its disk. */
import t, { type Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { ReplicaId } from '../../../../../src/base/brand.js';
import type { EngineMessage } from '../../../../../src/engines/messages.js';
import { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put, settle } from '../members/support.js';

/** One partition with `copies` holders. */
async function start(t: Test, copies: number, { promotion = 'auto', replicas = copies + 1 } = {}) {
  const faults = { drops: (_message: EngineMessage): boolean => false, install: () => Promise.resolve() };
  const prototype = SemisyncMember.prototype as unknown as {
    onEngineMessage: (message: EngineMessage) => void;
    readyToInstall: () => Promise<void>;
  };
  const { onEngineMessage, readyToInstall } = prototype;
  prototype.onEngineMessage = function (message) {
    if (!faults.drops(message)) onEngineMessage.call(this, message);
  };
  prototype.readyToInstall = () => faults.install();
  t.teardown(() => void Object.assign(prototype, { onEngineMessage, readyToInstall }));

  const keyspace = { engine: 'semisync', replicationFactor: copies, writeQuorum: 1, promotion };
  const topology = { replicas, keyspaces: { default: keyspace }, repair: { auto: true } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  await cluster.sleep(3000);
  const find = (id: ReplicaId) => cluster.node(id).replica.semisyncMembers[0];
  const memberOf = (id: ReplicaId) => assertDefined(find(id), `${id} has the partition`);
  const inRole = (role?: string, at = 0) =>
    assertDefined(cluster.ids.filter((id) => find(id)?.core?.role === role)[at], 'a replica has the role');
  const leader = inRole('leader');
  return {
    cluster,
    faults,
    find,
    memberOf,
    inRole,
    leader,
    spare: inRole(),
    drain: (id: ReplicaId, ...undrain: ReplicaId[]) =>
      controlOf(cluster, leader).system.placement.rebalance({ drain: [id], undrain, dryRun: false }),
    hasFloor: () => find(leader) !== undefined && !cluster.node(leader).replica.repair.isSilent(memberOf(leader)),
    loseLeader: async (drops: typeof faults.drops = () => false) => {
      await cluster.wipe(leader);
      faults.drops = drops;
      await cluster.start(leader);
    },
    /** Waits for the rebuild and the move, and tells for each holder whether it has `key`. */
    healed: async (key: string) => {
      await cluster.ready();
      await settle(cluster, leader);
      await cluster.sleep(1000);
      return cluster.ids.flatMap((id) => find(id)?.reader.has(key) ?? []);
    },
  };
}

t.test('a joiner that has not received its addition is a witness', async (t) => {
  const { cluster, drain, faults, healed, inRole, leader, loseLeader, memberOf, spare } = await start(t, 2);
  const follower = inRole('follower');
  const hasAddition = (id: ReplicaId) => memberOf(id).memberships.latest.membership.voters.length === 3;
  t.equal(await put(cluster, leader, 'default', 'k'), 'ok');
  faults.drops = ({ to }) => to !== follower && hasAddition(leader);
  await drain(follower);
  await cluster.until('the addition', () => hasAddition(follower));
  t.strictSame(memberOf(spare).memberships.latest.membership.voters, []);
  await loseLeader();
  t.strictSame(await healed('k'), [true, true]);
  t.strictSame(memberOf(leader).founders.voters.toSorted(), [leader, follower].toSorted());
});

t.test('a leader that is lost during a removal is not retired while the leaving member is down', async (t) => {
  const stage = await start(t, 2, { replicas: 5 });
  const { cluster, faults, leader, memberOf } = stage;
  const leaving = stage.inRole('follower');
  const hasRemoval = (id: ReplicaId) => memberOf(id).memberships.latest.membership.outgoing.length === 3;
  t.equal(await put(cluster, leader, 'default', 'k'), 'ok');
  faults.drops = ({ to }) => to === leader && hasRemoval(leader);
  await stage.drain(leaving);
  await cluster.until('the removal', () => hasRemoval(leaving));
  await cluster.sleep(50);
  await cluster.stop(leaving);
  const disk = cluster.diskOf(leader);
  await stage.loseLeader();
  await cluster.sleep(10_000);
  t.equal(cluster.node(leader).replica.system?.member.caughtUp, false, 'the new directory is not admitted');

  await cluster.stop(leader);
  cluster.disks.set(leader, disk);
  await cluster.start(leader);
  await cluster.start(leaving);
  t.strictSame(await stage.healed('k'), [true, true]);
});

t.test('a removal that only a deposed leader has does not block the rebuild of its successor', async (t) => {
  const { cluster, drain, faults, healed, inRole, leader, memberOf, spare } = await start(t, 2);
  const hasRemoval = () => memberOf(leader).memberships.latest.membership.outgoing.length === 3;
  t.equal(await put(cluster, leader, 'default', 'k'), 'ok');
  faults.drops = ({ from, to }) => (from === leader || to === leader) && hasRemoval();
  await drain(inRole('follower'));
  await cluster.until('the removal', hasRemoval);
  // The successor's epoch reaches the third log, but no commit index passes the removal.
  faults.drops = (message) =>
    message.from === leader || message.to === leader || (message.type === 'appendResponse' && !message.rejected);
  memberOf(spare)
    .control.promote(false)
    .catch(() => undefined);
  await cluster.until('the promotion', () => memberOf(spare).core?.role === 'leader');
  await cluster.sleep(50);
  await cluster.wipe(spare);
  faults.drops = () => false;
  await cluster.start(spare);
  t.strictSame(await healed('k'), [true, true]);
});

t.test('under manual promotion, a member takes over from a lost leader of which it has no entry', async (t) => {
  const stage = await start(t, 2, { promotion: 'manual' });
  const { cluster, faults, leader, memberOf, spare } = stage;
  const leaving = stage.inRole('follower');
  const hasRemoval = (id: ReplicaId) => memberOf(id).memberships.latest.membership.outgoing.length === 3;
  t.equal(await put(cluster, leader, 'default', 'k'), 'ok');
  faults.drops = ({ to, type }) => to === leader && type.startsWith('append') && hasRemoval(leader);
  await stage.drain(leaving);
  await cluster.until('the removal', () => hasRemoval(leaving) && hasRemoval(spare));
  memberOf(spare)
    .control.promote(false)
    .catch(() => undefined);
  await cluster.until('the epoch', () => memberOf(leaving).logEnd.term > memberOf(leader).logEnd.term);
  await cluster.wipe(spare);
  faults.drops = () => false;
  await cluster.restart(leader);
  await cluster.start(spare);
  t.strictSame(await stage.healed('k'), [true, true]);
});

for (const outcome of ['succeeds', 'fails'] as const) {
  t.test(`a witness may be installing a snapshot, which then ${outcome}`, async (t) => {
    const stage = await start(t, 2);
    const { cluster, faults, leader, memberOf, spare } = stage;
    const member = memberOf(leader);
    const changeMembership = member.changeMembership.bind(member);
    member.changeMembership = async (request, timeoutMs) => {
      if (request.op === 'remove') {
        faults.drops = ({ to }) => to === spare;
        t.equal(await put(cluster, leader, 'default', 'k'), 'ok', 'only the leaving member acknowledges');
      }
      return changeMembership(request, timeoutMs);
    };
    await stage.drain(stage.inRole('follower'));
    await cluster.until('the removal', () => member.memberships.committed.membership.outgoing.length === 3);
    await cluster.until('the lag', () => member.core?.status().available === 0);
    await member.reclaim({ logBytes: 0, snapshotBytes: Infinity, isShort: false });
    let endInstall: (() => void) | undefined;
    faults.install = () =>
      new Promise((resolve, reject) => {
        endInstall = outcome === 'succeeds' ? resolve : () => reject(new Error('The disk is full'));
      });
    faults.drops = () => false;
    await cluster.until('the snapshot', () => endInstall !== undefined);
    faults.install = () => Promise.resolve();

    await stage.loseLeader();
    await cluster.until('the floor', stage.hasFloor);
    t.strictSame([memberOf(spare).core?.isIntact, memberOf(spare).reader.has('k')], [false, false]);
    endInstall?.();
    t.strictSame(await stage.healed('k'), [true, true]);
  });
}

for (const state of ['invited', 'uninvited'] as const) {
  t.test(`a witness that has deleted its log, and returns ${state}, completes no floor`, async (t) => {
    const stage = await start(t, 3);
    const { cluster, drain, faults, find, leader, memberOf, spare } = stage;
    const [stale, witness] = [stage.inRole('follower'), stage.inRole('follower', 1)];

    // The stale member's log ends with the witness's addition to a pair, as when a recovered partition regrows.
    await memberOf(leader).changeMembership({ op: 'remove', replica: witness });
    faults.drops = ({ to, type }) =>
      to === stale && type === 'appendRequest' && memberOf(stale).memberships.latest.membership.voters.length === 3;
    const member = { id: witness, folder: null, peer: null, http: null, redis: null, region: null };
    await memberOf(leader).changeMembership({ op: 'add', member });
    t.equal(memberOf(stale).memberships.latest.membership.outgoing.length, 2);

    const held = state === 'invited' ? 'appendRequest' : 'invitation';
    faults.drops = ({ to }) => to === stale;
    await drain(witness);
    await cluster.until('the departure', () => find(witness) === undefined);
    t.equal(await put(cluster, leader, 'default', 'k'), 'ok');
    faults.drops = ({ to, type }) => to === stale || (to === witness && type === held);
    await drain(spare, witness);
    await cluster.until('the return', () => find(witness));
    await cluster.sleep(1000);
    t.equal(memberOf(witness).core?.slotMin, state === 'invited' ? 5 : null);

    // Only the spare replica has the write, and its member is slow to answer.
    const { repair } = cluster.node(spare).replica;
    const onMessage = repair.onMessage.bind(repair);
    repair.onMessage = (to, message) => (to.engine === 'semisync' ? undefined : onMessage(to, message));
    await stage.loseLeader(({ from, to }) => from === spare || to === spare);
    await cluster.sleep(10_000);
    t.equal(cluster.node(leader).replica.system?.member.caughtUp, true, 'the new directory is admitted');
    t.equal(stage.hasFloor(), false);

    repair.onMessage = onMessage;
    faults.drops = () => false;
    t.strictSame(await stage.healed('k'), [true, true, true]);
  });
}
