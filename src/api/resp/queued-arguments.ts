import { Buffer } from 'node:buffer';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { Request } from './request.js';

const EMPTY = Buffer.alloc(0);
const LENGTH_BYTES = 4;
const CAPACITY_MIN = 256;
/** Up to this length a loop copies faster than a native call. */
const SHORT_BYTES = 32;

/** The arguments of a transaction's commands, each behind its length. They take no heap until EXEC reads them. */
export class QueuedArguments {
  #buffer: Buffer = EMPTY;
  #end = 0;

  get capacity(): number {
    return this.#buffer.length;
  }

  /** Appends the words of a request from `first` on. Returns their position for `read`. */
  add(request: Request, first: number): number {
    const position = this.#end;
    const { buffer: source, count } = request;
    // The words lie in order, with at most their framing between them.
    if (first < count) this.#reserve(request.end(count - 1) - request.start(first) + LENGTH_BYTES * (count - first));
    const target = this.#buffer;
    let to = position;
    for (let at = first; at < count; at++) {
      const [start, end] = [request.start(at), request.end(at)];
      to = target.writeUInt32LE(end - start, to);
      if (end - start > SHORT_BYTES) to += source.copy(target, to, start, end);
      else for (let from = start; from < end; from++) target[to++] = source[from] as number;
      if (at % PROGRESS_ARGUMENTS === 0) request.onProgress();
    }
    this.#end = to;
    return position;
  }

  /** Returns `head`, followed by views of `count` arguments from `position` on. */
  read(head: readonly Uint8Array[], position: number, count: number, onProgress: () => void): readonly Uint8Array[] {
    // An array that grows by `push` has room for 17 elements at least.
    // oxlint-disable-next-line unicorn/no-new-array
    const args = new Array<Uint8Array>(head.length + count);
    for (const [at, argument] of head.entries()) args[at] = argument;
    const source = this.#buffer;
    const { buffer, byteOffset } = source;
    for (let at = position, read = 1; read <= count; read++) {
      const length = source.readUInt32LE(at);
      args[head.length + read - 1] = new Uint8Array(buffer, byteOffset + at + LENGTH_BYTES, length);
      at += LENGTH_BYTES + length;
      if (read % PROGRESS_ARGUMENTS === 0) onProgress();
    }
    return args;
  }

  #reserve(bytes: number): void {
    const needed = this.#end + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(Math.max(CAPACITY_MIN, needed, 2 * this.#end));
    this.#buffer.copy(grown, 0, 0, this.#end);
    this.#buffer = grown;
  }
}
