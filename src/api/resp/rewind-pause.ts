import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Keyspace, ReadWaiter, Router } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';
import { currentConsistency } from '../../replica/routing/supply.js';

/** The interval at which a pause looks for the end of the rewind, and for clients that have waited long enough. */
const POLL_MS = 10;

interface Waiter {
  scheduleFlush(): void;
}

interface PausedServer {
  readonly router: Router;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  clients(): Iterable<{ readonly gate: { isOpen: boolean } }>;
}

/**
 * The keyspaces in which the Redis commands of this replica wait for a rewind. A pause begins with the rewind's record or with
 * the first refusal. The pause ends only when every partition has opened, so that no pipeline straddles an opening entry.
 */
export class RewindPause {
  readonly #server: PausedServer;
  readonly #closed = new Set<string>();
  /** The keyspaces whose partitions are being asked whether they have opened. */
  readonly #probed = new Set<string>();
  /** The connections that wait, each with the time at which it gives up. */
  readonly #waiters = new Map<Waiter, number>();
  #stopTimer: (() => void) | null = null;
  #isStopped = false;

  constructor(server: PausedServer) {
    this.#server = server;
  }

  get isOn(): boolean {
    return this.#closed.size > 0;
  }

  /** The keyspaces of the running rewind, by this replica's copy of the record. */
  get recorded(): readonly string[] {
    const record = this.#server.router.system?.rewind;
    return record?.endedMs === null ? record.keyspaces : [];
  }

  holds({ name }: Keyspace): boolean {
    return this.#closed.has(name);
  }

  begin(keyspace: string): void {
    if (this.#closed.has(keyspace) || this.#isStopped) return;
    this.#closed.add(keyspace);
    for (const { gate } of this.#server.clients()) gate.isOpen = false;
    this.#stopTimer ??= this.#server.scheduler.after(POLL_MS, () => this.#poll());
  }

  /** Wakes the connection when a keyspace opens, or at `dueMs`. */
  wait(waiter: Waiter, dueMs: number): void {
    this.#waiters.set(waiter, dueMs);
  }

  has(waiter: Waiter): boolean {
    return this.#waiters.has(waiter);
  }

  forget(waiter: Waiter): void {
    this.#waiters.delete(waiter);
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopTimer?.();
  }

  #poll(): void {
    const { clock, scheduler } = this.#server;
    this.#stopTimer = this.isOn ? scheduler.after(POLL_MS, () => this.#poll()) : null;
    this.#wake(clock.monotonicMs());
    for (const name of this.#closed)
      if (!this.recorded.includes(name) && !this.#probed.has(name)) void this.#endIfOpen(name);
  }

  #wake(untilMs: number): void {
    for (const [waiter, dueMs] of this.#waiters)
      if (dueMs <= untilMs && this.#waiters.delete(waiter)) waiter.scheduleFlush();
  }

  async #endIfOpen(name: string): Promise<void> {
    const keyspace = this.#server.router.keyspace(name);
    this.#probed.add(name);
    const isOpen = keyspace === undefined || (await this.#isOpen(keyspace));
    this.#probed.delete(name);
    if (!isOpen || this.recorded.includes(name)) return;
    this.#closed.delete(name);
    this.#wake(Infinity);
  }

  async #isOpen(keyspace: Keyspace): Promise<boolean> {
    const groups = groupsOf(keyspace);
    if (!keyspace.can.order) {
      // Each leaderless member opens when its own replica follows the record.
      if (groups.some(({ isRemote }) => isRemote))
        await this.#server.router.clientOrders.runEverywhere({ kind: 'rewind' });
      return true;
    }
    return (await Promise.all(groups.map(hasOpened))).every(Boolean);
  }
}

/** A partition that fails for another reason counts as open, so that its clients learn that reason. */
function hasOpened(partition: Keyspace): Promise<boolean> {
  return new Promise((resolve) => {
    const waiter: ReadWaiter = {
      onReadable: () => resolve(true),
      onError: (_token, { code }) => resolve(code !== 'rewinding'),
    };
    partition.read(currentConsistency(partition), waiter, 0, { keys: [] });
  });
}
