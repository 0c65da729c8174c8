/**
 * Requests of the HTTP API between replicas: those of clients that only another replica can serve, and the
 * administrative calls that one replica makes to another. They travel over the peer link, and the receiver runs them
 * through its routes, so that validation, rights, audit lines and metrics are those of a direct request.
 */
import { Buffer } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { ApiFailure, ApiRequest, ApiResponse, ReplicaInfo, Router } from '../../../replica/router.js';
import { readHeaders } from '../../../replica/routing/forwarding/request.js';
import { BufferedRequest, CollectedResponse, socketStandIn, type Collected } from '../buffered-messages.js';

/** Names the sender of a request between replicas. Such a request is never forwarded again. */
export const FORWARDED = 'x-kvorum-forwarded';
/** Requests to other replicas at the same time; further ones are refused with `busy`. */
const IN_FLIGHT_MAX = 1024;

let inFlight = 0;

export type PeerOutcome = (ApiResponse & { readonly body: Buffer }) | ApiFailure;

/** The HTTP address of a replica as a URL without a path. */
export function baseUrl(http: string | null): string | null {
  if (http === null) return null;
  return http.includes('://') ? http.replace(/\/+$/, '') : `http://${http}`;
}

/** Returns the base URL of a replica; null if it is unknown or serves no HTTP API. */
export function baseUrlOf({ replicas }: Router, id: string): string | null {
  return baseUrl(replicas.find((replica) => replica.id === id)?.http ?? null);
}

/** Sends a request to another replica. `done` is called once. Throws `busy` when too many requests are in flight. */
export function sendToReplica(
  router: Router,
  to: ReplicaId,
  request: ApiRequest,
  timeoutMs: number,
  done: (outcome: PeerOutcome) => void,
): void {
  if (inFlight >= IN_FLIGHT_MAX) {
    throw new KvorumError('busy', `${IN_FLIGHT_MAX} requests are on their way to other replicas`);
  }
  const end = (outcome: ApiResponse | ApiFailure): void => {
    inFlight--;
    done('failed' in outcome ? outcome : { ...outcome, body: bufferOf(outcome.body) });
  };
  inFlight++;
  const marked = { ...request, headers: { ...request.headers, [FORWARDED]: router.self } };
  router.peerApi.ask(to, marked, timeoutMs, end);
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

/** A request that arrived over the peer link. */
export class PeerMessage extends BufferedRequest {
  readonly client: ApiRequest['client'];

  constructor(request: ApiRequest, remoteAddress: string) {
    super(socketStandIn(remoteAddress), request);
    this.client = request.client;
  }
}

function outcomeOf(collected: Collected | null): ApiResponse | ApiFailure {
  if (collected === null) return { failed: 'the request was cut off', sent: true };
  return { ...collected, headers: readHeaders(collected.headers) };
}

/** Serves the requests that other replicas send over the peer link, until `drain`. */
export class PeerRequestServer {
  readonly #router: Router;
  #open = 0;
  #onIdle: () => void = () => undefined;
  #drained: Promise<void> | null = null;

  constructor(router: Router, serve: (request: IncomingMessage, response: ServerResponse) => void) {
    this.#router = router;
    router.peerApi.handler = (from, request, done) => {
      const address = request.client?.address ?? hostOf(router.replicas.find(({ id }) => id === from));
      const message = new PeerMessage(request, address);
      this.#open++;
      const response: CollectedResponse = new CollectedResponse(message, (collected) => {
        done(outcomeOf(collected));
        response.release();
        if (--this.#open === 0) this.#onIdle();
      });
      message.socket.once('close', () => response.destroy());
      serve(message, response);
    };
  }

  /** Refuses further requests; resolves when those in progress are answered. */
  drain(): Promise<void> {
    this.#router.peerApi.handler = null;
    this.#drained ??= new Promise((resolve) => {
      this.#onIdle = resolve;
      if (this.#open === 0) resolve();
    });
    return this.#drained;
  }
}

function hostOf(replica: ReplicaInfo | undefined): string {
  return replica?.peer.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1') ?? '';
}
