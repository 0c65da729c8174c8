/**
 * Decides when a voter is followed to a new address. While the original is down, an outdated copy of its data directory looks
 * like an address change, and could help elect a leader that lacks acknowledged writes (DESIGN.md).
 */
import { groupLabel, type GroupId, type LogIndex, type ReplicaId } from '../../../../base/brand.js';
import type { Clock } from '../../../../base/clock.js';
import type { Prng } from '../../../../base/prng.js';
import { parseAddress } from '../../../../config/address.js';
import type { LogPosition } from '../../../../engines/log/log.js';
import type { RebuildMessage } from '../../../../engines/messages.js';
import type { Transport } from '../../../../transport/transport.js';
import { ENGINE_CAPABILITIES } from '../../../capabilities.js';
import { isLeaderless, type AnyMember, type OrderedGroupMember } from '../../../groups/any-member.js';
import type { SemisyncMember } from '../../../groups/semisync/member.js';
import type { Leadership } from '../../leaders/leadership.js';
import { addressInquiry, isAddressInquiry, objectionIn, responseTo } from '../../repair/inquiries.js';
import { incumbentOf } from '../../repair/only-copies.js';
import { requestId } from '../../repair/rebuilds.js';
import { SYSTEM_GROUP, type KeyspaceRecord } from '../../metadata/records.js';

/** Longer than a failover, and than the pause between two attempts to connect. */
const LASTING_MS = 5000;

export interface AddressChangeGuardOptions {
  readonly self: ReplicaId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly prng: Prng;
  readonly leadership: Leadership;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly transport: Pick<Transport, 'isUp'>;
  /** The cluster's voters; none without a system group. */
  voters(): readonly ReplicaId[];
  /** See DeclaredGroups.droppedGroup. */
  droppedGroup(): GroupId | undefined;
  /** See DeclaredGroups.retiredSince. */
  retiredSince(declarationsRevision: number): string | undefined;
  /** See DeclaredGroups.unjoinedGroup. */
  unjoinedGroup(): GroupId | undefined;
  records(): readonly KeyspaceRecord[];
  /** Sends a message of the system group. */
  send(message: RebuildMessage): void;
}

/** The answers about one process at a new address: each peer's objection, or null. */
interface Inquiry {
  readonly id: number;
  readonly startNumber: number;
  readonly address: string;
  readonly answers: Map<ReplicaId, string | null>;
  readonly firstMs: number;
  readonly lastMs: number;
}

export class AddressChangeGuard {
  readonly #options: AddressChangeGuardOptions;
  readonly #inquiries = new Map<ReplicaId, Inquiry>();
  /** Per claimant, the ends of the logs that this replica leads, as of the first inquiry about that claimant. */
  readonly #logEnds = new Map<ReplicaId, WeakMap<OrderedGroupMember, LogPosition>>();

  constructor(options: AddressChangeGuardOptions) {
    this.#options = options;
  }

  /**
   * Why the process of `claimant` is not followed yet; null if it may connect. Each call asks the connected voters anew, because
   * they all adopt the address that one of them has accepted. `declarationsRevision` is that of the claimant's Hello.
   */
  obstacleTo(claimant: ReplicaId, startNumber: number, address: string, declarationsRevision?: number): string | null {
    const { clock, prng, self } = this.#options;
    const voters = this.#options.voters();
    if (!voters.includes(claimant)) return null;
    const known = this.#inquiries.get(claimant);
    const lastMs = clock.monotonicMs();
    const inquiry: Inquiry =
      known?.startNumber === startNumber
        ? { ...known, lastMs }
        : { id: requestId(prng), startNumber, address, answers: new Map(), firstMs: lastMs, lastMs };
    this.#inquiries.set(claimant, inquiry);
    const witnesses = this.#running(voters, claimant).filter((id) => id !== self);
    for (const to of witnesses)
      this.#options.send(addressInquiry({ about: claimant, from: self, to, id: inquiry.id }, declarationsRevision));
    const objections = witnesses.flatMap((id) =>
      inquiry.answers.has(id) ? (inquiry.answers.get(id) ?? []) : `${id} has not answered yet`,
    );
    return this.#examine(claimant, declarationsRevision) ?? this.#unwitnessed(claimant) ?? objections[0] ?? null;
  }

  /** The replicas that keep dialling from a new address in vain, with that address. */
  get refused(): readonly (readonly [ReplicaId, string])[] {
    const nowMs = this.#options.clock.monotonicMs();
    return [...this.#inquiries]
      .filter(([, { firstMs, lastMs }]) => lastMs - firstMs >= LASTING_MS && nowMs - lastMs < LASTING_MS)
      .filter(([, { address }]) => typeof parseAddress(address) !== 'string')
      .map(([id, { address }]) => [id, address]);
  }

  /** Voids the findings about a peer, which may acknowledge further writes while it is connected. */
  onLinkChanged(peer: ReplicaId): void {
    this.#inquiries.delete(peer);
    this.#logEnds.delete(peer);
    for (const { answers } of this.#inquiries.values()) answers.delete(peer);
  }

  /** Takes the message if it belongs to an inquiry about an address change, and returns whether it does. */
  onMessage(message: RebuildMessage): boolean {
    if (message.type === 'rebuildResponse') {
      const inquiry = [...this.#inquiries.values()].find(({ id }) => id === message.id);
      inquiry?.answers.set(message.from, objectionIn(message));
      return inquiry !== undefined;
    }
    if (!isAddressInquiry(message)) return false;
    const objection = this.#examine(message.about, message.declarationsRevision ?? undefined) ?? null;
    this.#options.send(responseTo(message, objection));
    return true;
  }

  /**
   * Describes a local group that still depends on the log of `claimant`. Also asks for the leadership of the semisync
   * groups that `claimant` has led.
   */
  #examine(claimant: ReplicaId, declarationsRevision: number | undefined): string | undefined {
    const { members, self } = this.#options;
    let objection: string | undefined;
    for (const member of members.values()) {
      if (isLeaderless(member) || !isExposedTo(member, claimant)) continue;
      const { voters } = member.memberships.latest.membership;
      const running = this.#running(voters, claimant);
      if (!voters.includes(self)) continue;
      if (member.engine === 'semisync') this.#takeOver(member, claimant, running.length);
      const leader = member.leader ?? claimant;
      // The links show the loss of a majority before an election timeout does.
      const isLed = 2 * running.length > voters.length && running.includes(leader) && member.caughtUp;
      const lagging = !isLed ? self : leader === self ? this.#laggard(member, claimant, running) : undefined;
      if (lagging === undefined) continue;
      const name = member.group === SYSTEM_GROUP ? 'the system group' : groupLabel(member.group);
      objection ??= `${lagging} has caught up with no other leader of ${name}`;
    }
    return objection ?? this.#examineClosed(declarationsRevision);
  }

  /** Describes a group that may depend on the claimant's log, and has no local member to tell. */
  #examineClosed(declarationsRevision: number | undefined): string | undefined {
    const { self } = this.#options;
    const retired = declarationsRevision === undefined ? undefined : this.#options.retiredSince(declarationsRevision);
    if (retired !== undefined)
      return `its data directory predates the deletion of keyspace ${retired} from all topologies`;
    if (this.#options.voters().length <= 2) return undefined;
    const dropped = this.#options.droppedGroup();
    if (dropped !== undefined) return `${self} stores ${groupLabel(dropped)}, which its topology does not list`;
    const unjoined = this.#options.unjoinedGroup();
    return unjoined && `${self} has yet to join ${groupLabel(unjoined)}, which was declared again`;
  }

  /** A follower that may lack an entry which `claimant` has acknowledged. Only the leader can tell, since a follower's view trails. */
  #laggard(leader: OrderedGroupMember, claimant: ReplicaId, running: readonly ReplicaId[]): ReplicaId | undefined {
    const ends = this.#logEnds.get(claimant) ?? new WeakMap<OrderedGroupMember, LogPosition>();
    const known = ends.get(leader);
    const end = known?.term === leader.logEnd.term ? known : leader.logEnd;
    this.#logEnds.set(claimant, ends.set(leader, end));
    return running.find((id) => id !== this.#options.self && !leader.countsBeyond(id, (end.index - 1) as LogIndex));
  }

  /** Describes a placed partition of `claimant` for which no other holder runs to object. */
  #unwitnessed(claimant: ReplicaId): string | undefined {
    for (const { assignment = [], config } of this.#options.records()) {
      const partition = assignment.findIndex(
        (holders) => holders.length > 2 && holders.includes(claimant) && this.#running(holders, claimant).length === 0,
      );
      if (partition >= 0 && ENGINE_CAPABILITIES[config.engine].order)
        return `the other holders of ${config.name}/${partition} are down`;
    }
    return undefined;
  }

  #running(ids: readonly ReplicaId[], claimant: ReplicaId): readonly ReplicaId[] {
    const { self, transport } = this.#options;
    return ids.filter((id) => id !== claimant && (id === self || transport.isUp(id)));
  }

  #takeOver(member: SemisyncMember, claimant: ReplicaId, rivals: number): void {
    const { leadership, prng, self, transport } = this.#options;
    if ((incumbentOf(member) ?? claimant) !== claimant || transport.isUp(claimant)) return;
    // Any voter may be the only one that knows the incumbent. Chance keeps them from all campaigning at once.
    if (prng.between(1, rivals) === 1) leadership.wish(member, 'addressChange', self);
  }
}

/**
 * Whether an outdated vote of `claimant` could cost the group an acknowledged write. It cannot if every voter has each write, or if
 * every promotion needs all voters, as with the write quorum 0.
 */
function isExposedTo(member: OrderedGroupMember, claimant: ReplicaId): boolean {
  const { voters } = member.memberships.latest.membership;
  if (!voters.includes(claimant) || voters.length <= 2) return false;
  if (member.engine === 'raft') return true;
  const { writeQuorum } = member;
  return writeQuorum > 0 && writeQuorum < voters.length - 1;
}
