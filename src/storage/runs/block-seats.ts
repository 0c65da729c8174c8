/** Seats (base/seats.ts) for the records of a store: each block of a slice has as many as the fullest one needs. */
import { joinSeats, type Seats } from '../../base/seats.js';
import type { Loan } from '../../kv/records.js';
import { higher, lower, TOMBSTONE } from './record.js';
import { lookUp, sliceFrom, type Run, type Slice } from './run.js';
import { readsHeads, type Table } from './table.js';
import type { Pair } from './version.js';

/** The seats of a block that has not been counted: 4 KiB of the shortest records. */
const UNCOUNTED_SEATS = 512;
/** The number of counted blocks from which the fullest of them stands for the others. */
const SAMPLE_BLOCKS = 256;

interface Sample {
  blocks: number;
  recordsMax: number;
}

/** The records per block of one table. The index lacks them, so draws count the blocks that they meet. */
class Census {
  /** By block; 0 if it has not been counted. */
  readonly #counts: Uint16Array;
  /** By the first byte of the keys, which tells the kinds of records apart. */
  readonly #samples = new Map<string, Sample>();

  constructor(blocks: number) {
    this.#counts = new Uint16Array(blocks);
  }

  sampleOf(key: string): Sample {
    let sample = this.#samples.get(key.charAt(0));
    if (sample === undefined) this.#samples.set(key.charAt(0), (sample = { blocks: 0, recordsMax: 0 }));
    return sample;
  }

  /**
   * The seats for each of the blocks [first, last]. In a long range, the last records of a block that is fuller than all
   * counted ones have no seat until a draw meets that block.
   */
  seatsPerBlock(first: number, last: number, sample: Sample): number {
    if (last - first >= SAMPLE_BLOCKS) return sample.blocks < SAMPLE_BLOCKS ? UNCOUNTED_SEATS : sample.recordsMax;
    let seats = 0;
    for (let block = first; block <= last; block++)
      seats = Math.max(seats, (this.#counts[block] as number) || UNCOUNTED_SEATS);
    return seats;
  }

  count(table: Table, block: number, sample: Sample): number {
    if (this.#counts[block] === 0) {
      this.#counts[block] = table.countRecords(block);
      sample.blocks++;
    }
    const records = this.#counts[block] as number;
    sample.recordsMax = Math.max(sample.recordsMax, records);
    return records;
  }
}

const censuses = new WeakMap<Table, Census>();

function censusOf(table: Table): Census {
  let census = censuses.get(table);
  if (census === undefined) censuses.set(table, (census = new Census(table.index.blocks)));
  return census;
}

/** The seats of the live pairs in [start, end). With a loan, a value lasts until the next read of any store. */
export function seatsIn(runs: readonly Run[], start: string, end: string, loan?: Loan): Seats<Pair> {
  const parts: Seats<Pair>[] = [];
  for (const [age, run] of runs.entries()) {
    const newer = runs.slice(0, age);
    for (let at = sliceFrom(run, start); at < run.length; at++) {
      const slice = run[at] as Slice;
      const [from, to] = [higher(start, slice.start), lower(end, slice.end)];
      if (from >= to) break;
      if (slice.table.info.dataBytes > 0) parts.push(seatsOfTable(slice.table, from, to, newer, loan));
    }
  }
  return joinSeats(parts);
}

function seatsOfTable(table: Table, start: string, end: string, newer: readonly Run[], loan?: Loan): Seats<Pair> {
  const census = censusOf(table);
  const sample = census.sampleOf(start);
  const [first, last] = [table.blockOf(start), table.blockOf(end)];
  const perBlock = census.seatsPerBlock(first, last, sample);
  return {
    count: (last - first + 1) * perBlock,
    occupantOf(seat) {
      const [block, position] = [first + Math.floor(seat / perBlock), seat % perBlock];
      if (position >= census.count(table, block, sample)) return undefined;
      const { key, kind } = table.recordAt(block, position, readsHeads(loan));
      if (kind === TOMBSTONE || key < start || key >= end || lookUp(newer, key) !== undefined) return null;
      // The lookup may have replaced the block.
      const record = table.recordAt(block, position, readsHeads(loan));
      return [key, loan === undefined ? record.copyValue() : record.lendValue(loan)];
    },
  };
}
