import type { Observer } from './types.js';

/** An observer that forwards every event to `observers` in order, including those added to the array later. */
export function forwardTo(observers: readonly Observer[]): Observer {
  return {
    onStarted: (process, recovered) => {
      for (const each of observers) each.onStarted?.(process, recovered);
    },
    onCrashed: (process) => {
      for (const each of observers) each.onCrashed?.(process);
    },
    onWiped: (process) => {
      for (const each of observers) each.onWiped?.(process);
    },
    onRolledBack: (process) => {
      for (const each of observers) each.onRolledBack?.(process);
    },
    onDurable: (process, records) => {
      for (const each of observers) each.onDurable?.(process, records);
    },
    onDurableLate: (process, records) => {
      for (const each of observers) each.onDurableLate?.(process, records);
    },
    onMessage: (process, group, message) => {
      for (const each of observers) each.onMessage?.(process, group, message);
    },
    onReceived: (process, group, message) => {
      for (const each of observers) each.onReceived?.(process, group, message);
    },
    onApplied: (process, group, entry) => {
      for (const each of observers) each.onApplied?.(process, group, entry);
    },
    onDiscarded: (process, group, discarded) => {
      for (const each of observers) each.onDiscarded?.(process, group, discarded);
    },
    onDelivered: (process, group, batch) => {
      for (const each of observers) each.onDelivered?.(process, group, batch);
    },
    onCheckpoint: (process, group, mark, installed, digest) => {
      for (const each of observers) each.onCheckpoint?.(process, group, mark, installed, digest);
    },
    onCheckpointFound: (process, group, mark) => {
      for (const each of observers) each.onCheckpointFound?.(process, group, mark);
    },
    onTurn: (process) => {
      for (const each of observers) each.onTurn?.(process);
    },
    onAcknowledged: (process, revision, dot) => {
      for (const each of observers) each.onAcknowledged?.(process, revision, dot);
    },
    onRead: (process, revision, floor) => {
      for (const each of observers) each.onRead?.(process, revision, floor);
    },
  };
}
