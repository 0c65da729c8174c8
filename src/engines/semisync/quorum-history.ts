import { assert, assertDefined } from '../../base/assert.js';
import type { LogIndex, ReplicaId } from '../../base/brand.js';
import { withoutTermId } from '../log/term-starts.js';
import { MEMBERS_MAX } from './ballot.js';
import { formedWith, idsOf, readMembers, writeMembers, type Members } from './members.js';
import type { PlacedQuorum, SemisyncEntry } from './messages.js';
import { decodeEpochHeader } from './epoch-header.js';

/** Maximum number of uncommitted write quorum changes, since each promise lists them. */
export const OPEN_CHANGES_MAX = 16;

/** Encodes the payload of a `quorum` entry, with `members` if the membership changes too. */
export function quorumPayload(writeQuorum: number, members: Members | null = null): Uint8Array {
  return members === null ? Uint8Array.of(writeQuorum) : Uint8Array.of(writeQuorum, ...writeMembers(members));
}

/** Decodes the payload of a `quorum` entry; null if it is invalid. Null `members` keeps the membership. */
export function readQuorum(
  payload: Uint8Array,
  followers: number,
): { readonly writeQuorum: number; readonly members: Members | null } | null {
  const [writeQuorum] = payload;
  if (writeQuorum === undefined) return null;
  const members = payload.length === 1 ? null : readMembers(payload.subarray(1));
  if (payload.length > 1 && members === null) return null;
  return writeQuorum <= (members === null ? followers : idsOf(members).length - 1) ? { writeQuorum, members } : null;
}

/**
 * The configurations in the log by entry index: write quorum, membership and last forced epoch. Each is active after
 * its entry, so a change commits under the previous one (rule Q3); only an entry that starts an epoch uses its own
 * write quorum. Up to the last checkpoint only the configuration active there is kept.
 */
export class QuorumHistory {
  /** Configurations in log order; the first is the one active at the last checkpoint. */
  #placed: PlacedQuorum[];
  #checkpointIndex: LogIndex;
  /** The founding membership; null on a joining replica until it sees a membership change. */
  #formed: Members | null;
  /** Indexes of the membership entries after the last checkpoint. */
  #changes: LogIndex[] = [];

  /** Starts the history with `base`, active at `checkpointIndex`. `formed` lists the sorted founders, or is empty. */
  constructor(base: PlacedQuorum, checkpointIndex: LogIndex, formed: readonly ReplicaId[]) {
    assert(base.index <= checkpointIndex, 'the base is active at the checkpoint');
    this.#placed = [base];
    this.#checkpointIndex = checkpointIndex;
    this.#formed = formed.length === 0 ? null : formedWith(formed);
    this.#learn(base);
  }

  #learn({ members }: PlacedQuorum): void {
    if (members && members.formed !== this.#formed?.formed) {
      this.#formed = formedWith(members.slots.slice(0, members.formed));
    }
  }

  get latest(): PlacedQuorum {
    return assertDefined(this.#placed.at(-1), 'the base membership is never truncated');
  }

  /** The founding membership, which applies where a configuration has no `members`. */
  get formed(): Members | null {
    return this.#formed;
  }

  /** The membership of a configuration; null if it is not known here yet. */
  membersOf({ members }: PlacedQuorum = this.latest): Members | null {
    return members ?? this.#formed;
  }

  /** The follower count F after `index`, or the maximum possible if it is unknown. */
  followersAfter(index: LogIndex): number {
    const isKnown = index >= this.#checkpointIndex || !this.latest.members;
    const members = isKnown ? this.membersOf(this.#at(index)) : null;
    return members === null ? MEMBERS_MAX - 1 : idsOf(members).length - 1;
  }

  /** The configuration active after `index`. */
  after(index: LogIndex): PlacedQuorum {
    assert(
      index >= this.#checkpointIndex,
      () => `the write quorum at ${index} is not before the checkpoint at ${this.#checkpointIndex}`,
    );
    return this.#at(index);
  }

  #at(index: LogIndex): PlacedQuorum {
    // Every request asks for the latest members, and V8 does not inline `findLast`.
    const last = this.#placed.at(-1);
    if (last !== undefined && last.index <= index) return last;
    const placed = this.#placed.findLast((each) => each.index <= index) ?? this.#placed[0];
    return assertDefined(placed, 'the base is active at the checkpoint');
  }

  /** The configuration changes after `index`, oldest first. */
  later(index: LogIndex): readonly PlacedQuorum[] {
    return this.latest.index <= index ? [] : this.#placed.filter((placed) => placed.index > index);
  }

  /** Index of the last membership entry; 0 if there is none after the checkpoint. */
  get lastChange(): LogIndex {
    return this.#changes.at(-1) ?? (0 as LogIndex);
  }

  /**
   * An index proven committed by the log alone, or 0. A membership entry is appended only once the previous one is
   * committed, so the last proves the second to last.
   */
  get provenCommit(): LogIndex {
    return this.#changes.at(-2) ?? (0 as LogIndex);
  }

  /**
   * The changes after `index` that no later change with the same members undercuts; they include the smallest write
   * quorum of every suffix. Their quorums strictly increase, so there are at most 64 per membership.
   */
  smallestAfter(index: LogIndex): readonly PlacedQuorum[] {
    let smallest = Number.POSITIVE_INFINITY;
    let { members } = this.latest;
    const kept: PlacedQuorum[] = [];
    for (const placed of this.later(index).toReversed()) {
      if (placed.members !== members) smallest = Number.POSITIVE_INFINITY;
      ({ members } = placed);
      if (placed.writeQuorum >= smallest) continue;
      smallest = placed.writeQuorum;
      kept.push(placed);
    }
    return kept.reverse();
  }

  /** Records the configuration that an appended entry sets, if any. */
  append({ index, kind, payload: stored, term }: SemisyncEntry): void {
    if (kind === 'commands') return;
    const payload = kind === 'noop' ? withoutTermId(stored) : stored;
    if (payload.length === 0) return;
    const before = this.latest;
    const followers = this.followersAfter(index);
    if (followers === 0 && payload.length <= 2)
      return this.#appendAlone(index, kind === 'noop' && payload[0] === 1 ? term : before.forcedTerm);
    if (kind === 'noop') {
      const header = decodeEpochHeader(payload, followers);
      assert(header !== null, () => `entry ${index} has a valid epoch header`);
      const forcedTerm = header.lossPossible ? term : before.forcedTerm;
      return this.#place({ ...before, index, writeQuorum: header.writeQuorum ?? before.writeQuorum, forcedTerm });
    }
    const changed = readQuorum(payload, followers);
    assert(changed !== null, () => `entry ${index} holds a valid write quorum`);
    const { members, writeQuorum } = changed;
    this.#place({ ...before, index, writeQuorum, ...(members !== null && { members }) });
    if (members !== null) this.#changes.push(index);
  }

  /** Records a write quorum of 0 for a group of one, whose log may still name followers (`kvorum recover`). */
  #appendAlone(index: LogIndex, forcedTerm: PlacedQuorum['forcedTerm']): void {
    this.#place({ ...this.latest, index, writeQuorum: 0, forcedTerm });
  }

  #place(placed: PlacedQuorum): void {
    assert(
      placed.index > this.latest.index && placed.index > this.#checkpointIndex,
      'configurations are added in log order',
    );
    this.#placed.push(placed);
    this.#learn(placed);
  }

  /** Reverts the configurations from `index` on after a log truncation. */
  truncateFrom(index: LogIndex): void {
    assert(index > this.#checkpointIndex, 'entries covered by a checkpoint are never truncated');
    while (this.latest.index >= index) this.#placed.pop();
    this.#changes = this.#changes.filter((at) => at < index);
  }

  /** Installs the configuration of a snapshot at `index`; later ones are kept only with `keepSuffix`. */
  install(index: LogIndex, base: PlacedQuorum, keepSuffix: boolean): void {
    assert(base.index <= index, 'the write quorum of a snapshot is not beyond its index');
    this.#placed = [base, ...(keepSuffix ? this.#placed.filter((placed) => placed.index > index) : [])];
    this.#changes = this.#changes.filter((at) => keepSuffix && at > index);
    this.#checkpointIndex = index;
    this.#learn(base);
  }

  /** Discards the configurations superseded at or before a checkpoint at `index`. */
  prune(index: LogIndex): void {
    if (index <= this.#checkpointIndex) return;
    this.#checkpointIndex = index;
    this.#changes = this.#changes.filter((at) => at > index);
    while ((this.#placed[1]?.index ?? Number.POSITIVE_INFINITY) <= index) this.#placed.shift();
  }
}
