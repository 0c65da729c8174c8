/**
 * Looks the members of one collection up in others, for intersections and differences. A point read costs ten times as
 * much as a member of a whole read, so a batch of candidates is indexed, and an operand of similar length is read whole.
 */
import { KeyProbe, KeyTable } from '../../../native-like/key-table/index.js';
import { SIEVE_LEVEL } from '../feature-level.js';
import type { ByteSource, ElementSink } from './element-sink.js';
import type { Meter } from './meter.js';

/** The longest member of a collection that is indexed or read whole. */
export const SIEVED_BYTES_MAX = 128;
/** An operand is read whole if it has at most this many members per candidate. */
const MEMBERS_PER_CANDIDATE = 8;
/** Fewer candidates do not repay their index. */
const INDEXED_MIN = 32;
const BATCH_BYTES_MAX = 4 * 1024 * 1024;
/** The memory of a candidate besides its bytes: its objects, its share of the index, and its score. */
const CANDIDATE_BYTES = 256;
/** Work units for indexing a candidate, or for looking a member up in the index. */
const INDEX_WORK = 30;

export interface Operand<T> {
  readonly length: number;
  /** A point read. Returns null if the candidate is absent, and 1 for a member without a score. */
  scoreOf(candidate: T): number | null;
  /** Passes on the identity of each member, and its score if it has one. Absent if members may be long. */
  readonly emit?: ((sink: ElementSink) => void) | undefined;
}

export interface Sieve<T> {
  readonly meter: Meter;
  readonly level: number;
  readonly candidates: Iterable<T>;
  /** Upper bounds for the number of candidates, and for the bytes of an identity. */
  readonly length: number;
  readonly bytesMax: number;
  /** The number of results that the caller takes at most. */
  readonly wanted: number;
  /** Points the probe at the bytes by which operands pass the candidate on. */
  identify(candidate: T, probe: KeyProbe): KeyProbe;
  /** Decides about a candidate by its score in the operand at `index`. A rejected one meets no further operand. */
  keeps(candidate: T, score: number | null, index: number): boolean;
}

/** Yields the candidates that pass all operands, in their order. */
export function* sift<T>(sieve: Sieve<T>, operands: readonly Operand<T>[]): Generator<T, void> {
  const { bytesMax, candidates, length, level, meter, wanted } = sieve;
  // The index has up to twice the bytes of its keys.
  const candidateBytes = CANDIDATE_BYTES + 3 * bytesMax;
  const batchMax = Math.min(length, Math.floor(BATCH_BYTES_MAX / candidateBytes));
  const repays = ({ emit, length: members }: Operand<T>): boolean =>
    emit !== undefined && members <= MEMBERS_PER_CANDIDATE * batchMax;
  if (level < SIEVE_LEVEL || bytesMax > SIEVED_BYTES_MAX || batchMax < INDEXED_MIN || !operands.some(repays)) {
    for (const candidate of candidates)
      if (operands.every((operand, index) => sieve.keeps(candidate, operand.scoreOf(candidate), index)))
        yield candidate;
    return;
  }
  meter.hold(batchMax * candidateBytes);
  let batch: T[] = [];
  let size = Math.min(wanted, batchMax);
  for (const candidate of candidates) {
    if (batch.push(candidate) < size) continue;
    yield* siftBatch(sieve, operands, batch);
    batch = [];
    size = Math.min(4 * size, batchMax);
  }
  yield* siftBatch(sieve, operands, batch);
}

function siftBatch<T>(sieve: Sieve<T>, operands: readonly Operand<T>[], batch: readonly T[]): readonly T[] {
  let left = batch;
  for (const [index, operand] of operands.entries()) {
    if (left.length === 0) break;
    const isWorthIndexing = left.length >= INDEXED_MIN && operand.length <= MEMBERS_PER_CANDIDATE * left.length;
    if (operand.emit === undefined || !isWorthIndexing) {
      left = left.filter((candidate) => sieve.keeps(candidate, operand.scoreOf(candidate), index));
      continue;
    }
    const found = new Matches(sieve.meter, left.length);
    for (const candidate of left) found.add(sieve.identify(candidate, found.probe));
    operand.emit(found);
    left = left.filter((candidate, at) => sieve.keeps(candidate, found.scoreAt(at), index));
  }
  return left;
}

/** Collects the scores that an operand has for distinct candidates. */
class Matches implements ElementSink {
  readonly probe = new KeyProbe();
  readonly #meter: Meter;
  readonly #candidates = new KeyTable();
  /** NaN, which is no score, for a candidate that has not been met. */
  readonly #scores: Float64Array;
  /** The candidate that equals the last member; -1 for none. */
  #last = -1;

  constructor(meter: Meter, length: number) {
    this.#meter = meter;
    this.#scores = new Float64Array(length).fill(Number.NaN);
  }

  add(candidate: KeyProbe): void {
    this.#meter.chargeLocal(INDEX_WORK);
    this.#candidates.add(candidate);
  }

  bytes(source: ByteSource, start: number, end: number): void {
    this.#last = this.#candidates.find(this.#probeOf(source, start, end));
    this.score(1);
  }

  score(score: number): void {
    if (this.#last >= 0) this.#scores[this.#last] = score;
  }

  scoreAt(candidate: number): number | null {
    const score = this.#scores[candidate] as number;
    return Number.isNaN(score) ? null : score;
  }

  #probeOf(source: ByteSource, start: number, end: number): KeyProbe {
    this.#meter.chargeLocal(INDEX_WORK);
    const { probe } = this;
    return typeof source === 'string' ? probe.setText(source.slice(start, end)) : probe.setBytes(source, start, end);
  }
}
