import type { Scheduler } from '../../../base/scheduler.js';

/** The longest chain of moves that a barrier follows. A ring of BLMOVE clients never comes to rest. */
const CHAIN_MAX = 8;

interface WokenCall {
  readonly hasDestination: boolean;
}

interface Barrier {
  /** The number of the last write that the barrier waits for. */
  last: number;
  chained: number;
  readonly release: () => void;
}

/**
 * The writes of woken calls that are in flight. Redis serves blocked clients before the pusher's next command, so that
 * command can wait here for them.
 */
export class WakeUps {
  readonly #scheduler: Pick<Scheduler, 'nextTurn'>;
  /** The number of each write in flight, in ascending order. */
  readonly #inFlight = new Map<WokenCall, number>();
  #count = 0;
  #barriers: Barrier[] = [];
  #isCheckDue = false;
  /** True if a move has ended since the last check, and may have woken further calls. */
  #hasMoved = false;

  constructor(scheduler: Pick<Scheduler, 'nextTurn'>) {
    this.#scheduler = scheduler;
  }

  get isMoving(): boolean {
    for (const { hasDestination } of this.#inFlight.keys()) if (hasDestination) return true;
    return false;
  }

  begin(call: WokenCall): void {
    this.#inFlight.set(call, ++this.#count);
  }

  end(call: WokenCall): void {
    if (!this.#inFlight.delete(call) || this.#barriers.length === 0) return;
    this.#hasMoved ||= call.hasDestination;
    if (this.#isCheckDue) return;
    // The calls that this write wakes begin theirs later in this turn.
    this.#isCheckDue = true;
    this.#scheduler.nextTurn(() => this.#check());
  }

  /** Calls `release` once the writes in flight, and those that they cause, have ended. False if none is in flight. */
  after(release: () => void): boolean {
    if (this.#inFlight.size === 0) return false;
    this.#barriers.push({ last: this.#count, chained: 0, release });
    return true;
  }

  #check(): void {
    const [oldest = Infinity] = this.#inFlight.values();
    const barriers = this.#barriers;
    if (this.#hasMoved) for (const barrier of barriers) if (barrier.chained++ < CHAIN_MAX) barrier.last = this.#count;
    this.#isCheckDue = this.#hasMoved = false;
    this.#barriers = barriers.filter(({ last }) => last >= oldest);
    for (const { last, release } of barriers) if (last < oldest) release();
  }
}
