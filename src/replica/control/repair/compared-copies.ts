import { latin1Slice } from '../../../../native-like/bytes/index.js';
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import type { DigestMessage, DigestRequest, DigestVerdict } from '../../../engines/messages.js';
import type { PageDigest } from '../../../kv/page-digest.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';

export interface ComparedCopiesOptions {
  readonly self: ReplicaId;
  readonly logger: Logger;
  /** Whether the local copy of the group is neither damaged nor being rebuilt. */
  isSound(group: GroupId): boolean;
  /** Sends without a turn, which would end an idle period. */
  send(group: GroupId, message: DigestMessage): void;
  /** Reports the local copy as damaged. Returns whether it will be rebuilt. */
  onDamaged(group: GroupId, error: KvorumError): boolean;
}

export function votersOf(member: AnyMember): readonly ReplicaId[] {
  return isLeaderless(member) ? member.core.members : member.memberships.latest.membership.voters;
}

/** Whether the member has taken over a peer's state since its start, and with it any error in that state. */
export function isCopy(member: AnyMember): boolean {
  return (isLeaderless(member) ? member.stats.fullSyncsReceived : member.stats.snapshotsReceived) > 0;
}

/** This replica's part in the comparisons of its groups (comparison.ts): it hashes pages, and acts on verdicts. */
export class ComparedCopies {
  readonly #options: ComparedCopiesOptions;
  /** The last request to each member. A rebuilt member has none, and so ignores a late verdict on its predecessor. */
  readonly #asked = new WeakMap<AnyMember, Pick<DigestRequest, 'from' | 'id'>>();
  readonly #ties = new WeakMap<AnyMember, readonly ReplicaId[]>();

  constructor(options: ComparedCopiesOptions) {
    this.#options = options;
  }

  /** The members, this one among them, whose copies differ without a majority; empty if there are none. */
  tieOf(member: AnyMember): readonly ReplicaId[] {
    return this.#ties.get(member) ?? [];
  }

  /** Hashes the requested page, at once or when its index is applied. `onPage` gets null if the member abstains. */
  hash(member: AnyMember, request: Omit<DigestRequest, 'digest'>, onPage: (page: PageDigest | null) => void): void {
    const { agreed, entryTerm, from, id, index, pageStart } = request;
    this.#asked.set(member, { from, id });
    const voters = votersOf(member);
    if (this.tieOf(member).every((peer) => agreed.includes(peer) || !voters.includes(peer))) this.#ties.delete(member);
    const start = latin1Slice(pageStart, 0, pageStart.length);
    if (isLeaderless(member)) return onPage(this.#pageOf(member, start));
    member.afterEntry = () => {
      if (member.appliedIndex < index) return;
      member.afterEntry = null;
      // After a forced promotion, the same index may hold another entry.
      const isThere = member.appliedIndex === index && member.appliedTerm === entryTerm;
      onPage(isThere ? this.#pageOf(member, start) : null);
    };
    member.afterEntry();
  }

  #pageOf(member: AnyMember, start: string): PageDigest | null {
    try {
      return this.#options.isSound(member.group) ? member.digestPage(start) : null;
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      return null; // The store reports an unreadable table itself.
    }
  }

  onRequest(member: AnyMember, request: DigestRequest): void {
    const head = { type: 'digestResponse', from: this.#options.self, to: request.from, id: request.id } as const;
    this.hash(member, request, (page) => {
      const versions = page === null || page.digest === request.digest ? [] : page.versions;
      this.#options.send(member.group, { ...head, digest: page?.digest ?? 0, versions, isCopy: isCopy(member) });
    });
  }

  onVerdict(member: AnyMember, { differing, from, id, index, majority }: DigestVerdict): void {
    const { logger, self } = this.#options;
    const { group } = member;
    const asked = this.#asked.get(member);
    if (asked?.from !== from || asked.id !== id) return;
    if (majority.length === 0) {
      const peer = differing.filter((other) => other !== self).join(', ');
      if (!this.#ties.has(member)) logger.warn('integrity_mismatch', { group, peer, ...(index > 0 && { index }) });
      this.#ties.set(member, differing);
      member.stats.integrityMismatches++;
      return;
    }
    this.#ties.delete(member);
    if (!differing.includes(self)) return;
    const where = isLeaderless(member) ? 'in the value of the same write' : `at log index ${index}`;
    const error = new KvorumError(
      'checkpoint_corrupt',
      `Its data differs from that of ${majority.join(', ')} ${where}`,
    );
    member.withholdsState = this.#options.onDamaged(group, error);
  }
}
