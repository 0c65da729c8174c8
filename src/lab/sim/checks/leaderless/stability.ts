import type { GroupId, OriginId, ReplicaId } from '../../../../base/brand.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { LeaderlessCheckOptions } from './index.js';
import type { LeaderlessFacts } from './facts.js';
import { nameOf, type KnownBatch } from './truth.js';

/** An origin's announcement that all its writes after `seq` will have counters above `counter`. */
interface Announcement {
  readonly seq: number;
  readonly counter: number;
}

/**
 * Checks that tombstones are collected only when no older write can arrive (rule G6): origins write only above their
 * announced counters, and no member collects beyond what all members hold.
 */
export class StabilityChecks implements Observer {
  readonly #facts: LeaderlessFacts;
  readonly #announcements = new Map<OriginId, Announcement[]>();
  readonly #members: LeaderlessCheckOptions['members'];
  readonly #parent: StabilityChecks | undefined;
  readonly #collected = new Map<ReplicaId, number>();
  #collectedMax = 0;
  /** The highest counter that a member has taken for stable. */
  #claimedMax = 0;
  /** All batches up to this counter were checked. A member that joins later starts from the collected state, without them. */
  #checkedTo = 0;

  constructor(facts: LeaderlessFacts, { members, parentStability }: LeaderlessCheckOptions) {
    this.#facts = facts;
    this.#members = members;
    this.#parent = parentStability;
    facts.onNew((batch) => this.#onNew(batch));
    facts.whenLost((_dot, _batch, by) => this.#forget(by));
  }

  onMessage(_process: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'gossipDigest') return;
    const { counter, origin, vector } = message;
    const seq = vector.find((state) => state.origin === origin)?.seq ?? 0;
    const all = this.#announcements.get(origin) ?? [];
    this.#announcements.set(origin, all);
    const last = all.at(-1);
    if (last?.seq !== seq || last.counter < counter) all.push({ seq, counter });
  }

  #onNew({ counter, dot }: KnownBatch): void {
    this.#checkedTo = Math.min(this.#checkedTo, counter - 1);
    const announcement = (this.#announcements.get(dot.origin) ?? []).findLast(({ seq }) => seq < dot.seq);
    if (counter <= Math.max(announcement?.counter ?? 0, this.#collectedMax)) this.#facts.checkRollback(dot.origin);
    if (announcement !== undefined && counter <= announcement.counter) {
      throw new Violation(
        'above-what-was-announced',
        `${nameOf(dot)} has counter ${counter}; after ${announcement.seq} its origin announced that all its counters exceed ${announcement.counter}`,
      );
    }
    if (counter <= this.#collectedMax && !this.#facts.isGivenUp(dot)) {
      throw new Violation(
        'above-what-was-collected',
        `${nameOf(dot)} has counter ${counter}; tombstones were collected up to ${this.#collectedMax}`,
      );
    }
  }

  onWiped({ id }: SimProcess): void {
    this.#forget(id);
  }

  /**
   * Forgets a member's collection point, which was lost with its disk or log tail. Its next turn reports what is left.
   */
  #forget(id: ReplicaId): void {
    this.#collected.delete(id);
    this.#collectedMax = Math.max(0, ...this.#collected.values());
    this.#claimedMax = this.#collectedMax;
  }

  onTurn(process: SimProcess): void {
    const { id, leaderless } = process;
    if (leaderless === null) return;
    const { collectedTo } = leaderless.kv;
    this.#collected.set(id, collectedTo);
    this.#collectedMax = Math.max(this.#collectedMax, collectedTo);
    // The stable counter is checked when it rises, because a member may join before the collection that follows.
    const claimed = Math.max(collectedTo, leaderless.core.stable);
    const hasRisen = claimed > this.#claimedMax;
    this.#claimedMax = Math.max(this.#claimedMax, claimed);
    if (!hasRisen || claimed <= this.#checkedTo) return;
    this.#checkStable(process, claimed);
    this.#checkedTo = claimed;
  }

  /** Whether an ancestor partition has checked this claim for the batch. A split inherits claims that predate later members. */
  #isInherited(claimed: number, batch: KnownBatch): boolean {
    const parent = this.#parent;
    if (parent === undefined || parent.#facts.truth.batch(batch.dot) === undefined) return false;
    return claimed <= parent.#checkedTo || parent.#isInherited(claimed, batch);
  }

  #checkStable(process: SimProcess, collectedTo: number): void {
    const { truth } = this.#facts;
    for (const batch of truth.upTo(collectedTo)) {
      if (this.#isInherited(collectedTo, batch)) continue;
      for (const member of this.#members(process)) {
        if (this.#facts.everHeld(member, batch.dot) || this.#facts.isGivenUp(batch.dot)) continue;
        throw new Violation(
          'collected-is-stable',
          `${process.id} collects tombstones up to ${collectedTo}; ${member} never had ${nameOf(batch.dot)} of counter ${batch.counter}`,
        );
      }
    }
  }
}
