import type { PartitionSize } from '../../engines/messages.js';
import type { Ledger } from './ledger.js';

/** The interval at which a query is repeated, since it may be lost, or miss a leader that is being elected. */
const REPEAT_MS = 200;

/** Gets the sizes that a round has confirmed, or null if it could not confirm the bound. */
export type OnConfirmed = (sizes: Ledger | null) => void;

/** The replica, as the rounds of all its accounts need it. */
export interface RoundHost {
  readonly nowMs: number;
  readonly roundTimeoutMs: number;
  /** The confirmations with an open round, which need ticks. */
  readonly confirming: Set<Confirmations>;
  /** An id that no earlier round has had, not even before a restart. */
  nextRound(): number;
  /** Reports whether the accounts follow every change of the metadata that was acknowledged before the call. */
  confirmBounds(then: (isConfirmed: boolean) => void): void;
}

export interface ConfirmationsOptions {
  readonly host: RoundHost;
  /** The partitions whose sizes need a confirmation. */
  wanted(): readonly number[];
  /** Asks the leaders of the partitions, whose answers go to `onSize`. */
  ask(round: number, partitions: readonly number[]): void;
  /** Builds the result that all waiters of a round share. */
  collect(sizes: readonly PartitionSize[]): Ledger;
}

interface Round {
  readonly id: number;
  readonly deadlineMs: number;
  readonly waiters: readonly OnConfirmed[];
  readonly awaited: Set<number>;
  readonly sizes: PartitionSize[];
  askedMs: number;
  hasBound: boolean;
}

/**
 * Confirms the bound and the sizes of a keyspace before an eviction (kv/eviction/DESIGN.md). As with a read index, a
 * request joins only a round that begins after it.
 */
export class Confirmations {
  readonly #options: ConfirmationsOptions;
  /** The partitions that have missed a deadline. They are asked, but delay no round until they have answered. */
  readonly #silent = new Set<number>();
  readonly #queued: OnConfirmed[] = [];
  #round: Round | null = null;

  constructor(options: ConfirmationsOptions) {
    this.#options = options;
  }

  /** Calls `waiter` once, possibly at once. */
  request(waiter: OnConfirmed): void {
    this.#queued.push(waiter);
    if (this.#round === null) this.#begin();
  }

  #begin(): void {
    const { host } = this.#options;
    const wanted = this.#options.wanted();
    const round: Round = {
      id: host.nextRound(),
      deadlineMs: host.nowMs + host.roundTimeoutMs,
      waiters: this.#queued.splice(0),
      awaited: new Set(wanted.filter((partition) => !this.#silent.has(partition))),
      sizes: [],
      askedMs: host.nowMs,
      hasBound: false,
    };
    this.#round = round;
    host.confirming.add(this);
    this.#options.ask(round.id, wanted);
    host.confirmBounds((isConfirmed) => {
      if (this.#round !== round) return;
      round.hasBound = isConfirmed;
      if (!isConfirmed || round.awaited.size === 0) this.#end(round);
    });
  }

  onSize(id: number, size: PartitionSize): void {
    const round = this.#round;
    this.#silent.delete(size.partition);
    if (round === null || round.id !== id) return;
    round.sizes.push(size);
    round.awaited.delete(size.partition);
    if (round.hasBound && round.awaited.size === 0) this.#end(round);
  }

  tick(): void {
    const [round, { nowMs }] = [this.#round, this.#options.host];
    if (round === null) return;
    if (nowMs >= round.deadlineMs) {
      for (const partition of round.awaited) this.#silent.add(partition);
      this.#end(round);
    } else if (nowMs - round.askedMs >= REPEAT_MS) {
      round.askedMs = nowMs;
      this.#options.ask(round.id, [...round.awaited]);
    }
  }

  #end({ hasBound, sizes, waiters }: Round): void {
    this.#round = null;
    this.#options.host.confirming.delete(this);
    const result = hasBound ? this.#options.collect(sizes) : null;
    // The queued requests fail too, since a second timeout would outlast the writes that wait for them.
    for (const waiter of hasBound ? waiters : [...waiters, ...this.#queued.splice(0)]) waiter(result);
    if (this.#queued.length > 0) this.#begin();
  }
}
