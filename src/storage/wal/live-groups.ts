import { assert } from '../../base/assert.js';
import { logIndex, parseOriginLog, term, type GroupId, type LogIndex } from '../../base/brand.js';
import type { HardState } from '../../engines/raft/events.js';
import type { MembershipPair } from '../../engines/raft/membership.js';
import type { RecoveredGroup } from '../storage.js';
import type { GroupHead, EntryPosition } from './unit-decoder.js';
import { deleteLogsOf, isReset, type StoredRecord } from './unit-encoder.js';

interface LiveGroup {
  hardState: HardState | null;
  memberships: MembershipPair | null;
  base: EntryPosition;
  lastIndex: LogIndex;
  /** The base index known to be on disk; only this permits deleting segments. */
  durableBase: LogIndex;
}

/** The current log state of every group, which each new segment header repeats (rule W5). */
export class LiveGroups {
  readonly #groups = new Map<GroupId, LiveGroup>();

  constructor(recovered: ReadonlyMap<GroupId, RecoveredGroup>) {
    for (const [group, state] of recovered) {
      this.#groups.set(group, {
        hardState: state.hardState,
        memberships: state.memberships,
        base: { index: state.baseIndex, term: state.baseTerm },
        lastIndex: logIndex(state.baseIndex + state.entries.length),
        durableBase: state.baseIndex,
      });
    }
  }

  /** Tracks a record that is about to be written. A gap is the caller's bug, and must not reach the disk. */
  apply(record: StoredRecord): void {
    if (isReset(record)) return deleteLogsOf(record.group, this.#groups);
    const group = this.#of(record.group);
    switch (record.kind) {
      case 'hardState':
        group.hardState = record.hardState;
        group.memberships = record.memberships;
        return;
      case 'entry': {
        const { index } = record.entry;
        assert(
          index <= group.lastIndex + 1,
          () => `${record.group}: entry ${index} leaves a gap after ${group.lastIndex}`,
        );
        assert(
          index > group.base.index,
          () => `${record.group}: entry ${index} lies below the base ${group.base.index}`,
        );
        group.lastIndex = index;
        return;
      }
      case 'checkpoint':
        if (record.replaces === true) this.#restart(group, record);
        else if (record.index > group.lastIndex) this.#moveTo(group, record);
        return;
      case 'cut':
        if (record.index > group.lastIndex) this.#moveTo(group, record);
        else if (record.index > group.base.index) group.base = { index: record.index, term: record.term };
        return;
    }
  }

  baseIndex(id: GroupId): number {
    return this.#groups.get(id)?.base.index ?? 0;
  }

  markDurable(id: GroupId, base: LogIndex): void {
    const group = this.#groups.get(id);
    if (group === undefined) return;
    // The base may have moved back since the cut, and entries after the current base are needed regardless.
    const known = base < group.base.index ? base : group.base.index;
    if (known > group.durableBase) group.durableBase = known;
  }

  /** The last positions of a group's own log and of its origins' logs. */
  endsOf(group: GroupId): readonly (EntryPosition & { readonly log: GroupId })[] {
    return [...this.#groups]
      .filter(([log]) => log === group || parseOriginLog(log)?.group === group)
      .map(([log, { base, lastIndex }]) => ({ log, index: lastIndex, term: base.term }));
  }

  /** True if every group has durably compacted past a segment; `highest` is the segment's highest index per group. */
  hasCut(highest: ReadonlyMap<GroupId, number>): boolean {
    for (const [id, index] of highest) if ((this.#groups.get(id)?.durableBase ?? 0) < index) return false;
    return true;
  }

  /** True if group `id` still needs entries of the segment whose highest indexes are `highest`. */
  needs(id: GroupId, highest: ReadonlyMap<GroupId, number>): boolean {
    const index = highest.get(id);
    return index !== undefined && (this.#groups.get(id)?.durableBase ?? 0) < index;
  }

  heads(): GroupHead[] {
    return [...this.#groups].map(([group, { hardState, memberships, base, lastIndex }]) => ({
      group,
      hardState,
      memberships,
      base,
      lastIndex,
    }));
  }

  /** Restarts a group's log on another history, whose old segments are kept until the new one has passed them. */
  #restart(group: LiveGroup, position: EntryPosition): void {
    this.#moveTo(group, position);
    if (position.index < group.durableBase) group.durableBase = position.index;
  }

  #moveTo(group: LiveGroup, position: EntryPosition): void {
    group.base = { index: position.index, term: position.term };
    group.lastIndex = position.index;
  }

  #of(id: GroupId): LiveGroup {
    let group = this.#groups.get(id);
    if (group === undefined) {
      const zero = logIndex(0);
      const base = { index: zero, term: term(0) };
      group = { hardState: null, memberships: null, base, lastIndex: zero, durableBase: zero };
      this.#groups.set(id, group);
    }
    return group;
  }
}
