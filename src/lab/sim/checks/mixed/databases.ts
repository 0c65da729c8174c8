import { Violation } from '../../world/types.js';

export interface KeyMove {
  readonly key: string;
  readonly from: number;
  readonly to: number;
}

/** A key without its padding. */
function shortened(key: string): string {
  return key.slice(0, 40);
}

/**
 * Checks the reads of undeclared databases. Each key is written once, its name begins with the number of that database, and
 * it is moved at most once.
 */
export class DatabaseCheck {
  /** The keys that each database must have. */
  readonly written = new Map<number, string[]>();
  /** The moves that were sent, by key. */
  readonly moves = new Map<string, KeyMove>();

  acknowledged(database: number, key: string): void {
    this.written.set(database, [...(this.written.get(database) ?? []), key]);
  }

  /** Notes a MOVE before it is sent. Until its outcome is known, neither database must have the key. */
  moving(move: KeyMove): void {
    this.moves.set(move.key, move);
    this.written.set(move.from, this.written.get(move.from)?.filter((key) => key !== move.key) ?? []);
  }

  /** Throws Violation if the source has the key after the destination was seen to have it. */
  moved({ from, key, to }: KeyMove, isInSource: boolean): void {
    if (isInSource) throw new Violation('move-once', `${shortened(key)} is in database ${to}, and still in ${from}`);
    if (this.written.get(to)?.includes(key) !== true) this.acknowledged(to, key);
  }

  /** Returns the check for a listing that begins now: it must have all acknowledged keys, and none of another database. */
  beforeListing(database: number): (keys: readonly string[]) => void {
    const due = this.written.get(database) ?? [];
    const belongs = (key: string): boolean => key.startsWith(`${database}:`) || this.moves.get(key)?.to === database;
    return (keys) => {
      const lost = due.find((key) => !keys.includes(key));
      if (lost !== undefined)
        throw new Violation(
          'database-keeps',
          `database ${database} lacks ${shortened(lost)}, whose write was acknowledged`,
        );
      const foreign = keys.find((key) => !belongs(key));
      if (foreign !== undefined)
        throw new Violation('database-apart', `database ${database} has ${shortened(foreign)}`);
    };
  }

  /** Throws Violation for a key that is in neither database, although no move of it is recorded any more. */
  vanished({ from, key, to }: KeyMove): never {
    throw new Violation('move-once', `${shortened(key)} is neither in database ${from} nor in ${to}`);
  }

  /** Throws Violation unless a pipeline has seen a new key absent before its write, and present after it. */
  pipeline(key: string, before: unknown, after: unknown): void {
    if (before === 1 || after === 0)
      throw new Violation(
        'database-order',
        `EXISTS ${shortened(key)} is ${String(before)} before its SET, and ${String(after)} after it`,
      );
  }
}
