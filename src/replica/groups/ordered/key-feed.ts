import type { ChangeHistory } from '../../../state-machine/index.js';
import type { KeyFeed, KeyObserver } from '../../change-feed.js';

/** The changed keys of a leader-based group, read from its change history. */
export class OrderedKeyFeed implements KeyFeed {
  readonly #observers = new Set<KeyObserver>();
  readonly #currentHistory: () => ChangeHistory;
  #history: ChangeHistory | null = null;
  /** The first revision that has not been reported. */
  #next = 0;

  constructor(currentHistory: () => ChangeHistory) {
    this.#currentHistory = currentHistory;
  }

  get isObserved(): boolean {
    return this.#observers.size > 0;
  }

  observe(observer: KeyObserver): () => void {
    if (!this.isObserved) {
      this.#history = this.#currentHistory();
      this.#next = this.#history.last + 1;
    }
    this.#observers.add(observer);
    return () => {
      this.#observers.delete(observer);
      if (!this.isObserved) this.#history = null;
    };
  }

  report(): void {
    if (!this.isObserved) return;
    const history = this.#currentHistory();
    const { first, flushed, last } = history;
    const [next, isReplaced] = [history.resumeAt(this.#next), history !== this.#history];
    this.#history = history;
    this.#next = last + 1;
    for (const observer of this.#observers) {
      if (isReplaced || next < first) {
        if (flushed >= next) observer.onFlush();
        else observer.onGap();
        continue;
      }
      for (let revision = next; revision <= last; revision++) {
        if (revision === flushed) observer.onFlush();
        for (const key of history.keysAt(revision)) observer.onKey(key, revision, '');
      }
    }
  }
}
