import { assertDefined } from '../../../base/assert.js';
import {
  indexAfter,
  logIndex,
  originLog,
  term,
  type GroupId,
  type LogIndex,
  type OriginId,
  type ReplicaId,
} from '../../../base/brand.js';
import type { Dot, Vector } from '../../../base/dot.js';
import { isKvorumError, KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { LeaderlessEvent } from '../../../engines/leaderless/events.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type {
  FullSyncAck,
  FullSyncEnd,
  FullSyncItems,
  FullSyncRequest,
  LeaderlessMessage,
} from '../../../engines/leaderless/messages.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { coversAll, dotsOf } from '../../../engines/leaderless/vector.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { DottedKv } from '../../../kv/dotted/index.js';
import type { ItemSource } from '../../../kv/dotted/types.js';
import { NO_RECORDS } from '../../../kv/merged/scratch.js';
import { isDiskFull } from '../../../storage/machine-failure.js';
import type { CheckpointMark, Spool } from '../../../storage/storage.js';
import { isDamage } from '../../damage-errors.js';
import type { StateCopy } from '../../group-admin.js';
import { Checkpointer, checkpointRecord } from '../common/checkpointer.js';
import { MILESTONE_BYTES_MAX, type LogPosition } from '../common/log-retention.js';
import { copyOfLeaderless } from '../common/state-copy.js';
import { StateTransfers } from '../common/state-transfers.js';
import { batchBytes, FullSyncJoin } from './full-sync-join.js';
import { FullSyncReceiver } from './full-sync-receiver.js';
import { FullSyncSender } from './full-sync-sender.js';
import type { LeaderlessMemberOptions } from './options.js';
import { originIn, positionOf } from './recover.js';
import type { LeaderlessStats } from './stats.js';

/** Minimum distance between log compaction points, which applies when retainBytes is small. */
const MILESTONE_BYTES_MIN = 1024;
/** While a full sync is sent, batches after its state are kept, up to this many times retainBytes. */
const PINNED_RETAIN_FACTOR = 4;
/** Placeholders for a leaderless checkpoint's term and membership; its `index` only counts the checkpoints. */
export const UNUSED = { term: term(1), membership: { index: logIndex(0), membership: UNKNOWN_MEMBERSHIP } };

export interface TransfersOptions {
  readonly member: LeaderlessMemberOptions;
  readonly stats: LeaderlessStats;
  readonly kv: DottedKv;
  readonly core: Omit<Leaderless, 'step' | 'drain'>;
  readonly closed: () => boolean;
  /** See LogRetentionOptions.readerIndex. */
  readonly readerIndex: (origin: OriginId) => LogIndex | null;
  readonly step: (event: LeaderlessEvent) => void;
}

export type FullSyncMessage = FullSyncRequest | FullSyncItems | FullSyncEnd | FullSyncAck;

/**
 * The checkpoints and full syncs of a leaderless member. A full sync transfers what no log holds any more (rule G5).
 */
export class Transfers extends StateTransfers {
  readonly #options: TransfersOptions;
  protected readonly checkpointer: Checkpointer;
  protected readonly sender: FullSyncSender;
  protected readonly receiver: FullSyncReceiver;
  /** The applied position in each origin's log. */
  readonly #positions = new Map<GroupId, LogPosition>();
  #join: FullSyncJoin | null = null;

  constructor(options: TransfersOptions) {
    super();
    this.#options = options;
    const { core, kv, member } = options;
    for (const [origin, seq] of kv.vector) this.#moveTo({ origin, seq, boot: kv.boots.get(origin) ?? 0 });
    this.checkpointer = this.#createCheckpointer();
    const shared = { ...member, stats: options.stats, send: (message: LeaderlessMessage) => member.send(message) };
    this.sender = new FullSyncSender({
      ...shared,
      openItems: (have) => this.#openUsefulItems(have),
      coversCollected: (have) => coversAll(have, dotsOf(core.stableVector)),
      pieceBytes: member.slices.tuning.pieceBytes,
      defer: (task) => this.#defer(task),
      nowMs: () => member.clock.monotonicMs(),
    });
    this.receiver = new FullSyncReceiver({
      ...shared,
      openSpool: () => member.store.openSpool(),
      room: this.room,
      checkRoom: (bytes, totalBytes) => this.#checkRoom(bytes, totalBytes),
      have: () => dotsOf(kv.vector),
      hasCollected: ({ collectedTo, coversCollected, vector }) =>
        !core.lacksLateBatch && (coversCollected === true || core.lacksOnlyAbove(vectorOf(vector), collectedTo)),
      isAlive: (peer) => core.aliveMembers().includes(peer),
      onReceived: ({ from, vector }) => options.step({ type: 'fullSyncReceived', from, vector: vectorOf(vector) }),
      install: (end, pieces, whole) => this.#install(end, pieces, whole),
      onFailed: (from, whole) => options.step({ type: 'fullSyncFailed', from, whole }),
    });
  }

  #createCheckpointer(): Checkpointer {
    const { core, kv, member, stats, step } = this.#options;
    const { group, logger, retainBytes } = member;
    return new Checkpointer({
      member,
      stats,
      appliesAhead: false,
      milestoneBytes: Math.min(MILESTONE_BYTES_MAX, Math.max(MILESTONE_BYTES_MIN, retainBytes >> 2)),
      pinnedBytesMax: PINNED_RETAIN_FACTOR * retainBytes,
      kv: () => kv,
      positions: () => this.#positions,
      mark: () => this.#nextMark,
      termOf: (log, index) => term(core.bootOf(originIn(log), index)),
      pinned: () => this.#pinned,
      readerIndex: (log) => this.#options.readerIndex(originIn(log)),
      onCheckpointed: (cut) => {
        step({ type: 'checkpointed', cut: new Map([...cut].map(([log, { index }]) => [originIn(log), index])) });
        logger.info('checkpoint_written', { group, count: this.checkpointCount, origins: cut.size });
      },
    });
  }

  get #nextMark(): Omit<CheckpointMark, 'meta'> {
    return { index: indexAfter(this.checkpointCount), ...UNUSED };
  }

  /** A receiver that has refused a late batch needs a checkpoint with that batch, and asks again after a backoff. */
  #openUsefulItems(have: Vector): ItemSource | null {
    const items = this.#openItems(have);
    if (!coversAll(have, dotsOf(items.vector)) || coversAll(have, dotsOf(this.#options.kv.vector))) return items;
    items.close();
    if (this.checkpointer.mayStart) this.checkpointer.start();
    return null;
  }

  /** Streams the last checkpoint, which later writes do not touch. The logs have all batches after it. */
  #openItems(have: Vector): ItemSource {
    const { state, store } = this.#options.member;
    if (store.mark === null) return DottedKv.open(NO_RECORDS, null, state).openItems(have);
    const snapshot = store.openSnapshot();
    const base = assertDefined(snapshot.reader, 'a snapshot of pairs has a reader');
    const items = DottedKv.open(base, snapshot.mark.meta, state).openItems(have);
    const { boots, collectedTo, counter, vector } = items;
    return { boots, collectedTo, counter, vector, next: (bytes) => items.next(bytes), close: () => snapshot.close() };
  }

  #defer(task: () => void): void {
    const { closed, member } = this.#options;
    const step = (): boolean => {
      if (!closed()) task();
      return false;
    };
    member.slices.run(step).catch((error: unknown) => member.onFailed(error));
  }

  #checkRoom(bytes: number, totalBytes: number): void {
    this.room.onAllowance();
    if (this.#options.member.disks?.fitsFullSync(bytes, totalBytes) !== false) return;
    this.room.shortAtBytes = totalBytes;
    throw new KvorumError('disk_full', 'The disk has no room for the full sync');
  }

  get #pinned(): ReadonlyMap<GroupId, { readonly index: LogIndex }> | null {
    const { pinned } = this.sender;
    const { group } = this.#options.member;
    return pinned && new Map([...pinned].map(([origin, seq]) => [originLog(group, origin), { index: logIndex(seq) }]));
  }

  async copyItems(nowMs: number): Promise<StateCopy> {
    return copyOfLeaderless(await this.copy(this.#options.member.store), nowMs);
  }

  get checkpointCount(): LogIndex {
    return this.#options.member.store.mark?.index ?? logIndex(0);
  }

  #moveTo(end: Dot & { readonly boot: number }): LogPosition {
    const position = positionOf(this.#options.member.group, end);
    this.#positions.set(position.log, position);
    return position;
  }

  onApplied(batch: OriginBatch): void {
    this.checkpointer.onApplied(this.#moveTo(batch), batchBytes(batch) + this.checkpointer.entryOverheadBytes);
    this.#join?.onApplied(batch);
  }

  /** Whether a joined state is replacing the applied one; no write may begin until the engine knows of it. */
  get finishing(): boolean {
    return this.#join?.phase === 'installing' || this.#join?.phase === 'promoted';
  }

  get isReceiving(): boolean {
    return this.receiver.isReceiving;
  }

  override get isStalled(): boolean {
    return super.isStalled || this.#join?.throttles === true;
  }

  override close(): Promise<void> {
    this.#join?.abort();
    return super.close();
  }

  /** Whether a full sync is being sent to another member. */
  get isSending(): boolean {
    return this.sender.isSending;
  }

  start({ from, whole }: { readonly from: ReplicaId; readonly whole: boolean }): void {
    this.receiver.start(from, whole);
  }

  onMessage(message: FullSyncMessage): void {
    switch (message.type) {
      case 'fullSyncRequest':
        // The engine's logs and stable vector do not match a promoted checkpoint yet.
        if (this.finishing) this.sender.refuse(message);
        else this.sender.onRequest(message);
        return;
      case 'fullSyncItems':
        this.receiver.onItems(message);
        return;
      case 'fullSyncEnd':
        this.receiver.onEnd(message);
        return;
      case 'fullSyncAck':
        this.sender.onAck(message);
        if (message.aborted) this.receiver.onAborted(message);
    }
  }

  onDropped(message: LeaderlessMessage): void {
    const { type, to } = message;
    if (type === 'fullSyncItems' || type === 'fullSyncEnd') this.sender.onUnreachable(to);
    else if (type === 'fullSyncRequest') this.receiver.onDropped(message);
  }

  onPeerDown(peer: ReplicaId): void {
    this.sender.onUnreachable(peer);
    this.receiver.onUnreachable(peer);
  }

  check(nowMs: number): void {
    this.sender.check(nowMs);
    this.receiver.check(nowMs);
    this.checkpointer.check(nowMs);
  }

  /** Joins a full sync, makes it durable, restarts the logs after it, and only then notifies the engine. */
  async #install(end: FullSyncEnd, pieces: Spool, whole: boolean): Promise<(() => void) | null> {
    const { closed, kv, member, step } = this.#options;
    const { checkpointer } = this;
    const { counter, collectedTo, from } = end;
    const boots = new Map(end.vector.map(({ origin, boot }) => [origin, boot] as const));
    const position = { vector: vectorOf(end.vector), boots, counter, collectedTo };
    const isStopped = (): boolean => closed() || checkpointer.isCancelled;
    const join = (this.#join = new FullSyncJoin({
      member,
      kv,
      checkpointer,
      pieces,
      end: { whole, ...position },
      isStopped,
      mark: () => this.#nextMark,
      checkRoom: (bytes, totalBytes) => this.#checkRoom(bytes, totalBytes),
      onInstalling: () => step({ type: 'fullSyncInstalling' }),
      onPromoted: () => this.#restartLogs(end),
    }));
    try {
      await join.run();
    } catch (error) {
      if (join.phase !== 'promoted') this.#join = null;
      if (isStopped()) return null;
      if (join.phase !== 'promoted' && isRepeatable(error)) throw error;
      member.onFailed(toKvorumError(error));
      return null;
    }
    return () => {
      this.#join = null;
      step({ type: 'fullSynced', from, ...position });
    };
  }

  /** Restarts the logs that end before the received state. */
  #restartLogs({ vector }: FullSyncEnd): Promise<void> {
    const applied = (log: GroupId): number => this.#positions.get(log)?.index ?? 0;
    const jumped = vector.filter(({ origin, seq }) => seq > applied(originLog(this.#options.member.group, origin)));
    const records = jumped.map((position) => checkpointRecord(this.#moveTo(position)));
    this.checkpointer.onReplaced();
    return this.checkpointer.append(records);
  }
}

/** True for a failure that ends only the full sync. A store reports its own damage. */
function isRepeatable(error: unknown): boolean {
  if (isKvorumError(error) && error.code === 'disk_full') return true;
  return isDiskFull(error) || isDamage(error);
}

function vectorOf(ends: readonly Dot[]): Vector {
  return new Map(ends.map(({ origin, seq }) => [origin, seq]));
}
