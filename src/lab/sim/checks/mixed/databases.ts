import { Violation } from '../../world/types.js';

/** Checks the reads of undeclared databases. Each key is written once, and its name begins with its database number. */
export class DatabaseCheck {
  /** The acknowledged keys of each database. */
  readonly written = new Map<number, string[]>();

  acknowledged(database: number, key: string): void {
    this.written.set(database, [...(this.written.get(database) ?? []), key]);
  }

  /** Returns the check for a listing that begins now: it must have all acknowledged keys, and none of another database. */
  beforeListing(database: number): (keys: readonly string[]) => void {
    const due = this.written.get(database) ?? [];
    return (keys) => {
      const lost = due.find((key) => !keys.includes(key));
      if (lost !== undefined)
        throw new Violation('database-keeps', `database ${database} lacks ${lost}, whose write was acknowledged`);
      const foreign = keys.find((key) => !key.startsWith(`${database}:`));
      if (foreign !== undefined) throw new Violation('database-apart', `database ${database} has ${foreign}`);
    };
  }

  /** Throws Violation unless a pipeline has seen a new key absent before its write, and present after it. */
  pipeline(key: string, before: unknown, after: unknown): void {
    if (before === 1 || after === 0)
      throw new Violation(
        'database-order',
        `EXISTS ${key} is ${String(before)} before its SET, and ${String(after)} after it`,
      );
  }
}
