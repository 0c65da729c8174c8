import { onAbort } from '../base/on-abort.js';

/**
 * An AbortController that follows its parent signals. Unlike AbortSignal.any, it leaves nothing on a long-lived parent
 * once disposed.
 */
export class Scope extends AbortController implements Disposable {
  readonly #leave: readonly (() => void)[];

  constructor(...given: readonly (AbortSignal | undefined)[]) {
    super();
    const parents = given.filter((parent) => parent !== undefined);
    this.#leave = parents.map((parent) => onAbort(parent, () => this.abort(parent.reason)));
    const aborted = parents.find((parent) => parent.aborted);
    if (aborted !== undefined) this.abort(aborted.reason);
  }

  [Symbol.dispose](): void {
    for (const leave of this.#leave) leave();
  }
}

/** Awaits `work`, but rejects with the signal's reason as soon as it is aborted. `work` is not cancelled. */
export function unlessAborted(work: Promise<void>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    void work.then(resolve, reject).then(onAbort(signal, abort));
    if (signal.aborted) abort();
  });
}
