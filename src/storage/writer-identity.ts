import { randomBytes } from 'node:crypto';
import { assert } from '../base/assert.js';
import { replicaOf, type OriginId, type ReplicaId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import type { WritingIdentity } from './storage.js';

/** The identity under which a replica writes in leaderless groups, stored in the IDENTITY file. */
export interface WritingRecord {
  readonly incarnation: string;
  /** Boot count of the last run that wrote. */
  readonly boot: number;
  /**
   * True if the log is known to hold every write of this writer id: it is fsynced, or the last run shut down cleanly.
   * False during a run without fsync, and so after that run is killed.
   */
  readonly whole: boolean;
}

const TIME_DIGITS = 12;
const RANDOM_BYTES = 2;
const WRITER_ID = /^[0-9a-f]{16}$/;

/** Builds a writer id from 12 hex digits of time and 4 of `random`, so that a replica's ids sort by age. */
export function writerIdAt(wallMs: number, random: number): string {
  const time = Math.max(0, Math.floor(wallMs)).toString(16).padStart(TIME_DIGITS, '0').slice(-TIME_DIGITS);
  return `${time}${(random & 0xffff).toString(16).padStart(4, '0')}`;
}

export function mintedBy(clock: Clock): () => string {
  return () => writerIdAt(clock.wallMs(), randomBytes(RANDOM_BYTES).readUInt16LE(0));
}

/**
 * The writer record for the next run. It keeps the writer id unless there is none, or writes that peers hold may have
 * been lost locally: their positions would be reused (rule G1).
 */
export function nextBoot(before: WritingRecord | null, fsync: boolean, mint: () => string): WritingRecord {
  const boot = (before?.boot ?? 0) + 1;
  if (before !== null && before.whole) return { ...before, boot, whole: fsync };
  return { incarnation: mintAbove(before === null ? [] : [before.incarnation], mint), boot, whole: fsync };
}

/** Starts a new writer id within a run, greater than the current one and than `replica`'s origins in `above`. */
export function renewed(
  before: WritingRecord,
  replica: ReplicaId,
  above: readonly OriginId[],
  mint: () => string,
): WritingRecord {
  const known = above
    .filter((origin) => replicaOf(origin) === replica)
    .map((origin) => origin.slice(replica.length + 1));
  return { ...before, incarnation: mintAbove([before.incarnation, ...known], mint) };
}

/**
 * Generates a writer id greater than all `known` ones, even after the clock jumped back, by advancing its time. The
 * random digits are kept, so that a data directory lost twice does not get the same writer id twice.
 */
function mintAbove(known: readonly string[], mint: () => string): string {
  const minted = mint();
  assert(WRITER_ID.test(minted), 'a writer id is 8 bytes in hexadecimal');
  let incarnation = minted;
  for (const other of known) {
    if (!WRITER_ID.test(other) || other < incarnation) continue;
    const time = (BigInt(`0x${other.slice(0, TIME_DIGITS)}`) + 1n).toString(16).padStart(TIME_DIGITS, '0');
    // The maximum timestamp cannot be exceeded; the random digits still keep the ids distinct.
    if (time.length === TIME_DIGITS) incarnation = time + minted.slice(TIME_DIGITS);
  }
  return incarnation;
}

export function identityOf({ incarnation, boot }: WritingRecord, fresh: boolean): WritingIdentity {
  return { incarnation, boot, fresh };
}

/** Parses the writer record of the IDENTITY file; undefined if it is malformed. */
export function readWriting(value: unknown): WritingRecord | null | undefined {
  if (value === null) return null;
  if (typeof value !== 'object') return undefined;
  const { incarnation, boot, whole }: { incarnation?: unknown; boot?: unknown; whole?: unknown } = { ...value };
  if (typeof incarnation !== 'string' || !WRITER_ID.test(incarnation)) return undefined;
  if (typeof boot !== 'number' || !Number.isSafeInteger(boot) || boot < 1) return undefined;
  return typeof whole === 'boolean' ? { incarnation, boot, whole } : undefined;
}
