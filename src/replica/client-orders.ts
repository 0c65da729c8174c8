/**
 * To a Redis client the cluster is one server, so the commands about other clients, such as CLIENT KILL, become orders that every
 * replica carries out for its own connections. An order travels as an `ApiRequest` that no HTTP route sees.
 */
import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../base/brand.js';
import { toKvorumError } from '../base/errors/error.js';
import { PEER_CAPABILITY, peerLacks, peerSupports, type PeerVersions } from '../base/releases.js';
import type { Scheduler } from '../base/scheduler.js';

/** The `method` of an ApiRequest whose body is an order, as JSON. The body of the response is the order's results. */
export const ORDER_METHOD = 'ORDER';
/** The interval at which a pause looks whether the writes before it have ended. */
const POLL_MS = 2;

export type PauseMode = 'write' | 'all';

/** One condition on a Redis connection. Ids are decimal text, since a client may name any 64-bit number. */
export type ClientFilter =
  | { readonly by: 'id'; readonly ids: readonly string[] }
  | { readonly by: 'type' | 'addr' | 'laddr' | 'user'; readonly value: string }
  | { readonly by: 'maxage'; readonly seconds: number };

/** The results of `list` are lines of CLIENT LIST, and those of `kill` and `unblock` the ids of the affected connections. */
export type ClientOrder =
  | { readonly kind: 'list'; readonly filters: readonly ClientFilter[] }
  | {
      readonly kind: 'kill';
      readonly filters: readonly ClientFilter[];
      readonly sender: number;
      readonly skipsSender: boolean;
    }
  | { readonly kind: 'unblock'; readonly id: string; readonly withError: boolean }
  | { readonly kind: 'pause'; readonly timeoutMs: number; readonly mode: PauseMode }
  | { readonly kind: 'unpause' }
  | { readonly kind: 'configure'; readonly values: readonly (readonly [name: string, value: string | null])[] };

/** The Redis port or the HTTP port of a replica. */
export interface ClientPort {
  obey(order: ClientOrder): readonly string[];
  /** True while a write has begun, and its outcome is not known yet. */
  readonly hasOpenWrites: boolean;
}

/** A replica that has not confirmed an order. */
export interface Unconfirmed {
  readonly replica: ReplicaId;
  readonly why: string;
  /** True if the replica is not connected. */
  readonly isDown: boolean;
}

export interface OrderOutcome {
  readonly results: readonly string[];
  readonly unconfirmed: readonly Unconfirmed[];
}

export interface ClientOrdersOptions {
  readonly self: ReplicaId;
  readonly scheduler: Scheduler;
  /** The time that a replica has for an order. */
  readonly timeoutMs: number;
  /** Absent without peer links. */
  readonly peers?: {
    readonly versions: PeerVersions;
    ids(): readonly ReplicaId[];
    /** Resolves to the body of the response, or to the reason why there is none. */
    ask(to: ReplicaId, body: Uint8Array, timeoutMs: number): Promise<Uint8Array | string>;
  };
}

export class ClientOrders {
  readonly #options: ClientOrdersOptions;
  readonly #ports = new Set<ClientPort>();

  constructor(options: ClientOrdersOptions) {
    this.#options = options;
  }

  /** Passes orders to the port until the returned function is called. */
  attach(port: ClientPort): () => void {
    this.#ports.add(port);
    return () => this.#ports.delete(port);
  }

  get hasPeers(): boolean {
    return (this.#options.peers?.ids().length ?? 0) > 0;
  }

  runHere(order: ClientOrder): readonly string[] {
    return [...this.#ports].flatMap((port) => port.obey(order));
  }

  /** Carries out the order at this replica, before returning, and at all others. */
  async runEverywhere(order: ClientOrder): Promise<OrderOutcome> {
    const { peers, self } = this.#options;
    const ids = [self, ...(peers?.ids() ?? [])];
    const answers = await Promise.all(ids.map((id) => (id === self ? this.#complete(order) : this.#ask(id, order))));
    return {
      results: answers.flatMap((answer) => (typeof answer === 'string' ? [] : answer)),
      unconfirmed: ids.flatMap((replica, at) => {
        const why = answers[at];
        return typeof why === 'string' ? { replica, why, isDown: why === DOWN } : [];
      }),
    };
  }

  /** Carries out a peer's order. Resolves to the body of the response, or to the reason why there is none. */
  async serve(body: Uint8Array): Promise<Uint8Array | string> {
    try {
      const answer = await this.#complete(parse(body) as ClientOrder);
      return typeof answer === 'string' ? answer : Buffer.from(JSON.stringify(answer));
    } catch (error) {
      return toKvorumError(error).message;
    }
  }

  /** A pause is complete only when the earlier writes have ended, so that no client changes a key after its OK. */
  async #complete(order: ClientOrder): Promise<readonly string[] | string> {
    const { scheduler, timeoutMs } = this.#options;
    const results = this.runHere(order);
    if (order.kind !== 'pause') return results;
    // Once the pause has ended, new writes could keep this waiting.
    for (let waitedMs = 0; waitedMs < order.timeoutMs; waitedMs += POLL_MS) {
      if (![...this.#ports].some(({ hasOpenWrites }) => hasOpenWrites)) break;
      if (waitedMs >= timeoutMs) return 'earlier writes have not ended';
      await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
    }
    return results;
  }

  async #ask(to: ReplicaId, order: ClientOrder): Promise<readonly string[] | string> {
    const { peers, timeoutMs } = this.#options;
    if (peers === undefined) return DOWN;
    if (peerLacks(peers.versions, to, PEER_CAPABILITY.clientOrders)) return 'it runs an older version';
    if (!peerSupports(peers.versions, to, PEER_CAPABILITY.clientOrders)) return DOWN;
    const answer = await peers.ask(to, Buffer.from(JSON.stringify(order)), 2 * timeoutMs);
    return typeof answer === 'string' ? answer : (parse(answer) as readonly string[]);
  }
}

const DOWN = 'it is not connected';

function parse({ buffer, byteOffset, length }: Uint8Array): unknown {
  return JSON.parse(Buffer.from(buffer, byteOffset, length).toString());
}
