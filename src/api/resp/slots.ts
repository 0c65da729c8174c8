import type { Buffer } from 'node:buffer';
import { assert } from '../../base/assert.js';
import type { RespCommand } from './commands/command.js';

/** The states of a reply slot. */
export const PHASE = {
  /** The slot's result has not arrived. */
  pending: 0,
  /** The reply is `+OK`. */
  ok: 1,
  /** `payload` is the encoded reply. */
  bytes: 2,
  /** `payload` is the result of the read command's `look`. */
  found: 3,
  /** `state` is a WritePlan and `payload` its result. */
  result: 4,
  /** `payload` is the error with which the command failed. */
  error: 5,
} as const;
export type Phase = (typeof PHASE)[keyof typeof PHASE];

const INITIAL_SLOTS = 16;

/**
 * Commands of one connection whose reply is not written yet, in the order of the requests. A slot's token counts up for
 * ever; the ring grows up to the bound that the connection keeps.
 *
 *        head                tail
 *   ──────▼───────────────────▼──────
 *    sent │ ok │ pending │ ok │ free      replies are written from the head up to the first pending one
 */
export class SlotRing {
  head = 0;
  tail = 0;
  #mask = INITIAL_SLOTS - 1;
  #commands: (RespCommand | null)[] = Array.from({ length: INITIAL_SLOTS }, () => null);
  #states: unknown[] = Array.from({ length: INITIAL_SLOTS }, () => null);
  #payloads: unknown[] = Array.from({ length: INITIAL_SLOTS }, () => null);
  #phases = new Uint8Array(INITIAL_SLOTS);
  #startedMs = new Float64Array(INITIAL_SLOTS);
  /** The buffers that hold the slots' requests. */
  #heads: (Buffer | null)[] = Array.from({ length: INITIAL_SLOTS }, () => null);
  #starts = new Float64Array(INITIAL_SLOTS);

  get size(): number {
    return this.tail - this.head;
  }

  /** Opens the next slot as pending. */
  open(command: RespCommand | null, state: unknown, startedMs: number): number {
    if (this.tail - this.head > this.#mask) this.#grow();
    const token = this.tail++;
    const at = token & this.#mask;
    this.#commands[at] = command;
    this.#states[at] = state;
    this.#phases[at] = PHASE.pending;
    this.#startedMs[at] = startedMs;
    return token;
  }

  /** True if the reply of a slot that was opened earlier has not been written yet. Null stands for no slot. */
  isOpen(token: number | null): boolean {
    return token !== null && token >= this.head;
  }

  /** Keeps a slot's request, which begins at `start` of `head`, which must not change. */
  keepRequest(token: number, head: Buffer, start: number): void {
    const at = token & this.#mask;
    this.#heads[at] = head;
    this.#starts[at] = start;
  }

  /** The kept request of a slot, or null. */
  request(token: number): { readonly head: Buffer; readonly start: number } | null {
    const at = token & this.#mask;
    const head = this.#heads[at] ?? null;
    return head === null ? null : { head, start: this.#starts[at] as number };
  }

  settle(token: number, phase: Phase, payload: unknown): void {
    const at = token & this.#mask;
    assert(token >= this.head && token < this.tail, 'an answer belongs to an open slot');
    assert(this.#phases[at] === PHASE.pending, 'a slot is answered once');
    this.#phases[at] = phase;
    this.#payloads[at] = payload;
  }

  phase(token: number): Phase {
    return this.#phases[token & this.#mask] as Phase;
  }

  payload(token: number): unknown {
    return this.#payloads[token & this.#mask];
  }

  command(token: number): RespCommand | null {
    return this.#commands[token & this.#mask] ?? null;
  }

  state(token: number): unknown {
    return this.#states[token & this.#mask];
  }

  startedMs(token: number): number {
    return this.#startedMs[token & this.#mask] as number;
  }

  /** Measures a slot's latency from `startedMs` on. */
  restart(token: number, startedMs: number): void {
    this.#startedMs[token & this.#mask] = startedMs;
  }

  /** Frees the head slot after its reply has been written. */
  advance(): void {
    const at = this.head & this.#mask;
    this.#states[at] = null;
    this.#payloads[at] = null;
    this.#heads[at] = null;
    this.head++;
  }

  /** Drops the contents of all slots of a closed connection, which a keyspace may still reference. */
  forget(): void {
    this.#states.fill(null);
    this.#payloads.fill(null);
    this.#heads.fill(null);
    this.#phases.fill(PHASE.pending); // Pending slots stop a loop that is writing replies.
  }

  #grow(): void {
    const capacity = (this.#mask + 1) * 2;
    const from = this.#mask;
    const move = <T>(old: ArrayLike<T>, target: { [at: number]: T }): void => {
      for (let token = this.head; token < this.tail; token++) {
        target[token & (capacity - 1)] = old[token & from] as T;
      }
    };
    const commands: (RespCommand | null)[] = Array.from({ length: capacity }, () => null);
    const states: unknown[] = Array.from({ length: capacity }, () => null);
    const payloads: unknown[] = Array.from({ length: capacity }, () => null);
    const phases = new Uint8Array(capacity);
    const startedMs = new Float64Array(capacity);
    const heads: (Buffer | null)[] = Array.from({ length: capacity }, () => null);
    const starts = new Float64Array(capacity);
    move(this.#commands, commands);
    move(this.#states, states);
    move(this.#payloads, payloads);
    move(this.#phases, phases);
    move(this.#startedMs, startedMs);
    move(this.#heads, heads);
    move(this.#starts, starts);
    this.#commands = commands;
    this.#states = states;
    this.#payloads = payloads;
    this.#phases = phases;
    this.#startedMs = startedMs;
    this.#heads = heads;
    this.#starts = starts;
    this.#mask = capacity - 1;
  }
}
