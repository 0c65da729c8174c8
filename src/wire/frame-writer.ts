import { writeVarint } from '../../native-like/bytes/index.js';
import { FRAME_HEADER_BYTES } from './protocol.js';

/**
 * The largest payload that is copied into the frame buffer. Copying 4 KiB measured cheaper than one more buffer in a
 * vectored write.
 */
export const INLINE_PAYLOAD_BYTES = 4096;

/** The size of a message: total bytes, the bytes of uncopied payloads among them, and list elements. */
export interface MessageSize {
  readonly bytes: number;
  readonly standalone: number;
  readonly elements: number;
}

/** The length of a payload that is sent as a separate buffer; 0 if it is copied inline. */
export function standalone(bytes: Uint8Array): number {
  return bytes.length > INLINE_PAYLOAD_BYTES ? bytes.length : 0;
}

/** Builds a frame as a list of buffers: small fields are copied into one, and large payloads are referenced. */
export class FrameWriter {
  readonly buffers: Uint8Array[] = [];
  readonly meta: Buffer;
  at = FRAME_HEADER_BYTES;
  private flushedAt = 0;

  constructor(metaBytes: number) {
    this.meta = Buffer.allocUnsafe(metaBytes);
  }

  varint(value: number): void {
    this.at = writeVarint(this.meta, this.at, value);
  }

  bytes(bytes: Uint8Array): void {
    if (bytes.length <= INLINE_PAYLOAD_BYTES) {
      this.meta.set(bytes, this.at);
      this.at += bytes.length;
      return;
    }
    this.flush();
    this.buffers.push(bytes);
  }

  flush(): void {
    if (this.at - this.flushedAt === this.meta.length) this.buffers.push(this.meta);
    else if (this.at > this.flushedAt) this.buffers.push(this.meta.subarray(this.flushedAt, this.at));
    this.flushedAt = this.at;
  }
}
