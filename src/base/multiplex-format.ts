/**
 * The format of a multiplexed connection, which carries many concurrent requests of the HTTP API and answers them in
 * any order. src/api/http/PROTOCOL.md describes it for authors of clients.
 */
import { Buffer } from 'node:buffer';

/** The path and the Upgrade token of the request that opens a multiplexed connection. */
export const MULTIPLEX_PATH = '/multiplex';
export const MULTIPLEX_PROTOCOL = 'kvorum-multiplex/1';
/** The Upgrade token of a multiplexed connection that also carries watches. */
export const WATCHES_PROTOCOL = 'kvorum-multiplex/2';

export const MULTIPLEX_LIMITS = {
  /** Unanswered requests per connection, beyond which the server stops reading: four times a client's concurrency. */
  requests: 1024,
  /** The head of a request, as on a connection of its own. */
  headBytes: 16 * 1024,
  /** The body of one frame, which delays the frames behind it by 2 ms at 1 Gbit/s. */
  bodyBytes: 256 * 1024,
  /** The bytes that a watch may send before its client has granted any. */
  creditBytes: 64 * 1024,
  /** The highest request id. */
  id: 2 ** 32 - 1,
} as const;

/** The id of the frame by which the server announces the end. Its head is the id of the last request that it read. */
export const GOAWAY_ID = 0;

/** The heads of the frames that control watches. */
export const WATCH_FRAME = {
  /** From the client, followed by a line with the further bytes that the watch may send. */
  credit: 'credit',
  /** From either side: the watch is over. */
  end: 'end',
  /** From the client, with GOAWAY_ID. The server sends the frame back. */
  ping: 'ping',
} as const;

const WATCH_ROUTE = /^GET\n(?:\/keyspaces\/[^/?\n]+)?\/watch(?:[?\n]|$)/;

/** Whether the head of a frame requests a watch. */
export function isWatch(head: string): boolean {
  return WATCH_ROUTE.test(head);
}

const KEY_ROUTE = /^(?:\/keyspaces\/[^/?]+)?\/(?:kv|txn|range)(?:[/?]|$)/;

/** Whether a request other than a watch may be multiplexed. Only the key routes may: their responses are bounded. */
export function isMultiplexable(url: string): boolean {
  return KEY_ROUTE.test(url);
}

export interface Frame {
  readonly id: number;
  /**
   * Latin-1 lines: method and URL, or the status, and then each header's name and value. Empty in the frames that carry
   * the first pieces of a large response, or the events of a watch.
   */
  readonly head: string;
  readonly body: Buffer;
}

/** Three little-endian 32-bit numbers: the id, the length of the head, the length of the body. */
const PREFIX_BYTES = 12;

export const NO_BODY: Buffer = Buffer.alloc(0);

export function encodeFrames(frames: readonly Frame[]): Buffer {
  let size = 0;
  for (const { body, head } of frames) size += PREFIX_BYTES + head.length + body.length;
  const bytes = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { body, head, id } of frames) {
    bytes.writeUInt32LE(id, at);
    bytes.writeUInt32LE(head.length, at + 4);
    bytes.writeUInt32LE(body.length, at + 8);
    at += PREFIX_BYTES;
    at += bytes.write(head, at, 'latin1');
    at += body.copy(bytes, at);
  }
  return bytes;
}

/** Cuts a byte stream into frames. */
export class FrameReader {
  readonly #headBytesMax: number;
  #bytes = NO_BODY;
  #at = 0;

  constructor(headBytesMax: number) {
    this.#headBytesMax = headBytesMax;
  }

  /** The received bytes that `next` has not returned yet. */
  get pendingBytes(): number {
    return this.#bytes.length - this.#at;
  }

  push(chunk: Buffer): void {
    this.#bytes = this.pendingBytes === 0 ? chunk : Buffer.concat([this.#bytes.subarray(this.#at), chunk]);
    this.#at = 0;
  }

  /** Returns the next frame, whose body is a view of the received bytes; null if it is incomplete. */
  next(): Frame | 'oversized' | null {
    if (this.pendingBytes < PREFIX_BYTES) return null;
    const bytes = this.#bytes;
    const at = this.#at;
    const headBytes = bytes.readUInt32LE(at + 4);
    const bodyBytes = bytes.readUInt32LE(at + 8);
    if (headBytes > this.#headBytesMax || bodyBytes > MULTIPLEX_LIMITS.bodyBytes) return 'oversized';
    const bodyStart = at + PREFIX_BYTES + headBytes;
    const end = bodyStart + bodyBytes;
    if (end > bytes.length) return null;
    // An idle connection must not retain its last chunk.
    this.#bytes = end === bytes.length ? NO_BODY : bytes;
    this.#at = end === bytes.length ? 0 : end;
    const head = bytes.toString('latin1', at + PREFIX_BYTES, bodyStart);
    return { id: bytes.readUInt32LE(at), head, body: bytes.subarray(bodyStart, end) };
  }
}
