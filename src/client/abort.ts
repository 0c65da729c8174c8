/** The callbacks of each signal. Adding a listener to the signal itself takes time in proportion to those that it has. */
const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `callback` when `signal` is aborted from now on, unless the returned function was called before. */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const all = callbacks.get(signal) ?? new Set();
  if (all.size === 0) {
    callbacks.set(signal, all);
    signal.addEventListener('abort', callAll);
  }
  all.add(callback);
  return () => {
    if (all.delete(callback) && all.size === 0) signal.removeEventListener('abort', callAll);
  };
}

function callAll(this: AbortSignal): void {
  for (const callback of callbacks.get(this) ?? []) callback();
}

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
