import type { ReplicaId } from '../../base/brand.js';
import type { ByteStream } from './streams.js';

/** The open connections, beyond which the oldest one is closed: that of a lost host never ends by itself. */
const CONNECTIONS_MAX = 64;

export interface PulsesOptions {
  /** True if the stream's certificate is that of the peer with this id. */
  identifies(stream: ByteStream, id: string): boolean;
  onPulse(peer: ReplicaId): void;
}

/**
 * Receives pulses. A blocked peer can write to a TLS stream only once, so its stand-in (host/stand-in.ts) dials a further
 * connection. On it, each line with the peer's id shows that the long command has made progress.
 */
export class Pulses {
  readonly #options: PulsesOptions;
  readonly #streams = new Set<ByteStream>();

  constructor(options: PulsesOptions) {
    this.#options = options;
  }

  accept(stream: ByteStream): void {
    let peer: string | undefined;
    const close = (): void => {
      this.#streams.delete(stream);
      stream.destroy();
    };
    const onData = (chunk: Buffer): void => {
      if (peer === undefined) {
        const [id = ''] = chunk.toString().split('\n', 1);
        if (!this.#options.identifies(stream, id)) return close();
        peer = id;
      }
      this.#options.onPulse(peer as ReplicaId);
    };
    stream.attach({ onConnected: () => undefined, onData, onEnd: close, onClosed: close });
    this.#streams.add(stream);
    const [oldest] = this.#streams;
    if (oldest !== undefined && this.#streams.size > CONNECTIONS_MAX) {
      this.#streams.delete(oldest);
      oldest.destroy();
    }
  }

  close(): void {
    for (const stream of this.#streams) stream.destroy();
  }
}
