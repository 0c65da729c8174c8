import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { jointFloor } from '../../../../../src/replica/control/repair/joint-floor.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put, settle } from '../members/support.js';

function logOf(id: string, index: number, ballot: number, ...witnesses: string[]) {
  const log = { index: logIndex(index), term: term(1), ballot: term(ballot), witnesses: witnesses.map(replicaId) };
  return [replicaId(id), log] as const;
}

t.test(
  'the floor is the most complete log and the highest ballot, once all witnesses of that log have answered',
  async (t) => {
    const holder = logOf('n1', 9, 1, 'n1', 'n3');
    t.equal(jointFloor(new Map([holder])), undefined);
    t.strictSame(jointFloor(new Map([logOf('n3', 2, 7, 'n5'), holder])), { index: 9, term: 1, ballot: 7 });
    t.strictSame(jointFloor(new Map([holder, logOf('n3', 12, 1, 'n1', 'n3')])), { index: 12, term: 1, ballot: 1 });
    t.equal(
      jointFloor(new Map([holder, logOf('n3', 12, 1)])),
      undefined,
      'a later membership may have other witnesses',
    );
  },
);

for (const lostRole of ['leader', 'follower']) {
  t.test(`a semisync pair repairs itself if its ${lostRole} loses its disk during an addition`, async (t) => {
    const pair = { engine: 'semisync', replicationFactor: 2, writeQuorum: 1, promotion: 'auto' };
    const topology = { keyspaces: { default: pair }, repair: { auto: true } };
    const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
    await cluster.sleep(3000);
    const members = () => cluster.running.flatMap(({ replica }) => replica.semisyncMembers);
    const inRole = (role: string) =>
      assertDefined(
        cluster.running.find(({ replica }) => replica.semisyncMembers[0]?.core?.role === role),
        `there is a ${role}`,
      );
    const [leader, follower] = [inRole('leader'), inRole('follower')];
    t.equal(await put(cluster, leader.id, 'default', 'k'), 'ok');

    // Without the follower's acknowledgement, the addition reaches all three logs, and stays uncommitted.
    const { transport } = follower.replica;
    const send = transport.send.bind(transport);
    transport.send = (to, envelopes) => {
      const passing = envelopes.filter(
        ({ group, message }) => !group.startsWith('default') || message.type !== 'appendResponse',
      );
      return passing.length === 0 || send(to, passing);
    };
    await controlOf(cluster, leader.id).system.placement.rebalance({
      drain: [follower.id],
      undrain: [],
      dryRun: false,
    });
    const adding = () => members().filter(({ memberships }) => memberships.latest.membership.voters.length === 3);
    await cluster.until('the addition', () => adding().length === 3);
    await cluster.sleep(50);
    await Promise.all([cluster.stop(leader.id), cluster.stop(follower.id)]);
    const lost = lostRole === 'leader' ? leader.id : follower.id;
    await cluster.wipe(lost);
    for (const { id } of [leader, follower]) await cluster.start(id);

    await cluster.sleep(10_000);
    t.strictSame(
      cluster
        .node(lost)
        .router.readiness()
        .filter(({ ok }) => !ok),
      [],
    );
    await settle(cluster, leader.id);
    await cluster.until('the end of the move', () => members().length === 2);
    t.strictSame(
      members().map(({ reader }) => reader.has('k')),
      [true, true],
    );
    t.equal(await put(cluster, inRole('leader').id, 'default', 'later'), 'ok');
  });
}
