import { assert } from '../../base/assert.js';
import type { Scheduler } from '../../base/scheduler.js';
import { FrameDecoder } from '../../wire/frame-decoder.js';
import { WireError } from '../../wire/wire-error.js';
import { TLS_FAILED, WRONG_CERTIFICATE, type ByteStream } from './streams.js';
import type { LinkTimings } from './timings.js';

export interface ConnectionHandlers {
  /** The peer has accepted a connection that this side dialled. */
  onConnected?(): void;
  /** Receives one complete frame body; `ownsBody` is as in FrameDecoder. */
  onFrame(body: Buffer, ownsBody: boolean): void;
  /** Called once when the connection closes, whichever side closed it. */
  onClosed(reason: string, detail: string): void;
}

const MIB = 1024 * 1024;
/** Time that a graceful close waits for its last bytes to be sent. */
const GRACE_MS = 200;

/**
 * A framed stream with deadlines, used by both ends of a link. Deadlines count ticks of the transport's timer rather
 * than time: no ticks pass while the local event loop is blocked, so a local pause is not blamed on the peer.
 */
export class Connection {
  readonly stream: ByteStream;
  readonly decoder = new FrameDecoder();
  receivedBytes = 0;
  receivedFrames = 0;
  /** True once the handshake is done; the silence timeout then replaces the handshake timeout. */
  established = false;
  /** True if the connection has failed because no process listens at its address. */
  foundNoListener = false;
  closed = false;

  private readonly timings: LinkTimings;
  private readonly handlers: ConnectionHandlers;
  private ticksOpen = 0;
  private ticksSilent = 0;
  private ticksInFrame = 0;
  /** Value of `receivedFrames` at the last tick, which tells one slow frame from a stream of many. */
  private framesSeen = 0;
  private onFinished: (() => void) | null = null;

  constructor(stream: ByteStream, timings: LinkTimings, handlers: ConnectionHandlers) {
    this.stream = stream;
    this.timings = timings;
    this.handlers = handlers;
    stream.attach({
      onConnected: () => handlers.onConnected?.(),
      onData: (chunk) => this.onData(chunk),
      onEnd: () => this.onEnd(),
      onClosed: (error) => {
        this.foundNoListener = NO_LISTENER.has(error?.code ?? '');
        if (error === null) this.close('connection_lost', 'the socket was closed');
        else this.close(reasonOf(error), error.message);
        this.onFinished?.();
      },
    });
  }

  /** Closes the connection at once, dropping queued bytes. */
  close(reason: string, detail: string): void {
    if (this.closed) return;
    this.closed = true;
    this.stream.destroy();
    this.handlers.onClosed(reason, detail);
  }

  /** Closes gracefully: flushes written bytes and ignores further input. Resolves when the stream is closed. */
  async finish(scheduler: Scheduler, reason: string, detail: string): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.handlers.onClosed(reason, detail);
    await new Promise<void>((resolve) => {
      const cancel = scheduler.after(GRACE_MS, () => {
        this.stream.destroy();
        resolve();
      });
      this.onFinished = () => {
        cancel();
        resolve();
      };
      this.stream.end();
    });
  }

  /** Closes the connection for a WireError; any other error is a bug and is rethrown. */
  fail(error: unknown): void {
    if (!(error instanceof WireError)) throw error;
    // A bad header on the first frame means that the other end speaks another protocol.
    const otherProtocol = error.reason === 'bad_header' && this.receivedFrames === 0;
    this.close(otherProtocol ? 'bad_magic' : error.reason, error.message);
  }

  /** Closes the connection if it has missed a deadline. Called once per ping interval. */
  tick(): void {
    if (this.closed) return;
    const { timings } = this;
    this.ticksOpen++;
    this.ticksSilent++;
    const inFrame = this.decoder.pendingBytes > 0 && this.framesSeen === this.receivedFrames;
    this.ticksInFrame = inFrame ? this.ticksInFrame + 1 : 0;
    this.framesSeen = this.receivedFrames;
    if (!this.established) {
      if (this.isLate(this.ticksOpen, timings.handshakeTimeoutMs))
        this.close('handshake_timeout', this.stream.slowLookup ?? 'no handshake in time');
    } else if (this.isLate(this.ticksSilent, timings.silenceTimeoutMs)) {
      this.close('silent', `nothing arrived for ${timings.silenceTimeoutMs} ms`);
    }
    const allowedMs = timings.frameDeadlineMs + (this.decoder.pendingFrameBytes / MIB) * 1000;
    if (this.isLate(this.ticksInFrame, allowedMs)) this.close('slow_frame', 'a frame did not become complete in time');
  }

  /** Restarts the deadlines, for a peer that is known to be alive although it sends nothing. */
  noteAlive(): void {
    this.ticksSilent = this.ticksInFrame = 0;
  }

  private isLate(ticks: number, allowedMs: number): boolean {
    return ticks * this.timings.pingIntervalMs > allowedMs;
  }

  private onData(chunk: Buffer): void {
    if (this.closed) return;
    this.receivedBytes += chunk.length;
    this.ticksSilent = 0;
    this.decoder.feed(chunk);
    while (!this.closed) {
      const body = this.nextBody();
      if (body === null) return;
      this.receivedFrames++;
      this.handlers.onFrame(body, this.decoder.ownsBody);
    }
  }

  private nextBody(): Buffer | null {
    try {
      return this.decoder.next();
    } catch (error) {
      this.fail(error);
      assert(this.closed, 'a connection with bad bytes is closed');
      return null;
    }
  }

  private onEnd(): void {
    const { pendingBytes } = this.decoder;
    if (pendingBytes > 0) this.close('truncated', `the stream ended after ${pendingBytes} bytes of a frame`);
    else this.close('closed_by_peer', 'the peer closed the connection');
  }
}

/** System errors that prove that no process listens at the address, unlike a timeout or a missing route. */
const NO_LISTENER = new Set(['ECONNREFUSED', 'ENOTFOUND']);
/** System errors that mean: no process can be reached at that address now. */
const UNREACHABLE = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT']);

/** Maps a socket error to one of a few platform-independent reasons for `closedBy`. */
function reasonOf(error: NodeJS.ErrnoException): string {
  if (error.code === TLS_FAILED || error.code === WRONG_CERTIFICATE) return error.code;
  return UNREACHABLE.has(error.code ?? '') ? 'unreachable' : 'connection_lost';
}
