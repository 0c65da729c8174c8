import { Violation } from '../../world/types.js';

/** A write or a FLUSHDB, by the positions of its start and its success in the order of the client's commands. */
interface Span {
  readonly begin: number;
  /** Infinity unless the command has succeeded. */
  readonly end: number;
}

/** Checks that a FLUSHDB removes the keys written before it began, and keeps those written after it ended. */
export class FlushCheck {
  readonly writes = new Map<string, Span>();
  /** The flushes that were not refused. */
  readonly flushes = new Set<Span>();

  /** Throws Violation if a read that began at `begin`, and has just ended, contradicts a flush. */
  read(key: string, begin: number, exists: boolean): void {
    const write = this.writes.get(key);
    if (write === undefined || write.end > begin) return;
    const flushes = [...this.flushes];
    if (exists && flushes.some((flush) => write.end < flush.begin && flush.end < begin))
      throw new Violation('flush-removes', `${key} has survived a FLUSHDB that began after its write`);
    if (!exists && flushes.every((flush) => flush.end < write.begin))
      throw new Violation('flush-keeps', `${key} is gone, although every FLUSHDB had ended before its write`);
  }
}
