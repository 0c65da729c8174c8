import {
  logIndex,
  sharedGroupId,
  type LogIndex,
  type OriginId,
  type ReplicaId,
  type Revision,
} from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type { OriginBatch, Vector } from '../../../engines/leaderless/types.js';
import { positionOf, sameVector } from '../../../engines/leaderless/vector.js';
import type { DottedView } from '../../../kv/dotted/index.js';
import { decodeDottedMeta, encodeDottedMeta, NO_META } from '../../../kv/dotted/meta.js';
import { createSnapshotSource } from '../../../storage/checkpoint/snapshot-chunks.js';
import type { SnapshotSource } from '../../../storage/storage.js';
import type { GroupLog, LogBreak, LogCursor, LogSlice, LogSnapshot } from '../../group-admin.js';
import { PAGE_BYTES, ReaderHolds } from '../common/reader-holds.js';
import { TAIL_BYTES, type LogTail } from '../common/log-tails.js';
import type { BoundedReads } from './bounded-reads.js';
import { BATCH_OVERHEAD_BYTES, cursorAt, deltasAfter, vectorIn } from './delta-order.js';
import type { LeaderlessMemberOptions } from './options.js';
import { UNUSED, type Transfers } from './transfers.js';

/** The age up to which the answers to freshness probes serve a read that finds nothing new, so that an idle group stays quiescent. */
const IDLE_AGE_MS = 1000;
/** The longest wait for the peers' writes, which is below the timeout of an archiver's request. */
const WAIT_MS = 2000;

export interface DeltaReaderOptions {
  readonly member: Pick<LeaderlessMemberOptions, 'clock' | 'group' | 'rewindId' | 'self' | 'state' | 'store' | 'time'>;
  readonly core: Pick<Leaderless, 'batchAt' | 'bootOf' | 'members' | 'quiescent'>;
  readonly kv: DottedView;
  readonly bounded: BoundedReads;
  readonly transfers: Pick<Transfers, 'copy'>;
  /** False while this member's copy must not answer for the group. */
  isSound(): boolean;
}

/** Serves a leaderless member's checkpoint and its applied batches to archivers (transfer/archive/FORMAT.md, "Without a leader"). */
export class DeltaReader implements GroupLog {
  readonly #options: DeltaReaderOptions;
  readonly #holds: ReaderHolds;
  /** The cursor's vector in the last read. */
  #read: Vector | null = null;

  constructor(options: DeltaReaderOptions) {
    this.#options = options;
    this.#holds = new ReaderHolds(options.member.clock);
  }

  get #group(): string {
    return sharedGroupId(this.#options.member.group);
  }

  /** The position after which a reader may still ask for an origin's batches; null without a recent reader. */
  heldIndex(origin: OriginId): LogIndex | null {
    return this.#holds.indexIn(origin);
  }

  #checkSound(): void {
    if (!this.#options.isSound())
      throw new KvorumError('busy', "This replica's copy of the partition is being replaced, or is closed");
  }

  /** Resolves once the member has all that its live peers had at the monotonic time `sinceMs`, with the members that it has not heard since. */
  async #hearPeers(sinceMs: number): Promise<readonly ReplicaId[]> {
    const { bounded, core, member } = this.#options;
    this.#checkSound();
    await new Promise<void>((resolve, reject) => {
      const onError = (_token: number, error: Error): void => reject(error);
      bounded.readAfterAlive(sinceMs, WAIT_MS, { passesRewind: true, onReadable: () => resolve(), onError });
    });
    this.#checkSound();
    return core.members.filter((id) => id !== member.self && bounded.freshness.sinceMs([id]) < sinceMs);
  }

  async read(cursor: LogCursor): Promise<LogSlice | LogBreak> {
    const { bounded, core, kv, member } = this.#options;
    if (cursor.group !== this.#group || cursor.vector === undefined) return 'replaced';
    const [had, askedMs] = [vectorIn(cursor), member.clock.monotonicMs()];
    this.#holds.hold((this.#read = had));
    // A rewind waits for this read while its keyspaces are closed.
    const isIdle = core.quiescent && sameVector(had, kv.vector) && (member.rewindId?.() ?? 0) === 0;
    const unheard = await this.#hearPeers(isIdle ? askedMs - IDLE_AGE_MS : askedMs);
    const isLost = cursor.vector.some(([origin, seq, boot]) => {
      if (seq > positionOf(kv.vector, origin as OriginId)) return unheard.length === 0;
      const known = core.bootOf(origin as OriginId, seq);
      return known > 0 && boot > 0 && known !== boot;
    });
    if (isLost) return 'lost';
    const heard = core.members.filter((id) => id !== member.self && !unheard.includes(id));
    const nowMs = member.time.nowMs();
    const ageMs = member.clock.monotonicMs() - Math.min(askedMs, bounded.freshness.sinceMs(heard));
    const completeMs = Math.floor(nowMs - ageMs);
    // A later batch waits, since one of another origin may yet precede it. A timestamp in the future says nothing.
    const isHeld = ({ wallMs }: OriginBatch): boolean => wallMs > completeMs && wallMs <= nowMs;
    const logs = { vector: kv.vector, batchAt: core.batchAt.bind(core) };
    const page = deltasAfter(logs, cursor, { bytes: PAGE_BYTES, isHeld });
    return page === null
      ? 'compacted'
      : { ...page, completeMs, unheard, revision: kv.counter as Revision, groupMs: nowMs };
  }

  /** Returns the last applied batches, for a member that is about to be deleted; null if its logs are unusable. `members` counts those that end together. */
  tail(isSplit: boolean, members: number): LogTail | null {
    const { core, kv, member } = this.#options;
    if (!this.#options.isSound()) return null;
    const [vector, revision, groupMs] = [new Map(kv.vector), kv.counter as Revision, member.time.nowMs()];
    const kept = new Map<string, OriginBatch>();
    let bytes = 0;
    for (const [origin, last] of vector) {
      const readSeq = this.#read === null ? Infinity : positionOf(this.#read, origin);
      const limit = (seq: number): number => (seq > readSeq ? TAIL_BYTES : TAIL_BYTES / members / vector.size);
      for (let [seq, own] = [last, 0]; own < limit(seq); seq--) {
        const batch = core.batchAt(origin, seq);
        if (batch === undefined) break;
        kept.set(`${origin} ${seq}`, batch);
        own += batch.encoded.length + BATCH_OVERHEAD_BYTES;
        bytes += batch.encoded.length + BATCH_OVERHEAD_BYTES;
      }
    }
    const logs = { vector, batchAt: (origin: OriginId, seq: number) => kept.get(`${origin} ${seq}`) };
    const read = (cursor: LogCursor): LogSlice | LogBreak => {
      const page = deltasAfter(logs, cursor, { bytes: PAGE_BYTES, isHeld: () => false });
      if (page === null) return 'replaced';
      if (page.entries.length > 0) return { ...page, isLast: false, revision, groupMs };
      return isSplit ? 'split' : 'dropped';
    };
    return { group: this.#group, bytes, read };
  }

  /** The empty state if the logs have every batch, or else the last checkpoint, which a split may have written. */
  #openOrigin(): SnapshotSource {
    const { core, kv, member } = this.#options;
    const hasAll = [...kv.vector].every(([origin, seq]) => seq === 0 || core.batchAt(origin, 1) !== undefined);
    if (!hasAll) return member.store.openSnapshot('runs');
    const meta = encodeDottedMeta({ ...NO_META, conflicts: member.state.conflicts });
    return createSnapshotSource({ index: logIndex(0), ...UNUSED, meta }, [].values(), () => undefined);
  }

  /** The batches after the snapshot are retained while its chunks are being read. */
  async openSnapshot(prefersOrigin = false): Promise<LogSnapshot> {
    const { member, transfers } = this.#options;
    await this.#hearPeers(member.clock.monotonicMs());
    const source = (prefersOrigin ? null : await transfers.copy(member.store, 'runs')) ?? this.#openOrigin();
    const { boots, counter, vector } = decodeDottedMeta(source.mark.meta);
    let isClosed = false;
    this.#holds.hold(vector);
    return {
      cursor: cursorAt(
        this.#group,
        [...vector].map(([origin, seq]) => [origin, seq, boots.get(origin) ?? 0]),
      ),
      originRevision: prefersOrigin ? (counter as Revision) : null,
      next: () => {
        this.#checkSound();
        if (isClosed) throw new KvorumError('busy', 'The snapshot was closed');
        this.#holds.hold(vector);
        return source.next(LIMITS.snapshotChunkBytes);
      },
      close: () => {
        if (!isClosed) source.close();
        isClosed = true;
      },
    };
  }
}
