import { Inconclusive, Violation, type Observer } from './types.js';
import type { WorldTime } from './virtual-time.js';

type Method = keyof Observer;

/** For each Observer method, the bound methods of the observers that implement it. */
type Callees = { readonly [Name in Method]: readonly NonNullable<Observer[Name]>[] };

/**
 * Dispatches events to all observers. An error that one throws ends the run after the event. It never propagates into
 * the observed code, which would treat it as its own failure and report it to clients.
 */
export class ObserverDispatcher implements Required<Omit<Observer, 'onAcknowledged' | 'onDurableLate' | 'onRead'>> {
  readonly #time: WorldTime;
  readonly #observers: readonly Observer[];
  readonly #onTurn: Callees['onTurn'];
  readonly #onMessage: Callees['onMessage'];
  readonly #onApplied: Callees['onApplied'];
  readonly #onDelivered: Callees['onDelivered'];

  constructor(time: WorldTime, observers: readonly Observer[]) {
    this.#time = time;
    this.#observers = observers;
    this.#onTurn = observers.flatMap((observer) => observer.onTurn?.bind(observer) ?? []);
    this.#onMessage = observers.flatMap((observer) => observer.onMessage?.bind(observer) ?? []);
    this.#onApplied = observers.flatMap((observer) => observer.onApplied?.bind(observer) ?? []);
    this.#onDelivered = observers.flatMap((observer) => observer.onDelivered?.bind(observer) ?? []);
  }

  onStarted: Observer['onStarted'] & {} = (...event) => this.#notify((each) => each.onStarted?.(...event));
  onCrashed: Observer['onCrashed'] & {} = (...event) => this.#notify((each) => each.onCrashed?.(...event));
  onWiped: Observer['onWiped'] & {} = (...event) => this.#notify((each) => each.onWiped?.(...event));
  onRolledBack: Observer['onRolledBack'] & {} = (...event) => this.#notify((each) => each.onRolledBack?.(...event));
  onDurable: Observer['onDurable'] & {} = (...event) => this.#notify((each) => each.onDurable?.(...event));
  onCheckpoint: Observer['onCheckpoint'] & {} = (...event) => this.#notify((each) => each.onCheckpoint?.(...event));
  onReceived: Observer['onReceived'] & {} = (...event) => this.#notify((each) => each.onReceived?.(...event));
  onDiscarded: Observer['onDiscarded'] & {} = (...event) => this.#notify((each) => each.onDiscarded?.(...event));
  onCheckpointFound: Observer['onCheckpointFound'] & {} = (...event) =>
    this.#notify((each) => each.onCheckpointFound?.(...event));

  readonly onMessage: Observer['onMessage'] & {} = (process, group, message) => {
    try {
      for (const call of this.#onMessage) call(process, group, message);
    } catch (error) {
      this.#note(error);
    }
  };

  readonly onApplied: Observer['onApplied'] & {} = (process, group, entry) => {
    try {
      for (const call of this.#onApplied) call(process, group, entry);
    } catch (error) {
      this.#note(error);
    }
  };

  readonly onDelivered: Observer['onDelivered'] & {} = (process, group, batch) => {
    try {
      for (const call of this.#onDelivered) call(process, group, batch);
    } catch (error) {
      this.#note(error);
    }
  };

  readonly onTurn: Observer['onTurn'] & {} = (process) => {
    try {
      for (const call of this.#onTurn) call(process);
    } catch (error) {
      this.#note(error);
    }
  };

  #notify(call: (observer: Observer) => void): void {
    try {
      for (const observer of this.#observers) call(observer);
    } catch (error) {
      this.#note(error);
    }
  }

  #note(error: unknown): void {
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const known = error instanceof Violation || error instanceof Inconclusive;
    this.#time.violate(known ? error : new Violation('checker-failed', reason));
  }
}
