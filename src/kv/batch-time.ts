import { assert } from '../base/assert.js';
import type { ByteWriter } from './byte-writer.js';
import { BATCH } from './command-fields.js';

/** The size of the timestamp field at the start of a batch: a tag and 8 bytes. */
export const TIME_BYTES = 9;
const UINT32 = 0x1_0000_0000;
/** The lag is coded on a logarithmic scale, with this many steps for each doubling. The last code is unbounded. */
const LAG_STEPS = 1024;
const LAG_MAX = 0xffff;

/** A leader's timestamp in milliseconds since 1970, and the code of its lag behind the cluster time (command.proto). */
export interface Stamp {
  readonly timeMs: number;
  readonly lag: number;
  /** By how much the times to live of the batch start after the timestamp. */
  readonly leadMs: number;
}

/** The code of a lag, rounded up. */
export function lagCodeOf(lagMs: number): number {
  return lagMs < 1 ? 0 : Math.min(LAG_MAX, Math.ceil(LAG_STEPS * Math.log2(1 + lagMs)));
}

export function lagMsOf(code: number): number {
  return code === 0 ? 0 : 2 ** (code / LAG_STEPS) - 1;
}

/** True if the batch has a timestamp field, whether or not the leader has filled it in. */
export function hasTime(payload: Uint8Array): boolean {
  return payload.length >= TIME_BYTES && payload[0] === BATCH.timeMs;
}

/** The size of the timestamp and the lead at the start of a batch, as far as it has them. */
export function stampBytes(payload: Uint8Array): number {
  if (payload.length < TIME_BYTES || payload[0] !== BATCH.timeMs) return 0;
  return payload[TIME_BYTES] === BATCH.leadMs ? 2 * TIME_BYTES : TIME_BYTES;
}

/** The lead of a batch that has a timestamp, in milliseconds; 0 if it has none. */
export function leadOf(payload: Uint8Array): number {
  if (stampBytes(payload) <= TIME_BYTES || payload.length < 2 * TIME_BYTES) return 0;
  const view = new DataView(payload.buffer, payload.byteOffset + TIME_BYTES, TIME_BYTES);
  return view.getUint16(5, true) * UINT32 + view.getUint32(1, true);
}

/** Copies a batch that has a timestamp and no lead, and inserts the lead. */
export function withLead(timed: Uint8Array, leadMs: number): Uint8Array {
  assert(Number.isInteger(leadMs) && leadMs > 0 && leadMs < 2 ** 48, 'a lead is positive, and fits 48 bits');
  const payload = new Uint8Array(TIME_BYTES + timed.length);
  payload.set(timed, TIME_BYTES);
  payload.copyWithin(0, TIME_BYTES, 2 * TIME_BYTES);
  writeTime(payload.subarray(TIME_BYTES), leadMs, 0);
  payload[TIME_BYTES] = BATCH.leadMs;
  return payload;
}

/** The batch's timestamp in milliseconds since 1970; 0 if it has none. */
export function timeOf(payload: Uint8Array): number {
  if (!hasTime(payload)) return 0;
  const view = new DataView(payload.buffer, payload.byteOffset, TIME_BYTES);
  return view.getUint16(5, true) * UINT32 + view.getUint32(1, true);
}

/** The code of the timestamp's lag; 0 if the batch has no timestamp. */
export function lagOf(payload: Uint8Array): number {
  return hasTime(payload) ? (payload[7] as number) | ((payload[8] as number) << 8) : 0;
}

/** Sets the timestamp of a batch: in place if it has the field, otherwise in a copy. */
export function withTime(payload: Uint8Array, timeMs: number, lag = 0): Uint8Array {
  assert(Number.isInteger(timeMs) && timeMs > 0 && timeMs < 2 ** 48, 'a time is after 1970, and fits 48 bits');
  const hasPlace = hasTime(payload);
  const timed = hasPlace ? payload : new Uint8Array(TIME_BYTES + payload.length);
  if (!hasPlace) timed.set(payload, TIME_BYTES);
  writeTime(timed, timeMs, lag);
  return timed;
}

/** Takes the writer's bytes as a batch with an empty timestamp field. */
export function takeTimed(writer: ByteWriter): Uint8Array {
  const payload = writer.take(TIME_BYTES);
  writeTime(payload, 0, 0);
  return payload;
}

function writeTime(target: Uint8Array, timeMs: number, lag: number): void {
  const view = new DataView(target.buffer, target.byteOffset, TIME_BYTES);
  target[0] = BATCH.timeMs;
  view.setUint32(1, timeMs >>> 0, true);
  view.setUint16(5, Math.floor(timeMs / UINT32), true);
  view.setUint16(7, lag, true);
}

/** A batch with a timestamp and no commands, which lets keys expire. */
export function timeBatch(timeMs: number, lag = 0): Uint8Array {
  return withTime(new Uint8Array(0), timeMs, lag);
}

export function isTimeBatch(payload: Uint8Array): boolean {
  return payload.length === TIME_BYTES && hasTime(payload);
}
