/** The timeouts and intervals of peer links, in milliseconds. */
export interface LinkTimings {
  /** Timeout of the handshake: from dialling until the answer to the Hello, or from accepting until the Hello. */
  readonly handshakeTimeoutMs: number;
  /** An idle connection is pinged this often; the acceptor acknowledges received bytes at most this often. */
  readonly pingIntervalMs: number;
  /** Silence after which a connection is closed (5 s in etcd's rafthttp). */
  readonly silenceTimeoutMs: number;
  /** Silence after which a peer is probed through other replicas, for a tunnel. Infinity: no tunnels. */
  readonly probeAfterMs: number;
  /** Time allowed from a frame's first byte to its last, plus one second per MiB. */
  readonly frameDeadlineMs: number;
  /** First pause before the next attempt to connect; doubles, with jitter, up to `reconnectMaxMs`. */
  readonly reconnectMinMs: number;
  readonly reconnectMaxMs: number;
  /** Pause after a refusal that only an operator can end: another cluster or version, a removed id, a lost disk. */
  readonly refusedRetryMs: number;
}

export const DEFAULT_TIMINGS: LinkTimings = {
  handshakeTimeoutMs: 5_000,
  pingIntervalMs: 1_000,
  silenceTimeoutMs: 5_000,
  probeAfterMs: 2_000,
  frameDeadlineMs: 10_000,
  reconnectMinMs: 20,
  reconnectMaxMs: 2_000,
  refusedRetryMs: 30_000,
};
