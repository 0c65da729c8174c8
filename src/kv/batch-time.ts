import { assert } from '../base/assert.js';
import type { ByteWriter } from './byte-writer.js';
import { BATCH } from './command-fields.js';

/** The size of the timestamp field at the start of a batch: a tag and 8 bytes. */
export const TIME_BYTES = 9;
const UINT32 = 0x1_0000_0000;

/** True if the batch has a timestamp field, whether or not the leader has filled it in. */
export function hasTime(payload: Uint8Array): boolean {
  return payload.length >= TIME_BYTES && payload[0] === BATCH.timeMs;
}

/** The batch's timestamp in milliseconds since 1970; 0 if it has none. */
export function timeOf(payload: Uint8Array): number {
  if (!hasTime(payload)) return 0;
  const view = new DataView(payload.buffer, payload.byteOffset, TIME_BYTES);
  const time = view.getUint32(5, true) * UINT32 + view.getUint32(1, true);
  return Number.isSafeInteger(time) ? time : 0;
}

/** Sets the timestamp of a batch: in place if it has the field, otherwise in a copy. */
export function withTime(payload: Uint8Array, timeMs: number): Uint8Array {
  assert(Number.isSafeInteger(timeMs) && timeMs > 0, 'a time is after 1970');
  const hasPlace = hasTime(payload);
  const timed = hasPlace ? payload : new Uint8Array(TIME_BYTES + payload.length);
  if (!hasPlace) timed.set(payload, TIME_BYTES);
  writeTime(timed, timeMs);
  return timed;
}

/** Takes the writer's bytes as a batch with an empty timestamp field. */
export function takeTimed(writer: ByteWriter): Uint8Array {
  const payload = writer.take(TIME_BYTES);
  writeTime(payload, 0);
  return payload;
}

export function writeTime(target: Uint8Array, timeMs: number): void {
  const view = new DataView(target.buffer, target.byteOffset, TIME_BYTES);
  target[0] = BATCH.timeMs;
  view.setUint32(1, timeMs >>> 0, true);
  view.setUint32(5, Math.floor(timeMs / UINT32), true);
}

/** A batch with a timestamp and no commands, which lets keys expire. */
export function timeBatch(timeMs: number): Uint8Array {
  return withTime(new Uint8Array(0), timeMs);
}

export function isTimeBatch(payload: Uint8Array): boolean {
  return payload.length === TIME_BYTES && hasTime(payload);
}

/** True if two batches hold the same commands, ignoring their timestamps. */
export function sameCommands(a: Uint8Array, b: Uint8Array): boolean {
  const startA = hasTime(a) ? TIME_BYTES : 0;
  const startB = hasTime(b) ? TIME_BYTES : 0;
  const length = a.length - startA;
  if (length !== b.length - startB) return false;
  for (let at = 0; at < length; at++) if (a[startA + at] !== b[startB + at]) return false;
  return true;
}
