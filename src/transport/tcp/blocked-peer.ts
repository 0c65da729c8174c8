import type { Scheduler } from '../../base/scheduler.js';
import type { BlockNotice, Envelope } from '../transport.js';

/** The longest pause within a long command that repeated keep-alives bridge, such as a full garbage collection. */
export const PAUSE_MS_MAX = 1500;

export interface BlockedPeerOptions {
  readonly scheduler: Pick<Scheduler, 'every'>;
  /** Reports that the peer is alive, and has been blocked for `blockedMs`. */
  onBlocked(blockedMs: number): void;
  onMessages(envelopes: readonly Envelope[]): void;
}

/**
 * Receives the keep-alives of a peer whose event loop is blocked by a long command. They arrive on the connection that
 * this replica has dialled, because the peer's own may hold queued bytes, which only its event loop sends.
 *
 * This side repeats the keep-alives until the next notice or pong, the end of the connection, or the notice's limit. The
 * peer is silent during a garbage collection, and under TLS for the whole block, because a TLS stream completes a write
 * only in the event loop; there each pulse (pulses.ts) renews the limit. Engines tolerate duplicate messages, so a repetition can only delay an election.
 */
export class BlockedPeer {
  readonly #options: BlockedPeerOptions;
  /** The keep-alives that followed the last notice; null while the peer is not known to be blocked. */
  #envelopes: Envelope[] | null = null;
  #stopRepeating: (() => void) | null = null;
  #hasPulse = false;

  constructor(options: BlockedPeerOptions) {
    this.#options = options;
  }

  get isBlocked(): boolean {
    return this.#envelopes !== null;
  }

  onNotice({ blockedMs, intervalMs, repeatMs }: BlockNotice): void {
    this.end();
    const envelopes: Envelope[] = (this.#envelopes = []);
    this.#options.onBlocked(blockedMs);
    if (repeatMs === 0 || intervalMs === 0) return;
    let repeatedMs = 0;
    let limitMs = repeatMs;
    this.#hasPulse = false;
    this.#stopRepeating = this.#options.scheduler.every(intervalMs, () => {
      repeatedMs += intervalMs;
      if (this.#hasPulse) limitMs = repeatedMs + Math.max(PAUSE_MS_MAX, 2 * intervalMs);
      this.#hasPulse = false;
      if (repeatedMs > limitMs) return this.end();
      this.#options.onBlocked(blockedMs + repeatedMs);
      if (envelopes.length > 0) this.#options.onMessages(envelopes);
    });
  }

  onPulse(): void {
    this.#hasPulse = true;
  }

  onKeepAlives(envelopes: readonly Envelope[]): void {
    this.#envelopes?.push(...envelopes);
    this.#options.onMessages(envelopes);
  }

  end(): void {
    this.#stopRepeating?.();
    this.#stopRepeating = this.#envelopes = null;
  }
}
