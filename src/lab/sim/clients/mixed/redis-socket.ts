import { EventEmitter } from 'node:events';
import type { ClientSocket } from '../../../../api/resp/types.js';
import type { Prng } from '../../../../base/prng.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import type { Cluster } from './cluster.js';

/** The chance that the rest of a write is cut into two chunks. */
const CUT_CHANCE = 0.3;

/** One direction of a TCP connection: bytes arrive in order, late, and in arbitrary chunks. Null ends the stream. */
export function pipe(cluster: Cluster, prng: Prng, arrive: (chunk: Buffer | null) => void) {
  // Some clients are closer to their replica than its peers are.
  const scale = pick(prng, [0.02, 1]);
  let arrivalMs = 0;
  const send = (chunk: Buffer | null): void => {
    const { delayMeanMs, delayMinMs } = cluster.clientNetwork.links;
    arrivalMs = Math.max(arrivalMs + 0.002, cluster.nowMs + scale * (delayMinMs + delayMeanMs * exponential(prng)));
    cluster.after(arrivalMs - cluster.nowMs, () => arrive(chunk));
  };
  return (bytes: Buffer | null): void => {
    let rest = bytes;
    while (rest !== null && rest.length > 1 && chance(prng, CUT_CHANCE)) {
      const at = prng.between(1, rest.length - 1);
      send(rest.subarray(0, at));
      rest = rest.subarray(at);
    }
    send(rest);
  };
}

/** The replica's end of a simulated client connection. */
// oxlint-disable-next-line unicorn/prefer-event-target -- The port expects the events of a net.Socket.
export class SimSocket extends EventEmitter implements ClientSocket {
  bytesRead = 0;
  bytesWritten = 0;
  readonly writableLength = 0;
  /** Set if the client has closed both halves. A write then fails, once all of the client's bytes have arrived. */
  isAbandoned = false;
  readonly #send: (bytes: Buffer | null) => void;
  readonly #unread: (Buffer | null)[] = [];
  #isPaused = false;
  #isEnded = false;
  #hasAll = false;
  #isDestroyed = false;

  constructor(send: (bytes: Buffer | null) => void) {
    super();
    this.#send = send;
  }

  get readableLength(): number {
    return this.#unread.reduce((sum, chunk) => sum + (chunk?.length ?? 0), 0);
  }

  receive(chunk: Buffer | null): void {
    this.bytesRead += chunk?.length ?? 0;
    this.#hasAll ||= chunk === null;
    this.#unread.push(chunk);
    if (!this.#isPaused) this.resume();
  }

  write(data: Uint8Array | string): void {
    this.bytesWritten += data.length;
    if (this.isAbandoned && this.#hasAll) queueMicrotask(() => this.#isDestroyed || this.emit('error'));
    else if (!this.#isEnded) this.#send(Buffer.from(data));
  }

  /** Takes the next chunk that arrived while the socket was paused. */
  read(): Buffer | null {
    return this.#unread.shift() ?? null;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    while (!this.#isPaused && !this.#isDestroyed && this.#unread.length > 0) {
      const chunk = this.#unread.shift();
      this.emit(chunk === null ? 'end' : 'data', chunk);
    }
  }

  end(): void {
    if (!this.#isEnded) this.#send(null);
    this.#isEnded = true;
  }

  destroySoon(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    this.end();
    queueMicrotask(() => this.emit('close'));
  }
}
