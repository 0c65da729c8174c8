import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { PauseMode } from '../../replica/pause-record.js';
import { writes, type CommandMetadata } from './metadata.js';
import type { Transaction } from './transaction.js';

/** A connection whose next command waits for the end of the pause. */
export interface Postponed {
  readonly transaction: Transaction | null;
  scheduleFlush(): void;
}

/** CLIENT PAUSE holds the commands of this replica's clients: all of them, or those that write or publish. */
export class Pause {
  #mode: PauseMode | null = null;
  #endMs = 0;
  #stopTimer: (() => void) | null = null;
  readonly #postponed = new Set<Postponed>();
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #onChanged: (isPaused: boolean) => void;

  constructor(clock: Clock, scheduler: Scheduler, onChanged: (isPaused: boolean) => void) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#onChanged = onChanged;
  }

  get isOn(): boolean {
    return this.#mode !== null;
  }

  get postponed(): number {
    return this.#postponed.size;
  }

  has(connection: Postponed): boolean {
    return this.#postponed.has(connection);
  }

  /** Starts a pause. A second pause can only extend the first or make it stricter. */
  begin(timeoutMs: number, mode: PauseMode): void {
    const nowMs = this.#clock.monotonicMs();
    this.#endMs = Math.max(this.#endMs, nowMs + timeoutMs);
    if (this.#mode !== 'all') this.#mode = mode;
    this.#stopTimer?.();
    this.#stopTimer = this.#scheduler.after(this.#endMs - nowMs, () => this.end());
    this.#onChanged(true);
  }

  end(): void {
    this.#stopTimer?.();
    this.#stopTimer = null;
    this.#mode = null;
    this.#endMs = 0;
    this.#onChanged(false);
    const postponed = [...this.#postponed];
    this.#postponed.clear();
    for (const connection of postponed) connection.scheduleFlush();
  }

  /** Returns true if the command must wait. Its connection is woken when the pause ends. */
  holds(connection: Postponed, command: CommandMetadata): boolean {
    if (this.#mode === null) return false;
    const isHeld =
      this.#mode === 'all' || (command.name === 'exec' ? connection.transaction?.writes === true : writes(command));
    if (isHeld) this.#postponed.add(connection);
    return isHeld;
  }

  forget(connection: Postponed): void {
    this.#postponed.delete(connection);
  }
}
