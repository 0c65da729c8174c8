/**
 * Asks the other holders of a replica's partitions before its directory is retired. Only the members of a `semisync` group know
 * its leader and write quorum. For every engine, an answer proves that the holder runs: a link outlasts a power loss for a while.
 */
import type { GroupId, LogIndex, ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import { CAPABILITY, peerSupports } from '../../../base/releases.js';
import type { RebuildMessage, RebuildRequest, RebuildResponse } from '../../../engines/messages.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import type { KeyspaceRecord } from '../system/records.js';
import { NO_FLOOR } from './donor.js';
import type { IncarnationLinks } from './incarnation-links.js';
import { hasLoneWrites, loneWritesObstacle } from './only-copies.js';
import { requestId } from './rebuilds.js';

export interface LoneWritesOptions {
  readonly self: ReplicaId;
  readonly prng: Prng;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly links: IncarnationLinks;
  records(): readonly KeyspaceRecord[];
  /** The name by which an operator addresses the member's group. */
  nameOf(member: AnyMember): string;
  /** Sends a message of the system group. */
  send(message: RebuildMessage): void;
}

/** The peers' answers since an unknown directory of one replica connected. */
interface Inquiry {
  readonly id: number;
  readonly folder: string | null;
  /** The partition that each peer has named; null if it knows of none. */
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
    const named =
      this.#heldHere(id) ?? witnesses.map((peer) => answers?.get(peer)).find((name) => typeof name === 'string');
    const down = this.#holdersWith(id).filter((peer) => !this.#options.links.isUp(peer));
    if (named !== undefined) return loneWritesObstacle(id, named, down);
    const silent = witnesses.filter((peer) => answers?.has(peer) !== true);
    return silent.length === 0 ? null : `the members are waiting for an answer from ${silent.join(', ')}`;
  }

  get #semisyncMembers(): readonly SemisyncMember[] {
    return [...this.#options.members.values()].filter((member) => member.engine === 'semisync');
  }

  /** A partition of this replica in which `id` may have the only copy of an acknowledged write. */
  #heldHere(id: ReplicaId): string | undefined {
    const { links, self } = this.#options;
    const found = this.#semisyncMembers.find((member) =>
      hasLoneWrites(member, id, (voter) => (voter === self ? member.core?.isIntact === true : links.isUp(voter))),
    );
    return found === undefined ? undefined : this.#options.nameOf(found);
  }

  /** The other peers that share a placed partition or a `semisync` group with `id`. */
  #holdersWith(id: ReplicaId): readonly ReplicaId[] {
    const holders = [
      ...this.#options.records().flatMap(({ assignment = [] }) => assignment),
      ...this.#semisyncMembers.map(({ memberships }) => memberships.latest.membership.voters),
    ].filter((each) => each.includes(id));
    return [...new Set(holders.flat())].filter((peer) => peer !== id && peer !== this.#options.self);
  }

  /** The holders that can be asked about the peer `id`. */
  #witnessesOf(id: ReplicaId): readonly ReplicaId[] {
    const { links, self } = this.#options;
    const canAnswer = (peer: ReplicaId): boolean =>
      links.connected.has(peer) && peerSupports(links, peer, CAPABILITY.surveys);
    return id === self ? [] : this.#holdersWith(id).filter(canAnswer);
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
    const nothing = { isDamaged: false, needsFloor: false, handsOver: false, lastIndex: 0 as LogIndex };
    for (const about of quarantined) {
      for (const to of this.#witnessesOf(about)) {
        const inquiry = this.#inquiryOf(about) ?? {
          id: requestId(prng),
          folder: links.folderOf(about),
          answers: new Map(),
        };
        this.#inquiries.set(about, inquiry);
        this.#options.send({ type: 'rebuildRequest', from: self, to, id: inquiry.id, about, ...nothing });
      }
    }
  }

  /** Answers the request if it is an inquiry, and returns whether it is. */
  onRequest({ about, from, id }: RebuildRequest): boolean {
    if (typeof about !== 'string') return false;
    const loneWrites = this.#heldHere(about);
    this.#options.send({
      type: 'rebuildResponse',
      from: this.#options.self,
      to: from,
      id,
      ...(loneWrites !== undefined && { loneWrites }),
      isSound: false,
      isVerified: false,
      founders: membershipCodec.encode(UNKNOWN_MEMBERSHIP),
      vector: [],
      ...NO_FLOOR,
    });
    return true;
  }

  /** Takes the response if it answers an inquiry, and returns whether it does. */
  onResponse({ from, id, loneWrites }: RebuildResponse): boolean {
    const inquiry = [...this.#inquiries.values()].find((each) => each.id === id);
    inquiry?.answers.set(from, loneWrites ?? null);
    return inquiry !== undefined;
  }
}
