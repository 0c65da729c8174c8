import { assert } from '../base/assert.js';
import type { ReplicaId } from '../base/brand.js';
import { systemClock, type Clock } from '../base/clock.js';
import { LIMITS } from '../base/limits.js';
import { createPrng, type Prng } from '../base/prng.js';
import { systemScheduler, type Scheduler } from '../base/scheduler.js';
import { envelopeBytes } from '../wire/codec.js';
import type { Envelope, BootstrapMessage, PeerLinkStatus, Transport, TransportHandlers } from './transport.js';
import { WrappedTransport } from './wrapped.js';

type Range = readonly [min: number, max: number];

export interface DelayOptions {
  readonly self: ReplicaId;
  /** Inclusive range of each frame's uniformly drawn delay, or a function that gives it per sender. */
  readonly rangeMs: Range | ((from: ReplicaId) => Range);
  /** Seed of the delays: with the same seed, the n-th frame between two replicas always waits equally long. */
  readonly seed: number;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** Limit on delayed bytes per peer; beyond it the oldest frame is delivered early, and counted as `delay_full`. */
  readonly waitingBytesMax?: number;
}

/** Estimated memory overhead of a frame, and of each replica in a BootstrapMessage. */
const FRAME_OVERHEAD_BYTES = 256;
/** Timers have millisecond resolution, so a frame due within half a millisecond is delivered now. */
const TOLERANCE_MS = 0.5;

interface Waiting {
  /** The frame's content: exactly one of `envelopes` and `formation` is set. */
  readonly envelopes: readonly Envelope[] | null;
  readonly formation: BootstrapMessage | null;
  readonly bytes: number;
  readonly releaseAtMs: number;
}

/** The delay queue of one peer. */
interface Lane {
  readonly prng: Prng;
  /** Delayed frames in order of arrival, and so of `releaseAtMs`. */
  queue: Waiting[];
  bytes: number;
  lastReleaseMs: number;
  early: number;
  /** Cancels the timer for the head of the queue; null if none is running. */
  cancel: (() => void) | null;
}

/**
 * Wraps a transport to emulate a slow network (rule Q7). Each incoming frame is delivered after a random delay, but not
 * before its predecessor, so streams stay in order and peers do not block each other. Group and bootstrap messages
 * share one order. Handshakes and link events are not delayed; frames still waiting when their link goes down are lost,
 * as they would be in flight.
 */
export function createDelayedTransport(transport: Transport, options: DelayOptions): Transport {
  return new DelayedTransport(transport, options);
}

class DelayedTransport extends WrappedTransport {
  readonly #options: DelayOptions;
  readonly #rangeOf: (from: ReplicaId) => Range;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #bytesMax: number;
  /** The delay queue of each admitted peer that has sent anything. */
  readonly #lanes = new Map<ReplicaId, Lane>();
  #handlers: TransportHandlers | null = null;

  constructor(inner: Transport, options: DelayOptions) {
    super(inner);
    const { rangeMs } = options;
    this.#rangeOf = typeof rangeMs === 'function' ? rangeMs : () => rangeMs;
    if (typeof rangeMs !== 'function') checkRange(rangeMs);
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#scheduler = options.scheduler ?? systemScheduler;
    this.#bytesMax = options.waitingBytesMax ?? LIMITS.peerQueueBytes;
  }

  start(handlers: TransportHandlers): Promise<void> {
    assert(this.#handlers === null, 'a transport is started once');
    this.#handlers = handlers;
    // The type requires every handler, so that the compiler notices one that is not passed on.
    const delayed: Record<keyof TransportHandlers, unknown> & TransportHandlers = {
      levels: handlers.levels,
      heaps: handlers.heaps,
      addresses: handlers.addresses,
      histories: handlers.histories,
      onMessages: (from, envelopes) => this.#arrived(from, envelopes, null),
      onBootstrap: (message) => this.#arrived(message.from, null, message),
      admits: (peer, folder, credentials) => handlers.admits(peer, folder, credentials),
      refusalText: (peer, code) => handlers.refusalText?.(peer, code) ?? null,
      onHandshake: (...handshake) => handlers.onHandshake?.(...handshake),
      onPeerBusy: () => handlers.onPeerBusy?.(),
      onPeerBlocked: (blockedMs) => handlers.onPeerBlocked?.(blockedMs),
      isAwaited: (peer) => handlers.isAwaited?.(peer) === true,
      knownDirectoryIdOf: (peer) => handlers.knownDirectoryIdOf?.(peer) ?? null,
      onDisowned: (by) => handlers.onDisowned?.(by),
      onDialFailed: (peer, isAbsent) => handlers.onDialFailed?.(peer, isAbsent),
      onRefused: (by, code, text) => handlers.onRefused(by, code, text),
      onPeerUp: (peer) => handlers.onPeerUp(peer),
      onPeerDown: (peer, reason) => {
        this.#drop(peer);
        handlers.onPeerDown(peer, reason);
      },
    };
    return this.inner.start(delayed);
  }

  #arrived(from: ReplicaId, envelopes: readonly Envelope[] | null, formation: BootstrapMessage | null): void {
    if (this.#handlers === null) return;
    const lane = this.#laneOf(from);
    const [min, max] = checkRange(this.#rangeOf(from));
    const nowMs = this.#clock.monotonicMs();
    const releaseAtMs = Math.max(lane.lastReleaseMs, nowMs + min + (max - min) * lane.prng.float());
    lane.lastReleaseMs = releaseAtMs;
    const bytes = FRAME_OVERHEAD_BYTES + envelopesBytes(envelopes ?? []) + bootstrapBytes(formation);
    lane.queue.push({ envelopes, formation, bytes, releaseAtMs });
    lane.bytes += bytes;
    while (lane.bytes > this.#bytesMax) {
      lane.early++;
      this.#deliver(from, lane);
    }
    if (lane.cancel === null) this.#release(from, lane);
  }

  /** Delivers the frames that are due, and sets the timer for the next. */
  #release(from: ReplicaId, lane: Lane): void {
    for (;;) {
      const [next] = lane.queue;
      if (next === undefined) return;
      const waitMs = next.releaseAtMs - this.#clock.monotonicMs();
      if (waitMs > TOLERANCE_MS) {
        lane.cancel = this.#scheduler.after(waitMs, () => {
          lane.cancel = null;
          this.#release(from, lane);
        });
        return;
      }
      this.#deliver(from, lane);
    }
  }

  /** Delivers the oldest frame. Its handler may drop the link or close the transport, so callers must recheck. */
  #deliver(from: ReplicaId, lane: Lane): void {
    const next = lane.queue.shift();
    if (next === undefined) return;
    lane.bytes -= next.bytes;
    assert(lane.bytes >= 0, 'the delayed byte count is not negative');
    if (next.formation !== null) this.#handlers?.onBootstrap(next.formation);
    if (next.envelopes !== null) this.#handlers?.onMessages(from, next.envelopes);
  }

  #drop(peer: ReplicaId): void {
    const lane = this.#lanes.get(peer);
    if (lane === undefined) return;
    lane.cancel?.();
    lane.cancel = null;
    lane.queue = [];
    lane.bytes = 0;
    lane.lastReleaseMs = 0;
  }

  #laneOf(peer: ReplicaId): Lane {
    let lane = this.#lanes.get(peer);
    if (lane === undefined) {
      const { seed, self } = this.#options;
      const prng = createPrng(seed).fork(`${peer} to ${self}`);
      lane = { prng, queue: [], bytes: 0, lastReleaseMs: 0, early: 0, cancel: null };
      this.#lanes.set(peer, lane);
    }
    return lane;
  }

  override status(): readonly PeerLinkStatus[] {
    return this.inner.status().map((link) => {
      const early = this.#lanes.get(link.peer)?.early ?? 0;
      return early === 0 ? link : { ...link, closedBy: { ...link.closedBy, delay_full: early } };
    });
  }

  override close(): Promise<void> {
    for (const peer of this.#lanes.keys()) this.#drop(peer);
    this.#handlers = null;
    return this.inner.close();
  }
}

function checkRange(range: Range): Range {
  assert(range[0] >= 0 && range[0] <= range[1], 'a delay range satisfies 0 <= min <= max');
  return range;
}

function envelopesBytes(envelopes: readonly Envelope[]): number {
  let bytes = 0;
  for (const envelope of envelopes) bytes += envelopeBytes(envelope);
  return bytes;
}

function bootstrapBytes(formation: BootstrapMessage | null): number {
  return formation === null ? 0 : FRAME_OVERHEAD_BYTES * (formation.replicas.length + formation.members.length);
}
