import type { ReplicaId } from '../../../base/brand.js';
import { parseAddress } from '../../../config/address.js';
import type { Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { FirstReplica } from '../../../storage/storage.js';
import type { PeerAddress, IntroducedMember } from '../../../transport/transport.js';
import type { Introduction } from './introductions.js';
import type { IncarnationTable } from '../../../engines/messages.js';
import { currentDirectoryId } from '../repair/incarnations.js';

/** A replica's knowledge of the cluster's members. */
export interface KnownPeers {
  readonly topology: Pick<Topology, 'replicas'>;
  /** Data directory identities learned from the bootstrap and from handshakes, in addition to the memberships. */
  readonly folders: readonly FirstReplica[];
  /** The latest and the committed membership of every group. */
  readonly memberships: readonly Membership[];
  /** Peers' introductions, newest last; used only for ids that neither the topology nor a membership names. */
  readonly introductions: readonly Introduction[];
  /** Members that found this replica while it was empty or outdated. They count like replicas of the topology. */
  readonly contacts?: readonly ReplicaId[];
  /** Replicas that `kvorum recover` removed. */
  readonly former?: readonly ReplicaId[];
  /** The replaced data directories, which override those of all other sources. */
  readonly incarnations?: IncarnationTable;
}

/**
 * Lists the peers to dial, with their addresses: replicas of the topology, members added later and introduced members,
 * except those that were removed.
 */
export function peersToDial(self: ReplicaId, known: KnownPeers): readonly PeerAddress[] {
  const peers = new Map<ReplicaId, PeerAddress>();
  const add = (id: ReplicaId, peer: string | null): void => {
    if (peer === null || peers.has(id)) return;
    const address = parseAddress(peer);
    if (typeof address !== 'string') peers.set(id, { id, ...address });
  };
  for (const { id, peer } of known.topology.replicas) {
    if (!isRemoved(id, known)) peers.set(id, { id, ...peer.advertise });
  }
  for (const { members } of known.memberships) {
    for (const { id, peer } of members) if (isMember(id, known)) add(id, peer);
  }
  for (const id of new Set(known.introductions.flatMap(({ members }) => members.map((member) => member.id)))) {
    for (const { peer } of introducedAs(id, known).reverse()) add(id, peer);
  }
  peers.delete(self);
  return [...peers.values()];
}

/** The replicas that may connect, and this replica unless it was removed. */
export function knownIds(known: KnownPeers): readonly ReplicaId[] {
  const { contacts = [], introductions, memberships, topology } = known;
  const infos = [topology.replicas, ...[...memberships, ...introductions].map(({ members }) => members)].flat();
  const ids = new Set([...infos.map(({ id }) => id), ...contacts]);
  return [...ids].filter((id) => isNamed(id, known));
}

/** Whether a membership, the topology, a contact or an introduction names the replica. */
export function isNamed(id: ReplicaId, known: KnownPeers): boolean {
  return isKnown(id, known) || introducedAs(id, known).length > 0;
}

/** The data directories with which a replica may connect; empty if it may come with any. */
export function expectedFoldersOf(id: ReplicaId, known: KnownPeers): readonly string[] {
  const own = foldersOf(id, known);
  return own.length > 0 ? own : named(introducedAs(id, known));
}

/** Whether a membership or the topology names the peer, without relying on introductions. */
function isKnown(id: ReplicaId, known: KnownPeers): boolean {
  if (isMember(id, known)) return true;
  const isListed =
    known.topology.replicas.some((replica) => replica.id === id) || known.contacts?.includes(id) === true;
  return isListed && !isRemoved(id, known);
}

export function isMember(id: ReplicaId, { memberships }: Pick<KnownPeers, 'memberships'>): boolean {
  return memberships.some(
    ({ voters, outgoing, learners }) => voters.includes(id) || outgoing.includes(id) || learners.includes(id),
  );
}

/** Whether the id has been removed and is in no group any more. Removal is final, as ids are never reused (rule M3). */
export function isRemoved(id: ReplicaId, known: KnownPeers): boolean {
  return !isMember(id, known) && known.memberships.some(({ removed }) => removed.includes(id));
}

/**
 * The introductions of an id that this replica does not know. Only directly known peers are trusted: if introduced
 * members could introduce others, two removed replicas could keep introducing each other forever (rule M5).
 */
function introducedAs(id: ReplicaId, known: KnownPeers): IntroducedMember[] {
  if (isKnown(id, known) || isRemoved(id, known)) return [];
  const trusted = known.introductions.filter(({ by }) => isKnown(by, known));
  return trusted.flatMap(({ members }) => members.filter((member) => member.id === id));
}

/** The data directories under which a member is known; empty if it is bound to none. */
export function foldersOf(id: ReplicaId, { folders, incarnations, memberships }: KnownPeers): readonly string[] {
  const current = incarnations === undefined ? null : currentDirectoryId(incarnations, id);
  if (current !== null) return [current];
  const infos = [...folders, ...memberships.flatMap(({ members }) => members)];
  return named(infos.filter((info) => info.id === id));
}

/**
 * The directories to which the memberships bind a voter. Those from before the addition of `self` do not count, since they may
 * predate `kvorum recover`.
 */
export function boundFoldersOf(id: ReplicaId, self: ReplicaId, known: KnownPeers): readonly string[] {
  const memberships = known.memberships.filter(({ members }) => members.some((member) => member.id === self));
  return foldersOf(id, { ...known, folders: [], memberships });
}

function named(infos: readonly { readonly folder: string | null }[]): readonly string[] {
  return infos.flatMap(({ folder }) => (folder === null ? [] : [folder]));
}
