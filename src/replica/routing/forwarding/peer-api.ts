import type { ReplicaId } from '../../../base/brand.js';
import type { Transport } from '../../../transport/transport.js';
import type { ApiFailure, ApiHandler, ApiRequest, ApiResponse, PeerApi } from '../../router.js';
import type { AttemptOutcome } from './attempts.js';
import type { Forwarder } from './forwarder.js';
import type { ForwardedRequests } from './receiver.js';
import { encodeApiRequest, NO_GROUP } from './request.js';

export interface PeerLinkApiOptions {
  readonly self: ReplicaId;
  readonly transport: Pick<Transport, 'isUp'>;
  readonly forwarder: Forwarder;
  readonly requests: ForwardedRequests;
  /** Whether the cluster is bootstrapped; peer messages are dropped until then. */
  isAdmitted(): boolean;
}

/** Carries requests of the HTTP API over the peer link, like any other forwarded request. */
export class PeerLinkApi implements PeerApi {
  /** The number of this replica's API requests in flight. */
  pending = 0;
  readonly #options: PeerLinkApiOptions;

  constructor(options: PeerLinkApiOptions) {
    this.#options = options;
  }

  get handler(): ApiHandler | null {
    return this.#options.requests.apiHandler;
  }

  set handler(handler: ApiHandler | null) {
    this.#options.requests.apiHandler = handler;
  }

  ask(to: ReplicaId, request: ApiRequest, timeoutMs: number, done: (outcome: ApiResponse | ApiFailure) => void): void {
    const { self, transport } = this.#options;
    if (to !== self && !transport.isUp(to)) return done({ failed: 'the peer link is down', sent: false });
    if (!this.#options.isAdmitted()) return done({ failed: 'the cluster is not bootstrapped', sent: false });
    if (this.#options.forwarder.isStopping(to)) return done({ failed: 'the replica is shutting down', sent: false });
    this.pending++;
    const onEnd = (ending: AttemptOutcome): void => {
      this.pending--;
      done(outcomeOf(ending, timeoutMs));
    };
    this.#options.forwarder.askOne(NO_GROUP, to, encodeApiRequest(request), onEnd, timeoutMs);
  }
}

function outcomeOf(ending: AttemptOutcome, timeoutMs: number): ApiResponse | ApiFailure {
  if (ending === 'unsent') return { failed: 'the peer link is down or full', sent: false };
  if (ending === 'lost') return { failed: 'the peer link was lost', sent: true };
  if (ending === 'late') return { failed: `no answer within ${timeoutMs} ms`, sent: true };
  if (ending !== 'unreadable' && ending.kind === 'api') return ending.response;
  if (ending === 'unreadable' || ending.kind !== 'error') return { failed: 'the answer cannot be read', sent: true };
  return { failed: ending.error.message, sent: ending.error.code === 'outcome_unknown' };
}
