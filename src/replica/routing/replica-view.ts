import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Racks } from '../../engines/racks.js';
import type { AddressBook } from '../control/members/addresses/address-book.js';
import type { Roster } from '../control/members/roster.js';
import type { ClusterAdmission } from '../control/admission/admission.js';
import type { DeclaredGroups } from '../control/founding/declared/declared-groups.js';
import type { SystemGroup } from '../control/metadata/system-group.js';
import type { Departure } from '../departure.js';
import type { AnyMember } from '../groups/any-member.js';
import type { LeaderlessMember } from '../groups/leaderless/member.js';
import type { RaftMember } from '../groups/raft/member.js';
import type { SemisyncMember } from '../groups/semisync/member.js';
import type { ClusterLevelView } from '../router.js';
import type { Forwarder, Forwarding, HeldGroups } from './forwarding/index.js';
import type { Repair } from '../control/repair/repair.js';
import type { FairShare } from '../fair-share.js';
import type { PeerHealth } from '../peer-health.js';
import type { HeldRequests } from '../held-requests.js';
import type { SleepGate } from '../sleep-gate.js';
import type { KeptNumbers } from '../control/catalog/kept-numbers.js';
import type { Accounts } from '../accounts/accounts.js';
import type { ScriptReplica } from '../../commands/script-replica.js';

/** The part of a replica that routing uses. `Replica` in loop/ implements it. */
export interface ReplicaView {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly cluster: Roster;
  readonly addresses: Pick<AddressBook, 'of' | 'regionOf'>;
  readonly racks: Racks;
  readonly departure: Pick<Departure, 'isFenced'>;
  readonly level: ClusterLevelView;
  /** The smallest old-space limit among the members of the cluster; Infinity if none is known. */
  readonly smallestHeapBytes: number;
  readonly accounts: Accounts;
  readonly numbers: Pick<KeptNumbers, 'keyspaces' | 'onChanged'>;
  readonly health: Pick<PeerHealth, 'slow'>;
  readonly share: FairShare;
  readonly scriptReplica?: ScriptReplica | undefined;
  readonly heldRequests: HeldRequests;
  readonly sleepGate: Pick<SleepGate, 'add' | 'holds'>;
  /** Sends heartbeats that are due, from within a long command. */
  readonly keepAlive: () => void;
  /** The system group; null if the replica knows only the keyspaces of its topology. */
  readonly system: SystemGroup | null;
  readonly declared: Pick<DeclaredGroups, 'adopted' | 'isWaiting' | 'waitsBecause' | 'writeRefusal'> | null;
  readonly admission: Pick<ClusterAdmission, 'history' | 'notBootstrapped' | 'onDuplicated' | 'open' | 'outcast'>;
  readonly repair: Pick<
    Repair,
    | 'damageOfLastCopy'
    | 'expectsHandover'
    | 'isDamaged'
    | 'isHalted'
    | 'isReplacement'
    | 'isStopped'
    | 'serves'
    | 'status'
  >;
  /** Set by the keyspace table, which must follow when a member is replaced, or begins or ceases to serve. */
  onRepairChanged: () => void;
  /** The error that has stopped the replica, or null. */
  readonly failure: KvorumError | null;
  /** The cluster's time, by which leaderless keyspaces expire keys. */
  readonly time: { readonly awaitsPeers: boolean; expiryMs(ttlMs: number): number };
  /** Whether the topology or its record lets a keyspace merge, and the feature level allows that. */
  merges(keyspace: string): boolean;
  /** Member lookups by engine, which assert that the replica holds the group and that it uses that engine. */
  raftMember(group: GroupId): RaftMember;
  semisyncMember(group: GroupId): SemisyncMember;
  leaderlessMember(group: GroupId): LeaderlessMember;
  uptimeMs(): number;
  /** Null until `forwardWith` is called. */
  readonly forwarding: Pick<Forwarding, 'returning'> | null;
  /** Starts serving forwarded requests on `groups`. Returns the forwarder for this replica's own requests. */
  forwardWith(groups: HeldGroups): Forwarder;
}
