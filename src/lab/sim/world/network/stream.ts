import { assertDefined } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import type { ByteStream, StreamHandlers } from '../../../../transport/tcp/streams.js';
import { happens } from '../chance.js';
import { EVENT } from '../event-kinds.js';
import { Violation } from '../types.js';
import type { Host } from './host.js';
import type { Path } from './path.js';

/** One in this many chunks is delivered in two parts. */
const TORN_ONE_OF = 16;

/** The data of one write. A null `chunk` ends the stream. */
interface Segment {
  readonly chunk: Buffer | null;
  readonly corrupted: boolean;
  readonly isRetransmitted?: boolean;
}

const END: Segment = { chunk: null, corrupted: false };

/**
 * One end of a simulated connection. Unlike TCP it may lose, duplicate and reorder writes, which the engines
 * must tolerate. Links write whole frames, so the stream stays decodable.
 */
export class SimStream implements ByteStream {
  readonly remote: string;
  /** The peer's end; null until the connection is accepted. */
  other: SimStream | null = null;
  readonly dialled: boolean;
  readonly #host: Host;
  readonly #path: Path;
  readonly #queue: Segment[] = [];
  /** The segments that a cut has dropped, and that precede the next one to arrive. */
  readonly #retransmitted: Segment[] = [];
  #handlers: StreamHandlers | null = null;
  #open = true;
  #ended = false;
  #writes = 0;
  #lastUs = 0;
  #bytes = 0;

  constructor(host: Host, remote: string, dialled: boolean) {
    this.#host = host;
    this.remote = remote;
    this.dialled = dialled;
    this.#path = host.network.paths.between(host.id, remote);
    host.streams.add(this);
  }

  /** The bytes written that the peer has not read yet. */
  get queuedBytes(): number {
    return this.#bytes;
  }

  attach(handlers: StreamHandlers): void {
    this.#handlers = handlers;
  }

  /** Called when the peer accepts. This end may have been closed meanwhile. */
  onAccepted(other: SimStream): void {
    this.other = other;
    if (!this.#open) this.#send(END, false);
    this.#host.run(() => {
      if (this.#open) this.#handlers?.onConnected();
    });
  }

  write(buffers: readonly Uint8Array[]): void {
    const { network, isAlive, isRetransmitted } = this.#host;
    if (!this.#open || this.#ended || !isAlive) return;
    const { faults, prng, stats } = network;
    const chunk = Buffer.concat(buffers);
    const isHandshake = ++this.#writes === 1 || !this.dialled;
    if (happens(prng, faults.loss) && !isRetransmitted) {
      stats.lost++;
      return;
    }
    const corrupted = happens(prng, faults.corrupt);
    if (corrupted) stats.corrupted++;
    const sent = { chunk: corrupted ? withFlippedByte(chunk, prng) : chunk, corrupted, isRetransmitted };
    this.#send(sent, !isHandshake && happens(prng, faults.reorder) && !this.#host.keepsOrder);
    if (isHandshake || this.#host.keepsOrder || !happens(prng, faults.duplicate)) return;
    stats.copied++;
    this.#send({ chunk, corrupted: false }, true);
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#send(END, false);
  }

  destroy(): void {
    this.#open = false;
    this.#host.streams.delete(this);
    this.end();
  }

  /** Closes the connection with an error, which the process sees as soon as it runs. */
  fail(code: string): void {
    this.#host.run(() => this.#close(Object.assign(new Error(code), { code })));
  }

  #close(error: Error | null): void {
    if (!this.#open) return;
    this.#open = false;
    this.#host.streams.delete(this);
    this.#handlers?.onClosed(error);
  }

  /** Schedules a segment's arrival. With `alone` it bypasses the queue and may overtake others. */
  #send(segment: Segment, alone: boolean): void {
    if (this.other === null) return;
    const { network } = this.#host;
    this.#bytes += segment.chunk?.length ?? 0;
    const ownUs = Math.max(network.time.nowUs + network.delayUs(), this.#path.clogUntilUs);
    if (alone) {
      this.#schedule(ownUs, () => this.#arriveAlone(segment));
      return;
    }
    this.#lastUs = Math.max(ownUs, this.#lastUs);
    this.#queue.push(segment);
    this.#schedule(this.#lastUs, this.#arriveNext);
  }

  #schedule(atUs: number, run: () => void): void {
    const { network } = this.#host;
    network.time.scheduleAt(atUs, network.ordinalOf(this.remote), EVENT.frame, run);
  }

  /** Delivers the head of the queue, which after a clog may be older than the segment that scheduled this event. */
  readonly #arriveNext = (): void => {
    const { clogUntilUs } = this.#path;
    if (clogUntilUs > this.#host.network.time.nowUs) this.#schedule(clogUntilUs, this.#arriveNext);
    else this.#arrive(assertDefined(this.#queue.shift(), 'one event for each segment'));
  };

  #arriveAlone(segment: Segment): void {
    const { clogUntilUs } = this.#path;
    if (clogUntilUs > this.#host.network.time.nowUs) this.#schedule(clogUntilUs, () => this.#arriveAlone(segment));
    else this.#arrive(segment);
  }

  /** Delivers a segment to the peer's machine. */
  #arrive(segment: Segment): void {
    const { network } = this.#host;
    const other = assertDefined(this.other, 'only a connected stream sends');
    const bytes = segment.chunk?.length ?? 0;
    if (this.#path.cut !== 'none') {
      this.#bytes -= bytes;
      if (segment.isRetransmitted === true) this.#retransmitted.push(segment);
      else network.stats.lost++;
    } else if (other.#host.isReplaced) {
      // The peer's process has restarted and does not know this connection.
      network.carry(this.remote, this.#host.id, () => this.fail('ECONNRESET'));
    } else {
      const segments = [...this.#retransmitted.splice(0), segment];
      other.#host.run(() => {
        this.#bytes -= bytes;
        for (const each of segments) other.#take(each);
      });
    }
  }

  #take({ chunk, corrupted }: Segment): void {
    if (!this.#open) return;
    if (chunk === null) {
      if (!this.#ended) this.#handlers?.onEnd();
      this.#close(null);
      return;
    }
    const { prng, time } = this.#host.network;
    const middle = prng.between(1, TORN_ONE_OF) === 1 ? chunk.length >> 1 : 0;
    if (middle > 0) this.#handlers?.onData(chunk.subarray(0, middle));
    if (this.#open) this.#handlers?.onData(chunk.subarray(middle));
    // The receiver must close a corrupted stream, and never resynchronise on a later frame (rule F3).
    if (corrupted && this.#open && !this.#ended) {
      const detail = `${chunk.length} bytes from ${this.remote} to ${this.#host.id} were changed`;
      time.violate(new Violation('corruption-unnoticed', detail));
    }
  }
}

/** Corrupts one byte, which TCP's 16-bit checksum can miss. */
function withFlippedByte(intact: Buffer, prng: Prng): Buffer {
  const bytes = Buffer.from(intact);
  const at = prng.between(0, bytes.length - 1);
  bytes[at] = (bytes[at] ?? 0) ^ prng.between(1, 255);
  return bytes;
}
