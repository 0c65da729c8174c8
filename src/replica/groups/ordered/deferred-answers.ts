import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { ReplayRequest, ReplayResponse } from '../../../engines/messages.js';
import { failBatch, type WriteBatch } from '../common/pending.js';
import type { Receipt } from '../execution/receipt.js';
import { decodeResults, type EntryResult } from './entry-results.js';

/** A committed entry of a local batch, which the member has applied in part or not at all. */
export interface UnappliedEntry extends Pick<Entry, 'index' | 'term'> {
  /** A copy of the batch that ends with the entry's last command. `answered` is the position of the entry's first one. */
  readonly batch: WriteBatch;
  /** The batch position of the first command that is unanswered. */
  readonly next: number;
  /** The leader's replies, if the leader has executed the commands. */
  readonly answers: Receipt['answers'] | null;
}

export interface DeferredAnswersOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  peers(): readonly ReplicaId[];
  send(request: ReplayRequest): void;
  /** Answers the entry's waiters. `results` has one element for each of its commands. */
  answer(entry: UnappliedEntry, results: readonly EntryResult[]): void;
  countUnknown(): void;
}

interface Deferred {
  readonly entry: UnappliedEntry;
  readonly deadlineMs: number;
  /** The peers that may still send the results. */
  readonly awaited: Set<ReplicaId>;
  results: readonly EntryResult[] | null;
}

/**
 * The committed writes of a halted member, which wait for their results from a peer's replay (replays.ts). They are
 * answered in log order. Every peer is asked at once, because a replay needs a checkpoint that precedes the entry.
 */
export class DeferredAnswers {
  readonly #options: DeferredAnswersOptions;
  readonly #queue: Deferred[] = [];

  constructor(options: DeferredAnswersOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#queue.length;
  }

  add(entry: UnappliedEntry): void {
    const { clock, requestTimeoutMs, self } = this.#options;
    const { index, term } = entry;
    const awaited = new Set(this.#options.peers());
    this.#queue.push({ entry, deadlineMs: clock.monotonicMs() + requestTimeoutMs, awaited, results: null });
    for (const to of awaited) this.#options.send({ type: 'replayRequest', from: self, to, index, term });
  }

  onResponse({ from, index, results: bytes, term }: Omit<ReplayResponse, 'to' | 'type'>): void {
    const deferred = this.#queue.find(({ entry }) => entry.index === index && entry.term === term);
    if (deferred?.results !== null || !deferred.awaited.delete(from)) return;
    const { answered, waiters } = deferred.entry.batch;
    const results = decodeResults(bytes);
    if (results.length === waiters.length - answered) deferred.results = results;
    this.settle(Number.NEGATIVE_INFINITY);
  }

  /** Answers the leading entries that have their results, and fails those that no peer can replay or that are due. */
  settle(dueMs: number): void {
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const { awaited, deadlineMs, entry, results } = first;
      if (results === null && awaited.size > 0 && deadlineMs > dueMs) return;
      this.#queue.shift();
      if (results !== null) this.#options.answer(entry, results);
      else {
        this.#options.countUnknown();
        fail(entry, new KvorumError('outcome_unknown', NO_RESULT));
      }
    }
  }

  failAll(error: KvorumError): void {
    for (const { entry } of this.#queue.splice(0)) fail(entry, error);
  }
}

const NO_RESULT = 'The write is committed, but this copy is damaged and no other replica could supply the result';

function fail({ batch, next }: UnappliedEntry, error: KvorumError): void {
  failBatch({ ...batch, answered: next }, error);
}
