import {
  indexAfter,
  logIndex,
  originLog,
  term,
  type GroupId,
  type LogIndex,
  type ReplicaId,
} from '../../../base/brand.js';
import type { Dot, Vector } from '../../../base/dot.js';
import { toKvorumError } from '../../../base/errors/error.js';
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
import { dotsOf } from '../../../engines/leaderless/vector.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { appliedBytes } from '../../../kv/compressed-batch.js';
import type { DottedStateMachine, ItemShadow } from '../../../kv/dotted/types.js';
import type { StateCopy } from '../../group-admin.js';
import { Checkpointer, checkpointRecord } from '../common/checkpointer.js';
import { MILESTONE_BYTES_MAX, type LogPosition } from '../common/log-retention.js';
import type { MemberOptions } from '../common/options.js';
import { copyOfLeaderless } from '../common/state-copy.js';
import { StateTransfers } from '../common/state-transfers.js';
import { FullSyncReceiver } from './full-sync-receiver.js';
import { FullSyncSender } from './full-sync-sender.js';
import { originIn, positionOf } from './recover.js';
import type { LeaderlessStats } from './stats.js';
import { bodyOf } from '../../../kv/merged/effects.js';

/** Minimum distance between log compaction points, which applies when retainBytes is small. */
const MILESTONE_BYTES_MIN = 1024;
/** While a full sync is sent, batches after its state are kept, up to this many times retainBytes. */
const PINNED_RETAIN_FACTOR = 4;
/** Placeholders for a leaderless checkpoint's term and membership; its `index` only counts the checkpoints. */
const UNUSED = { term: term(1), membership: { index: logIndex(0), membership: UNKNOWN_MEMBERSHIP } };

export interface TransfersOptions {
  readonly member: MemberOptions;
  readonly stats: LeaderlessStats;
  readonly kv: DottedStateMachine;
  readonly core: Omit<Leaderless, 'step' | 'drain'>;
  readonly closed: () => boolean;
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

  constructor(options: TransfersOptions) {
    super();
    this.#options = options;
    const { core, kv, member } = options;
    for (const [origin, seq] of kv.vector) this.#moveTo({ origin, seq, boot: kv.boots.get(origin) ?? 0 });
    this.checkpointer = this.#createCheckpointer();
    const shared = { ...member, stats: options.stats, send: (message: LeaderlessMessage) => member.send(message) };
    this.sender = new FullSyncSender({
      ...shared,
      openItems: (have) => kv.openItems(have),
      nowMs: () => member.clock.monotonicMs(),
    });
    this.receiver = new FullSyncReceiver({
      ...shared,
      openShadow: () => kv.openShadow(),
      room: this.room,
      fits: (bytes) => member.disks?.fitsFullSync(bytes) !== false,
      have: () => dotsOf(kv.vector),
      closedTo: () => core.closedTo,
      isAlive: (peer) => core.aliveMembers().includes(peer),
      onReceived: ({ from, vector }) => options.step({ type: 'fullSyncReceived', from, vector: vectorOf(vector) }),
      install: (end, shadow, whole) => this.#install(end, shadow, whole),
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
      mark: () => ({ index: indexAfter(this.checkpointCount), ...UNUSED }),
      termOf: (log, index) => term(core.bootOf(originIn(log), index)),
      pinned: () => this.#pinned,
      onCheckpointed: (cut) => {
        step({ type: 'checkpointed', cut: new Map([...cut].map(([log, { index }]) => [originIn(log), index])) });
        logger.info('checkpoint_written', { group, count: this.checkpointCount, origins: cut.size });
      },
    });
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
  }

  /** Whether a received state is being merged and made durable; no write may be applied on top of it until then. */
  get finishing(): boolean {
    return this.receiver.finishing;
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
        // A merged state must not be passed on before it is durable (rule R9).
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

  /**
   * Installs a full sync: merges it, makes it durable, restarts the logs after it, and only then notifies the engine.
   */
  async #install(end: FullSyncEnd, shadow: ItemShadow, whole: boolean): Promise<(() => void) | null> {
    const { closed, member, step } = this.#options;
    while (!this.checkpointer.tryLock()) await this.checkpointer.idle();
    try {
      if (closed()) return null;
      const vector = vectorOf(end.vector);
      const boots = new Map(end.vector.map(({ origin, boot }) => [origin, boot] as const));
      const { counter, collectedTo, from } = end;
      shadow.finish({ whole, vector, boots, counter, collectedTo });
      const applied = (log: GroupId): number => this.#positions.get(log)?.index ?? 0;
      // Origins whose local logs end before the received state must restart there.
      const jumped = end.vector.filter(({ origin, seq }) => seq > applied(originLog(member.group, origin)));
      const records = jumped.map((position) => checkpointRecord(this.#moveTo(position)));
      this.checkpointer.onReplaced();
      await this.checkpointer.writeWhenSpace(records);
      return () => step({ type: 'fullSynced', from, vector, boots, counter, collectedTo });
    } catch (error) {
      if (!closed()) member.onFailed(toKvorumError(error));
      return null;
    } finally {
      this.checkpointer.unlock();
    }
  }
}

function vectorOf(ends: readonly Dot[]): Vector {
  return new Map(ends.map(({ origin, seq }) => [origin, seq]));
}

/** The memory that a batch takes once it is applied. */
function batchBytes({ encoded, payload }: OriginBatch): number {
  return encoded.length - payload.length + appliedBytes({ kind: 'commands', payload: bodyOf(payload) });
}
