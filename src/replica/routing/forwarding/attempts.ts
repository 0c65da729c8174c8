import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Prng } from '../../../base/prng.js';
import { firstRequestId } from '../../../base/request-id.js';
import type { ClientMessage } from '../../../engines/messages.js';
import { WireError } from '../../../wire/wire-error.js';
import { decodeAnswer, type Answered } from './answer.js';

/** The services that the forwarder needs from its replica. */
export interface ForwardingHost {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly prng: Prng;
  /** The timeout of a request on the serving replica, excluding the wait for a session's writes. */
  readonly requestTimeoutMs: number;
  /** The longest wait for a session's writes. */
  readonly sessionWaitMs: number;
  /** How long a refused request is retried at other members. Default: PARKED_MS_MAX. */
  readonly leaderWaitMs?: number;
  /** The replicas that hold a group, in the order in which they are to be asked. */
  holders(group: GroupId): readonly ReplicaId[];
  /** Whether this replica now leads the group, so that it sends waiting requests to itself; never, if absent. */
  leads?(group: GroupId): boolean;
  isUp(replica: ReplicaId): boolean;
  /** Sends due heartbeats while a large reply is decoded. */
  readonly keepAlive?: () => void;
  /** Hands a message to the peer link. If the link refuses it, Forwarder.onDropped is called. */
  send(group: GroupId, message: ClientMessage): void;
}

/**
 * The outcome of one attempt: an answer, or the request was not sent, lost its link, timed out, or got an undecodable
 * answer.
 */
export type AttemptOutcome = Answered | 'unsent' | 'lost' | 'late' | 'unreadable';

interface Attempt {
  readonly group: GroupId;
  readonly to: ReplicaId;
  readonly deadlineMs: number;
  /** A later deadline, asked for once `deadlineMs` has passed. */
  readonly prolongedMs?: () => number;
  readonly onEnd: (ending: AttemptOutcome) => void;
}

/** The table of forwarded requests in flight, each of which ends exactly once. */
export class Attempts {
  readonly #host: ForwardingHost;
  readonly #open = new Map<number, Attempt>();
  #nextId: number;

  constructor(host: ForwardingHost) {
    this.#host = host;
    this.#nextId = firstRequestId(host.prng.uint32());
  }

  get count(): number {
    return this.#open.size;
  }

  begin(attempt: Attempt, body: Uint8Array): void {
    const id = this.#nextId++;
    this.#open.set(id, attempt);
    const { group, to } = attempt;
    this.#host.send(group, { type: 'clientRequest', from: this.#host.self, to, id, body });
  }

  /** Completes an attempt; answers to attempts that have already ended are ignored. */
  onAnswer({ body, from, id }: ClientMessage): void {
    if (this.#open.get(id)?.to === from) this.#end(id, readable(body, this.#host.keepAlive));
  }

  onDropped({ id }: ClientMessage): void {
    this.#end(id, 'unsent');
  }

  onPeerDown(peer: ReplicaId): void {
    const open = [...this.#open]; // Copied, because a callback may begin another attempt.
    for (const [id, { to }] of open) if (to === peer) this.#end(id, 'lost');
  }

  expire(nowMs: number): void {
    const late: number[] = []; // Collected first, because a callback may begin another attempt.
    this.#open.forEach(({ deadlineMs, prolongedMs }, id) => {
      if (deadlineMs <= nowMs && (prolongedMs?.() ?? 0) <= nowMs) late.push(id);
    });
    for (const id of late) this.#end(id, 'late');
  }

  #end(id: number, ending: AttemptOutcome): void {
    const attempt = this.#open.get(id);
    this.#open.delete(id);
    attempt?.onEnd(ending);
  }
}

function readable(body: Uint8Array, onProgress: (() => void) | undefined): Answered | 'unreadable' {
  try {
    return decodeAnswer(body, onProgress);
  } catch (error) {
    if (error instanceof WireError) return 'unreadable';
    throw error;
  }
}
