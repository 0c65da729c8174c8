/*
 * A frame of the peer wire, all numbers little endian:
 *
 *   0          4           8         12
 *   +----------+-----------+---------+------------------+
 *   | u32      | u32       | u32     | body             |
 *   | length   | headerCrc | bodyCrc | (length bytes)   |
 *   +----------+-----------+---------+------------------+
 *
 * headerCrc is the CRC-32C of the four length bytes, seeded with a constant: a flipped length is detected before anyone
 * waits for four gigabytes, and a stream of something else (zeros too) is no frame (rule F3). bodyCrc is
 * opaque here: the code that reads and writes bodies chooses it (Kvorum: the IEEE CRC-32 of node:zlib).
 */
export const FRAME_HEADER_BYTES = 12;
/** The seed of the frame header's CRC: "MFVK" as a little-endian integer. */
export const FRAME_MAGIC = 0x4b56464d;

export const FrameScanStatus = {
  /** The frame is incomplete; the buffer must reach at least to `next`. */
  INCOMPLETE: 0,
  /** A complete frame was found, and all fields of `out` are set. */
  FRAME: 1,
  /** The header is valid, but announces a body above the limit. */
  TOO_LARGE: 2,
  /** The length fails its checksum, so the rest of the stream cannot be parsed. */
  BAD_HEADER: 3,
} as const;
export type FrameScanStatus = (typeof FrameScanStatus)[keyof typeof FrameScanStatus];
export const { INCOMPLETE, FRAME, TOO_LARGE, BAD_HEADER } = FrameScanStatus;

/** The reusable result of `scanFrame`, allocated once per stream. Positions are indexes into the buffer. */
export interface FrameScan {
  bodyStart: number;
  /** Position of the first byte after the frame's body. */
  bodyEnd: number;
  /** The unsigned body CRC from the header, not yet verified. */
  bodyCrc: number;
  /** Position after the frame or, with INCOMPLETE, the position that the buffer must reach. */
  next: number;
}

export function createFrameScan(): FrameScan {
  return { bodyStart: 0, bodyEnd: 0, bodyCrc: 0, next: 0 };
}

/** The CRC-32C of one word. An import of the addon, which the reference uses, would fail a bundler before it gets our advice. */
function headerCrcOf(bodyLength: number): number {
  let crc = ~FRAME_MAGIC ^ bodyLength;
  for (let bit = 0; bit < 32; bit++) crc = (crc >>> 1) ^ (0x82f63b78 & -(crc & 1));
  return ~crc >>> 0;
}

/**
 * Scans for one frame in bytes [start, end). The length is validated as soon as its 8 bytes have arrived, so that
 * nothing is buffered for a corrupt or oversized frame. The body is not read; the caller verifies `bodyCrc`.
 */
export function scanFrame(
  buffer: Uint8Array,
  start: number,
  end: number,
  bodyBytesMax: number,
  out: FrameScan,
): FrameScanStatus {
  if (end - start < 8) {
    out.next = start + FRAME_HEADER_BYTES;
    return INCOMPLETE;
  }
  const bodyBytes = readUint32(buffer, start);
  if (readUint32(buffer, start + 4) !== headerCrcOf(bodyBytes)) return BAD_HEADER;
  if (bodyBytes > bodyBytesMax) return TOO_LARGE;
  const bodyStart = start + FRAME_HEADER_BYTES;
  const bodyEnd = bodyStart + bodyBytes;
  out.next = bodyEnd;
  if (bodyEnd > end) return INCOMPLETE;
  out.bodyStart = bodyStart;
  out.bodyEnd = bodyEnd;
  out.bodyCrc = readUint32(buffer, start + 8);
  return FRAME;
}

/** Writes the 12 bytes of a header at `at`. `bodyLength` and `bodyCrc` are unsigned 32-bit numbers. */
export function writeFrameHeader(buffer: Uint8Array, at: number, bodyLength: number, bodyCrc: number): void {
  writeUint32(buffer, at, bodyLength);
  writeUint32(buffer, at + 4, headerCrcOf(bodyLength));
  writeUint32(buffer, at + 8, bodyCrc);
}

/** The body CRC in the header at `start`, without any check. */
export function bodyCrcOf(buffer: Uint8Array, start: number): number {
  return readUint32(buffer, start + 8);
}

/** Reads 32 bits, little endian. The caller has checked the bounds. */
export function readUint32(buffer: Uint8Array, at: number): number {
  return (
    ((buffer[at] as number) |
      ((buffer[at + 1] as number) << 8) |
      ((buffer[at + 2] as number) << 16) |
      ((buffer[at + 3] as number) << 24)) >>>
    0
  );
}

/** Writes the low 32 bits of `value`, little endian. The caller has checked the bounds. */
export function writeUint32(buffer: Uint8Array, at: number, value: number): void {
  buffer[at] = value;
  buffer[at + 1] = value >>> 8;
  buffer[at + 2] = value >>> 16;
  buffer[at + 3] = value >>> 24;
}
