import { forwardTo } from './forward.js';
import { Inconclusive, Violation, type Observer } from './types.js';
import type { WorldTime } from './virtual-time.js';

export type ObserverDispatcher = Required<Observer>;

/**
 * Dispatches events to all observers. An error that one throws ends the run after the event. It never propagates into
 * the observed code, which would treat it as its own failure and report it to clients.
 */
export function createDispatcher(time: WorldTime, observers: readonly Observer[]): ObserverDispatcher {
  return forwardTo(observers, (error) => {
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const known = error instanceof Violation || error instanceof Inconclusive;
    time.violate(known ? error : new Violation('checker-failed', reason));
  });
}
