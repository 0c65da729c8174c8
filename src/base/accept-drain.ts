/**
 * Empties the kernel's accept queues before the next turn.
 *
 * Node.js accepts one connection per listener and iteration of the event loop, so on a busy replica each new connection
 * would wait for a whole turn per connection ahead of it. Once an iteration has accepted a connection, turns and client
 * requests are therefore held back, which keeps the following iterations short, until one of them accepts none.
 *
 * Invariant: work is held for a bounded time at once, and in the long run for at most half of the time, so a flood of
 * connections starves neither replication nor clients.
 */
import type { EventEmitter } from 'node:events';
import { systemClock, type Clock } from './clock.js';
import { setImmediate } from './timers.js';

/** The longest hold of turns, which replicate: a fifth of the default minimum election timeout. */
const TURN_HOLD_MS_MAX = 30;
/** The longest hold of client requests: enough for a full accept queue, or for a hundred TLS handshakes. */
const REQUEST_HOLD_MS_MAX = 200;

/** Holds back one kind of work while connections are accepted. */
export class AcceptHold {
  readonly #holdMsMax: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #afterPoll: (task: () => void) => void;
  /** The held tasks in their order; null unless a drain is in progress. */
  #held: (() => void)[] | null = null;
  #hasAccepted = false;
  /** The start of the hold, which is the end of the drain's first iteration; null until then. */
  #holdingSinceMs: number | null = null;
  /** The time for which work may be held. It grows while work runs, and shrinks while work is held. */
  #creditMs: number;
  #releasedMs = 0;

  /** `afterPoll` runs a task after the poll phase of the current or next iteration of the event loop. */
  constructor(holdMsMax: number, clock: Pick<Clock, 'monotonicMs'>, afterPoll: (task: () => void) => void) {
    this.#holdMsMax = holdMsMax;
    this.#creditMs = holdMsMax;
    this.#clock = clock;
    this.#afterPoll = afterPoll;
  }

  /** Includes a listener in the drain. Connections dropped at its limit leave the accept queue too. */
  watch(server: EventEmitter): void {
    for (const event of ['connection', 'drop']) server.on(event, () => this.#onAccepted());
  }

  /** True while iterations only accept connections. Work that arrives then must go through `run`. */
  get isHolding(): boolean {
    return this.#holdingSinceMs !== null;
  }

  /** Runs `task` now, or when the drain in progress ends. */
  run(task: () => void): void {
    if (this.#held === null) task();
    else this.#held.push(task);
  }

  #onAccepted(): void {
    this.#hasAccepted = true;
    if (this.#held !== null) return;
    this.#held = [];
    this.#afterPoll(this.#onIterationEnd);
  }

  readonly #onIterationEnd = (): void => {
    const nowMs = this.#clock.monotonicMs();
    if (this.#holdingSinceMs === null) {
      this.#holdingSinceMs = nowMs;
      this.#creditMs = Math.min(this.#creditMs + nowMs - this.#releasedMs, this.#holdMsMax);
    }
    const leftMs = this.#creditMs - (nowMs - this.#holdingSinceMs);
    const continues = this.#hasAccepted && leftMs > 0;
    this.#hasAccepted = false;
    if (continues) return this.#afterPoll(this.#onIterationEnd);
    const held = this.#held ?? [];
    this.#held = null;
    this.#holdingSinceMs = null;
    this.#creditMs = Math.max(0, leftMs);
    this.#releasedMs = nowMs;
    for (const task of held) task();
  };
}

const afterPoll = (task: () => void): void => setImmediate(task);

/** The holds of this thread's event loop, which all its listeners and replicas share. */
export const turnHold = new AcceptHold(TURN_HOLD_MS_MAX, systemClock, afterPoll);
export const requestHold = new AcceptHold(REQUEST_HOLD_MS_MAX, systemClock, afterPoll);

/** Gives the accept queue of a listener priority over turns and client requests. */
export function drainAcceptQueue(server: EventEmitter): void {
  // Requests are released first, so that the released turn includes them.
  requestHold.watch(server);
  turnHold.watch(server);
}
