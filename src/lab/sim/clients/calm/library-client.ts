import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import { Violation } from '../../world/types.js';
import type { Words } from '../collection-calls.js';
import type { ClientParts } from '../mixed/client.js';
import { LOST, RedisConnection, shown } from '../mixed/redis.js';
import type { Library } from './discovery.js';

/** A request that takes longer is counted as a pause. */
const PAUSE_MS = 1000;

/** One connection as a client library keeps it: it reconnects, and sends the unanswered commands again. */
export class LibraryClient {
  onMessage: RedisConnection['onMessage'] = () => undefined;
  readonly #parts: ClientParts;
  readonly #library: Library;
  #connection: RedisConnection | null = null;

  constructor(parts: ClientParts, library: Library) {
    this.#parts = parts;
    this.#library = library;
  }

  get isConnected(): boolean {
    return this.#connection?.isOpen === true;
  }

  /** The replica of the last connection. */
  get where(): string {
    return this.#connection?.at.id ?? 'no replica';
  }

  /** Sends a pipeline. Any error that the application would see is a Violation. `blocksMs` is the commands' own wait. */
  async call(commands: readonly Words[], blocksMs = 0): Promise<readonly Reply[]> {
    const { cluster } = this.#parts;
    const dueMs = cluster.nowMs + blocksMs;
    const replies: Reply[] = [];
    const cancel = cluster.after(blocksMs + cluster.attemptMs, () =>
      cluster.fail(this.#failure(commands[replies.length], `has no reply after ${cluster.attemptMs} ms`)),
    );
    for (let retry = 1; ; retry++) {
      if (this.isConnected || (await this.#connect()))
        replies.push(...(await this.#send(commands.slice(replies.length))));
      if (replies.length === commands.length) break;
      const backoffMs = this.#library.backoffMs(retry);
      if (backoffMs === null) throw this.#failure(commands[replies.length], `fails in ${retry} attempts`);
      cluster.statistics.clients.retries++;
      await cluster.sleep(backoffMs);
    }
    cancel();
    cluster.statistics.clients.ok += commands.length;
    if (cluster.nowMs - dueMs > PAUSE_MS) cluster.statistics.calm.pauses++;
    return replies;
  }

  async #connect(): Promise<boolean> {
    const at = await this.#library.find(() => this.#connection?.end());
    if (at === undefined) return false;
    if (this.#connection !== null) this.#parts.cluster.statistics.calm.reconnections++;
    const connection = (this.#connection = new RedisConnection(this.#parts, at));
    connection.onMessage = this.onMessage;
    const { checksRole, greeting } = this.#library;
    const [, role] = await this.#send([
      ['select', MIXED_KEYSPACE],
      ...(checksRole ? [['role']] : []),
      ...(greeting ? [greeting] : []),
    ]);
    if (checksRole && !shown(role).startsWith('master')) connection.close();
    return connection.isOpen;
  }

  /** Returns the replies that arrived before the connection broke. */
  async #send(commands: readonly Words[]): Promise<readonly Reply[]> {
    const replies = (await this.#connection?.exchange(commands, null)) ?? [];
    const at = replies.findIndex(isError);
    if (at === -1) return replies;
    const error = shown(replies[at]);
    const isBroken = replies[at] === LOST || (this.#library.retriesReadOnly && error.startsWith('READONLY '));
    if (!isBroken) throw this.#failure(commands[at], `is answered ${error}`);
    this.#connection?.close();
    return replies.slice(0, at);
  }

  #failure(command: Words | undefined, what: string): Violation {
    return new Violation(
      'request-succeeds',
      `${command?.[0]} of ${this.#parts.connection.name} at ${this.where} ${what}`,
    );
  }
}
