import type { Client } from './client.js';
import type { Answer, WaitCommand, Waiting } from './commands/command.js';
import type { ReplyQueue } from './reply-queue.js';

/** The interval at which a blocked command polls its condition. */
const POLL_MS = 5;

/**
 * How long a command goes on waiting after its client has closed. A client that has closed only its half still wants the
 * reply, and the acknowledgements that Redis has at once take a moment here.
 */
const CLOSED_CLIENT_MS = 2000;

const UNBLOCKED: Answer = (out) => out.error('UNBLOCKED client unblocked via CLIENT UNBLOCK');

interface BlockedConnection extends Pick<Client, 'closed' | 'server'> {
  readonly hasClientClosed: boolean;
  readonly replies: ReplyQueue;
  dismiss(): void;
  scheduleFlush(): void;
}

/** A blocked command. It is answered when its condition holds, on timeout, or by CLIENT UNBLOCK. */
export class Blocked {
  readonly #connection: BlockedConnection;
  readonly #waiting: Waiting;
  readonly #token: number;
  readonly #stop: () => void;
  #ended = false;

  constructor(connection: BlockedConnection, command: WaitCommand, waiting: Waiting, startedMs: number) {
    this.#connection = connection;
    this.#waiting = waiting;
    this.#token = connection.replies.open(command, null, startedMs);
    connection.server.stats.blockedClients++;
    const { clock, scheduler } = connection.server;
    let lastOpenMs = startedMs;
    this.#stop = scheduler.every(POLL_MS, () => {
      const nowMs = clock.monotonicMs();
      if (!connection.hasClientClosed) lastOpenMs = nowMs;
      if (connection.closed) this.#end(null);
      else if (nowMs - lastOpenMs >= CLOSED_CLIENT_MS) this.#abandon();
      else this.#settle(waiting.poll(nowMs - startedMs >= waiting.timeoutMs));
    });
  }

  /** Ends the command as on timeout, or with an error. Returns false if it has already ended. */
  unblock(withError: boolean): boolean {
    if (this.#ended) return false;
    this.#settle(withError ? UNBLOCKED : this.#waiting.poll(true));
    return this.#ended;
  }

  /** Closes the connection without a reply. The commands behind this one do not run. */
  #abandon(): void {
    this.#connection.dismiss();
    this.#end(() => undefined);
  }

  #settle(answer: Answer | null): void {
    if (answer !== null) this.#end(answer);
  }

  #end(answer: Answer | null): void {
    this.#ended = true;
    this.#stop();
    const { replies, server } = this.#connection;
    server.stats.blockedClients--;
    if (answer === null) return;
    replies.answer(this.#token, answer);
    this.#connection.scheduleFlush();
  }
}
