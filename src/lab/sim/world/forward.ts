import type { Observer } from './types.js';

type Listener = (...event: readonly unknown[]) => void;

/**
 * An observer that forwards every event to `observers` in order, including those appended to the array later. An error
 * that one throws goes to `onError`, if that is given.
 */
export function forwardTo(observers: readonly Observer[], onError?: (error: unknown) => void): Required<Observer> {
  // Listeners are bound once, because most observers ignore most events, and each lookup would be megamorphic.
  const forward = (name: keyof Observer): Listener => {
    const listeners: Listener[] = [];
    let known = 0;
    return (...event) => {
      for (; known < observers.length; known++) {
        const observer = observers[known] as Partial<Record<keyof Observer, Listener>>;
        if (observer[name] !== undefined) listeners.push(observer[name].bind(observer));
      }
      try {
        for (const listener of listeners) listener(...event);
      } catch (error) {
        if (onError === undefined) throw error;
        onError(error);
      }
    };
  };
  return {
    onStarted: forward('onStarted'),
    onCrashed: forward('onCrashed'),
    onWiped: forward('onWiped'),
    onRolledBack: forward('onRolledBack'),
    onSetAside: forward('onSetAside'),
    onRepair: forward('onRepair'),
    onFloor: forward('onFloor'),
    onDurable: forward('onDurable'),
    onDurableLate: forward('onDurableLate'),
    onMessage: forward('onMessage'),
    onReceived: forward('onReceived'),
    onApplied: forward('onApplied'),
    onDiscarded: forward('onDiscarded'),
    onDelivered: forward('onDelivered'),
    onExecuted: forward('onExecuted'),
    onCheckpoint: forward('onCheckpoint'),
    onCheckpointFound: forward('onCheckpointFound'),
    onTurn: forward('onTurn'),
    onAcknowledged: forward('onAcknowledged'),
    onRead: forward('onRead'),
  };
}
