import { assert } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Dot } from '../../../base/dot.js';
import type { Logger } from '../../../base/logger.js';
import type {
  FullSyncAck,
  FullSyncEnd,
  FullSyncItems,
  FullSyncRequest,
  LeaderlessMessage,
} from '../../../engines/leaderless/messages.js';
import type { Spool } from '../../../storage/storage.js';
import type { LeaderlessStats } from './stats.js';
import type { TransferRoom } from '../common/transfer-room.js';

/**
 * Time without a new chunk after which a full sync fails; a link with a full queue may need this long for one chunk.
 */
const STALL_MS_MAX = 10_000;
/**
 * Initial timeout after which a chunk is requested again. It backs off exponentially, since the sender may just be
 * slow.
 */
const ASK_AGAIN_MS = 1000;
/** Number of unanswered requests after which another member is asked. */
const REQUESTS_MAX = 3;

interface Incoming {
  readonly from: ReplicaId;
  readonly id: number;
  readonly pieces: Spool;
  bytes: number;
  /** Whether the stream has all items, not only those missing here. */
  readonly whole: boolean;
  next: number;
  progressMs: number;
  /** When the last request was sent; `asked` counts the requests since the last progress. */
  askedMs: number;
  asked: number;
  /** Set from the end of the stream until the result is durable. */
  finishing: boolean;
}

export interface FullSyncReceiverOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stats: LeaderlessStats;
  openSpool(): Spool;
  /** Throws unless the disk has room for `bytes` more, with which the spool has `totalBytes`. */
  checkRoom?(bytes: number, totalBytes: number): void;
  readonly room?: TransferRoom;
  have(): readonly Dot[];
  send(message: LeaderlessMessage): void;
  /** Whether this member knows that it has every write that the sender may have collected. */
  hasCollected(end: FullSyncEnd): boolean;
  /** Whether the failure detector considers the peer alive; an open link does not imply that. */
  isAlive(peer: ReplicaId): boolean;
  /** Called once at the end of the stream, before `install`. */
  onReceived(end: FullSyncEnd): void;
  /**
   * Joins the pieces and makes the result durable. Resolves to a function that notifies the engine, or null after a stop.
   * Rejects if the sync may be repeated.
   */
  install(end: FullSyncEnd, pieces: Spool, whole: boolean): Promise<(() => void) | null>;
  onFailed(from: ReplicaId, whole: boolean): void;
}

/** Receives a full sync into a spool. The join needs the sender's version vector, which comes last. */
export class FullSyncReceiver {
  readonly #options: FullSyncReceiverOptions;
  #incoming: Incoming | null = null;
  #nextId: number;
  #installing: Promise<void> = Promise.resolve();

  constructor(options: FullSyncReceiverOptions) {
    this.#options = options;
    // Start above the ids of previous runs, whose messages may still be in flight.
    this.#nextId = Math.max(1, Math.floor(options.clock.wallMs()));
  }

  get isReceiving(): boolean {
    return this.#incoming !== null;
  }

  start(from: ReplicaId, whole: boolean): void {
    assert(this.#incoming === null, 'one full sync at a time');
    const id = this.#nextId++;
    const { clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#incoming = {
      from,
      id,
      pieces: this.#options.openSpool(),
      bytes: 0,
      whole,
      next: 0,
      progressMs: nowMs,
      askedMs: nowMs,
      asked: 0,
      finishing: false,
    };
    logger.info('full_sync_started', { from, id, whole });
    if (this.#options.room?.isHeld !== true) this.#ask(this.#incoming);
  }

  #askAgainMs({ asked }: Incoming): number {
    return ASK_AGAIN_MS * 2 ** (asked - 1);
  }

  /** Requests the start of the stream, or everything after the last received chunk. */
  #ask(incoming: Incoming): void {
    const { clock, self } = this.#options;
    const { from, id, next, whole } = incoming;
    incoming.askedMs = clock.monotonicMs();
    incoming.asked++;
    if (next > 0) {
      this.#options.send({ type: 'fullSyncAck', from: self, to: from, id, position: next - 1, aborted: false });
      return;
    }
    const have = whole ? [] : this.#options.have();
    this.#options.send({ type: 'fullSyncRequest', from: self, to: from, id, have });
  }

  onItems(message: FullSyncItems): void {
    const incoming = this.#expect(message);
    if (incoming === null) return;
    const { items } = message;
    this.#options.stats.transferBytesReceived += items.length;
    try {
      this.#options.checkRoom?.(items.length, (incoming.bytes += items.length));
      incoming.pieces.push(items);
    } catch (error) {
      return this.#fail(String(error));
    }
    this.#ack(message, false);
  }

  onEnd(message: FullSyncEnd): void {
    const incoming = this.#expect(message);
    if (incoming === null) return;
    if (!incoming.whole && !this.#options.hasCollected(message)) {
      this.#fail('the sender has collected tombstones that this replica may lack', true);
      return;
    }
    incoming.finishing = true;
    this.#options.onReceived(message);
    this.#installing = this.#install(incoming, message);
  }

  async #install(incoming: Incoming, end: FullSyncEnd): Promise<void> {
    const { bytes, from, id, pieces, whole } = incoming;
    let notify: (() => void) | null;
    try {
      notify = await this.#options.install(end, pieces, whole);
    } catch (error) {
      return this.#fail(String(error));
    }
    pieces.close();
    this.#incoming = null; // Cleared first: the notified engine may request another sync.
    if (notify === null) return;
    this.#options.stats.fullSyncsReceived++;
    this.#options.logger.info('full_sync_done', { from, id, bytes });
    this.#ack(end, false);
    notify();
  }

  /** Accepts a chunk if it is the next one of the current stream; returns that stream, or null. */
  #expect(message: FullSyncItems | FullSyncEnd): Incoming | null {
    const incoming = this.#incoming;
    if (incoming?.id !== message.id || incoming.from !== message.from || incoming.finishing) {
      if (incoming?.finishing !== true) this.#ack(message, true); // The chunk is of an abandoned stream.
      return null;
    }
    const nowMs = this.#options.clock.monotonicMs();
    if (message.position !== incoming.next) {
      // Ignore duplicates. After a gap, request the missing chunks once, not for every chunk that follows.
      if (
        message.position > incoming.next &&
        (incoming.asked === 1 || nowMs - incoming.askedMs >= this.#askAgainMs(incoming))
      ) {
        this.#ask(incoming);
      }
      return null;
    }
    incoming.next++;
    incoming.progressMs = nowMs;
    incoming.askedMs = nowMs;
    incoming.asked = 1;
    return incoming;
  }

  /** Handles an abort by the sender, which is busy or has given up. */
  onAborted({ from, id }: FullSyncAck): void {
    const incoming = this.#incoming;
    if (incoming?.id === id && incoming.from === from && !incoming.finishing) this.#fail('the sender gave up');
  }

  #ack({ from, id, position }: Pick<FullSyncEnd, 'from' | 'id' | 'position'>, aborted: boolean): void {
    this.#options.send({ type: 'fullSyncAck', from: this.#options.self, to: from, id, position, aborted });
  }

  #fail(reason: string, whole = false): void {
    const incoming = this.#incoming;
    if (incoming === null) return;
    const { from, id, next, pieces } = incoming;
    pieces.close();
    this.#incoming = null;
    this.#options.stats.fullSyncsFailed++;
    this.#options.logger.warn('full_sync_failed', { from, id, reason });
    this.#options.send({ type: 'fullSyncAck', from: this.#options.self, to: from, id, position: next, aborted: true });
    this.#options.onFailed(from, whole);
  }

  onUnreachable(peer: ReplicaId): void {
    if (this.#incoming?.from === peer && !this.#incoming.finishing) this.#fail('the link is lost');
  }

  check(nowMs: number): void {
    const incoming = this.#incoming;
    if (incoming === null) return;
    if (incoming.finishing) this.#keepOpen(incoming, nowMs);
    else if (!this.#options.isAlive(incoming.from)) this.#fail('the sender is silent');
    else if (incoming.asked === 0 && this.#options.room?.isHeld === true) incoming.progressMs = nowMs;
    else if (nowMs - incoming.progressMs >= STALL_MS_MAX) this.#fail('no chunk has arrived for too long');
    else if (nowMs - incoming.askedMs < this.#askAgainMs(incoming)) return;
    else if (incoming.next === 0 && incoming.asked >= REQUESTS_MAX) this.#fail('no request was answered');
    else this.#ask(incoming);
  }

  /** Repeats the acknowledgement of the last piece, so that the sender retains the batches that follow its state. */
  #keepOpen(incoming: Incoming, nowMs: number): void {
    const { askedMs, from, id, next } = incoming;
    if (nowMs - askedMs < ASK_AGAIN_MS || next < 2) return;
    incoming.askedMs = nowMs;
    this.#ack({ from, id, position: next - 2 }, false);
  }

  /** Fails the sync when the link refuses its request; the engine then asks another member, or this one later. */
  onDropped({ id, to }: FullSyncRequest): void {
    if (this.#incoming?.id === id && this.#incoming.from === to && !this.#incoming.finishing)
      this.#fail('the link refused the request');
  }

  /** Abandons an incoming stream, and waits for a running installation to finish. */
  async close(): Promise<void> {
    if (this.#incoming?.finishing === false) {
      this.#incoming.pieces.close();
      this.#incoming = null;
    }
    await this.#installing.catch(() => undefined);
  }
}
