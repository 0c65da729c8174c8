import type { ReplicaId } from '../../../base/brand.js';
import { formatAddress, parseAddress } from '../../../config/address.js';
import type { Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { IntroducedMember } from '../../../transport/transport.js';
import { PEER_ADDRESS_BYTES_MAX, INTRODUCED_MEMBERS_MAX } from '../../../wire/protocol.js';

/** The members that one peer last reported: Formation.members in peer.proto. */
export interface Introduction {
  readonly by: ReplicaId;
  readonly members: readonly IntroducedMember[];
}

/** Members that peers have introduced. Kept in memory only, since peers resend them on every new link. */
export class Introductions {
  /** The last report of each peer, newest last; bounded, since only admitted replicas send reports. */
  readonly #byPeer = new Map<ReplicaId, readonly IntroducedMember[]>();

  get list(): readonly Introduction[] {
    return [...this.#byPeer].map(([by, members]) => ({ by, members }));
  }

  /** Replaces the earlier report of `by`; returns whether it differs. */
  replace({ by, members }: Introduction): boolean {
    const before = this.#byPeer.get(by) ?? [];
    this.#byPeer.delete(by);
    if (members.length > 0) this.#byPeer.set(by, members);
    return !sameMembers(before, members);
  }

  forget(isGone: (by: ReplicaId) => boolean): void {
    for (const by of this.#byPeer.keys()) if (isGone(by)) this.#byPeer.delete(by);
  }
}

/**
 * Lists the members that a replica introduces, from the committed memberships of its groups. An uncommitted membership
 * may be rolled back, and no message would correct the report. Voters precede learners, as only voters lead.
 */
export function membersToIntroduce(
  committed: readonly Membership[],
  { replicas }: Pick<Topology, 'replicas'>,
): readonly IntroducedMember[] {
  const introduced = new Map<ReplicaId, IntroducedMember>();
  const voters = committed.map((of) => ({ of, ids: [...of.voters, ...of.outgoing] }));
  const learners = committed.map((of) => ({ of, ids: of.learners }));
  for (const { of, ids } of [...voters, ...learners]) {
    for (const id of ids) {
      const { folder = null, peer = null } = of.members.find((info) => info.id === id) ?? {};
      const known = introduced.get(id);
      introduced.set(id, { id, folder: known?.folder ?? folder, peer: known?.peer ?? dialable(peer) });
    }
  }
  const voting = new Set(voters.flatMap(({ ids }) => ids));
  const list = [...introduced.values()].map(({ id, folder, peer }): IntroducedMember => {
    const listed = replicas.find((replica) => replica.id === id)?.peer.advertise;
    const known = { id, folder, peer: peer ?? (listed === undefined ? null : dialable(formatAddress(listed))) };
    return voting.has(id) ? known : { ...known, learner: true };
  });
  return list.slice(0, INTRODUCED_MEMBERS_MAX);
}

/** Returns the address if it is valid in an introduction, else null. */
function dialable(peer: string | null): string | null {
  if (peer === null || typeof parseAddress(peer) === 'string') return null;
  return peer.length <= PEER_ADDRESS_BYTES_MAX ? peer : null;
}

/** Compares two member lists in order, which is stable for a given membership. */
export function sameMembers(a: readonly IntroducedMember[], b: readonly IntroducedMember[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ id, folder, learner, peer }, at) => {
      const other = b[at];
      return other?.id === id && other.folder === folder && other.peer === peer && other.learner === learner;
    })
  );
}
