/** A new voter loses its disk while a lagging leader still knows it as a learner, and so replicates to its empty directory. */
import t, { type Test } from 'tap';
import { groupId, replicaId, type GroupId } from '../../../../../src/base/brand.js';
import type { EngineMessage } from '../../../../../src/engines/messages.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import { RestartToRepair } from '../../../../../src/replica/control/repair/directory.js';
import { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, put, REPLICAS, settle, voters } from '../members/support.js';

const N4 = replicaId('n4');
const DEFAULT = groupId('default', 0);

/** Adds n4 as a learner. n1 leads `missed`, whose messages the `deaf` n3 does not get, and n3 leads the other group. */
async function withLearner(t: Test, missed: GroupId) {
  const deaf = new Set<string>();
  const prototype = RaftMember.prototype as unknown as {
    onEngineMessage: (this: RaftMember, message: EngineMessage) => void;
  };
  const { onEngineMessage } = prototype;
  prototype.onEngineMessage = function (message) {
    if (this.group !== missed || !deaf.has(message.to)) onEngineMessage.call(this, message);
  };
  t.teardown(() => void Object.assign(prototype, { onEngineMessage }));
  const topology = { replicas: REPLICAS, repair: { auto: true } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, mayFail: true, topology });
  await cluster.ready();
  await cluster.start('n4');
  const request = add('n4');
  t.equal(await change(cluster, 'n1', { ...request, ...(request.op === 'add' && { promote: false }) }), 'ok');
  for (const group of [SYSTEM_GROUP, DEFAULT]) await cluster.lead(group === missed ? 'n1' : 'n3', group);
  deaf.add('n3');
  return { cluster, deaf };
}

/** Promotes n4 in the group `missed` alone, and wipes it. Without `wait`, a promotion begins in the keyspace. */
async function start(t: Test, missed = SYSTEM_GROUP) {
  const { cluster, deaf } = await withLearner(t, missed);
  cluster.isolate('n4', missed === DEFAULT, ['n3']);
  await change(cluster, 'n1', { op: 'promote', id: N4, wait: missed === SYSTEM_GROUP }, null);
  await cluster.until('the promotion', () => {
    const { membership } = cluster.node('n1').replica.raftMember(missed).memberships.committed;
    return membership.voters.length === 4 && membership.outgoing.length === 0;
  });
  await cluster.wipe('n4');
  return { cluster, deaf };
}

for (const [when, first, restarts] of [
  ['before', ['n1', 'n2'], false],
  ['after', ['n3'], false],
  ['after a restart with', ['n3'], true],
] as const) {
  t.test(`a directory that is quarantined ${when} its first entry is rebuilt`, async (t) => {
    const { cluster, deaf } = await start(t);
    cluster.isolate('n4');
    cluster.isolate('n4', false, first);
    const { member } = await cluster.start('n4');
    await cluster.sleep(200);
    cluster.isolate('n4', false, ['n3']);
    await cluster.until('the first entry', () => member.appliedIndex > 0);
    t.equal(await put(cluster, 'n3', 'default', 'k'), 'ok');
    await cluster.until('the write', () => member.reader.has('k'));
    const { replica } = restarts ? await cluster.restart('n4') : cluster.node('n4');
    cluster.isolate('n4', false);
    deaf.clear();
    await cluster.until('the replacement', () => replica.repair.isReplacement);
    await cluster.sleep(1000);
    t.type(cluster.failures.pop(), RestartToRepair);

    const rebuilt = await cluster.restart('n4');
    await cluster.until('the floor', () => !rebuilt.replica.repair.isSilent(rebuilt.member));
    t.equal(rebuilt.member.appliedTerm, rebuilt.member.raft.termOf(rebuilt.member.appliedIndex));
    await cluster.ready();
    await settle(cluster, 'n1');
    t.strictSame(voters(cluster, 'n1'), ['n1,n2,n3,n4']);
    await cluster.lead('n4');
    t.equal(await put(cluster, 'n4', 'default', 'later'), 'ok');
    t.equal(cluster.node('n4').member.reader.has('k'), true);
    t.strictSame(cluster.failures, []);
  });
}

for (const missed of [SYSTEM_GROUP, DEFAULT]) {
  t.test(`a leader that has missed the promotion in ${missed} does not promote the new directory`, async (t) => {
    const { cluster, deaf } = await start(t, missed);
    cluster.isolate('n4', true);
    cluster.isolate('n4', false, ['n3']);
    const { replica } = await cluster.start('n4');
    await cluster.sleep(1000);
    const promotion = { op: 'promote', replica: N4, untilCaughtUp: false } as const;
    const { member, replica: peer } = cluster.node('n1');
    if (missed === SYSTEM_GROUP) await t.rejects(member.changeMembership(promotion), { code: /^not_caught_up$/ });
    t.equal(new Set(peer.admission.foldersOf(N4)).size, 1);
    cluster.isolate('n4', false);
    deaf.clear();
    await cluster.until('the replacement', () => replica.repair.isReplacement);
    await cluster.restart('n4');
    await cluster.ready();
    await settle(cluster, 'n1');
    t.strictSame(voters(cluster, 'n1'), ['n1,n2,n3,n4']);
  });
}

t.test('a leader does not promote a directory that it is about to quarantine', async (t) => {
  const { cluster } = await withLearner(t, SYSTEM_GROUP);
  const { member, replica } = cluster.node('n3');
  const promotion = { op: 'promote', replica: N4, untilCaughtUp: false } as const;
  // Links are checked one turn after a membership has changed.
  replica.admission.foldersOf = () => ['another directory'];
  await t.rejects(member.changeMembership(promotion), { code: /^not_caught_up$/ });
  replica.admission.foldersOf = () => [];
  t.equal((await member.changeMembership(promotion)).changed, true);
});

t.test('a voter that two groups have promoted with different directories is refused until it is wiped', async (t) => {
  const { cluster, deaf } = await start(t);
  cluster.isolate('n4', true, ['n1', 'n2']);
  await cluster.start('n4');
  await cluster.node('n3').member.changeMembership({ op: 'promote', replica: N4, untilCaughtUp: true });
  await cluster.until('the vote', () => cluster.node('n4').member.memberships.committed.membership.voters.includes(N4));
  cluster.isolate('n4', false);
  deaf.clear();
  await cluster.sleep(1000);
  for (const id of ['n1', 'n2', 'n3']) t.strictSame(cluster.node(id).replica.repair.links.quarantined, [N4], id);
  await cluster.wipe('n4');
  await cluster.start('n4');
  await cluster.ready();
  t.strictSame(voters(cluster, 'n4'), ['n1,n2,n3,n4']);
  t.strictSame(cluster.failures, []);
});

for (const leader of ['n2', 'n4']) {
  t.test(`an uncommitted promotion of an earlier directory keeps no replica out (${leader} leads)`, async (t) => {
    const { cluster, deaf } = await withLearner(t, DEFAULT);
    deaf.add('n2').add('n4');
    const promotion = { op: 'promote', replica: N4, untilCaughtUp: false } as const;
    await t.rejects(cluster.node('n1').member.changeMembership(promotion, 100), { code: /^outcome_unknown$/ });
    await cluster.stop('n1');
    await cluster.wipe('n4');
    await cluster.sleep(100);
    deaf.clear();
    await cluster.start('n4');
    t.equal(await change(cluster, 'n2', { op: 'promote', id: N4, wait: true }), 'ok');
    await cluster.lead(leader);
    cluster.isolate('n1', true, ['n2', 'n3']);
    const { replica } = await cluster.start('n1');
    await cluster.sleep(1000);
    t.strictSame(replica.repair.links.quarantined, [N4]);
    cluster.isolate('n1', false);
    await cluster.ready();
    t.strictSame(replica.repair.links.quarantined, []);
    t.strictSame(cluster.failures, []);
  });
}
