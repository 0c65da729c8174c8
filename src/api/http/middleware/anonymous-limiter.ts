import type { Socket } from 'node:net';
import { setImmediate } from '../../../base/timers.js';
import { networkOf } from '../../../access/quota.js';

/** Responses per turn to the unauthenticated clients of one network: about 50 ms of work. */
const ANSWERS_PER_TURN_MAX = 1024;

/**
 * Keeps unauthenticated clients from monopolising the event loop. Node.js reads up to 2 MiB of pipelined requests per
 * connection in one turn, and refusing them all would take seconds.
 */
export class AnonymousLimiter {
  readonly #answers = new Map<string, number>();
  readonly #answered = new Set<Socket>();

  /**
   * Counts a response. Returns false if the connection pipelines beyond the limit and must be closed; its first
   * response of a turn is always allowed.
   */
  mayAnswer(socket: Socket): boolean {
    if (this.#answered.size === 0) setImmediate(() => this.#endTurn());
    const network = networkOf(socket.remoteAddress ?? '');
    const answers = (this.#answers.get(network) ?? 0) + 1;
    this.#answers.set(network, answers);
    if (answers > ANSWERS_PER_TURN_MAX && this.#answered.has(socket)) return false;
    this.#answered.add(socket);
    return true;
  }

  #endTurn(): void {
    this.#answers.clear();
    this.#answered.clear();
  }
}
