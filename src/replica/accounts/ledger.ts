import type { PartitionSize } from '../../engines/messages.js';
import type { UseTime } from '../../kv/eviction/use-sketch.js';

/** The share of the bound up to which large keys are charged to the keyspace instead of their partitions. */
const LARGE_SHARE_MAX = 0.5;

/**
 * Dividing the bound sorts all partitions, which may be thousands. A division is therefore reused until this share of
 * them has changed, their sum has moved by this share of the bound, or the second has ended.
 */
const REUSED = { partitionShare: 1 / 16, boundShare: 0.01 } as const;

/** The age from which a report is outdated. Leaders repeat theirs every one to two seconds. */
const REPORT_SECONDS = 4;

/** The sums over the partitions of known size. */
class Totals {
  bytes = 0;
  /** The bytes of the partitions without an evictable key, and of the large keys in the others. */
  pinnedBytes = 0;
  largeBytes = 0;
  keys = 0;
  /** The numbers of partitions that are known, counted, without an evictable key, and being imported. */
  known = 0;
  counted = 0;
  exhausted = 0;
  importing = 0;

  add(size: PartitionSize | undefined, sign: 1 | -1): void {
    if (size === undefined) return;
    this.bytes += sign * size.bytes;
    if (size.isExhausted) this.pinnedBytes += sign * size.bytes;
    else this.largeBytes += sign * size.largeBytes;
    this.keys += sign * size.keyCount;
    this.known += sign;
    if (size.isCounted) this.counted += sign;
    if (size.isExhausted) this.exhausted += sign;
    if (size.isImporting) this.importing += sign;
  }
}

/** The level to which the fullest partitions must shrink, and the state for which it was computed. */
export interface Division {
  readonly levelBytes: number;
  readonly maxBytes: number;
  readonly totalBytes: number;
  readonly changes: number;
  readonly seconds: number;
}

/** The sizes of a keyspace's partitions, and the division of its bound among them (kv/eviction/DESIGN.md). */
export class Ledger {
  readonly partitions: number;
  readonly #counted = new Map<number, PartitionSize>();
  readonly #reported = new Map<number, PartitionSize>();
  readonly #reportedSeconds = new Map<number, number>();
  readonly #time: UseTime;
  #expiredSeconds = 0;
  #totals = new Totals();
  #changes = 0;
  #division: Division | null = null;

  constructor(partitions: number, time: UseTime) {
    this.partitions = partitions;
    this.#time = time;
  }

  /** Enters the size of a local copy, which overrides reports; null withdraws it. Returns whether it has changed. */
  count(partition: number, size: PartitionSize | null): boolean {
    return this.#enter(this.#counted, partition, size);
  }

  report(size: PartitionSize): void {
    if (size.partition >= this.partitions) return;
    this.#enter(this.#reported, size.partition, size);
    this.#reportedSeconds.set(size.partition, this.#time.seconds);
  }

  expireReports(): void {
    if (this.#expiredSeconds === this.#time.seconds) return;
    this.#expiredSeconds = this.#time.seconds;
    for (const [partition, seconds] of this.#reportedSeconds) {
      if (this.#time.seconds - seconds > REPORT_SECONDS) this.#enter(this.#reported, partition, null);
    }
  }

  #enter(sizes: Map<number, PartitionSize>, partition: number, size: PartitionSize | null): boolean {
    if (areEqual(sizes.get(partition) ?? null, size)) return false;
    this.#totals.add(this.#sizeOf(partition), -1);
    if (size === null) sizes.delete(partition);
    else sizes.set(partition, size);
    this.#totals.add(this.#sizeOf(partition), 1);
    this.#changes++;
    return true;
  }

  clear(): void {
    this.#counted.clear();
    this.#reported.clear();
    this.#totals = new Totals();
    this.#division = null;
  }

  countOf(partition: number): PartitionSize | undefined {
    return this.#counted.get(partition);
  }

  #sizeOf(partition: number): PartitionSize | undefined {
    return this.#counted.get(partition) ?? this.#reported.get(partition);
  }

  /** The known sizes of the partitions that store anything. */
  get sizes(): PartitionSize[] {
    return [...new Map([...this.#reported, ...this.#counted]).values()].filter(({ bytes }) => bytes > 0);
  }

  /** The limit of a partition of the given size beside the reported sizes of the others. */
  limitBeside(size: PartitionSize, maxBytes: number): number {
    this.count(size.partition, size);
    const limitBytes = this.limitOf(size.partition, maxBytes);
    this.count(size.partition, null);
    return limitBytes;
  }

  get totals(): Readonly<Omit<Totals, 'add'>> {
    return this.#totals;
  }

  /** The bytes that a local partition may store. Within the bound, no partition exceeds its limit. */
  limitOf(partition: number, maxBytes: number): number {
    const size = this.#counted.get(partition);
    if (size === undefined) return maxBytes;
    const freeBytes = maxBytes - this.totals.bytes;
    if (freeBytes >= 0) return size.bytes + freeBytes / this.partitions;
    return Math.max(size.bytes + freeBytes, this.#exemptBytes(size, maxBytes) + this.divide(maxBytes).levelBytes);
  }

  /** Divides a bound that the partitions exceed. */
  divide(maxBytes: number): Division {
    const [last, totalBytes, changes, { seconds }] = [this.#division, this.totals.bytes, this.#changes, this.#time];
    const isReusable =
      last?.maxBytes === maxBytes &&
      last.seconds === seconds &&
      changes - last.changes < REUSED.partitionShare * this.partitions &&
      Math.abs(totalBytes - last.totalBytes) <= REUSED.boundShare * maxBytes;
    if (isReusable) return last;
    return (this.#division = { levelBytes: this.#fairLevel(maxBytes), maxBytes, totalBytes, changes, seconds });
  }

  /** The bytes of a partition that are charged to the whole keyspace. */
  #exemptBytes({ bytes, isExhausted, largeBytes }: PartitionSize, maxBytes: number): number {
    if (isExhausted || largeBytes === 0) return isExhausted ? bytes : 0;
    const room = maxBytes - this.totals.pinnedBytes;
    return largeBytes * Math.min(1, (LARGE_SHARE_MAX * Math.max(0, room)) / this.totals.largeBytes);
  }

  /** Max-min fairness: the level to which the fullest partitions must shrink for the keyspace to fit its bound. */
  #fairLevel(maxBytes: number): number {
    const demands = new Float64Array(this.partitions)
      .map((_, partition) => {
        const size = this.#sizeOf(partition);
        return size === undefined ? 0 : size.bytes - this.#exemptBytes(size, maxBytes);
      })
      .sort();
    let room = maxBytes - this.totals.bytes + demands.reduce((sum, bytes) => sum + bytes, 0);
    let left = demands.length;
    for (const bytes of demands) {
      if (left === 1 || bytes * left > room) break;
      room -= bytes;
      left--;
    }
    return Math.max(0, room / left);
  }
}

function areEqual(one: PartitionSize | null, other: PartitionSize | null): boolean {
  if (one === null || other === null) return one === other;
  if (one.bytes !== other.bytes || one.largeBytes !== other.largeBytes || one.keyCount !== other.keyCount) return false;
  return (
    one.isCounted === other.isCounted && one.isExhausted === other.isExhausted && one.isImporting === other.isImporting
  );
}
