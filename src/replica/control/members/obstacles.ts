/** The pure checks of quorums and copies that precede each step of a removal. */
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { majorityOf } from '../../../engines/raft/quorum.js';
import { quorumRemedy } from '../../groups/semisync/refusals.js';
import { shortageOf } from '../placement/first-placement.js';
import { planFor, plannedOn } from './shares.js';
import { desiredRole, type GroupState, type Situation } from './situation.js';

/** The reason why the cluster cannot do without a leaving replica now; null if it can. */
export function obstacleTo(situation: Situation, id: ReplicaId): KvorumError | null {
  const voted = situation.groups.filter(({ membership }) => membership.voters.includes(id));
  for (const state of voted.toSorted((one, other) => one.engine.localeCompare(other.engine))) {
    const obstacle = obstacleIn(situation, state, id);
    if (obstacle !== null) return obstacle;
  }
  for (const record of plannedOn(situation, id)) {
    const shortage = shortageOf(record, planFor(situation, record));
    if (shortage !== null)
      return new KvorumError(
        'unsupported_operation',
        `${shortage} without ${id}: add a replica first, or use kvorum member replace`,
      );
  }
  return null;
}

function obstacleIn(situation: Situation, state: GroupState, id: ReplicaId): KvorumError | null {
  const { isUp, rebuilding, self } = situation;
  const { engine, keyspace, membership, writeQuorum } = state;
  const staying = membership.voters.filter((each) => each !== id && desiredRole(situation, each) !== 'removed');
  if (staying.length === 0)
    return new KvorumError('last_voter', `${id} is the only voter: add and promote another replica first`);
  const down = staying.filter((each) => !isUp(each) || each === rebuilding);
  const tunnelled = situation.tunnelledThrough(id).filter((each) => staying.includes(each) && !down.includes(each));
  const silent = [...down, ...tunnelled];
  const reasons = [
    ...(down.length > 0 ? [`no response from ${down.join(', ')}`] : []),
    ...(tunnelled.length > 0 ? [`a broken link of ${tunnelled.join(', ')} is tunnelled through ${id}`] : []),
  ];
  const lacking = (what: string): KvorumError =>
    new KvorumError(
      'would_lose_quorum',
      `Without ${id} fewer than ${what} would be reachable (${reasons.join('; ')})`,
      { extra: { silent } },
    );
  if (engine === 'raft')
    return staying.length - silent.length < majorityOf(staying) ? lacking('a majority of the voters') : null;
  const reachable = membership.voters.filter(isUp).length - 1;
  const required = Math.min(writeQuorum, membership.voters.length - 1);
  if (reachable < required) {
    const detail = `Keyspace ${keyspace} takes no writes, because ${reachable} of ${required} required followers can be reached`;
    return new KvorumError('change_pending', `${detail}. ${quorumRemedy({ reachable }, self, keyspace)}`);
  }
  // The last follower may leave, since it acknowledges its own removal, which sets the write quorum to 0.
  const followers = staying.length - 1;
  if (followers > 0 && followers < writeQuorum) {
    const detail = `Keyspace ${keyspace} needs ${writeQuorum} followers for each write, and would have ${followers} without ${id}`;
    return new KvorumError(
      'would_lose_quorum',
      `${detail}. Lower its write quorum first: kvorum quorum ${followers} --keyspace ${keyspace}`,
    );
  }
  return followers - silent.length < Math.min(writeQuorum, followers)
    ? lacking(`the write quorum of ${keyspace}`)
    : null;
}
