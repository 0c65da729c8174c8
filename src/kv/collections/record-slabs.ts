/**
 * Allocates the headers and records that commands write. A queue rewrites the same few in every command, and a buffer
 * of its own costs 1 to 4 µs each, against 0.3 to 0.7 µs for a view of a slab (Node 20, 40 to 2,500 bytes).
 *
 * A view pins its whole slab. The state therefore copies the versions that are left at the end of an entry (`detach`),
 * and one entry gets at most SLABS_PER_ENTRY slabs.
 */
const SLAB_BYTES = 64 * 1024;
export const VIEW_BYTES_MAX = SLAB_BYTES / 8;
const SLABS_PER_ENTRY = 256;

let slab = new ArrayBuffer(0);
let used = 0;
let slabsLeft = SLABS_PER_ENTRY;

/** Returns `length` zero bytes, which nothing else refers to. */
export function allocateRecord(length: number): Uint8Array {
  if (length > VIEW_BYTES_MAX) return new Uint8Array(length);
  if (used + length > slab.byteLength) {
    if (slabsLeft === 0) return new Uint8Array(length);
    slabsLeft--;
    slab = new ArrayBuffer(SLAB_BYTES);
    used = 0;
  }
  // An invalid length must not move the offset, which all groups of the thread share.
  const record = new Uint8Array(slab, used, length);
  used += record.length;
  return record;
}

/** Grants the next entry its slabs. Called before an entry is applied or projected. */
export function renewSlabs(): void {
  slabsLeft = SLABS_PER_ENTRY;
}

/** False if the bytes are certainly no view of a slab. */
export function mayPinSlab(bytes: Uint8Array): boolean {
  return bytes.buffer.byteLength === SLAB_BYTES;
}

/** Returns bytes that pin no slab. */
export function detach(bytes: Uint8Array): Uint8Array {
  return bytes.length > VIEW_BYTES_MAX ? bytes : new Uint8Array(bytes);
}
