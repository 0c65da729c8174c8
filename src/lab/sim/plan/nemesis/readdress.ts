import { parseGroupId, type ReplicaId } from '../../../../base/brand.js';
import { formatAddress } from '../../../../config/address.js';
import { withLater, withPeerPort } from '../../world/topology.js';
import type { SimProcess } from '../../world/types.js';
import { nemesis, type Nemesis, type Stage } from './stage.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';

const POLL_MS = 50;
/** The time without a leader after which the operator edits the other topologies. */
const PATIENCE_MS = 1200;

export function knowsAddress({ served }: SimProcess, { id, address }: SimProcess): boolean {
  return served?.addresses.statementOf(id)?.current.peer === formatAddress(address);
}

/** Two replicas that move unknown to each other may have no third one to meet through. */
function mayMove(stage: Stage, process: SimProcess): boolean {
  return stage
    .members()
    .every((other) => knowsAddress(process, other) && (other.served === null || knowsAddress(other, process)));
}

/** Whether a group is changing from or to two voters, and so can elect no leader without `moved`. */
function isMidChange(others: readonly SimProcess[], moved: SimProcess): boolean {
  const sizes = new Map<string, number[]>();
  for (const member of others.flatMap(({ served }) => [...(served?.members.values() ?? [])])) {
    if (isLeaderless(member)) continue;
    const { keyspace, partition } = parseGroupId(member.group);
    const name = `${keyspace}/${partition}`;
    for (const { membership } of [member.memberships.committed, member.memberships.latest]) {
      for (const voters of [membership.voters, membership.outgoing])
        if (voters.includes(moved.id)) sizes.set(name, [...(sizes.get(name) ?? []), voters.length]);
    }
  }
  return [...sizes.values()].some((seen) => Math.min(...seen) <= 2 && Math.max(...seen) > 2);
}

/** Whether all voters that a replica knows have moved unknown to it, so that no leader can show it that they are no clones. */
function isStranded({ world }: Stage, process: SimProcess): boolean {
  const member = process.memberOf(SYSTEM_GROUP);
  const voters = !member || isLeaderless(member) ? [] : member.memberships.latest.membership.voters;
  const peers = voters.flatMap((id) => (id === process.id ? [] : (world.processes.get(id) ?? [])));
  return peers.length > 1 && !peers.some((peer) => knowsAddress(process, peer));
}

/** Whether `holder` shares a group with `moved` of whose voters it has followed no majority, as when two of three have moved. */
function lacksMajority({ world }: Stage, holder: SimProcess, moved: SimProcess): boolean {
  const isFollowed = (id: ReplicaId): boolean => {
    const voter = world.processes.get(id);
    return voter === undefined || holder.served?.addresses.statementOf(id) === undefined || knowsAddress(holder, voter);
  };
  return [...(holder.served?.members.values() ?? [])].some((member) => {
    const voters = isLeaderless(member) ? [] : member.memberships.latest.membership.voters;
    const isShared = voters.includes(holder.id) && voters.includes(moved.id);
    return isShared && voters.length > 2 && 2 * voters.filter(isFollowed).length <= voters.length;
  });
}

/** Follows the manual where a group has no majority without the moved replica. Goes on after the faults have ended. */
function vouchFor(stage: Stage, moved: SimProcess, leaderlessMs = 0): void {
  const { processes, time } = stage.world;
  const others = [...processes.values()].filter((other) => other !== moved);
  const unaware = others.filter((other) => other.served !== null && !knowsAddress(other, moved));
  if (!processes.has(moved.id) || others.every((other) => knowsAddress(other, moved))) return;
  const isWhole = others.every(({ served }) => served?.repair.isBusy === false) && !isMidChange(others, moved);
  const isLed =
    isWhole &&
    !unaware.some((other) => isStranded(stage, other) || lacksMajority(stage, other, moved)) &&
    others.some((other) => other.memberOf(SYSTEM_GROUP)?.caughtUp !== false);
  const { address, id } = moved;
  for (const other of leaderlessMs >= PATIENCE_MS ? unaware : []) {
    other.configure((topology) => withPeerPort(withLater(topology, id), id, address.port));
    stage.crash(other, 'nothing', 2);
  }
  time.after(POLL_MS, () => vouchFor(stage, moved, isLed || leaderlessMs >= PATIENCE_MS ? 0 : leaderlessMs + POLL_MS));
}

/** Restarts a replica at a new address, which only its own topology names. Needs the address exchange. */
export const READDRESS: Nemesis = nemesis(
  'readdress',
  ['crash'],
  { target: ['leader', 'any'], restartMs: [2, 100, 600], otherDownMs: [0, 0, 1500] },
  (stage, { otherDownMs, restartMs, target }, prng) => {
    const move = (): void => {
      const [process] = stage.pick(prng, target);
      if (process === undefined || !mayMove(stage, process)) return stage.after(POLL_MS, move);
      const others = stage.pick(prng, 'all').filter((other) => other !== process);
      // If its disk is lost before it has connected, nothing but its topology leads the replica to the cluster.
      for (const { address, id } of stage.losses === undefined ? [] : others)
        process.configure((topology) => withPeerPort(topology, id, address.port));
      process.configure((topology) => withPeerPort(topology, process.id, process.address.port + 1));
      stage.crash(process, 'nothing', restartMs);
      // In a cluster of three, the majority then needs the moved replica.
      if (otherDownMs > 0 && others[0] !== undefined) stage.crash(others[0], 'nothing', otherDownMs);
      vouchFor(stage, process);
    };
    move();
  },
);
