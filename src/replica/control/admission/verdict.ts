/** The one function that decides whether a peer may connect. DESIGN.md gives the reason for each outcome. */
import type { ReplicaId } from '../../../base/brand.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { listingOf, type Admission, type Credentials } from '../../../wire/handshake.js';
import { boundFoldersOf, expectedFoldersOf, isNamed, isRemoved, type KnownPeers } from './peers.js';

/** A peer as it presents itself in a handshake. */
export interface Applicant extends Credentials {
  readonly id: ReplicaId;
  /** The id of its data directory; null without storage. */
  readonly folder: string | null;
}

/** All that the judging replica knows. */
export interface Knowledge extends KnownPeers {
  readonly self: ReplicaId;
  /** Null until this replica has a history. */
  readonly history: string | null;
  readonly roster: readonly ReplicaId[];
  /** The committed membership of every group. An uncommitted promotion must not keep out the leader that would truncate it. */
  readonly committed: readonly Membership[];
  /** The peer addresses that are recorded for a replica: the dialled one and the one that it has last stated. */
  addressesOf(id: ReplicaId): readonly string[];
  /** The peer addresses that a replica has left, which an outdated topology may still have. */
  formerAddressesOf(id: ReplicaId): readonly string[];
  /** Whether a dial or an operator has settled the directory's claim to the name. */
  isVouchedFor(id: ReplicaId, folder: string | null): boolean;
}

/** Returns the first refusal that applies, or null to admit the peer. */
export function verdictOn(peer: Applicant, known: Knowledge): Admission {
  const { folder, history, id } = peer;
  // Answering removed_replica would stop the serving replicas if this replica was recovered by mistake.
  if (known.former?.includes(id) === true) return 'left_out';
  if (history !== null && known.history !== null && history !== known.history) return 'other_history';
  if (isRemoved(id, known)) return 'removed_replica';
  if (!isNamed(id, known)) return 'unknown_replica';
  const expected = expectedFoldersOf(id, known);
  const isExpected = expected.some((each) => each === folder);
  if (!isExpected && !isProven(peer, known)) return 'unproven_claim';
  if (!isExpected && expected.length > 0) return 'foreign_folder';
  // A directory that only some groups have promoted lacks the log that the others count on.
  const bound = boundFoldersOf(id, known.self, { ...known, memberships: known.committed });
  return bound.every((each) => each === folder) ? null : 'foreign_folder';
}

/** Whether more than its name shows that a directory without a history is meant for this cluster. */
function isProven({ claim, folder, id }: Applicant, known: Knowledge): boolean {
  if (claim === undefined || known.history === null) return true;
  if (known.addressesOf(id).some((address) => address === claim.address)) return true;
  const agreeing = known.roster.filter((member) =>
    [...known.addressesOf(member), ...known.formerAddressesOf(member)].some(
      (address) => member !== id && claim.listed.includes(listingOf(member, address)),
    ),
  );
  return 2 * agreeing.length > known.roster.length || known.isVouchedFor(id, folder);
}
