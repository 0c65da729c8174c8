import { unreachable } from '../../base/assert.js';
import type { KvorumError } from '../../base/errors/error.js';
import {
  TIMED_OUT,
  type BlockedCall,
  type BlockingRequest,
  type Outcome,
} from '../../replica/streams/blocking/blocked-calls.js';
import type { Client } from './client.js';
import type { RespCommand } from './commands/command.js';
import type { ReplyQueue } from './reply-queue.js';
import { writeReply } from './reply-writer.js';

/**
 * The longest wait after its client's close that a pop outlives: its own wait, or that of an earlier command. A pop that
 * a lost message or an election has delayed would find later pushes, and their elements would be lost with the reply.
 */
export const CLOSED_POP_MS = 50;

const UNBLOCKED: Outcome = { kind: 'reply', reply: { error: 'UNBLOCKED client unblocked via CLIENT UNBLOCK' } };

export interface BlockingConnection extends Pick<Client, 'address' | 'author' | 'closed' | 'closing' | 'server'> {
  readonly hasClientClosed: boolean;
  readonly hasWaitedSinceClose: boolean;
  readonly replies: ReplyQueue;
  scheduleFlush(): void;
}

/**
 * A blocking data command of a connection, from its dispatch to its reply. The waiting is in replica/streams/blocking;
 * this class connects it to the reply slot and the server's counters.
 */
export class BlockingCall {
  /** True while the command waits for a change. */
  isBlocked = false;
  hasEnded = false;
  readonly #connection: BlockingConnection;
  readonly #token: number;
  readonly #call: BlockedCall | null = null;
  #cancelAbandon: (() => void) | null = null;

  constructor(
    connection: BlockingConnection,
    command: RespCommand,
    request: Omit<BlockingRequest, 'onBlocked' | 'onEnd'>,
    startedMs: number,
  ) {
    this.#connection = connection;
    this.#token = connection.replies.open(command, null, startedMs);
    this.#call = connection.server.blockedCalls.begin({
      ...request,
      author: connection.author,
      hasClientClosed: () => connection.hasClientClosed,
      onBlocked: () => this.#onBlocked(),
      onEnd: (outcome) => this.#onEnd(outcome),
    });
    this.endIfClientClosed();
  }

  /** Abandons a command that waits for a client that has closed. A command that need not wait is part of the client's pipeline. */
  endIfClientClosed(): void {
    const { hasClientClosed, hasWaitedSinceClose, server } = this.#connection;
    if (!hasClientClosed || this.hasEnded) return;
    const isPop = this.#call?.request.spec.writes === true;
    if (this.isBlocked || (isPop && hasWaitedSinceClose)) this.abandon();
    else if (isPop) this.#cancelAbandon ??= server.scheduler.after(CLOSED_POP_MS, () => this.abandon());
  }

  /** CLIENT UNBLOCK. Returns false if the command is not blocked. */
  unblock(withError: boolean): boolean {
    if (!this.isBlocked) return false;
    this.#call?.interrupt(withError ? UNBLOCKED : TIMED_OUT);
    return true;
  }

  /** Ends the command with an error, unless it is just getting an element. */
  fail(error: KvorumError): void {
    this.#call?.interrupt({ kind: 'error', error });
  }

  /** Ends the command and its connection without a reply, unless it is just getting an element. */
  abandon(): void {
    if (this.isBlocked) this.#connection.closing = true;
    this.#call?.interrupt({ kind: 'abandoned' });
  }

  #onBlocked(): void {
    this.isBlocked = true;
    this.#connection.replies.traces?.onBlocked(this.#token);
    this.#connection.server.stats.blockedClients++;
    this.endIfClientClosed();
    this.#connection.scheduleFlush();
  }

  #onEnd(outcome: Outcome): void {
    const connection = this.#connection;
    const { replies, server } = connection;
    if (this.isBlocked) server.stats.blockedClients--;
    // As in Redis, the wait is no part of the command's latency.
    if (this.isBlocked && !connection.closed) replies.slots.restart(this.#token, server.clock.monotonicMs());
    this.isBlocked = false;
    this.hasEnded = true;
    this.#cancelAbandon?.();
    if (connection.closed) return;
    switch (outcome.kind) {
      case 'reply':
        replies.answer(this.#token, (out) => writeReply(out, outcome.reply));
        break;
      case 'error':
        replies.fail(this.#token, outcome.error);
        break;
      case 'unavailable':
        // Client libraries reconnect, through Sentinel if they can, but pass an error reply on to the application.
        server.router.countRefused('resp', outcome.error.code);
        server.warn('blocked_client_disconnected', { client: connection.address, detail: outcome.error.message });
        this.#close();
        break;
      case 'abandoned':
        this.#close();
        break;
      default:
        unreachable(outcome);
    }
    connection.scheduleFlush();
  }

  /** Closes the connection after the replies of earlier commands. Later commands do not run. */
  #close(): void {
    this.#connection.closing = true;
    this.#connection.replies.answer(this.#token, () => undefined);
  }
}
