import type { X509Certificate } from 'node:crypto';
import type { ReplicaId } from '../../base/brand.js';
import type { TcpAddress } from './options.js';

/** Error codes that end a TLS connection; also used as reasons in `closedBy`. */
export const TLS_FAILED = 'tls_failed';
export const WRONG_CERTIFICATE = 'wrong_certificate';

/** The ALPN protocol of a connection that carries pulses (pulses.ts). */
export const PULSES = 'kvorum-pulses';

/** The far end of a tunnel, and the replica in its middle (tunnels.ts). */
export interface TunnelRoute {
  readonly peer: ReplicaId;
  readonly via: ReplicaId;
}

/** One connection, as a stream of bytes. */
export interface ByteStream {
  /** The address of the other end, for logs. */
  readonly remote: string;
  /** Number of bytes written but not yet sent. */
  readonly queuedBytes: number;
  /** The other end's verified certificate once connected; null if it sent none, absent on a plaintext connection. */
  readonly certificate?: X509Certificate | null | undefined;
  /** Says so while a dialled stream waits for the address of its host. */
  readonly slowLookup?: string | null;
  /** Absent on a direct connection. */
  readonly route?: TunnelRoute;
  /** Registers the event handlers. Must be called once, in the turn in which the stream was created. */
  attach(handlers: StreamHandlers): void;
  /** Sends all buffers in one system call. The caller must not modify them afterwards. */
  write(buffers: readonly Uint8Array[]): void;
  /** Flushes and half-closes the stream, which closes fully when the other end has ended too. */
  end(): void;
  /** Closes the stream at once, possibly losing queued bytes. Only `onClosed` may be called afterwards. */
  destroy(): void;
}

export interface StreamHandlers {
  /** Called on a dialled stream when the other side has accepted it. */
  onConnected(): void;
  /** Delivers received bytes; the handler may retain `chunk`. */
  onData(chunk: Buffer): void;
  /** Called when the other end has half-closed the stream. */
  onEnd(): void;
  /** The stream's last event. `error` carries a system code such as ECONNREFUSED. */
  onClosed(error: NodeJS.ErrnoException | null): void;
}

export interface Listener {
  readonly address: TcpAddress;
  /** Stops accepting connections. Resolves when the accepted streams are closed. */
  close(): Promise<void>;
}

/** A source of connections: real sockets (sockets.ts) or the simulator (src/lab/sim/world/network). */
export interface StreamNetwork {
  connect(to: TcpAddress): ByteStream;
  /** Starts listening. Rejects with address_in_use, or config_invalid if the address cannot be used at all. */
  listen(at: TcpAddress, handlers: ListenerHandlers): Promise<Listener>;
}

export interface ListenerHandlers {
  readonly onAccepted: (stream: ByteStream) => void;
  /** Called instead of `onAccepted` for a connection with the protocol PULSES. */
  readonly onPulses?: (stream: ByteStream) => void;
  /** Called when accepting a connection fails. */
  readonly onError: (error: Error) => void;
  /** Called when a TLS port closed a connection for plaintext or for a missing or invalid certificate. */
  readonly onRefused: (remote: string, why: string) => void;
}
