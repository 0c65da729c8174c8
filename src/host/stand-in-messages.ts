/**
 * What a replica and its stand-in tell each other. Sockets travel with messages on the IPC channel. Beats are lines on the
 * stand-in's standard input, because the channel sends nothing behind a socket until the event loop has run.
 */
import type { SecureContextOptions } from 'node:tls';
import type { TlsPortConfig } from '../config/topology.js';
import type { Check } from '../observe/health.js';

/** A sign that the blocked thread makes progress. */
export interface Beat {
  readonly liveness: readonly Check[];
  /** The addresses of the peers that expect a pulse for each beat. */
  readonly peers: readonly string[];
}

export type ToStandIn =
  /** Begins a shift. The message carries the handle of the HTTP listener, if the replica has one. */
  | {
      readonly type: 'begin';
      readonly self: string;
      readonly beat: Beat;
      readonly connectionsMax: number;
      readonly httpTls: { readonly config: TlsPortConfig; readonly options: SecureContextOptions } | null;
      readonly peerTls: SecureContextOptions | null;
    }
  /** Ends the shift. Relayed connections stay open. */
  | { readonly type: 'end' };

/** Accompanies a plaintext socket behind which the stand-in relays a client's connection. */
export interface Relayed {
  readonly remoteAddress: string;
  /** The reason to refuse the client, such as a missing certificate; null if there is none. */
  readonly refusal: string | null;
}
