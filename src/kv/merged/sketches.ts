/** The operations on the HyperLogLogs of a key. Stored sketches are valid, so only `checkSketch` throws. */
import { UNMETERED } from '../collections/meter.js';
import { DecodeError } from '../decode-error.js';
import { InvalidSketch, Sketch, type RegisterRaise } from '../hyperloglog.js';

export function registersOf(sketch: Uint8Array): Uint8Array {
  return new Sketch(UNMETERED, sketch).registers();
}

/** Throws DecodeError unless the bytes are a HyperLogLog. */
export function checkSketch(bytes: Uint8Array): Uint8Array {
  try {
    registersOf(bytes);
    return bytes;
  } catch (error) {
    throw error instanceof InvalidSketch ? new DecodeError('an invalid HyperLogLog') : error;
  }
}

export function raised(bytes: Uint8Array, raises: readonly RegisterRaise[], isDense: boolean): Uint8Array {
  const sketch = new Sketch(UNMETERED, bytes);
  if (isDense) sketch.toDense();
  for (const [index, value] of raises) sketch.raise(index, value);
  sketch.invalidateCache();
  return sketch.bytes;
}

export function unionOf(one: Uint8Array, other: Uint8Array): Uint8Array {
  const own = registersOf(one);
  const raises: RegisterRaise[] = [];
  registersOf(other).forEach((value, index) => value > (own[index] as number) && raises.push([index, value]));
  return raises.length === 0 ? one : raised(one, raises, true);
}
