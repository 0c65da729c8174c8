import { assert, assertDefined } from '../../base/assert.js';
import { encodeBatch } from './batch-codec.js';
import type { WriteOutcome } from './events.js';
import { firstCounterFloor } from './first-counter.js';
import type { LeaderlessState, WriteEvent } from './state.js';
import { raise, risenSince } from './vector.js';

export function isWritable(state: LeaderlessState): boolean {
  return state.start.phase === 'done' && state.renewing === null;
}

/** Appends a local batch, or parks it while a rollback may have lost writes at the next position. */
export function write(state: LeaderlessState, event: WriteEvent): void {
  if (isWritable(state)) return append(state, event);
  const bytes = state.parkedBytes + event.payload.length;
  if (state.parked.length > 0 && bytes > state.options.limits.unpersistedBytes) return refuse(state, event.id, 'busy');
  state.parked.push({ event, tick: state.tick });
  state.parkedBytes = bytes;
}

export function releaseParked(state: LeaderlessState): void {
  if (!isWritable(state)) return;
  state.parkedBytes = 0;
  for (const { event } of state.parked.splice(0)) append(state, event);
}

/** Refuses writes that have been parked for longer than the startup grace period. */
export function expireParked(state: LeaderlessState): void {
  const before = state.tick - Math.max(1, state.options.startGraceTicks);
  while (state.parked.length > 0 && (state.parked[0]?.tick ?? 0) <= before) {
    const event = state.parked.shift()?.event;
    state.parkedBytes -= event?.payload.length ?? 0;
    if (event !== undefined) refuse(state, event.id, 'starting');
  }
}

function refuse(state: LeaderlessState, id: number, refused: WriteOutcome['refused']): void {
  state.outbox.written.push({ id, dot: null, refused });
}

function append(state: LeaderlessState, event: WriteEvent): void {
  const { persistence, origin } = state;
  const { log, buffer } = assertDefined(state.origins.get(origin), 'the local origin is tracked');
  const bytes = persistence.bytes + event.payload.length;
  if (persistence.bytes > 0 && bytes > state.options.limits.unpersistedBytes) return refuse(state, event.id, 'busy');
  const floor = state.clock.value === 0 ? firstCounterFloor(state, event.wallMs) : 0;
  const counter = state.clock.issue(event.commands, Math.max(floor, event.seenCounter));
  if (counter === null) return refuse(state, event.id, 'clock_exhausted');
  assert(counter > state.announced, 'rule G6: no local write is at or below the announced watermark');
  const seq = log.accepted + 1;
  if (event.restates === true) state.stated.clear();
  // The durable vector suffices as dependencies, since clients see only applied, and thus durable, batches.
  const dependencies = risenSince(state.vector, state.stated).filter((dot) => dot.origin !== origin);
  for (const dot of dependencies) raise(state.stated, dot.origin, dot.seq);
  const { commands, wallMs } = event;
  const boot = state.options.boot;
  const batch = encodeBatch({ origin, seq, boot, counter, commands, dependencies, wallMs }, event.payload);
  log.append(batch);
  buffer.skipTo(seq);
  persistence.add(batch);
  state.outbox.written.push({ id: event.id, dot: { origin, seq }, refused: null });
}
