import { pinHiddenClass } from '../../base/hidden-class.js';
import { BULK_ARGUMENTS } from '../../replica/fair-share.js';
import type { LaneHold } from '../../replica/write-lane.js';
import type { Client } from './client.js';
import type { AnyReadCommand, WriteCommand } from './commands/command.js';
import { HeavyWindow } from './heavy-window.js';
import type { Keyspace } from '../../replica/router.js';
import type { ReplyQueue } from './reply-queue.js';
import type { Request } from './request.js';

/** Why a command is held back although program order would let it start. */
export type ThrottleWait =
  /** The connection has enough commands pending whose work grows with the data. */
  | 'heavy-window'
  /** A read of many keys is pending. Pending reads are served in one turn, so each such read gets a turn of its own. */
  | 'range-read'
  /** The pending writes to a keyspace with `maxBytes` could overshoot that bound before eviction catches up. */
  | 'bound-window'
  /** The replica is busy, and the connection has its share of pending scripts and transactions. */
  | 'execution-window'
  /** The heavy writes of other connections fill the keyspace's write lane. */
  | 'write-lane'
  /** Users who may only read run one slow transaction at a time per replica. */
  | 'readers-lane';

interface ThrottledConnection extends Pick<Client, 'account' | 'principal' | 'server' | 'transaction'> {
  readonly keyspace: Keyspace;
  readonly replies: ReplyQueue;
  readonly request: Request;
  scheduleFlush(): void;
}

/**
 * Keeps the pipeline of one connection from taking more than its share of the replica. Throttling never changes a reply.
 *
 * An `admit` method that returns null has reserved room for the command, so the caller must start the command at once.
 */
export class Throttle {
  readonly heavy = new HeavyWindow();
  /** True while the next command waits for a lane. The lane wakes the connection, which may have no reply pending. */
  isHeld = false;
  /** The places of pending writes in write lanes, by reply slot; null if there are none. */
  laneHolds: Map<number, LaneHold> | null = null;
  readonly #connection: ThrottledConnection;
  /** The reply slot of the last read of many keys; null before the first. */
  #rangeSlot: number | null = null;
  /** The reply slot of the transaction that occupies the readers' lane; null if there is none. */
  #readersLaneSlot: number | null = null;
  /** The reply slots of started scripts and transactions, oldest first. */
  readonly #executedSlots: number[] = [];
  /** The bytes written to bounded keyspaces since the connection last had no pending write. */
  #boundedBytes = 0;

  constructor(connection: ThrottledConnection) {
    this.#connection = connection;
    pinHiddenClass(this);
  }

  admitRead(command: AnyReadCommand): ThrottleWait | null {
    const { keyspace, replies } = this.#connection;
    // A read without keys, such as DBSIZE, visits every partition.
    const coversAll =
      keyspace.partitions !== undefined && command.keys[0] === 0 && !command.queuedKeys && command.work === undefined;
    const isRange = command.range !== undefined || coversAll;
    if (isRange && replies.pending > 0 && replies.slots.isOpen(this.#rangeSlot)) return 'range-read';
    if (command.work !== undefined && !this.heavy.admit(command.work, true, replies.pending)) return 'heavy-window';
    if (isRange) this.#rangeSlot = replies.slots.tail;
    return null;
  }

  /** The lanes come last, because other connections wait for a place that is taken there. */
  admitWrite(command: WriteCommand, nowMs: number): ThrottleWait | null {
    const { account, replies, request, transaction } = this.#connection;
    if (account.bound !== null && !this.#entersBoundWindow()) return 'bound-window';
    const isExecuted = command.group === 'scripting' || transaction !== null;
    if (isExecuted && this.#isExecutionWindowFull(nowMs)) return 'execution-window';
    const isHeavy = command.work === 'unbounded' || transaction?.isHeavy === true;
    if (isHeavy && !this.heavy.admit('unbounded', false, replies.pending)) return 'heavy-window';
    const slot = replies.slots.tail;
    const isCostUnknown = isExecuted || isHeavy;
    const mayBeHeavy = isCostUnknown || request.count >= BULK_ARGUMENTS;
    if (mayBeHeavy && !this.#entersWriteLane(slot, isCostUnknown)) return 'write-lane';
    if ((isHeavy || transaction?.mayBeSlow === true) && !this.#entersReadersLane(slot)) {
      this.release(slot);
      return 'readers-lane';
    }
    if (isExecuted) this.#executedSlots.push(slot);
    return null;
  }

  /** Frees the lanes that the write in `slot` occupies. Every admitted write needs this, also after the connection has closed. */
  release(slot: number): void {
    const holds = this.laneHolds;
    if (holds !== null) {
      holds.get(slot)?.release();
      if (holds.delete(slot) && holds.size === 0) this.laneHolds = null;
    }
    if (slot !== this.#readersLaneSlot) return;
    this.#readersLaneSlot = null;
    this.#connection.server.router.share.leaveAsReader();
  }

  /** A write beyond the window waits. A refusal would be wrong, because the pending writes may only replace values. */
  #entersBoundWindow(): boolean {
    const { account, replies, request, transaction } = this.#connection;
    if (replies.pendingWrites === 0) this.#boundedBytes = 0;
    else if (this.#boundedBytes >= account.windowBytes) return false;
    this.#boundedBytes += transaction?.bufferBytes ?? request.end(request.count - 1) - request.start(0);
    return true;
  }

  #isExecutionWindowFull(nowMs: number): boolean {
    const { replies, server } = this.#connection;
    const slots = this.#executedSlots;
    if (replies.pendingWrites === 0) slots.length = 0;
    while ((slots[0] ?? Infinity) < replies.slots.head) slots.shift();
    return !server.router.share.admitsPipelined(slots.length, nowMs);
  }

  #entersWriteLane(slot: number, isCostUnknown: boolean): boolean {
    const { keyspace, request, server, transaction } = this.#connection;
    const { share } = server.router;
    const count = transaction?.argumentCount ?? request.count;
    if (count < BULK_ARGUMENTS && !share.executesHeavy) return true;
    const hold = share.enterLane(keyspace, count, isCostUnknown, this.#resume);
    this.isHeld = hold === false;
    if (typeof hold !== 'boolean') (this.laneHolds ??= new Map()).set(slot, hold);
    return hold !== false;
  }

  #entersReadersLane(slot: number): boolean {
    const { keyspace, principal, replies, server } = this.#connection;
    const { share } = server.router;
    if (!principal.onlyReads(keyspace.name)) return true;
    // An earlier transaction of this connection may occupy the lane.
    if (replies.pendingWrites > 0) return false;
    this.isHeld = !share.enterAsReader(this.#resume);
    if (!this.isHeld) this.#readersLaneSlot = slot;
    return !this.isHeld;
  }

  readonly #resume = (): void => {
    this.isHeld = false;
    this.#connection.scheduleFlush();
  };
}
