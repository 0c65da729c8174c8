import type { GroupId } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { queueMicrotask } from '../base/timers.js';
import type { Damage } from './storage.js';

/** Damage of the WAL or of IDENTITY, which takes the whole data directory out of service. */
export class DirectoryDamage extends KvorumError {}

/**
 * True if `openStorage` failed because the WAL or IDENTITY is damaged or missing. False for the directory of another
 * replica or cluster, a newer format, a lock, a changed layout and a failure of the machine.
 */
export function isDirectoryDamage(error: unknown): error is DirectoryDamage {
  return error instanceof DirectoryDamage;
}

/** Announces damaged checkpoints, also to listeners that register later. See Storage.onDamaged. */
export class DamageNotifier {
  readonly #damaged = new Map<GroupId, Damage>();
  readonly #listeners: ((damage: Damage) => void)[] = [];

  has(group: GroupId): boolean {
    return this.#damaged.has(group);
  }

  notify(damage: Damage): void {
    const known = this.#damaged.get(damage.group);
    if (known !== undefined && (known.foundBy === 'compaction' || damage.foundBy !== 'compaction')) return;
    this.#damaged.set(damage.group, damage);
    for (const listener of this.#listeners) this.#deliver(listener, damage);
  }

  listen(listener: (damage: Damage) => void): void {
    this.#listeners.push(listener);
    for (const damage of this.#damaged.values()) this.#deliver(listener, damage);
  }

  /** Forgets the damage of a group whose files are gone, and cancels its pending announcements. */
  clear(group: GroupId): void {
    this.#damaged.delete(group);
  }

  #deliver(listener: (damage: Damage) => void, damage: Damage): void {
    queueMicrotask(() => {
      if (this.#damaged.get(damage.group) === damage) listener(damage);
    });
  }
}
