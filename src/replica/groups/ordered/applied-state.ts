import type { LogIndex, Revision, Term } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import type { Entry } from '../../../engines/entry.js';
import type { CacheBudget } from '../../../kv/cache.js';
import { KvStateMachine } from '../../../state-machine/index.js';
import type { KvReader } from '../../../kv/types.js';
import type { CheckpointMark, CheckpointStore } from '../../../storage/storage.js';
import type { MemberStats } from '../common/stats.js';
import { ApplyQueue } from './apply-queue.js';
import type { RisingClock } from '../../../base/rising-clock.js';

/** The deferred key lookups per tick, which take a few milliseconds, and those while writes wait for them. */
const SETTLED_PER_TICK = 1000;
const SETTLED_PER_STALLED_TICK = 4000;

/** A member's state machine, its applied position, and the queue of committed entries that are not applied yet. */
export class AppliedState {
  readonly #store: CheckpointStore;
  readonly #cacheBudget: CacheBudget | undefined;
  readonly #queue = new ApplyQueue();
  kv: KvStateMachine;
  #clock: (() => number) | null = null;
  #onProgress: (() => void) | null = null;
  #scriptClock: RisingClock | null = null;
  index: LogIndex;
  term: Term;
  /** The damage that has halted the member. The state may then hold part of an entry, and is never changed again. */
  damage: KvorumError | null = null;
  /** The last entry that a halted member has taken from the queue. */
  #skipped = 0 as LogIndex;

  /** Opens the state at the last checkpoint. `baseTerm` is the applied term if there is no checkpoint. */
  constructor(store: CheckpointStore, baseTerm: Term, cacheBudget?: CacheBudget) {
    this.#store = store;
    this.#cacheBudget = cacheBudget;
    this.kv = this.#open(store.mark?.meta ?? null);
    this.index = store.mark?.index ?? (0 as LogIndex);
    this.term = store.mark?.term ?? baseTerm;
  }

  #open(meta: Uint8Array | null): KvStateMachine {
    const kv = KvStateMachine.open(this.#store, meta, undefined, this.#cacheBudget);
    kv.defer();
    return kv;
  }

  /**
   * Performs some of the key lookups that log replay has deferred, once the member has caught up or its memtable is
   * full. No checkpoint is written until they are done. Called at each tick.
   */
  settle(caughtUp: boolean, isStalled: boolean): void {
    if (caughtUp || isStalled) this.kv.settle(isStalled ? SETTLED_PER_STALLED_TICK : SETTLED_PER_TICK);
  }

  /** Sets the clock that readers use when the last entry's timestamp is older. */
  set clock(clock: () => number) {
    this.#clock = clock;
    this.kv.clock = clock;
  }

  set scriptClock(clock: RisingClock) {
    this.#scriptClock = clock;
    this.kv.scriptClock = clock;
  }

  /** Sets the function that is called every few milliseconds during a long apply. */
  set onProgress(onProgress: () => void) {
    this.#onProgress = onProgress;
    this.kv.onProgress = onProgress;
  }

  get reader(): KvReader {
    return this.kv.reader;
  }

  get revision(): Revision {
    return this.kv.reader.revision;
  }

  get checkpointIndex(): LogIndex {
    return this.#store.mark?.index ?? (0 as LogIndex);
  }

  /** True if no committed entry waits to be applied. */
  get isIdle(): boolean {
    return this.#queue.isEmpty;
  }

  /** The committed entry that is applied next. */
  get next(): Entry | undefined {
    return this.#queue.first;
  }

  /** Queues committed entries, which arrive in log order. */
  add(entries: readonly Entry[]): void {
    this.#queue.add(entries);
  }

  /** Advances the applied position to an entry that has just been applied. */
  reached({ index, term }: Entry): void {
    this.index = index;
    this.term = term;
  }

  /** Notes that a halted member has passed an entry without applying it. */
  skipped({ index }: Entry): void {
    this.#skipped = index;
  }

  /** The last entry that was applied or skipped. */
  get passedIndex(): LogIndex {
    return this.#skipped > this.index ? this.#skipped : this.index;
  }

  /** Applies one turn's share of the queued entries, and returns their number. `apply` must call `reached` or `skipped` for each. */
  run(stats: MemberStats, apply: (entry: Entry) => void, mustWait: (entry: Entry) => boolean): number {
    const usedBefore = this.kv.usedRevisions;
    const count = this.#queue.run(this.passedIndex, apply, () => this.kv.work, mustWait);
    stats.entriesApplied += count;
    stats.commandsApplied += this.kv.usedRevisions - usedBefore;
    return count;
  }

  /**
   * Reopens the state from an installed snapshot. If it `replaces` a diverged history, all queued entries are dropped.
   */
  install(mark: CheckpointMark, replaces: boolean): void {
    this.kv = this.#open(mark.meta);
    if (this.#clock !== null) this.kv.clock = this.#clock;
    if (this.#scriptClock !== null) this.kv.scriptClock = this.#scriptClock;
    if (this.#onProgress !== null) this.kv.onProgress = this.#onProgress;
    this.index = mark.index;
    this.term = mark.term;
    if (replaces) this.#queue.clear();
    else this.#queue.dropUpTo(mark.index);
  }
}
