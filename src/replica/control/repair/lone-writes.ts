/**
 * Asks the other voters before a directory is retired. Only a holder knows the damage of its copy, and the leader and write quorum
 * of a `semisync` group. An answer also proves that the holder runs: a link outlasts a power loss for a while.
 */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import type { RebuildMessage, RebuildRequest, RebuildResponse } from '../../../engines/messages.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import { SYSTEM_GROUP } from '../metadata/records.js';
import type { IncarnationLinks } from './incarnation-links.js';
import { isInquiry, objectionIn, responseTo, retirementInquiry } from './inquiries.js';
import { canWitness } from './joint-floor.js';
import { damagedHolderObstacle, hasLoneWrites, loneWritesObstacle } from './only-copies.js';
import { requestId } from './rebuilds.js';

export interface LoneWritesOptions {
  readonly self: ReplicaId;
  readonly prng: Prng;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly links: IncarnationLinks;
  /** The cluster's voters. */
  voters(): readonly ReplicaId[];
  /** Whether the metadata gives `peer` a copy. A member whose data was set aside has lost the group's membership. */
  isSharedWith(group: GroupId, peer: ReplicaId): boolean;
  /** Whether the local copy is damaged, or is being rebuilt after damage. */
  isDamaged(group: GroupId): boolean;
  /** The name by which an operator addresses the member's group. */
  nameOf(member: AnyMember): string;
  /** Sends a message of the system group. */
  send(message: RebuildMessage): void;
}

/** The peers' answers since an unknown directory of one replica connected. */
interface Inquiry {
  readonly id: number;
  readonly folder: string | null;
  /** Each peer's objection; null if it has none. */
  readonly answers: Map<ReplicaId, string | null>;
}

export class LoneWrites {
  readonly #options: LoneWritesOptions;
  readonly #inquiries = new Map<ReplicaId, Inquiry>();

  constructor(options: LoneWritesOptions) {
    this.#options = options;
  }

  /** Why the old directory of `id` must not be retired yet; null if running holders have all acknowledged writes. */
  obstacleTo(id: ReplicaId): string | null {
    const witnesses = this.#witnessesOf(id);
    const answers = this.#inquiryOf(id)?.answers;
    const objection =
      this.#objectionTo(id) ?? witnesses.map((peer) => answers?.get(peer)).find((text) => typeof text === 'string');
    if (objection !== undefined) return objection;
    const silent = witnesses.filter((peer) => answers?.has(peer) !== true);
    return silent.length === 0 ? null : `the members are waiting for an answer from ${silent.join(', ')}`;
  }

  /** Describes a group of this replica in which `id` may have the only sound copy of an acknowledged write. */
  #objectionTo(id: ReplicaId): string | undefined {
    const { links, members, self } = this.#options;
    for (const member of members.values()) {
      if (isLeaderless(member) || member.group === SYSTEM_GROUP) continue;
      const { outgoing, voters } = member.memberships.latest.membership;
      const isShared = id !== self && (voters.includes(id) || this.#options.isSharedWith(member.group, id));
      // Another leader has every acknowledged write, and objects itself if it is damaged too.
      const leader = member.leader ?? self;
      if (isShared && this.#options.isDamaged(member.group) && (leader === self || !links.isUp(leader)))
        return damagedHolderObstacle(id, this.#options.nameOf(member), self);
      if (member.engine !== 'semisync') continue;
      const down = [...new Set([...voters, ...outgoing])].filter(
        (each) => each !== id && each !== self && !links.isUp(each),
      );
      const isWitness = down.length === 0 && canWitness(member) && !this.#options.isDamaged(member.group);
      // A joiner is intact only once its addition commits, which in a group of two needs `id` to be rebuilt first.
      const counts = member.core?.isIntact === true || isWitness;
      const runs = (voter: ReplicaId): boolean => (voter === self ? counts : !down.includes(voter));
      if (hasLoneWrites(member, id, runs, isWitness)) return loneWritesObstacle(id, this.#options.nameOf(member), down);
    }
    return undefined;
  }

  /** The voters that can be asked about the peer `id`. */
  #witnessesOf(id: ReplicaId): readonly ReplicaId[] {
    const { links, self } = this.#options;
    const canAnswer = (peer: ReplicaId): boolean => peer !== id && links.connected.has(peer) && links.isUp(peer);
    return id === self ? [] : this.#options.voters().filter(canAnswer);
  }

  #inquiryOf(id: ReplicaId): Inquiry | undefined {
    const inquiry = this.#inquiries.get(id);
    return inquiry?.folder === this.#options.links.folderOf(id) ? inquiry : undefined;
  }

  /** Asks about each quarantined peer, again and again, since a forced promotion changes the answers. */
  check(): void {
    const { links, prng, self } = this.#options;
    const { quarantined } = links;
    for (const id of this.#inquiries.keys()) if (!quarantined.includes(id)) this.#inquiries.delete(id);
    for (const about of quarantined) {
      for (const to of this.#witnessesOf(about)) {
        const inquiry = this.#inquiryOf(about) ?? {
          id: requestId(prng),
          folder: links.folderOf(about),
          answers: new Map(),
        };
        this.#inquiries.set(about, inquiry);
        this.#options.send(retirementInquiry({ about, from: self, to, id: inquiry.id }));
      }
    }
  }

  /** Answers the request if it is an inquiry, and returns whether it is. */
  onRequest(request: RebuildRequest): boolean {
    if (!isInquiry(request)) return false;
    this.#options.send(responseTo(request, this.#objectionTo(request.about) ?? null));
    return true;
  }

  /** Takes the response if it answers an inquiry, and returns whether it does. */
  onResponse(response: RebuildResponse): boolean {
    const inquiry = [...this.#inquiries.values()].find(({ id }) => id === response.id);
    inquiry?.answers.set(response.from, objectionIn(response));
    return inquiry !== undefined;
  }
}
