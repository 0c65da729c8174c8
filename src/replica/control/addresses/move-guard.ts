/**
 * Decides when a voter is followed to a new address. While the original is down, an outdated copy of its data directory looks
 * like a move, and could help elect a leader that lacks acknowledged writes (DESIGN.md).
 */
import { groupLabel, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import { CAPABILITY, peerSupports } from '../../../base/releases.js';
import type { RebuildMessage } from '../../../engines/messages.js';
import type { Transport } from '../../../transport/transport.js';
import { CAPABILITIES } from '../../capabilities.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { answerTo, inquiryAbout } from '../repair/lone-writes.js';
import { incumbentOf } from '../repair/only-copies.js';
import { requestId } from '../repair/rebuilds.js';
import { coreOf } from '../system/move-driver.js';
import { SYSTEM_GROUP, type KeyspaceRecord } from '../system/records.js';

type Ordered = RaftMember | SemisyncMember;

export interface MoveGuardOptions {
  readonly self: ReplicaId;
  readonly prng: Prng;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly transport: Pick<Transport, 'isUp' | 'versionOf'>;
  /** The cluster's voters; none without a system group. */
  voters(): readonly ReplicaId[];
  records(): readonly KeyspaceRecord[];
  /** Sends a message of the system group. */
  send(message: RebuildMessage): void;
}

/** The answers about one process at a new address: each peer's objection, or null. */
interface Inquiry {
  readonly id: number;
  readonly incarnation: number;
  readonly answers: Map<ReplicaId, string | null>;
}

export class MoveGuard {
  readonly #options: MoveGuardOptions;
  readonly #inquiries = new Map<ReplicaId, Inquiry>();
  readonly #promoting = new WeakSet<SemisyncMember>();

  constructor(options: MoveGuardOptions) {
    this.#options = options;
  }

  /**
   * Why the process of `mover` is not followed yet; null if it may connect. Each call asks the connected voters anew, because
   * they all adopt the address that one of them has accepted.
   */
  obstacleTo(mover: ReplicaId, incarnation: number): string | null {
    const { prng, self, transport } = this.#options;
    const voters = this.#options.voters();
    if (!voters.includes(mover)) return null;
    const known = this.#inquiries.get(mover);
    const inquiry: Inquiry =
      known?.incarnation === incarnation ? known : { id: requestId(prng), incarnation, answers: new Map() };
    this.#inquiries.set(mover, inquiry);
    const witnesses = voters.filter(
      (id) => id !== mover && id !== self && transport.isUp(id) && peerSupports(transport, id, CAPABILITY.addresses),
    );
    for (const to of witnesses) this.#options.send({ ...inquiryAbout(mover, self, to, inquiry.id), handsOver: true });
    const objections = witnesses.flatMap((id) =>
      inquiry.answers.has(id) ? (inquiry.answers.get(id) ?? []) : `${id} has not answered yet`,
    );
    return this.#examine(mover) ?? this.#unwitnessed(mover) ?? objections[0] ?? null;
  }

  /** Voids the answers about a peer, which may acknowledge further writes from now on. */
  onPeerUp(peer: ReplicaId): void {
    this.#inquiries.delete(peer);
  }

  /** Takes the message if it belongs to an inquiry about a move, and returns whether it does. */
  onMessage(message: RebuildMessage): boolean {
    if (message.type === 'rebuildResponse') {
      const inquiry = [...this.#inquiries.values()].find(({ id }) => id === message.id);
      inquiry?.answers.set(message.from, message.loneWrites ?? null);
      return inquiry !== undefined;
    }
    if (typeof message.about !== 'string' || !message.handsOver) return false;
    this.#options.send(answerTo(message, this.#examine(message.about)));
    return true;
  }

  /** Describes a local group that still depends on the log of `mover`, and takes over the semisync groups that it has led. */
  #examine(mover: ReplicaId): string | undefined {
    const { members, self } = this.#options;
    let objection: string | undefined;
    for (const member of members.values()) {
      if (isLeaderless(member) || !isExposedTo(member, mover)) continue;
      const { voters } = member.memberships.latest.membership;
      const running = this.#running(voters, mover);
      if (!voters.includes(self)) continue;
      if (member.engine === 'semisync' && running[0] === self) this.#takeOver(member, mover);
      const leader = coreOf(member)?.leader ?? mover;
      // The links show the loss of a majority before an election timeout does.
      if (2 * running.length > voters.length && running.includes(leader) && member.caughtUp) continue;
      const name = member.group === SYSTEM_GROUP ? 'the system group' : groupLabel(member.group);
      objection ??= `${self} has caught up with no other leader of ${name}`;
    }
    return objection;
  }

  /** Describes a placed partition of `mover` for which no other holder runs to object. */
  #unwitnessed(mover: ReplicaId): string | undefined {
    for (const { assignment = [], config } of this.#options.records()) {
      const partition = assignment.findIndex(
        (holders) => holders.length > 2 && holders.includes(mover) && this.#running(holders, mover).length === 0,
      );
      if (partition >= 0 && CAPABILITIES[config.engine].order)
        return `the other holders of ${config.name}/${partition} are down`;
    }
    return undefined;
  }

  #running(ids: readonly ReplicaId[], mover: ReplicaId): readonly ReplicaId[] {
    const { self, transport } = this.#options;
    return ids.filter((id) => id !== mover && (id === self || transport.isUp(id)));
  }

  /** Promotes the member also under manual promotion: without force, no write can be lost. */
  #takeOver(member: SemisyncMember, mover: ReplicaId): void {
    if (incumbentOf(member) !== mover || this.#options.transport.isUp(mover) || this.#promoting.has(member)) return;
    this.#promoting.add(member);
    void member.operators
      .promote(false)
      .catch(() => undefined) // The mover dials again.
      .then(() => this.#promoting.delete(member));
  }
}

/**
 * Whether an outdated vote of `mover` could cost the group an acknowledged write. It cannot if every voter has each write, or if
 * every promotion needs all voters, as with the write quorum 0.
 */
function isExposedTo(member: Ordered, mover: ReplicaId): boolean {
  const { voters } = member.memberships.latest.membership;
  if (!voters.includes(mover) || voters.length <= 2) return false;
  if (member.engine === 'raft') return true;
  const writeQuorum = member.core?.status().writeQuorum ?? 0;
  return writeQuorum > 0 && writeQuorum < voters.length - 1 && incumbentOf(member) !== null;
}
