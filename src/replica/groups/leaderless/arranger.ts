import type { DottedKv } from '../../../kv/dotted/index.js';
import { KeyBusy } from '../../../kv/merged/key-busy.js';
import type { KeyString } from '../../../kv/types.js';
import { isDamage } from '../../damage-errors.js';
import type { LeaderlessMemberOptions } from './options.js';
import type { Transfers } from './transfers.js';

/** The elements that requests may arrange between two slices. */
const INLINE_ELEMENTS = 1024;
/** The most queued keys. A further one is queued when its request is repeated. */
const QUEUED_MAX = 256;

type Host = Pick<LeaderlessMemberOptions, 'halts' | 'onFailed' | 'slices' | 'time'>;
type Checkpoints = Pick<Transfers, 'checkpointIfDue' | 'finishing' | 'isStalled'>;

/**
 * Paces the passes that arrange merged keys (kv/merged/DESIGN.md). A short pass runs within its request. A long one continues
 * in slices, which wait for checkpoints as writes do.
 */
export class Arranger {
  readonly #host: Host;
  readonly #kv: DottedKv;
  readonly #checkpoints: Checkpoints;
  readonly #isStopped: () => boolean;
  readonly #queued = new Set<KeyString>();
  #inlineElements = 0;
  #isScheduled = false;

  constructor(host: Host, kv: DottedKv, checkpoints: Checkpoints, isStopped: () => boolean) {
    this.#host = host;
    this.#kv = kv;
    this.#checkpoints = checkpoints;
    this.#isStopped = isStopped;
    kv.merged.onUnarranged = (key, nowMs) => this.#arrangeInline(key, nowMs);
  }

  get hasWork(): boolean {
    return this.#queued.size > 0 || this.#inlineElements > 0;
  }

  get #mayRun(): boolean {
    return !this.#isStopped() && !this.#checkpoints.isStalled && !this.#checkpoints.finishing;
  }

  #arrangeInline(key: KeyString, nowMs: number): void {
    const { merged } = this.#kv;
    let isArranged = false;
    while (!isArranged && this.#inlineElements < INLINE_ELEMENTS && !this.#queued.has(key)) {
      this.#inlineElements += merged.arrange(key, nowMs);
      isArranged = merged.isArranged(key, nowMs);
    }
    if (!isArranged && this.#queued.size < QUEUED_MAX) this.#queued.add(key);
    this.resume();
    if (!isArranged) throw new KeyBusy();
  }

  /** Schedules the next slice. Also called at each tick, since a stall may have ended. */
  resume(): void {
    if (this.#isScheduled || !this.hasWork || !this.#mayRun) return;
    this.#isScheduled = true;
    this.#runSlice().catch((error: unknown) => this.#host.onFailed(error));
  }

  async #runSlice(): Promise<void> {
    await this.#host.slices.run(() => this.#step());
    this.#isScheduled = false;
    this.resume();
  }

  #step(): boolean {
    if (!this.#mayRun) return false;
    this.#inlineElements = 0;
    const [key] = this.#queued;
    if (key !== undefined) this.#advance(key);
    if (!this.#isStopped()) this.#checkpoints.checkpointIfDue();
    return this.hasWork;
  }

  /** Moves the key to the end of the queue, so that a short pass does not wait for a long one. */
  #advance(key: KeyString): void {
    const [{ merged }, nowMs] = [this.#kv, this.#host.time.nowMs()];
    this.#queued.delete(key);
    try {
      if (merged.isArranged(key, nowMs)) return;
      merged.arrange(key, nowMs);
      this.#queued.add(key);
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#host.halts?.(error); // If the member goes on, the key's next request meets the damage.
    }
  }
}
