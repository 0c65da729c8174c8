const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `callback` when the signal is aborted, unless the returned function was called before. All callbacks of a signal
 * share one listener: Node.js warns from the eleventh on, and walks through all of them to add or remove one.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const own = callbacks.get(signal) ?? listen(signal);
  own.add(callback);
  return () => void own.delete(callback);
}

function listen(signal: AbortSignal): Set<() => void> {
  const own = new Set<() => void>();
  const callAll = (): void => {
    for (const callback of own) callback();
    own.clear();
  };
  callbacks.set(signal, own);
  signal.addEventListener('abort', callAll, { once: true });
  return own;
}
