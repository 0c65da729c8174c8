import { indexAfter, logIndex, sharedGroupId, type LogIndex, type Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Entry } from '../../../engines/entry.js';
import { startAt, UNKNOWN_ID } from '../../../engines/log/term-starts.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { decodeMeta, encodeMeta, FRESH } from '../../../kv/records.js';
import { createSnapshotSource } from '../../../storage/checkpoint/snapshot-chunks.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import type { LogBreak, LogCursor, LogSlice, LogSnapshot } from '../../group-admin.js';
import { TAIL_BYTES, type LogTail } from '../common/log-tails.js';
import type { MemberOptions } from '../common/options.js';
import { PAGE_BYTES, ReaderHolds } from '../common/reader-holds.js';
import type { AppliedState } from './applied-state.js';
import type { OrderedEffects, OrderedEngine } from './engine.js';

/** A page ends with the entry that fills it. The overhead bounds the number of tiny entries. */
const PAGE = { bytes: PAGE_BYTES, entryOverheadBytes: 128 } as const;
/** The index of the checkpoint with which the child of a split begins (`SPLIT_POINT` in control/splits/split.ts). */
const CHILD_INDEX = 1;

type Log = OrderedEngine<never, OrderedEffects>;

type TermOf = Pick<LogCursor, 'term' | 'termId'>;

/** A forced promotion may reuse the number of a term, but not its id. */
function isSameTerm(one: TermOf, other: TermOf): boolean {
  const isUnknown = one.termId === UNKNOWN_ID || other.termId === UNKNOWN_ID;
  return one.term === other.term && (isUnknown || one.termId === other.termId);
}

export interface LogReaderOptions {
  readonly member: Pick<MemberOptions, 'clock' | 'group' | 'store'>;
  readonly state: AppliedState;
  /** The time with which a leader would stamp an entry now. */
  groupMs(): number;
  /** Null while this member's copy must not answer for the group. */
  log(): Log | null;
  /** Opens a fresh checkpoint in the format `runs`; null for an empty state. */
  openCheckpoint(): Promise<SnapshotSource | null>;
}

/** Serves a member's checkpoint and its applied entries to archivers, and remembers the entries that they still need. */
export class LogReader {
  readonly #options: LogReaderOptions;
  readonly #holds: ReaderHolds;

  /** The cursor's index in the last read. */
  #readIndex = Infinity;

  constructor(options: LogReaderOptions) {
    this.#options = options;
    this.#holds = new ReaderHolds(options.member.clock);
  }

  /** The index after which a reader may still ask for entries; null without a recent reader. */
  get heldIndex(): LogIndex | null {
    return this.#holds.indexIn(this.#options.member.group);
  }

  #hold(index: LogIndex): void {
    this.#holds.hold(new Map([[this.#options.member.group, index]]));
  }

  /** The log of a semisync member that awaits a full sync may not lead to the member's applied state. */
  #leadsToState(log: Log | null): log is Log {
    const { state } = this.#options;
    return log !== null && state.damage === null && log.termOf(state.index) === state.term;
  }

  #soundLog(): Log {
    const log = this.#options.log();
    if (this.#leadsToState(log)) return log;
    throw new KvorumError('busy', "This replica's copy of the partition is being replaced, or is closed");
  }

  #cursorAt(log: Log, { index, term }: { readonly index: LogIndex; readonly term: Term }): LogCursor {
    const termId = startAt(log.termStarts, index)?.id ?? UNKNOWN_ID;
    return { group: sharedGroupId(this.#options.member.group), index, term, termId };
  }

  /**
   * Reads the applied entries after `cursor`. `isCurrent` states that the member has applied every entry that was
   * committed before the cursor arrived, so that an entry which the member lacks is lost.
   */
  read(cursor: LogCursor, isCurrent: boolean): LogSlice | LogBreak {
    const { member, state } = this.#options;
    if (cursor.group !== sharedGroupId(member.group)) return 'replaced';
    const log = this.#soundLog();
    if (cursor.index > state.index) {
      const applied = this.#cursorAt(log, state);
      const isPassed = applied.term > cursor.term || (applied.term === cursor.term && !isSameTerm(applied, cursor));
      if (isCurrent || isPassed) return 'diverged';
      throw new KvorumError('busy', 'This replica has yet to apply the entries that another replica has served');
    }
    let index = logIndex(cursor.index);
    const term = log.termOf(index) ?? startAt(log.termStarts, index)?.term;
    if (term !== undefined && !isSameTerm(this.#cursorAt(log, { index, term }), cursor)) return 'diverged';
    if (term === undefined || index < log.firstIndex - 1) return 'compacted';
    this.#hold(index);
    this.#readIndex = index;
    const entries: Entry[] = [];
    for (let bytes = 0; index < state.index && bytes < PAGE.bytes;) {
      index = indexAfter(index);
      const entry = log.entryAt(index);
      entries.push(entry);
      bytes += entry.payload.length + PAGE.entryOverheadBytes;
    }
    const end = this.#cursorAt(log, entries.at(-1) ?? { index, term });
    const groupMs = this.#options.groupMs();
    return { entries, cursor: end, isLast: index === state.index, revision: state.revision, groupMs };
  }

  /** Returns the last applied entries, for a member that is about to be deleted; null if its log is unusable. `members` counts those that end together. */
  tail(isSplit: boolean, members: number): LogTail | null {
    const { state } = this.#options;
    const log = this.#options.log();
    if (!this.#leadsToState(log)) return null;
    const entries: Entry[] = [];
    let [index, bytes] = [state.index, 0];
    const isKept = (): boolean => bytes < (index > this.#readIndex ? TAIL_BYTES : TAIL_BYTES / members);
    for (; index >= log.firstIndex && isKept(); index = indexAfter(index, -1)) {
      const entry = log.entryAt(index);
      entries.push(entry);
      bytes += entry.payload.length + PAGE.entryOverheadBytes;
    }
    const start = this.#cursorAt(log, { index, term: log.termOf(index) ?? state.term });
    // A follower may lack the last writes, unless it has applied the entry with which a split closes the group.
    const isWhole = isSplit ? (state.reader.closed ?? 0) > 0 : log.role === 'leader';
    const end = !isWhole ? 'replaced' : isSplit ? 'split' : 'dropped';
    const [cursor, groupMs] = [this.#cursorAt(log, state), this.#options.groupMs()];
    const [{ termStarts }, { revision }] = [log, state];
    entries.reverse();
    const read = (asked: LogCursor): LogSlice | LogBreak => {
      const known = asked.index - start.index;
      const term = (known === 0 ? start : entries[known - 1])?.term;
      const termId = startAt(termStarts, logIndex(asked.index))?.id ?? UNKNOWN_ID;
      if (term === undefined || !isSameTerm(asked, { term, termId })) return 'replaced';
      return known === entries.length
        ? end
        : { entries: entries.slice(known), cursor, isLast: false, revision, groupMs };
    };
    return { group: cursor.group, bytes, read };
  }

  /** Opens the state with which the group began: an empty one, or its part of a parent. Null if that state or a later entry is gone. */
  #openOrigin(log: Log): SnapshotSource | null {
    const { store } = this.#options.member;
    const index = indexAfter(log.firstIndex, -1);
    if (index === CHILD_INDEX && store.mark?.index === index) return store.openSnapshot('runs');
    const term = index === 0 ? log.termOf(index) : null;
    if (term === null) return null;
    const mark = { index, term, membership: { index, membership: UNKNOWN_MEMBERSHIP }, meta: encodeMeta(FRESH) };
    return createSnapshotSource(mark, [].values(), () => undefined);
  }

  /** See GroupLog.openSnapshot. The entries after it are retained while its chunks are being read. */
  async openSnapshot(prefersOrigin: boolean): Promise<LogSnapshot | null> {
    const log = this.#soundLog();
    if (this.#options.state.kv.timeMs === 0) return null;
    let source = prefersOrigin ? this.#openOrigin(log) : null;
    const originRevision = source && decodeMeta(source.mark.meta).revision;
    source ??= await this.#options.openCheckpoint();
    const close = (): void => {
      source?.close();
      source = null;
    };
    try {
      if (source === null) throw new KvorumError('busy', 'The partition has no checkpoint yet');
      const { mark } = source;
      const cursor = this.#cursorAt(this.#soundLog(), mark);
      this.#hold(mark.index);
      const next = (): Uint8Array | null => {
        this.#soundLog();
        if (source === null) throw new KvorumError('busy', 'The snapshot was closed');
        this.#hold(mark.index);
        return source.next(LIMITS.snapshotChunkBytes);
      };
      return { cursor, originRevision, next, close };
    } catch (error) {
      close();
      throw error;
    }
  }
}
