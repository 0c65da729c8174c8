import type { Clock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { mayHaveHappened } from '../../base/errors/partial.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Keyspace } from '../../replica/router.js';
import type { RewindPause } from './rewind-pause.js';

/**
 * The longest wait of a command. After a timeout, go-redis (3 s) and redis-py 8 (5 s) send a whole pipeline again, also the
 * part that has taken effect. The error must come before that.
 */
export const REWIND_WAIT_MS = 2500;
/** The longest wait for the libraries that have no such timeout, by the names that they give in CLIENT SETINFO. */
const PATIENT = { libraries: /^(ioredis|node-redis)\b/, waitMs: 10_000 } as const;
/** The longest gap in the input of a pipeline that was too long to be received during the wait. */
const PIPELINE_GAP_MS = 250;
/** The pause before a step of a command with several requests is repeated. */
const REPEAT_MS = 50;

export interface WaitingConnection {
  readonly server: { readonly clock: Clock; readonly scheduler: Scheduler; readonly rewinds: RewindPause };
  readonly libName: string;
  readonly lastActiveMs: number;
  readonly closing: boolean;
  readonly gate: { isOpen: boolean };
  readonly closed: boolean;
  readonly hasInputEnded: boolean;
  readonly hasClientClosed: boolean;
  /** The bytes of input so far, and those of them that precede the current request. */
  readonly receivedBytes: number;
  readonly consumedBytes: number;
  /** True while back-pressure keeps further input in the socket. */
  readonly isInputPaused: boolean;
  scheduleFlush(): void;
}

/**
 * Decides how long one connection's commands wait for a rewind. When the wait ends in vain, the rest of the pipeline is refused
 * at once: a long pipeline waits once, and the opening does not let its tail pass.
 */
export class RewindWait {
  /** True while the current request belongs to a pipeline that has waited in vain. */
  isRefusing = false;
  readonly #connection: WaitingConnection;
  /** The time since which the current request waits; null if it does not. */
  #sinceMs: number | null = null;
  /** The end of the refused pipeline in the input, and the keyspace for which it has waited. */
  #refusedBytes = 0;
  #refusedIn: Keyspace | null = null;
  /** Input that arrives until this time continues the refused pipeline. */
  #continuedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(connection: WaitingConnection) {
    this.#connection = connection;
  }

  /** True if the connection is ending. Its client may have timed out and sent the commands again, so none of them waits. */
  get isLeaving(): boolean {
    const { closed, closing, hasClientClosed, hasInputEnded } = this.#connection;
    return closed || closing || hasClientClosed || hasInputEnded;
  }

  get #waitMs(): number {
    return PATIENT.libraries.test(this.#connection.libName) ? PATIENT.waitMs : REWIND_WAIT_MS;
  }

  /** Decides on the current request, as `admits` does. `keyspace` is null for a request that need not wait. */
  admitsRequest(keyspace: Keyspace | null): KvorumError | boolean {
    const { consumedBytes, lastActiveMs, server } = this.#connection;
    const isContinued = lastActiveMs <= this.#continuedUntilMs && server.rewinds.isOn;
    this.isRefusing = consumedBytes < this.#refusedBytes || isContinued;
    if (keyspace === null) return true;
    const verdict = this.admits(keyspace, (this.#sinceMs ??= server.clock.monotonicMs()));
    if (verdict !== false) this.#sinceMs = null;
    return verdict;
  }

  /** Returns true if a command may run, and false if it must be offered again after a flush. */
  admits(keyspace: Keyspace, sinceMs: number): KvorumError | boolean {
    const { clock, rewinds } = this.#connection.server;
    if (!rewinds.holds(keyspace)) return this.isRefusing && keyspace === this.#refusedIn ? refusal() : true;
    if (this.#givesUp(sinceMs, clock.monotonicMs())) {
      this.#refusedIn = keyspace;
      return refusal();
    }
    rewinds.wait(this.#connection, sinceMs + this.#waitMs);
    return false;
  }

  #givesUp(sinceMs: number, nowMs: number): boolean {
    if (!this.isRefusing && !this.isLeaving && nowMs < sinceMs + this.#waitMs) return false;
    const { gate, isInputPaused, lastActiveMs, receivedBytes } = this.#connection;
    if (isInputPaused || lastActiveMs <= this.#continuedUntilMs) this.#continuedUntilMs = nowMs + PIPELINE_GAP_MS;
    if (!this.isRefusing) [this.#refusedBytes, this.#refusedIn] = [receivedBytes, null];
    this.isRefusing = true;
    gate.isOpen = false;
    return true;
  }

  /**
   * Repeats a step of a command such as MOVE while a rewind refuses it. The connection runs no other command meanwhile. A step
   * that `isIdempotent` is also repeated if only a part of it was refused.
   */
  async outlast<T>(step: (isRepeated: boolean) => T | Promise<T>, isIdempotent = false): Promise<T> {
    const { clock, scheduler } = this.#connection.server;
    let sinceMs: number | undefined;
    let partial: KvorumError | undefined;
    for (;;) {
      try {
        return await step(sinceMs !== undefined);
      } catch (thrown) {
        const error = toKvorumError(thrown);
        const isRefused = isIdempotent ? stemsFromRewind(error) : error.code === 'rewinding';
        if (mayHaveHappened(error)) partial = error;
        if (!isRefused || this.#givesUp((sinceMs ??= clock.monotonicMs()), clock.monotonicMs()))
          throw partial ?? thrown;
        await new Promise<void>((resolve) => scheduler.after(REPEAT_MS, resolve));
        if (this.isLeaving) throw partial ?? thrown;
      }
    }
  }
}

function refusal(): KvorumError {
  return new KvorumError('rewinding');
}

function stemsFromRewind(error: unknown): boolean {
  return error instanceof KvorumError && (error.code === 'rewinding' || stemsFromRewind(error.cause));
}
