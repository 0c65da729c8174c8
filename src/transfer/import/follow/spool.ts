/** Buffers a replication stream on disk, so that the master's output buffer stays empty however slow the cluster is. */
import { Buffer } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KvorumError } from '../../../base/errors/error.js';
import type { StreamCommand } from '../applier/stream.js';

const SEGMENT_BYTES = 64 * 1024 * 1024;
const READ_BYTES = 256 * 1024;
/** The resolution of arrival times. */
const ARRIVAL_MS = 50;
const [ARRAY, BULK, ZERO, RETURN] = [0x2a, 0x24, 0x30, 0x0d];

/** Opens an unlinked temporary file, so that not even SIGKILL leaves a copy of the data. */
export function openUnlinked(): number {
  const path = join(tmpdir(), `kvorum-follow-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  unlinkSync(path);
  return fd;
}

export class Spool {
  /** The replication offset of the last byte appended. */
  received: number;
  readonly #segments: { readonly fd: number; written: number; read: number }[] = [];
  readonly #arrivals: { readonly atMs: number; upTo: number }[] = [];
  #parsed: number;
  #window: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(offset: number) {
    this.received = offset;
    this.#parsed = offset;
  }

  append(bytes: Buffer, nowMs: number): void {
    let segment = this.#segments.at(-1);
    if (segment === undefined || segment.written >= SEGMENT_BYTES) {
      segment = { fd: openUnlinked(), written: 0, read: 0 };
      this.#segments.push(segment);
    }
    writeFileSync(segment.fd, bytes);
    segment.written += bytes.length;
    this.received += bytes.length;
    const last = this.#arrivals.at(-1);
    if (last !== undefined && nowMs - last.atMs < ARRIVAL_MS) last.upTo = this.received;
    else this.#arrivals.push({ atMs: Math.floor(nowMs), upTo: this.received });
  }

  /** Takes the next command; null until it has arrived whole. */
  next(): StreamCommand | null {
    do {
      const start = this.#at;
      const words = this.#words();
      if (words !== null) {
        this.#parsed += this.#at - start;
        while ((this.#arrivals[0]?.upTo ?? Infinity) < this.#parsed) this.#arrivals.shift();
        return {
          words,
          encoded: this.#window.subarray(start, this.#at),
          offset: this.#parsed,
          arrivalMs: this.#arrivals[0]?.atMs ?? 0,
        };
      }
      this.#at = start;
    } while (this.#refill());
    return null;
  }

  #words(): Buffer[] | null {
    const count = this.#count(ARRAY);
    if (count === null) return null;
    const words: Buffer[] = [];
    while (words.length < count) {
      const length = this.#count(BULK);
      if (length === null || this.#at + length + 2 > this.#window.length) return null;
      words.push(this.#window.subarray(this.#at, this.#at + length));
      this.#at += length + 2;
    }
    return words;
  }

  #count(type: number): number | null {
    const window = this.#window;
    for (let count = 0, at = this.#at + 1; at + 1 < window.length; at++) {
      const byte = window[at] as number;
      if (window[this.#at] !== type || (byte !== RETURN && (byte < ZERO || byte > ZERO + 9)))
        throw new KvorumError('source_damaged', `The replication stream has no command at offset ${this.#parsed}`);
      if (byte === RETURN) {
        this.#at = at + 2;
        return count;
      }
      count = 10 * count + byte - ZERO;
    }
    return null;
  }

  /** Doubles the window for a large command, which keeps parsing linear. Earlier words keep their window. */
  #refill(): boolean {
    const [segment] = this.#segments;
    if (segment === undefined || segment.read === segment.written) return false;
    const rest = this.#window.subarray(this.#at);
    const more = Buffer.allocUnsafe(Math.min(Math.max(READ_BYTES, rest.length), segment.written - segment.read));
    const read = readSync(segment.fd, more, 0, more.length, segment.read);
    segment.read += read;
    this.#window = Buffer.concat([rest, more.subarray(0, read)]);
    this.#at = 0;
    if (segment.read === segment.written && segment.written >= SEGMENT_BYTES) {
      closeSync(segment.fd);
      this.#segments.shift();
    }
    return true;
  }

  close(): void {
    for (const { fd } of this.#segments.splice(0)) closeSync(fd);
  }
}
