import type { StreamAnswer } from './http.js';

/** A replica as a watch sees it. */
export interface WatchEndpoint {
  readonly base: string;
  readonly isFailing: boolean;
  succeeded(servedBy: string | null): void;
}

export interface WatchRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  /** Set for a holder's watch on its own key, which shares the connection of leases with the leader. */
  readonly isOfLease: boolean;
}

/** The state of a watch's failover, from which the timeouts of its next attempt follow. */
export interface StreamLimits {
  readonly totalMs: number;
  readonly untilMs: number;
  /** The attempts that have timed out. */
  readonly timeouts: number;
  readonly hasOthers: boolean;
}

/** The dependencies of a watch, injected so that the simulator can run it on virtual time. `Requests` describes them. */
export interface WatchTransport<Endpoint extends WatchEndpoint = WatchEndpoint> {
  readonly time: { nowMs(): number; sleep(ms: number, signal?: AbortSignal): Promise<unknown> };
  readonly base: string;
  readonly closing: AbortSignal;
  readonly replicas: number;
  readers(forLeader: boolean): readonly [Endpoint, ...Endpoint[]];
  endpointAt(base: string): Endpoint;
  avoid(endpoint: Endpoint): void;
  follow(endpoint: Endpoint, request: WatchRequest, limits: StreamLimits): Promise<StreamAnswer>;
}
