import { indexAfter, logIndex, sharedGroupId, type LogIndex, type Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Entry } from '../../../engines/entry.js';
import { startAt, UNKNOWN_ID } from '../../../engines/log/term-starts.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import type { LogBreak, LogCursor, LogSlice, LogSnapshot } from '../../group-admin.js';
import type { MemberOptions } from '../common/options.js';
import type { AppliedState } from './applied-state.js';
import type { OrderedEffects, OrderedEngine } from './engine.js';

/** A page ends with the entry that fills it. The overhead bounds the number of tiny entries. */
const PAGE = { bytes: 4 * 1024 * 1024, entryOverheadBytes: 128 } as const;
/** A position is retained for `ms` after it was read. Only the lowest position of each `stepMs` is remembered. */
const HOLD = { ms: 60_000, stepMs: 5000 } as const;

type Log = OrderedEngine<never, OrderedEffects>;

export interface LogReaderOptions {
  readonly member: Pick<MemberOptions, 'clock' | 'group'>;
  readonly state: AppliedState;
  /** Null while this member's copy must not answer for the group. */
  log(): Log | null;
  /** Opens a fresh checkpoint in the format `runs`; null for an empty state. */
  openCheckpoint(): Promise<SnapshotSource | null>;
}

/** Serves a member's checkpoint and its applied entries to archivers, and remembers the entries that they still need. */
export class LogReader {
  readonly #options: LogReaderOptions;
  /** Oldest first. */
  readonly #holds: { readonly sinceMs: number; index: LogIndex }[] = [];

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** The index after which a reader may still ask for entries; null without a recent reader. */
  get heldIndex(): LogIndex | null {
    if (this.#holds.length > 0) this.#expire();
    return this.#holds.length === 0 ? null : logIndex(Math.min(...this.#holds.map(({ index }) => index)));
  }

  #expire(): void {
    const oldestMs = this.#options.member.clock.monotonicMs() - HOLD.ms - HOLD.stepMs;
    while ((this.#holds[0]?.sinceMs ?? Infinity) < oldestMs) this.#holds.shift();
  }

  #hold(index: LogIndex): void {
    this.#expire();
    const [latest, nowMs] = [this.#holds.at(-1), this.#options.member.clock.monotonicMs()];
    if (latest === undefined || nowMs - latest.sinceMs >= HOLD.stepMs) this.#holds.push({ sinceMs: nowMs, index });
    else if (index < latest.index) latest.index = index;
  }

  /** Returns the log if it leads to the applied state. That of a semisync member which awaits a full sync may not. */
  #soundLog(): Log {
    const { state } = this.#options;
    const log = this.#options.log();
    if (log !== null && state.damage === null && log.termOf(state.index) === state.term) return log;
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
    const entries: Entry[] = [];
    for (let bytes = 0; index < state.index && bytes < PAGE.bytes;) {
      index = indexAfter(index);
      const entry = log.entryAt(index);
      entries.push(entry);
      bytes += entry.payload.length + PAGE.entryOverheadBytes;
    }
    const end = this.#cursorAt(log, entries.at(-1) ?? { index, term });
    return { entries, cursor: end, isLast: index === state.index, revision: state.revision };
  }

  /** See GroupLog.openSnapshot. The entries after it are retained while its chunks are being read. */
  async openSnapshot(): Promise<LogSnapshot | null> {
    this.#soundLog();
    if (this.#options.state.kv.timeMs === 0) return null;
    let source = await this.#options.openCheckpoint();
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
      return { cursor, next, close };
    } catch (error) {
      close();
      throw error;
    }
  }
}

function isSameTerm(one: LogCursor, other: LogCursor): boolean {
  const isUnknown = one.termId === UNKNOWN_ID || other.termId === UNKNOWN_ID;
  return one.term === other.term && (isUnknown || one.termId === other.termId);
}
