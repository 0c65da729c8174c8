import type { Revision } from '../../base/brand.js';
import type { AppliedBatch } from '../dotted/types.js';
import type { KeyNotice, KeyString, ResultSink } from '../types.js';
import { EffectReader, RECLAIMED, type Effect, type KeyEffect } from './effects.js';
import type { HasSeen, Stamp } from './stamp.js';
import type { MergedState } from './state.js';

/** The dotted state of the group, for one batch. */
export interface ApplyHost {
  readonly hasSeen: HasSeen;
  /** The keys whose effects are skipped. */
  readonly unreadable: ReadonlyMap<KeyString, unknown>;
  dropItem(key: KeyString, counter: number): void;
  /** Adds the key to `unreadable` if the error is damage and the member may go on; otherwise throws it. */
  skip(key: KeyString, error: unknown): void;
}

/** Applies a merge batch, and returns the number of its commands. `sink.onPut` reports each, since the origin has their results. */
export function applyMergeBatch(
  state: MergedState,
  batch: AppliedBatch,
  host: ApplyHost,
  sink: ResultSink | null,
): number {
  const { counter, origin, seq, wallMs } = batch;
  const dot = { origin, seq };
  const reader = new EffectReader(batch.payload, dot);
  let position = 0;
  state.isUsed = true;
  state.hasGenerations ||= reader.hasGenerations;
  for (; !reader.done; position++) {
    applyCommand(state, reader, { origin, seq, counter: counter + position, wallMs }, host);
    sink?.onPut(position, false, (counter + position) as Revision, dot);
  }
  state.commit();
  return position;
}

/** Like `applyMergeBatch`, and yields after each command, when the state may be read. */
export function* applyMergeSteps(state: MergedState, batch: AppliedBatch, host: ApplyHost): Generator<void, void> {
  const { counter, origin, seq, wallMs } = batch;
  const reader = new EffectReader(batch.payload, { origin, seq });
  state.isUsed = true;
  state.hasGenerations ||= reader.hasGenerations;
  for (let position = 0; !reader.done; position++)
    yield applyCommand(state, reader, { origin, seq, counter: counter + position, wallMs }, host);
  state.commit();
}

function applyCommand(state: MergedState, reader: EffectReader, stamp: Stamp, host: ApplyHost): void {
  const notice = state.onCommand && { keys: new Set<KeyString>(), events: [] as KeyNotice[] };
  for (let index = 0, next = reader.next(); next !== null; index++) {
    const effect: Effect = next;
    next = reader.next();
    state.elements.onStep();
    if (effect.kind === 'event') notice?.events.push([effect.event, effect.key]);
    else if (effect.kind === 'settle') state.settle(effect);
    else if (effect.kind === 'dropItem') host.dropItem(effect.key, stamp.counter);
    else {
      if (effect.kind === 'cut') state.logCuts(effect.key, { ...stamp, index, cuts: effect.cuts });
      applyToKey(state, effect, stamp, host, next?.kind === 'assign' && next.key === effect.key);
      if (notice !== null && isObservable(effect)) notice.keys.add(effect.key);
    }
  }
  if (notice !== null && notice.keys.size > 0) state.report(notice.keys, notice.events, stamp);
}

export function isObservable(effect: KeyEffect): boolean {
  return effect.kind === 'clear' ? (effect.scope & RECLAIMED) === 0 : effect.kind !== 'cut';
}

function applyToKey(state: MergedState, effect: KeyEffect, stamp: Stamp, host: ApplyHost, hasMore: boolean): void {
  const { key } = effect;
  if (host.unreadable.size > 0 && host.unreadable.has(key)) return;
  try {
    const draft = state.draft(key, true);
    if (draft.isNew) state.stragglers.beforeCreate(key, stamp);
    draft.apply(effect, stamp, host.hasSeen);
    if (!hasMore) draft.flush();
  } catch (error) {
    state.discard(key);
    host.skip(key, error);
  }
}
