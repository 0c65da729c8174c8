import { createPrng, type Prng } from '../../../base/prng.js';
import type { Consistency } from '../../../replica/router.js';
import { pick } from '../plan/random.js';
import type { ExpiringClients } from '../plan/plan.js';
import { exponential } from '../world/chance.js';
import { Violation } from '../world/types.js';
import type { Answer } from './answer.js';
import { ask, type AskingContext } from './asking.js';
import type { OrderedRequest } from './wire.js';

const TTL_MS = [20, 100, 400, 1500] as const;
const TIMEOUT_MS = 1000;
const THINK_MEAN_MS = 15;
/** The rate by which a group's time may run fast or slow while it converges on clocks that differ by seconds. */
const EASE = 0.1;
/** Tolerance for early expiry: added replicas bring new clocks, and offsets up to 100 ms are corrected at once. */
const EARLY_MS = 500;
/** Tolerance for late expiry: after a shorter outage, a cluster's time catches up gradually. */
const LATE_MS = 6000;
/** The number of reads of a key after it has expired. */
const READS_AFTER = 4;

/** A value with a TTL, and the interval in which it was written. */
interface Written {
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** The number of reads that found the key absent. */
  gone: number;
}

export interface ExpiringOptions extends AskingContext {
  readonly plan: ExpiringClients;
  /** The read levels that reflect all acknowledged writes. */
  readonly consistencies: readonly Consistency[];
  /** False if clocks are faulty, in which case only the order of observations is checked. */
  readonly clocksAreRight: boolean;
  /** False if acknowledged writes may be lost. */
  readonly keepsWrites: boolean;
}

/**
 * Writes a private key with a TTL and reads it on random replicas until after it is gone. It checks that the key lives
 * for its whole TTL, expires in time and never returns.
 */
export class ExpiringClient {
  readonly #options: ExpiringOptions;
  readonly #number: number;
  readonly #prng: Prng;
  #round = 0;
  #draining = false;
  #waiting = false;

  constructor(options: ExpiringOptions, number: number) {
    this.#options = options;
    this.#number = number;
    this.#prng = createPrng(options.plan.seed + number);
  }

  get ended(): boolean {
    return !this.#waiting && (this.#draining || this.#round >= this.#options.plan.rounds);
  }

  drain(): void {
    this.#draining = true;
  }

  start(): void {
    this.#later(() => this.#write());
  }

  #later(act: () => void): void {
    this.#options.time.after(THINK_MEAN_MS * exponential(this.#prng), () => {
      if (!this.#draining) act();
    });
  }

  #write(): void {
    if (this.ended) return;
    const key = `e${this.#number}.${this.#round++}`;
    const ttlMs = pick(this.#prng, TTL_MS);
    const fromMs = this.#options.time.nowMs;
    const value = `${key};`;
    const operation = { op: 'put', key, value: Buffer.from(value), ttlMs } as const;
    this.#ask({ type: 'write', command: { operations: [operation] } }, (answer) => {
      const written = { key, value, ttlMs, fromMs, toMs: this.#options.time.nowMs, gone: 0 };
      // Without a response the time of the write is unknown, so start over with a new key.
      this.#later(() => (answer.type === 'written' ? this.#read(written) : this.#write()));
    });
  }

  #read(written: Written): void {
    const calledMs = this.#options.time.nowMs;
    const consistency = pick(this.#prng, this.#options.consistencies);
    this.#ask({ type: 'read', key: written.key, consistency }, (answer) => {
      if (answer.type === 'read') this.#check(written, answer, calledMs);
      this.#later(() => (written.gone >= READS_AFTER ? this.#write() : this.#read(written)));
    });
  }

  #check(written: Written, { value }: Extract<Answer, { type: 'read' }>, calledMs: number): void {
    const { clocksAreRight, keepsWrites, time } = this.#options;
    const { fromMs, gone, key, toMs, ttlMs } = written;
    if (value === null) written.gone++;
    const late = calledMs - (toMs + ttlMs);
    const early = fromMs + ttlMs - time.nowMs;
    if (value === null && clocksAreRight && keepsWrites && early > EARLY_MS + EASE * ttlMs) {
      throw new Violation('expires-in-time', `${key} expired ${early} ms early`);
    }
    if (value === null) return;
    if (gone > 0 && keepsWrites) throw new Violation('expired-stays-gone', `${key} reappeared after it had expired`);
    if (value !== written.value) throw new Violation('expires-in-time', `${key} holds ${value}`);
    if (clocksAreRight && late > LATE_MS) {
      throw new Violation('expires-in-time', `${key} still exists ${late} ms after its expiry`);
    }
  }

  #ask(request: OrderedRequest, onAnswer: (answer: Answer) => void): void {
    this.#waiting = true;
    ask(this.#options, pick(this.#prng, this.#options.replicas()), request, TIMEOUT_MS, (answer) => {
      this.#waiting = false;
      onAnswer(answer);
    });
  }
}
