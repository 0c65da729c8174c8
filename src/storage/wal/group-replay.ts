import { assert, unreachable } from '../../base/assert.js';
import { indexAfter, logIndex, term, type GroupId, type LogIndex } from '../../base/brand.js';
import type { HardState } from '../../engines/raft/events.js';
import type { MembershipPair } from '../../engines/raft/membership.js';
import type { Entry } from '../../engines/raft/messages.js';
import type { RecoveredGroup } from '../storage.js';
import type { GroupHead, EntryPosition } from './unit-decoder.js';
import type { StoredRecord } from './unit-encoder.js';

const ZERO: EntryPosition = { index: logIndex(0), term: term(0) };

/**
 * Replays the log records of one group. Because old segments are deleted, the first remaining one may start anywhere in
 * the group's log, and `entries` may temporarily start after `base + 1`. The cut that allowed the deletion was durable
 * before it, and so appears in a later record or segment header; `finish` checks this.
 */
export class GroupReplay {
  readonly #group: GroupId;
  #hardState: HardState | null = null;
  #memberships: MembershipPair | null = null;
  #base: EntryPosition = ZERO;
  /** Index of `entries[0]`, or of the next entry when there is none. */
  #start = 1;
  readonly #entries: Entry[] = [];

  constructor(group: GroupId, head: GroupHead | null) {
    this.#group = group;
    if (head === null) return;
    this.#hardState = head.hardState;
    this.#memberships = head.memberships;
    this.#base = head.base;
    this.#start = Math.max(head.lastIndex, head.base.index) + 1;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.#start + this.#entries.length - 1);
  }

  /** Applies one record; returns a description of the inconsistency it causes, or null. */
  apply(record: StoredRecord): string | null {
    assert(record.group === this.#group, 'a record is replayed by its own group');
    switch (record.kind) {
      case 'hardState':
        this.#hardState = record.hardState;
        this.#memberships = record.memberships;
        return null;
      case 'entry':
        return this.#entry(record.entry);
      case 'checkpoint':
        if (record.replaces === true) this.#restart(record);
        else if (this.#reset(record)) this.#base = { index: record.index, term: record.term };
        return null;
      case 'cut':
        this.#reset(record);
        if (record.index > this.#base.index) this.#base = { index: record.index, term: record.term };
        return null;
      default:
        return unreachable(record);
    }
  }

  /** Applies the group's head from a later segment header, where only an advanced base is new information. */
  head(head: GroupHead): void {
    if (head.base.index > this.#base.index) this.apply({ kind: 'cut', group: this.#group, ...head.base });
  }

  /** Returns the group's recovered log, or a description of the entries that are missing. */
  finish(): RecoveredGroup | string {
    const first = this.#base.index + 1;
    if (this.#start > first) {
      return `group ${this.#group} lacks the entries ${first} to ${this.#start - 1}: a segment is missing`;
    }
    const entries = this.#entries.slice(first - this.#start);
    assert(entries[0] === undefined || entries[0].index === first, 'entries follow the base without a gap');
    return {
      hardState: this.#hardState,
      memberships: this.#memberships,
      baseIndex: this.#base.index,
      baseTerm: this.#base.term,
      entries,
    };
  }

  /** Appends an entry. One at or below the last index overwrites the log from there on (Raft paper §5.3). */
  #entry(entry: Entry): string | null {
    const last = this.lastIndex;
    if (entry.index > last + 1) {
      return `group ${this.#group}: entry ${entry.index} follows ${last}, entries between are missing`;
    }
    if (entry.index < this.#start) this.#start = entry.index;
    this.#entries.length = entry.index - this.#start;
    this.#entries.push(entry);
    return null;
  }

  /** Drops the entries and returns true if `position` lies beyond the log or conflicts with it (rule S5). */
  #reset(position: EntryPosition): boolean {
    const known = position.index === this.#base.index ? this.#base.term : this.#termAt(position.index);
    const beyond = position.index > this.lastIndex;
    if (!beyond && (known === null || known === position.term)) return false;
    if (position.index < this.#base.index) return false;
    this.#start = indexAfter(position.index);
    this.#entries.length = 0;
    return true;
  }

  /** Restarts the log at a checkpoint of another history: the only case in which the base moves back. */
  #restart({ index, term }: EntryPosition): void {
    this.#base = { index, term };
    this.#start = indexAfter(index);
    this.#entries.length = 0;
  }

  #termAt(index: LogIndex): number | null {
    return this.#entries[index - this.#start]?.term ?? null;
  }
}
