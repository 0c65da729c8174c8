import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { assertDefined } from '../../../base/assert.js';
import type { Entry } from '../../../engines/entry.js';
import type { SnapshotChunkResponse } from '../../../engines/raft/messages.js';
import { isTimeBatch } from '../../../kv/batch-time.js';
import { appliedBytes } from '../../../kv/compressed-batch.js';
import type { CheckpointMark } from '../../../storage/storage.js';
import type { MemberStats } from '../common/stats.js';
import type { AppliedState } from './applied-state.js';
import { Checkpointer } from '../common/checkpointer.js';
import type { MemberOptions } from '../common/options.js';
import { StateTransfers } from '../common/state-transfers.js';
import { SnapshotReceiver, type ReceivedChunk } from './snapshot-receiver.js';
import { SnapshotSender } from './snapshot-sender.js';

const ZERO = 0 as LogIndex;

/** The events by which checkpoints and snapshots report to the engine. */
export type TransferEvent =
  | { readonly type: 'snapshotSent'; readonly peer: ReplicaId; readonly index: LogIndex; readonly ok: boolean }
  | { readonly type: 'snapshotAborted' }
  | { readonly type: 'checkpointed'; readonly index: LogIndex; readonly cutIndex: LogIndex };

export interface TransfersOptions {
  readonly member: MemberOptions;
  readonly stats: MemberStats;
  readonly state: AppliedState;
  step(event: TransferEvent): void;
  /** The term in which snapshots may be sent; null if none may be. Streams of other terms are aborted. */
  term(): Term | null;
  termOf(index: LogIndex): Term | null;
  /** The last entry that the engine has compacted. */
  baseIndex(): number;
  /** The fields that a checkpoint at `index` stores besides the state. */
  inForceAt(index: LogIndex): Pick<CheckpointMark, 'membership' | 'quorum' | 'termStarts'>;
  /**
   * Gates the installation of a complete snapshot, which is abandoned if the promise rejects. Without it, the snapshot
   * is installed at once.
   */
  readonly readyToInstall?: (chunk: ReceivedChunk) => Promise<void>;
  /** True if this member leads, and a connected follower lacks the entry at `index`. */
  isAwaited(index: LogIndex): boolean;
  /** See LogRetentionOptions.readerIndex. */
  readerIndex(): LogIndex | null;
  onCheckpointed?(index: LogIndex): void;
  /** Called when a snapshot is durable and has become the group's checkpoint. */
  onInstalled(mark: CheckpointMark, chunk: ReceivedChunk): void;
}

/**
 * The checkpoints and snapshots of a leader-based member. `Extra` is the engine's additional fields in each snapshot
 * chunk.
 */
export class Transfers<Extra extends object> extends StateTransfers {
  readonly #options: TransfersOptions;
  protected readonly checkpointer: Checkpointer;
  protected readonly sender: SnapshotSender<Extra>;
  protected readonly receiver: SnapshotReceiver;
  #closed = false;

  constructor(options: TransfersOptions) {
    super();
    this.#options = options;
    const { member, readyToInstall, stats } = options;
    const { clock, logger, self, store } = member;
    this.checkpointer = this.#createCheckpointer();
    this.sender = new SnapshotSender({
      self,
      store,
      stats,
      logger,
      send: (chunk) => member.send(chunk),
      onSent: (peer, index, ok) => options.step({ type: 'snapshotSent', peer, index, ok }),
      nowMs: () => clock.monotonicMs(),
      compresses: member.compresses === true,
      rateLimiter: member.rateLimiter,
    });
    this.receiver = new SnapshotReceiver({
      self,
      store,
      clock,
      stats,
      logger,
      send: (message) => member.send(message),
      tryLock: () => this.checkpointer.tryLock(),
      unlock: () => this.checkpointer.unlock(),
      appliedIndex: () => options.state.index,
      room: this.room,
      roomBytes: () => member.disks?.snapshotBytesMax ?? Infinity,
      ...(readyToInstall === undefined ? {} : { readyToInstall }),
      onInstalled: (mark, chunk) => options.onInstalled(mark, chunk),
      onAborted: () => options.step({ type: 'snapshotAborted' }),
      onFailed: (error) => member.onFailed(error),
    });
  }

  #createCheckpointer(): Checkpointer {
    const { member, state, stats } = this.#options;
    const { group, logger, store } = member;
    return new Checkpointer({
      member,
      stats,
      appliesAhead: true,
      pinnedBytesMax: Number.POSITIVE_INFINITY,
      kv: () => state.kv,
      positions: () => {
        const { index, term } = state;
        return new Map(index === 0 ? [] : [[group, { log: group, index, term }]]);
      },
      mark: (evenEmpty) => {
        const { index, term } = state;
        const isNew = index > (store.mark?.index ?? (evenEmpty ? -1 : 0)) || this.checkpointLacksMembership;
        return isNew ? { index, term, ...this.#options.inForceAt(index) } : null;
      },
      termOf: (_log, index) =>
        assertDefined(this.#options.termOf(index), 'the log holds the entries that are about to be compacted'),
      baseIndex: () => this.#options.baseIndex(),
      pinned: () => {
        const oldest = this.sender.oldestMark;
        return oldest === null ? null : new Map([[group, oldest]]);
      },
      isAwaited: ({ index }) => this.#options.isAwaited(index),
      readerIndex: () => this.#options.readerIndex(),
      onCheckpointed: (cut, applied) => {
        const index = applied.get(group)?.index;
        if (index === undefined) return; // The checkpoint was of an empty state.
        const cutIndex = cut.get(group)?.index ?? ZERO;
        this.#options.onCheckpointed?.(index);
        this.#options.step({ type: 'checkpointed', index, cutIndex });
        logger.info('checkpoint_written', { group, index, cutIndex });
      },
    });
  }

  /** True if the member has learned a membership since it wrote a checkpoint without one. That checkpoint is outdated at any index. */
  get checkpointLacksMembership(): boolean {
    const { member, state } = this.#options;
    if (member.store.mark?.membership.membership.voters.length !== 0 || this.#options.termOf(state.index) === null)
      return false;
    return this.#options.inForceAt(state.index).membership.membership.voters.length > 0;
  }

  /** Streams the checkpoint to a member. If there is none yet, one is written first, even of an empty state. */
  start(to: ReplicaId, term: Term, extra: Extra): void {
    if (this.#options.member.store.mark === null || this.#options.term() === null)
      void this.#startLater(to, term, extra);
    else this.sender.start(to, term, extra);
  }

  /** Reports a snapshot that may not be sent as failed, outside the turn that ordered it. */
  async #startLater(to: ReplicaId, term: Term, extra: Extra): Promise<void> {
    await this.checkpointer.idle();
    if (this.#options.member.store.mark === null) this.checkpointer.start(true);
    await this.checkpointer.idle();
    if (this.#closed) return;
    const current = this.#options.term();
    if (this.#options.member.store.mark !== null && current === term) this.sender.start(to, term, extra);
    else this.#options.step({ type: 'snapshotSent', peer: to, index: 0 as LogIndex, ok: false });
  }

  chunksAckedBy(peer: ReplicaId): number {
    return this.sender.chunksAckedBy(peer);
  }

  isSendingTo(peer: ReplicaId): boolean {
    return this.sender.isSendingTo(peer);
  }

  onChunk(chunk: ReceivedChunk): void {
    this.receiver.onChunk(chunk);
  }

  onResponse(message: SnapshotChunkResponse): void {
    this.sender.onResponse(message);
  }

  onUnreachable(peer: ReplicaId): void {
    this.sender.onUnreachable(peer);
  }

  /** True while a complete snapshot is replacing the state, so that no entry may be applied. */
  get installs(): boolean {
    return this.receiver.finishing;
  }

  /** The reason why the last incoming snapshot could not be stored; null if none has failed. */
  get trouble(): string | null {
    return this.receiver.trouble;
  }

  /** True if a committed entry must not be applied before a flush. One without commands takes next to no memory. */
  mustWait({ kind, payload }: Entry): boolean {
    return kind === 'commands' && !isTimeBatch(payload) && this.checkpointer.mustWaitForFlush();
  }

  override checkpointIfDue(): void {
    this.checkpointer.startIfGrown();
  }

  onApplied(entry: Entry): void {
    const { index, term } = entry;
    const log = this.#options.member.group;
    this.checkpointer.onApplied({ log, index, term }, appliedBytes(entry) + this.checkpointer.entryOverheadBytes);
  }

  /** Resets the checkpoint counters after a snapshot has replaced the applied state. */
  onReplaced(): void {
    this.checkpointer.onReplaced();
  }

  /**
   * Aborts stalled streams and those of a past term, whether the leader began them or the donor of a semisync
   * candidate. Also checks whether a checkpoint is due.
   */
  check(nowMs: number, installing: boolean): void {
    this.sender.check(this.#options.term(), nowMs);
    this.receiver.check(nowMs);
    if (!installing) this.checkpointer.check(nowMs);
  }

  override close(): Promise<void> {
    this.#closed = true;
    return super.close();
  }
}
