import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Principal } from '../../../access/principal.js';
import { networkOf } from '../../../access/quota.js';
import { KvorumError } from '../../../base/errors/error.js';
import { heapLimitBytes } from '../../../base/heap-limit.js';
import { LIMITS } from '../../../base/limits.js';
import type { TurnBudget } from './turn-budget.js';

/**
 * Bodies and responses up to this size are not charged: the connection limit bounds them, and small requests always
 * pass.
 */
export const UNCOUNTED_BYTES = 16 * 1024;
/** The charge for a queued pipelined request: about twice the memory that Node.js and Fastify keep for it. */
const PIPELINED_BYTES = 8 * 1024;
/** The smallest total budget: enough for two clients with two of the largest requests each. */
const TOTAL_BYTES_MIN = 4 * LIMITS.requestBytes;
const HEAP_SHARE = 0.25;

/** The part of the heap for the objects of requests, which unlike their bodies lie in it. */
export function requestHeapBytes(): number {
  return heapLimitBytes() * HEAP_SHARE;
}

/** The heap of a head: each character is kept in several decoded forms, and each header is a property. */
const HEAD_HEAP = { characterBytes: 4, headerBytes: 128, ordinaryBytes: 2048 } as const;

/** The heap that the head of an open request takes beyond that of an ordinary one. */
export function excessBytesOf({ headers, url = '' }: IncomingMessage): number {
  const { characterBytes, headerBytes, ordinaryBytes } = HEAD_HEAP;
  let bytes = url.length * characterBytes;
  for (const [name, value] of Object.entries(headers)) {
    bytes += headerBytes + (name.length + String(value).length) * characterBytes;
  }
  return Math.max(0, bytes - ordinaryBytes);
}

export interface StreamBudgets {
  readonly buffers: BufferBudget;
  readonly holder: string;
  readonly turn: TurnBudget;
}

/** Returns the account that a request is charged to: its user, or its network if it has none. */
export function holderOf(principal: Principal | null, { remoteAddress = '' }: Socket): string {
  const user = principal?.user ?? null;
  return user === null ? networkOf(remoteAddress) : `user ${user}`;
}

/**
 * Bounds the memory that one HTTP server holds for clients: request bodies until they are answered, responses until
 * they are sent, and pipelined requests. One client may use half of the budget.
 */
export class BufferBudget {
  /** The charge for a queued request. It is higher where the budget exceeds its share of a small heap. */
  readonly pipelinedBytes: number;
  readonly #totalBytes: number;
  readonly #byHolder = new Map<string, number>();
  /** The responses that are queued behind an earlier one on each connection. */
  readonly #queued = new WeakMap<Socket, { readonly holder: string; readonly responses: Set<ServerResponse> }>();
  #heldBytes = 0;

  constructor(totalBytes = Math.max(TOTAL_BYTES_MIN, requestHeapBytes())) {
    this.#totalBytes = totalBytes;
    this.pipelinedBytes = Math.round(PIPELINED_BYTES * Math.max(1, totalBytes / requestHeapBytes()));
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /**
   * Returns `busy` if the client or the server has used up its budget; otherwise one more body or response of any size
   * fits.
   */
  refusalOf(holder: string): KvorumError | null {
    const isOwn = (this.#byHolder.get(holder) ?? 0) >= this.#totalBytes / 2;
    if (!isOwn && this.#heldBytes < this.#totalBytes) return null;
    const mebibytes = Math.floor(this.#totalBytes / (isOwn ? 2 : 1) / 2 ** 20);
    const whose = isOwn ? 'this client' : 'all clients';
    return new KvorumError('busy', `Bodies and unread answers of ${whose} take the ${mebibytes} MiB that they may`);
  }

  /**
   * True at twice the budget, which only memory that cannot be refused reaches. The caller then closes the connection.
   */
  isOverrun(holder: string): boolean {
    return (this.#byHolder.get(holder) ?? 0) >= this.#totalBytes || this.#heldBytes >= 2 * this.#totalBytes;
  }

  /** Charges bytes to a client; a negative number releases them. */
  count(holder: string, bytes: number): void {
    const held = (this.#byHolder.get(holder) ?? 0) + bytes;
    if (held === 0) this.#byHolder.delete(holder);
    else this.#byHolder.set(holder, held);
    this.#heldBytes += bytes;
  }

  /** Charges the bytes until the response is sent or its client has gone. */
  holdFor(response: ServerResponse, holder: string, bytes: number): void {
    if (response.destroyed) return;
    this.count(holder, bytes);
    response.once('close', () => this.count(holder, -bytes));
  }

  /** Charges a queued request for a long head, at the rate of `pipelinedBytes`. */
  holdHead(response: ServerResponse, holder: string): void {
    const bytes = Math.round((excessBytesOf(response.req) * this.pipelinedBytes) / PIPELINED_BYTES);
    if (bytes > 0) this.holdFor(response, holder, bytes);
  }

  /** Charges a pipelined request. Returns false if its connection was closed for overrunning the budget. */
  admitPipelined(socket: Socket, response: ServerResponse): boolean {
    const { holder, responses } = this.#queued.get(socket) ?? this.#watch(socket);
    if (this.isOverrun(holder)) socket.destroy();
    if (socket.destroyed) return false;
    responses.add(response);
    response.once('socket', () => responses.delete(response));
    this.holdFor(response, holder, this.pipelinedBytes);
    this.holdHead(response, holder);
    return true;
  }

  #watch(socket: Socket): { readonly holder: string; readonly responses: Set<ServerResponse> } {
    const queue = { holder: holderOf(null, socket), responses: new Set<ServerResponse>() };
    this.#queued.set(socket, queue);
    // Node.js reports a closed connection only to the active response, not to the queued ones.
    socket.once('close', () => {
      for (const response of queue.responses) response.destroy().emit('close');
    });
    return queue;
  }
}
