import { assert, assertDefined } from '../../base/assert.js';
import type { LogIndex } from '../../base/brand.js';
import { UNKNOWN_MEMBERSHIP, type MembershipPair, type PlacedMembership } from './membership.js';
import { mayFollow } from './membership-rules.js';

/**
 * The memberships in the log, by entry index (rule M2):
 *
 *     checkpoint      commit
 *     ──┼──────────────┼────────────────► log
 *       base ... 17 ... 21 ......... 35
 *                       └ committed  └ latest, active
 *
 * A membership is active as soon as its entry is appended, and reverts if the entry is truncated. Up to the last
 * checkpoint only the membership active there is kept.
 */
export class MembershipHistory {
  /** Memberships in log order; the first is the one active at the last checkpoint. */
  readonly #placed: PlacedMembership[];
  #checkpointIndex: LogIndex;
  /** The committed and the latest membership; replaced by a new object whenever either changes. */
  pair: MembershipPair;

  /** Starts the history with `base`, the membership active at index `checkpointIndex`. */
  constructor(base: PlacedMembership, checkpointIndex: LogIndex) {
    assert(base.index <= checkpointIndex, 'the base is active at the checkpoint');
    this.#placed = [base];
    this.#checkpointIndex = checkpointIndex;
    this.pair = { committed: base, latest: base };
  }

  /** The active membership. */
  get latest(): PlacedMembership {
    return this.pair.latest;
  }

  get committed(): PlacedMembership {
    return this.pair.committed;
  }

  /** All retained memberships, oldest first. */
  get placed(): readonly PlacedMembership[] {
    return this.#placed;
  }

  /** The membership active at `index`, which must not precede the last checkpoint. */
  at(index: LogIndex): PlacedMembership {
    assert(
      index >= this.#checkpointIndex,
      () => `the membership at ${index} is not before the checkpoint at ${this.#checkpointIndex}`,
    );
    return assertDefined(
      this.#placed.findLast((placed) => placed.index <= index),
      'the base is active at the checkpoint',
    );
  }

  /** Records an appended membership entry. */
  append(placed: PlacedMembership): void {
    assert(
      placed.index > this.latest.index && placed.index > this.#checkpointIndex,
      'memberships come in the order of the log',
    );
    this.#placed.push(placed);
    this.pair = { committed: this.committed, latest: placed };
  }

  /** Reverts the memberships from `index` on after a log truncation. Returns true if there were any. */
  truncateFrom(index: LogIndex): boolean {
    if (this.latest.index < index) return false;
    assert(this.committed.index < index, 'a committed membership is never undone');
    while ((this.#placed.at(-1)?.index ?? 0) >= index) this.#placed.pop();
    this.#refresh(this.committed);
    return true;
  }

  /** Records a commit index. Returns true if it commits a new membership. */
  commitTo(index: LogIndex): boolean {
    const { committed, latest } = this.pair;
    if (committed === latest) return false;
    const found = this.#placed.findLast((placed) => placed.index <= index);
    if (found === undefined || found === committed) return false;
    this.#refresh(found);
    return true;
  }

  /**
   * Installs the membership `known` of a snapshot at `index` (rule M9). Later memberships are kept only with
   * `keepSuffix`. The snapshot of a late joiner may lack the initial membership; the local copy is then kept.
   */
  install(index: LogIndex, known: PlacedMembership, keepSuffix: boolean): void {
    assert(known.index <= index, 'the membership of a snapshot is not beyond its index');
    const { committed } = this;
    assert(known.index >= committed.index, 'a snapshot beyond the commit index includes the committed membership');
    const keepOurs = known.index === committed.index && committed.membership.voters.length > 0;
    const base = keepOurs ? committed : known;
    const suffix = keepSuffix ? this.#placed.filter((placed) => placed.index > index) : [];
    this.#placed.splice(0, this.#placed.length, base, ...suffix);
    this.#checkpointIndex = index;
    this.#refresh(base);
  }

  /**
   * Forgets the initial membership if the first committed change cannot follow it. No log entry records the initial
   * membership: a member reads it from its data directory, and `kvorum recover` writes other founders there. For example,
   * the directory names only n1, while the log's first change adds n4 to n1, n2 and n3. The member then replays its log
   * without an initial membership, as a late joiner does.
   */
  forgetWrongFounders(): void {
    const [base, first] = this.#placed;
    if (base?.index !== 0 || first === undefined || first.index > this.committed.index) return;
    if (!mayFollow(base.membership, first.membership)) this.#placed[0] = { ...base, membership: UNKNOWN_MEMBERSHIP };
  }

  /** Discards the memberships superseded at or before a checkpoint at `index`. */
  prune(index: LogIndex): void {
    if (index <= this.#checkpointIndex) return;
    this.#checkpointIndex = index;
    while ((this.#placed[1]?.index ?? Number.POSITIVE_INFINITY) <= index) this.#placed.shift();
  }

  #refresh(committed: PlacedMembership): void {
    this.pair = { committed, latest: assertDefined(this.#placed.at(-1), 'the base membership is never truncated') };
  }
}
