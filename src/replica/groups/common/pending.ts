import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { assert } from '../../../base/assert.js';
import type { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import { fingerprintOf, sameCommands } from '../../../kv/compressed-batch.js';
import type { Level, WriteWaiter } from '../../router.js';
import type { InterleavedReads } from './interleaved-reads.js';
import { MultiMap } from '../../../base/multi-map.js';

const NONE: readonly WriteBatch[] = [];

/** A sealed batch and its clients: `waiters[i]` has submitted the command at position i. */
export interface WriteBatch {
  /** A sequence number of this member, never derived from client input. Negative for renewals (`isUnordered`). */
  readonly id: number;
  payload: Uint8Array;
  waiters: readonly WriteWaiter[];
  readonly tokens: readonly number[];
  /** The consistency level of each command in a leaderless group; null if the local replica suffices for all. */
  readonly levels: readonly Level[] | null;
  /** The highest Lamport counter that the batch's clients have seen, in a leaderless group. */
  readonly seenCounter: number;
  /** The reads that are interleaved with the batch's writes; null if there are none. */
  readonly reads: InterleavedReads | null;
  /** True if the batch holds calls that the leader has to execute. */
  readonly needsLeader: boolean;
  /** True if the payload has a tag, so that no other batch has the same bytes. */
  readonly isTagged?: boolean;
  /** True if a waiter has `isWithdrawn`. */
  readonly mayBeWithdrawn?: boolean;
  /** Set once the batch has timed out for its waiters without `patienceMs`. It is then never proposed again. */
  isOverdue?: true;
  /**
   * The number of leading commands that are applied and answered: the leader may spread a request over several entries.
   */
  answered: number;
  /** The batch's deadline and start time. Both advance while the leader works through this batch or an earlier one. */
  deadlineMs: number;
  proposedMs: number;
}

/** True for a batch of renewals. It commutes with other writes, so neither waits for the other or is refused for it. */
export function isUnordered({ id }: WriteBatch): boolean {
  return id < 0;
}

/** Answers the unanswered commands of a batch, and its interleaved reads, with `error`. */
export function failBatch(batch: WriteBatch, error: KvorumError): void {
  for (let at = batch.answered; at < batch.waiters.length; at++) {
    batch.waiters[at]?.onError(batch.tokens[at] ?? 0, error);
  }
  batch.reads?.fail(error);
}

/** A batch and the position at which the leader of `term` has appended it. */
export interface Appended {
  readonly batch: WriteBatch;
  readonly index: LogIndex;
  readonly term: Term;
}

/** A batch whose proposal has no outcome yet, with the leader that is to append it. */
interface Proposed {
  readonly batch: WriteBatch;
  readonly leader: ReplicaId | null;
  readonly term: Term;
  /** True if the batch's entry can be recognized by its bytes, which those of a request's effects cannot. */
  readonly isTagged: boolean;
  /** The batch's deadline, shortened once the leader's answer can no longer be expected. */
  deadlineMs: number;
  /** The number of the last extension that the deadlines reflect. */
  extension: number;
}

/** A restart of the timeouts of the batches from `fromId` on that were proposed before it. */
interface Extension {
  readonly number: number;
  readonly fromId: number;
  readonly atMs: number;
  readonly deadlineMs: number;
}

/**
 * Tracks batches from their proposal until they are applied or time out: first by id, then by the index and term at
 * which they were appended.
 *
 * Leaders of several terms may have appended at one index, and any of these entries can still be committed (Raft paper,
 * figure 8), so the table keeps all of them.
 *
 * Invariant: only ticks, snapshots and changes of the leader scan the table, so a request costs the same under any backlog.
 */
export class ProposalTable {
  /** Proposals by batch id, or by the ticket of a request. A request stays here until its last command is applied. */
  #proposed = new Map<number, Proposed>();
  readonly #appended = new Map<LogIndex, readonly Appended[]>();
  #appendedCount = 0;
  /** The numbers of proposals that need the leader, and of tagged ones. */
  #requests = 0;
  #taggedCount = 0;
  /** No batch in the table has a higher id. */
  #idMax = 0;
  /** The extensions that some deadlines do not reflect yet, ascending in both number and `fromId`. */
  #extensions: Extension[] = [];
  #lastExtension = 0;
  /** The ids of the tagged proposals by their fingerprints; null until an entry arrives before the leader's answer. */
  #tagged: MultiMap<number, number> | null = null;

  get size(): number {
    return this.#proposed.size + this.#appendedCount;
  }

  /** True if the table holds a batch submitted after `id`, so that proposing `id` again would reorder writes. */
  hasLater(id: number): boolean {
    if (this.#idMax <= id) return false;
    for (const { batch } of this.#proposed.values()) if (batch.id > id) return true;
    for (const there of this.#appended.values()) if (there.some(({ batch }) => batch.id > id)) return true;
    return false;
  }

  /** The highest batch id that was proposed before `term` and has no outcome yet; 0 if there is none. */
  lastProposedBefore(term: Term): number {
    let last = 0;
    for (const proposed of this.#proposed.values()) if (proposed.term < term) last = Math.max(last, proposed.batch.id);
    return last;
  }

  /** Records a proposal, with the leader and term that were known when the engine got it. */
  propose(batch: WriteBatch, leader: ReplicaId | null, term: Term, id = batch.id): void {
    assert(!this.#proposed.has(id), 'a proposal id is used once');
    if (batch.id > this.#idMax || this.#proposed.size + this.#appendedCount === 0) this.#idMax = batch.id;
    const isTagged = batch.isTagged === true && id === batch.id;
    this.#proposed.set(id, {
      batch,
      leader,
      term,
      isTagged,
      deadlineMs: batch.deadlineMs,
      extension: this.#lastExtension,
    });
    if (batch.needsLeader) this.#requests++;
    if (isTagged) this.#taggedCount++;
    if (isTagged) this.#tagged?.add(fingerprintOf(batch.payload), id);
  }

  /** The batch that was proposed under `id` and has no outcome yet. */
  proposedAs(id: number): WriteBatch | undefined {
    return this.#proposed.get(id)?.batch;
  }

  /** True while a proposed batch that needs the leader is not fully applied. */
  get hasRequests(): boolean {
    return this.#requests > 0;
  }

  /** Removes the requests that were proposed before `term`. */
  takeRequestsBefore(term: number): WriteBatch[] {
    const taken: WriteBatch[] = [];
    for (const [id, proposed] of this.#proposed) {
      if (id === proposed.batch.id || proposed.term >= term) continue;
      this.takeProposed(id);
      taken.push(proposed.batch);
    }
    return taken;
  }

  /** Restarts the timeout of batch `id` and of those that are queued behind it at the leader. */
  prolong(id: number, nowMs: number, timeoutMs: number): void {
    if (this.#proposed.size === 0) return;
    const extensions = this.#extensions;
    while (extensions.length > 0 && (extensions[extensions.length - 1] as Extension).fromId >= id) extensions.pop();
    extensions.push({ number: ++this.#lastExtension, fromId: id, atMs: nowMs, deadlineMs: nowMs + timeoutMs });
  }

  /** Applies the latest extension that covers a proposal. Batches take effect in order, so that is mostly the last one. */
  #extend(proposed: Proposed): void {
    const { batch } = proposed;
    for (let at = this.#extensions.length - 1; at >= 0; at--) {
      const { atMs, deadlineMs, fromId, number } = this.#extensions[at] as Extension;
      if (number <= proposed.extension) return;
      if (fromId > batch.id) continue;
      batch.proposedMs = atMs;
      batch.deadlineMs = proposed.deadlineMs = deadlineMs;
      proposed.extension = number;
      return;
    }
  }

  /** Must precede each use of the proposals' deadlines. */
  #extendAll(): void {
    if (this.#extensions.length === 0) return;
    for (const proposed of this.#proposed.values()) this.#extend(proposed);
    this.#extensions = [];
  }

  /** Removes the batch that was proposed under `id`, once the proposal has an outcome. */
  takeProposed(id: number): WriteBatch | undefined {
    const found = this.#proposed.get(id);
    if (found === undefined) return undefined;
    const { batch, isTagged } = found;
    this.#proposed.delete(id);
    if (batch.needsLeader) this.#requests--;
    if (isTagged) this.#taggedCount--;
    if (this.#extensions.length > 0) this.#extend(found);
    if (this.#proposed.size > 0) {
      if (isTagged) this.#tagged?.delete(fingerprintOf(batch.payload), id);
      return batch;
    }
    // V8 links each outgrown table of a Map to its successor. Once one is tenured, all later ones and their stale entries
    // outlive every scavenge, so the payloads would force a full collection every few seconds.
    this.#proposed = new Map();
    this.#extensions.length = 0;
    this.#tagged = null;
    return batch;
  }

  /** Removes the tagged batch that `entry` holds, if its proposal has no outcome yet. */
  takeTagged({ payload, term }: Entry): WriteBatch | undefined {
    if (this.#taggedCount === 0) return undefined;
    for (const id of (this.#tagged ??= this.#indexTagged()).get(fingerprintOf(payload))) {
      const proposed = this.#proposed.get(id) as Proposed;
      if (proposed.term === term && sameCommands(payload, proposed.batch.payload)) return this.takeProposed(id);
    }
    return undefined;
  }

  #indexTagged(): MultiMap<number, number> {
    const tagged = new MultiMap<number, number>();
    for (const [id, { batch, isTagged }] of this.#proposed) if (isTagged) tagged.add(fingerprintOf(batch.payload), id);
    return tagged;
  }

  /** Extends each expired deadline to `untilMs` of its batch, if that is later. Returns the extended batches. */
  postponeDue(nowMs: number, untilMs: (batch: WriteBatch) => number): readonly WriteBatch[] {
    if (this.size === 0) return NONE;
    this.#extendAll();
    const postponed: WriteBatch[] = [];
    const postpone = (batch: WriteBatch): boolean => {
      const deadlineMs = untilMs(batch);
      if (deadlineMs <= nowMs) return false;
      batch.deadlineMs = deadlineMs;
      postponed.push(batch);
      return true;
    };
    for (const proposed of this.#proposed.values()) {
      if (proposed.deadlineMs <= nowMs && postpone(proposed.batch)) proposed.deadlineMs = proposed.batch.deadlineMs;
    }
    for (const there of this.#appended.values())
      for (const { batch } of there) if (batch.deadlineMs <= nowMs) postpone(batch);
    return postponed;
  }

  /** Records that a batch was appended at (index, term). */
  appended(batch: WriteBatch, index: LogIndex, term: Term): void {
    const there = this.#appended.get(index) ?? [];
    assert(!there.some((other) => other.term === term), 'one leader appends one batch at an index');
    this.#appended.set(index, [...there, { batch, index, term }]);
    this.#appendedCount++;
    if (batch.id > this.#idMax) this.#idMax = batch.id;
  }

  /** Removes the batches that were appended at `index`, in any term. */
  takeAppended(index: LogIndex): readonly Appended[] {
    if (this.#appendedCount === 0) return [];
    const there = this.#appended.get(index);
    if (there === undefined) return [];
    this.#appended.delete(index);
    this.#appendedCount -= there.length;
    return there;
  }

  /**
   * Removes the batches appended before `term`. Terms never decrease along the log, so they cannot be committed once an
   * entry of `term` is.
   */
  takeOlderThan(term: Term): WriteBatch[] {
    return this.#takeAppendedIf((appended) => appended.term < term);
  }

  /** Shortens to `deadlineMs` the deadlines of the proposals that were forwarded to `peer`. */
  shortenDeadlinesAt(peer: ReplicaId, deadlineMs: number): void {
    this.#extendAll();
    for (const proposed of this.#proposed.values()) {
      if (proposed.leader === peer && proposed.deadlineMs > deadlineMs) proposed.deadlineMs = deadlineMs;
    }
  }

  /** Shortens to `deadlineMs` the deadlines of the proposals that went to a leader before `term`. */
  shortenDeadlinesBefore(term: Term, deadlineMs: number): void {
    this.#extendAll();
    for (const proposed of this.#proposed.values()) {
      if (proposed.term < term && proposed.deadlineMs > deadlineMs) proposed.deadlineMs = deadlineMs;
    }
  }

  /** Removes the appended batches whose deadline has passed, and returns them with their positions. */
  takeLate(nowMs: number): readonly Appended[] {
    return this.#appendedCount === 0 ? [] : this.#takePlacedIf(({ batch }) => batch.deadlineMs <= nowMs);
  }

  /** Removes all batches whose deadline has passed. Their outcome is unknown. */
  takeExpired(nowMs: number): readonly WriteBatch[] {
    if (this.size === 0) return NONE;
    if (this.#extensions.length > 0) this.#extendAll();
    const expired: WriteBatch[] = [];
    for (const [id, { batch, deadlineMs }] of this.#proposed) {
      if (deadlineMs > nowMs) continue;
      this.takeProposed(id);
      expired.push(batch);
    }
    if (this.#appendedCount === 0) return expired;
    return [...expired, ...this.#takeAppendedIf(({ batch }) => batch.deadlineMs <= nowMs)];
  }

  /** Removes the batches appended up to `index`, whose entries a snapshot has replaced. */
  takeUpTo(index: LogIndex): WriteBatch[] {
    return this.#takeAppendedIf((appended) => appended.index <= index);
  }

  #takeAppendedIf(condition: (appended: Appended) => boolean): WriteBatch[] {
    return this.#takePlacedIf(condition).map(({ batch }) => batch);
  }

  #takePlacedIf(condition: (appended: Appended) => boolean): Appended[] {
    const taken: Appended[] = [];
    for (const [index, there] of this.#appended) {
      const gone = there.filter(condition);
      if (gone.length === 0) continue;
      if (gone.length === there.length) this.#appended.delete(index);
      else
        this.#appended.set(
          index,
          there.filter((appended) => !gone.includes(appended)),
        );
      for (const appended of gone) taken.push(appended);
    }
    this.#appendedCount -= taken.length;
    return taken;
  }

  takeAll(): WriteBatch[] {
    const proposed = [...this.#proposed.keys()].flatMap((id) => this.takeProposed(id) ?? []);
    return [...proposed, ...this.#takeAppendedIf(() => true)];
  }
}
