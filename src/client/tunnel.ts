import { performance } from '../base/timers.js';
import { CallError, type Answer, type Call, type Upgraded } from './http.js';
import type { MultiplexedConnection } from './multiplexed-connection.js';

/** The time for which no upgrade is asked for after a refusal, as by a proxy. */
const REFUSED_MS = 60_000;
/** The same after an upgrade whose connection broke, or which a replica had no room for. */
const BROKEN_MS = 1000;

export const CLOSED = 'the client was closed';

/** The outcome of an upgrade: the refusal of a replica that is busy or drains, a failure, or null. */
export type UpgradeOutcome = Answer | CallError | null;

/** The successive multiplexed connections to one replica for one purpose. */
export class Tunnel<Connection extends MultiplexedConnection> {
  readonly #ask: (call: Call, signal: AbortSignal) => Promise<Upgraded | Answer | CallError>;
  readonly #create: (upgraded: Upgraded) => Connection;
  /** The open connections. Only the last one may take new requests. */
  #connections: Connection[] = [];
  #upgrade: { readonly controller: AbortController; readonly done: Promise<UpgradeOutcome> } | null = null;
  #refusedUntilMs = 0;

  constructor(
    ask: (call: Call, signal: AbortSignal) => Promise<Upgraded | Answer | CallError>,
    create: (upgraded: Upgraded) => Connection,
  ) {
    this.#ask = ask;
    this.#create = create;
  }

  /** The connection that takes new requests, if any. */
  get connection(): Connection | null {
    const last = this.#connections.at(-1);
    return last?.takesCalls === true ? last : null;
  }

  get isUpgrading(): boolean {
    return this.#upgrade !== null;
  }

  get isRefused(): boolean {
    return this.#refusedUntilMs > 0 && performance.now() < this.#refusedUntilMs;
  }

  /** Gives up the present connection, and opens none for a while. */
  refuse(): void {
    this.#refusedUntilMs = performance.now() + REFUSED_MS;
    this.connection?.retire();
  }

  allow(): void {
    this.#refusedUntilMs = 0;
  }

  /** Asks for a new connection, unless that is under way. */
  upgrade(call: Call): Promise<UpgradeOutcome> {
    if (this.#upgrade !== null) return this.#upgrade.done;
    const controller = new AbortController();
    return (this.#upgrade = { controller, done: this.#open(call, controller.signal) }).done;
  }

  async #open(call: Call, signal: AbortSignal): Promise<UpgradeOutcome> {
    const outcome = await this.#ask(call, signal);
    if (signal.aborted) {
      if ('socket' in outcome) outcome.socket.destroy();
      return new CallError({ stage: 'not-sent', reason: CLOSED, timedOut: false });
    }
    this.#upgrade = null;
    if ('socket' in outcome) {
      this.connection?.retire();
      this.#connections = [...this.#connections.filter(({ isOpen }) => isOpen), this.#create(outcome)];
      return null;
    }
    const isPassing =
      outcome instanceof CallError || (outcome.body.length > 0 && (outcome.status === 429 || outcome.status === 503));
    // A proxy may break off every upgrade. A replica that cannot be reached must not get a connection per request.
    if (outcome instanceof CallError && outcome.stage === 'not-sent') return outcome;
    this.#refusedUntilMs = performance.now() + (isPassing ? BROKEN_MS : REFUSED_MS);
    return isPassing ? outcome : null;
  }

  close(): void {
    this.#upgrade?.controller.abort();
    this.#upgrade = null;
    for (const connection of this.#connections.splice(0)) connection.destroy(new Error(CLOSED));
  }
}
