import type { Revision } from '../../../base/brand.js';
import type { Cause, Change, ChangeHistory } from '../../../state-machine/index.js';
import { LISTED_MAX } from '../../../kv/history.js';
import { notifyListeners, type ChangeFeed } from '../../change-feed.js';
import type { MemberOptions } from '../common/options.js';
import type { AppliedState } from './applied-state.js';
import { KeptFlushes } from './flushes.js';
import { OrderedKeyFeed } from './key-feed.js';

/**
 * The least history per partition, so that a watch can resume after a short break even in a keyspace with very many
 * partitions.
 */
const BYTES_MIN = 64 * 1024;
/** The memory of one change besides its entry, which is about the size of a short key's command. */
const BYTES_PER_CHANGE = 64;

/**
 * The recent changes of a group, for watches. They cover about the entries that the log retains for lagging members, so
 * they cost little extra memory. The history starts at the last checkpoint after a restart, and at the snapshot after
 * an install.
 */
export class AppliedChanges implements ChangeFeed {
  readonly keys = new OrderedKeyFeed(() => this.#currentHistory());
  readonly flushes: KeptFlushes;
  readonly #state: AppliedState;
  readonly #listedMax: number;
  readonly #bytesMax: number;
  readonly #listeners = new Set<(isReplaced: boolean) => void>();
  #urgentListeners = 0;
  #history: ChangeHistory;
  #seen: Revision;

  constructor(
    state: AppliedState,
    options: Pick<MemberOptions, 'flushListedMax' | 'historyBytes' | 'retainBytes' | 'store'>,
  ) {
    this.#state = state;
    this.flushes = new KeptFlushes(options.store);
    this.#listedMax = options.flushListedMax ?? LISTED_MAX;
    this.#bytesMax = Math.max(options.historyBytes ?? options.retainBytes, BYTES_MIN);
    this.#history = this.#currentHistory();
    this.#seen = this.#history.last;
  }

  readonly #onCrowded = (): void => this.onApplied();

  #currentHistory(): ChangeHistory {
    const history = this.#state.kv.keepHistory();
    history.onCrowded = this.#onCrowded;
    history.listedMax = this.#listedMax;
    this.flushes.attach(history);
    return history;
  }

  get first(): Revision {
    return Math.max(this.#history.first, this.flushes.listedFrom) as Revision;
  }

  /** Unlike `first`, not past a flush whose deletions are not listed. Such a flush has no keyspace events. */
  get firstWithEvents(): Revision {
    return this.#history.first;
  }

  get last(): Revision {
    return this.#history.last;
  }

  resumeAt(next: number): Revision {
    return this.#history.resumeAt(next);
  }

  at(revision: Revision): readonly Change[] {
    return this.#history.at(revision);
  }

  causeOf(revision: Revision): Cause | null {
    return this.#history.causeOf(revision);
  }

  /** Starts or stops recording the cause of each revision. */
  keepCauses(isOn: boolean): void {
    this.#history.keepsCauses = isOn;
  }

  listen(onChanged: (isReplaced: boolean) => void, isUrgent = false): () => void {
    const listener = (isReplaced: boolean): void => onChanged(isReplaced); // The wrapper lets one function listen twice.
    this.#listeners.add(listener);
    if (isUrgent) this.#urgentListeners++;
    return () => {
      if (this.#listeners.delete(listener) && isUrgent) this.#urgentListeners--;
    };
  }

  get hasListeners(): boolean {
    return this.#listeners.size > 0;
  }

  /** True if a listener wants each change as soon as it is committed. */
  get isUrgent(): boolean {
    return this.#urgentListeners > 0 || this.keys.isObserved;
  }

  /**
   * Notifies the listeners and trims the history. Called at the end of a turn, within a turn with many changes, and
   * after a snapshot install.
   */
  onApplied(): void {
    const history = this.#currentHistory();
    const isReplaced = history !== this.#history;
    if (!isReplaced && history.last === this.#seen) return;
    this.#history = history;
    this.#seen = history.last;
    this.keys.report();
    notifyListeners(this.#listeners, isReplaced);
    history.trim(this.#bytesMax / BYTES_PER_CHANGE, this.#bytesMax);
  }
}
