import { Violation } from '../../world/types.js';

/** A write or a FLUSHDB, from its start to its success, on the logical clock of the client (../../clients/mixed/flush.ts). */
interface Span {
  readonly begin: number;
  /** Infinity unless the command has succeeded. */
  readonly end: number;
}

/** Checks that a FLUSHDB removes the keys written before it began, and keeps those written after it ended. */
export class FlushCheck {
  /** The one write of each key, if it has succeeded. */
  readonly writes = new Map<string, Span>();
  /** The flushes that were not refused. */
  readonly flushes = new Set<Span>();

  /** Throws Violation if a read that began at `begin`, and has just ended, contradicts a flush. */
  read(key: string, begin: number, exists: boolean): void {
    const write = this.writes.get(key);
    if (write === undefined || write.end > begin) return;
    // A key whose write overlaps a flush may exist or not, and so may a key that is read during a flush.
    const flushes = [...this.flushes];
    if (exists && flushes.some((flush) => write.end < flush.begin && flush.end < begin))
      throw new Violation('flush-removes', `${key} has survived a FLUSHDB that began after its write`);
    if (!exists && flushes.every((flush) => flush.end < write.begin))
      throw new Violation('flush-keeps', `${key} is gone, although every FLUSHDB had ended before its write`);
  }
}
