import { Buffer } from 'node:buffer';
import { writeSync } from 'node:fs';
import { Socket, type SocketConstructorOpts } from 'node:net';
import type { ClientSocket } from './types.js';

/** The buffer into which all sockets of this thread read. Its content is valid until the next read. */
const SHARED = Buffer.allocUnsafeSlow(64 * 1024);

/** The libuv stream of a socket. Node.js has `onread` only for new sockets, so an accepted one must hand it over. */
interface Handle {
  readonly fd?: number;
  readonly useUserBuffer?: unknown;
}

interface WithHandle {
  _handle?: Handle | null;
}

/** The file descriptor of an open socket, or -1 where it has none, as on Windows. */
export function descriptorOf(socket: ClientSocket): number {
  return socket.fd ?? (socket as WithHandle)._handle?.fd ?? -1;
}

/** Takes over a plain TCP socket that was accepted paused. Without the internals of Node.js, it stays a stream. */
export function withDirectIo(accepted: Socket): ClientSocket {
  const { _handle: handle } = accepted as WithHandle;
  const isSupported = typeof handle?.useUserBuffer === 'function' && descriptorOf(accepted) >= 0;
  return isSupported ? new DirectSocket(accepted) : accepted.resume();
}

/**
 * A socket whose reads and writes bypass Node's streams, which cost more than a GET. Each chunk is a copy that never
 * changes, so a request may be kept by reference.
 *
 * Invariant: bytes are written directly only while the stream has none queued, so they leave in order.
 */
class DirectSocket implements ClientSocket {
  readonly fd: number;
  isDrained = false;
  readonly #stream: Socket;
  readonly #onData: ((chunk: Buffer) => void)[] = [];
  #directBytes = 0;

  constructor(accepted: Socket) {
    this.fd = descriptorOf(accepted);
    const { _handle: handle } = accepted as WithHandle;
    (accepted as WithHandle)._handle = null;
    const onread = { buffer: SHARED, callback: (length: number) => this.#onRead(length) };
    this.#stream = new Socket({ handle, allowHalfOpen: true, onread } as SocketConstructorOpts);
    // The listener counts the accepted socket as open until it is destroyed.
    this.#stream.once('close', () => accepted.destroy());
  }

  #onRead(length: number): true {
    const chunk = Buffer.allocUnsafe(length);
    SHARED.copy(chunk, 0, 0, length);
    this.isDrained = length < SHARED.length;
    for (const listener of this.#onData) listener(chunk);
    return true;
  }

  write(data: Uint8Array | string): void {
    const stream = this.#stream;
    // The descriptor of a destroyed stream may already belong to another file.
    if (typeof data === 'string' || !stream.writable || stream.writableLength > 0) return void stream.write(data);
    let written = 0;
    try {
      written = writeSync(this.fd, data, 0, data.length);
    } catch {
      // The stream waits for room in a full socket, and reports any other error.
    }
    this.#directBytes += written;
    if (written < data.length) stream.write(data.subarray(written));
  }

  on(event: 'data' | 'drain' | 'end' | 'error' | 'close', listener: (chunk: Buffer) => void): void {
    if (event === 'data') this.#onData.push(listener);
    else this.#stream.on(event, listener);
  }

  once(event: 'close', listener: () => void): void {
    this.#stream.once(event, listener);
  }

  get remoteAddress(): string | undefined {
    return this.#stream.remoteAddress;
  }

  get remotePort(): number | undefined {
    return this.#stream.remotePort;
  }

  get localAddress(): string | undefined {
    return this.#stream.localAddress;
  }

  get localPort(): number | undefined {
    return this.#stream.localPort;
  }

  get bytesRead(): number {
    return this.#stream.bytesRead;
  }

  get bytesWritten(): number {
    return this.#directBytes + this.#stream.bytesWritten;
  }

  get readableLength(): number {
    return 0;
  }

  get writableLength(): number {
    return this.#stream.writableLength;
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  end(): void {
    this.#stream.end();
  }

  destroySoon(): void {
    this.#stream.destroySoon();
  }

  destroy(): void {
    this.#stream.destroy();
  }
}
