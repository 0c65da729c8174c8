import type { DottedView } from '../../../kv/dotted/index.js';
import type { WritePath } from './write-path.js';

export interface RestaterOptions {
  readonly kv: Pick<DottedView, 'merged'>;
  readonly writes: Pick<WritePath, 'submit'>;
  mayWrite(): boolean;
}

/** Logs a member's stragglers as merge batches (kv/merged/DESIGN.md), one page at a time. */
export class Restater {
  readonly #options: RestaterOptions;
  #isWriting = false;

  constructor(options: RestaterOptions) {
    this.#options = options;
  }

  get hasWork(): boolean {
    const { isUsed, stragglers } = this.#options.kv.merged;
    return isUsed && stragglers.mayExist;
  }

  /** Called after each delivery, and once per tick, which repeats a failed write. Throws `checkpoint_corrupt`. */
  check(): void {
    if (this.#isWriting || !this.hasWork || !this.#options.mayWrite()) return;
    const { kv, writes } = this.#options;
    if (kv.merged.stragglers.nextPage().length === 0) return;
    const end = (): void => {
      this.#isWriting = false;
    };
    this.#isWriting = true;
    writes.submit({ operations: [], restated: [] }, { needsMember: true, onResult: end, onPut: end, onError: end }, 0);
  }
}
