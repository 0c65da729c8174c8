import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { jointFloor } from '../../../../../src/replica/control/repair/joint-floor.js';
import type { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, put, settle } from '../members/support.js';

function logOf(id: string, index: number, ballot: number, ...witnesses: string[]) {
  const log = { index: logIndex(index), term: term(1), ballot: term(ballot), witnesses: witnesses.map(replicaId) };
  return [replicaId(id), { ...log, slots: 3, slotMin: 0 as number, needsRequester: true as boolean }] as const;
}

t.test('the floor is the shortest log that reaches those of all its witnesses, with the highest ballot', async (t) => {
  const holder = logOf('n1', 9, 1, 'n1', 'n3');
  t.equal(jointFloor(new Map([holder])), undefined);
  const [id, log] = logOf('n3', 2, 1);
  t.equal(jointFloor(new Map([holder, [id, { ...log, slotMin: 3 }]])), undefined, 'a witness has left and returned');
  t.strictSame(jointFloor(new Map([logOf('n3', 2, 7, 'n5'), holder])), { index: 9, term: 1, ballot: 7 });
  t.strictSame(jointFloor(new Map([holder, logOf('n3', 12, 1, 'n1', 'n3')])), { index: 12, term: 1, ballot: 1 });
  t.strictSame(
    jointFloor(new Map([logOf('n4', 12, 1, 'n1', 'n4'), logOf('n1', 9, 1, 'n1')])),
    { index: 9, term: 1, ballot: 1 },
    'no candidate would ask a joiner that is ahead',
  );
  t.equal(jointFloor(new Map([holder, logOf('n3', 12, 1)])), undefined, 'a later membership may have other witnesses');
});

/** The member that loses its disk, the mode of promotion, and the number of voters after the interrupted change. */
const CASES = [
  ['leader', 'auto', 3],
  ['follower', 'auto', 3],
  ['leader', 'manual', 3],
  ['joiner', 'auto', 2],
  ['leader', 'auto', 2],
  ['leader', 'manual', 2],
] as const;

for (const [lostRole, promotion, voters] of CASES) {
  t.test(
    `a semisync pair repairs itself if its ${lostRole} loses its disk in a change to ${voters} voters (${promotion})`,
    async (t) => {
      const pair = { engine: 'semisync', replicationFactor: 2, writeQuorum: 1, promotion };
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

      // Without acknowledgements, the change reaches all three logs, and stays uncommitted.
      const isChanging = ({ memberships: { latest } }: SemisyncMember): boolean =>
        latest.membership.outgoing.length > 0 && latest.membership.voters.length === voters;
      const member = assertDefined(leader.replica.semisyncMembers[0], 'the leader has the partition');
      const onMessage = member.onMessage.bind(member);
      member.onMessage = (message) => {
        if (!isChanging(member) || message.type !== 'appendResponse' || message.index < member.logEnd.index)
          onMessage(message);
      };
      await controlOf(cluster, leader.id).system.placement.rebalance({
        drain: [follower.id],
        undrain: [],
        dryRun: false,
      });
      await cluster.until('the change', () => members().filter(isChanging).length === 3);
      await cluster.sleep(50);
      const ids = cluster.running.map(({ id }) => id);
      const joiner = ids.find((id) => id !== leader.id && id !== follower.id) ?? '';
      const lost = { leader: leader.id, follower: follower.id, joiner }[lostRole];
      const stopped = [...new Set([leader.id, follower.id, lost])];
      await Promise.all(stopped.map((id) => cluster.stop(id)));
      await cluster.wipe(lost);
      for (const id of stopped) await cluster.start(id);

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
    },
  );
}
