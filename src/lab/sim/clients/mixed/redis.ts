import { KvorumError } from '../../../../base/errors/error.js';
import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick } from '../../plan/random.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { partsOf, type Words } from '../collection-calls.js';
import type { ClientParts } from './client.js';
import { pipe, SimSocket } from './redis-socket.js';
import type { Principal } from '../../../../access/principal.js';
import type { Keyspace } from '../../../../replica/router.js';

const CONNECT_MS = 300;
/** The chance of moving to another replica between two rounds. */
const MOVE_CHANCE = 0.05;
/** The reply to a command whose connection ended first. */
export const LOST: Reply = { error: 'UNKNOWN The connection is closed' };
/** The errors that promise that nothing happened (docs/redis.md#errors). */
const REFUSAL = /^(BUSY|CLUSTERDOWN|TRYAGAIN|OOM|MISCONF|LOADING|REWINDING|NOREPLICAS|READONLY|NOTLEADER|EXECABORT) /;
/** The error of a connection that has read a lost write. Unlike an HTTP response, it does not name the write. */
const HISTORY_LOST: string = new KvorumError('causal_history_lost').message;

export function isUnknown(reply: Reply | undefined): boolean {
  return isError(reply) && reply.error.startsWith('UNKNOWN ');
}

/** Decodes the reply or push at the start of `text`, and returns it with the rest. Null if it is incomplete. */
function decode(text: string): readonly [Reply, string] | null {
  const end = text.indexOf('\r\n');
  if (end < 0) return null;
  const [kind, line] = [text[0], text.slice(1, end)];
  const size = Number(line);
  let rest = text.slice(end + 2);
  if (kind === '+' || kind === '-') return [kind === '+' ? { status: line } : { error: line }, rest];
  if (kind === '_') return [null, rest];
  if (!/^[:$*%>]-?\d+$/.test(kind + line)) throw new Violation('reply-framing', `a reply is ${text.slice(0, 80)}`);
  if (kind === ':' || size < 0) return [kind === ':' ? size : null, rest];
  if (kind === '$')
    return rest.length < size + 2 ? null : [Buffer.from(rest.slice(0, size), 'latin1'), rest.slice(size + 2)];
  const parts: Reply[] = [];
  while (parts.length < (kind === '%' ? 2 * size : size)) {
    const part = decode(rest);
    if (part === null) return null;
    parts.push(part[0]);
    rest = part[1];
  }
  return [parts, rest];
}

/** A reply as text, for comparisons and traces. */
export function shown(reply: Reply | undefined): string {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (Array.isArray(reply)) return (reply as readonly Reply[]).map(shown).join(' ');
  return typeof reply === 'object' && reply !== null ? Object.values(reply).join('') : String(reply);
}

/** A connection to the Redis port of one replica. Any error that a valid command must not get is a Violation. */
export class RedisConnection {
  readonly at: SimProcess;
  /** The run of the replica that accepted the connection. */
  served: Served | null = null;
  /** The creation of the mixed keyspace that the replica knew when it ran SELECT. */
  history: HistoryId = 0;
  isOpen = true;
  /** The error of the last pipeline; null if it had none. */
  error: string | null = null;
  /** Receives the published messages. */
  onMessage: (channel: string, text: string) => void = () => undefined;
  /** Receives the invalidations of RESP3; null stands for all keys. */
  onInvalidate: (keys: readonly string[] | null) => void = () => undefined;
  /** Receives each reply in its order among the invalidations, which a promise would not keep. */
  onReply: (reply: Reply) => void = () => undefined;
  readonly #parts: ClientParts;
  readonly #send: (bytes: Buffer | null) => void;
  readonly #waiting: ((reply: Reply) => void)[] = [];
  readonly #stop: () => void;
  #socket: SimSocket | null = null;
  #received = '';
  #isEnded = false;
  /** The server's side of the connection, until it has answered SELECT. */
  #selecting: { readonly keyspace: Keyspace } | undefined;
  #accepted: { principal: Principal } | undefined;

  /** Connects and selects the keyspace. Rejects with `cannot_connect`. */
  static async open(parts: ClientParts, at: SimProcess, keyspace = MIXED_KEYSPACE): Promise<RedisConnection> {
    const connection = new RedisConnection(parts, at);
    const [reply] = await connection.exchange([['select', keyspace]], CONNECT_MS);
    if (!isError(reply)) return connection;
    connection.close();
    throw new KvorumError('cannot_connect', reply.error);
  }

  constructor(parts: ClientParts, at: SimProcess) {
    const { cluster, prng } = parts;
    this.at = at;
    this.#parts = parts;
    const early: (Buffer | null)[] = [];
    const there = pipe(cluster, prng, (chunk) => this.#onServer((socket) => this.#deliver(socket, chunk)));
    this.#send = (bytes) => (this.#socket === null ? void early.push(bytes) : there(bytes));
    const accept = (): boolean => {
      this.served = at.served?.takesClients === true ? at.served : null;
      if (this.served === null) return false;
      const back = pipe(cluster, prng, (chunk) => cluster.guard(() => this.#onChunk(chunk)));
      this.#socket = new SimSocket((chunk) => {
        this.#onFirstReply();
        back(chunk);
      });
      this.#onServer((socket) => {
        this.served?.redis.accept(socket);
        this.#selecting = this.#accepted = [...(this.served?.redis.clients() ?? [])].at(-1);
      });
      early.forEach(there);
      return true;
    };
    this.#stop = cluster.clientNetwork.send(at, accept, () => this.#reset());
  }

  /** Gives the connection the rights of a user. A login would take real time, for scrypt. */
  actAs(principal: Principal): void {
    if (this.#accepted !== undefined) this.#accepted.principal = principal;
  }

  /** Sends a pipeline. After the timeout the client leaves, and the missing replies are `UNKNOWN`. */
  async send(commands: readonly Words[], timeoutMs = this.#parts.cluster.attemptMs): Promise<readonly Reply[]> {
    const { cluster, connection } = this.#parts;
    const calledMs = cluster.nowMs;
    const replies = await this.exchange(commands, timeoutMs);
    this.error = replies.filter((reply, at) => !isRefusedBatch(commands[at] ?? [], reply)).find(isError)?.error ?? null;
    for (const [at, reply] of replies.entries()) {
      const outcome = isError(reply) ? (isUnknown(reply) ? 'unknown' : 'failed') : 'ok';
      cluster.statistics.clients[outcome]++;
      if (!isError(reply) || outcome === 'unknown' || REFUSAL.test(reply.error)) continue;
      if (isRefusedBatch(commands[at] ?? [], reply) || isRefusedFlush(commands.slice(0, at + 1), reply.error)) continue;
      const needsMerge = commands[at]?.[0] === 'incrby' && reply.error.startsWith('ERR unsupported_by_engine ');
      if (needsMerge && cluster.mayAwaitMergeAt(calledMs)) continue;
      if (cluster.isLastingDamage(reply.error)) continue;
      if (reply.error.includes(HISTORY_LOST) && cluster.lostWrites.ranges.length > 0) continue;
      if (/^ERR .*keyspace/i.test(reply.error) && cluster.isDropped(this.history)) continue;
      throw new Violation('true-refusal', `${commands[at]?.[0]} of ${connection.name} is answered ${reply.error}`);
    }
    return replies;
  }

  /** Sends a pipeline that has to succeed. Otherwise it closes the connection and rejects with `outcome_unknown`. */
  async call(...commands: readonly Words[]): Promise<readonly Reply[]> {
    const replies = await this.send(commands);
    if (!replies.some(isError)) return replies;
    this.close();
    throw new KvorumError('outcome_unknown');
  }

  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#stop();
    this.#send(null);
    // The promises are resolved in an event after which their continuations run.
    this.#parts.cluster.after(0, () => this.#waiting.splice(0).forEach((resolve) => resolve(LOST)));
  }

  /** Sends a pipeline and closes without reading, as a process that exits does. */
  abandon(commands: readonly Words[]): void {
    void this.exchange(commands, null);
    if (this.#socket !== null) this.#socket.isAbandoned = true;
    this.close();
  }

  /** Closes the sending half. The replies to earlier commands still arrive, until the replica closes its half. */
  end(): void {
    if (this.isOpen && !this.#isEnded) this.#send(null);
    this.#isEnded = true;
  }

  /** Sends a pipeline, and judges no reply. Without a timeout, it waits as long as the connection is open. */
  async exchange(commands: readonly Words[], timeoutMs: number | null): Promise<readonly Reply[]> {
    const { cluster, connection } = this.#parts;
    if (!this.isOpen || commands.length === 0) return commands.map(() => LOST);
    const trace = (line: string): void =>
      cluster.trace?.(connection.name, `${this.at.id}: redis ${line.slice(0, 400)}`);
    const encode = (words: Words): string =>
      `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
    if (cluster.trace) trace(`> ${commands.map((words) => words.join(' ')).join('; ')}`);
    if (!this.#isEnded) this.#send(Buffer.from(commands.map(encode).join(''), 'latin1'));
    const cancel = timeoutMs === null ? null : cluster.after(timeoutMs, () => this.close());
    const replies = await Promise.all(commands.map(() => new Promise<Reply>((resolve) => this.#waiting.push(resolve))));
    cancel?.();
    if (cluster.trace) trace(`< ${replies.map(shown).join('; ')}`);
    return replies;
  }

  /** Runs `task` in the replica. A replica that has restarted resets the connection. */
  #onServer(task: (socket: SimSocket) => void): void {
    const socket = this.#socket;
    if (socket !== null && this.at.served === this.served) this.at.request(() => task(socket));
    else if (this.at.served !== null) this.#reset();
  }

  /** A replica that has shut down gracefully has ended the stream itself, behind its last replies. */
  #reset(): void {
    if (this.served?.isListening !== false) this.close();
  }

  #deliver(socket: SimSocket, chunk: Buffer | null): void {
    if (socket.bytesWritten === 0 && this.served !== null)
      this.history = this.#parts.cluster.historyAt(this.served) ?? 0;
    socket.receive(chunk);
  }

  /** A SELECT that waits for its replica to catch up may find a later creation than the one at its arrival. */
  #onFirstReply(): void {
    if (this.#selecting !== undefined && !this.#selecting.keyspace.lineage?.ended && this.served !== null)
      this.history = this.#parts.cluster.historyAt(this.served) ?? this.history;
    this.#selecting = undefined;
  }

  #onChunk(chunk: Buffer | null): void {
    if (chunk === null || !this.isOpen) return this.close();
    this.#received += chunk.toString('latin1');
    for (let next = decode(this.#received); next !== null; next = decode(this.#received)) {
      const [reply] = next;
      const isPush = this.#received.startsWith('>');
      this.#received = next[1];
      const parts = Array.isArray(reply) ? (reply as readonly Reply[]).map(shown) : [];
      if (parts[0] === 'message' || parts[0] === 'pmessage') this.onMessage(parts[1] ?? '', parts.at(-1) ?? '');
      else if (isPush) {
        const [, keys] = partsOf(reply);
        this.onInvalidate(keys === null ? null : partsOf(keys).map(shown));
      } else if (this.#waiting.length > 0) {
        this.onReply(reply);
        this.#waiting.shift()?.(reply);
      } else throw new Violation('reply-framing', `${this.at.id} sends ${shown(reply)}, which answers no command`);
    }
  }
}

/** Returns the source of a client's connection, which it replaces after an error, and sometimes without one. */
export function reconnecting(parts: ClientParts, keyspace?: string) {
  const { cluster, prng } = parts;
  let last: RedisConnection | null = null;
  return async (): Promise<RedisConnection> => {
    if (last?.isOpen === true && last.error === null && !chance(prng, MOVE_CHANCE)) return last;
    last?.close();
    // A semisync follower names its leader.
    const leader = cluster.replicas.find(({ id }) => last?.error?.includes(`The leader is ${id}`));
    last = null;
    return (last = await RedisConnection.open(parts, leader ?? pick(prng, cluster.replicas), keyspace));
  };
}

/** Whether an MSET was refused for keys that may be in different partitions. */
export function isRefusedBatch([name, ...pairs]: Words, reply: Reply): boolean {
  if (name !== 'mset' || !isError(reply) || !reply.error.startsWith('CROSSSLOT ')) return false;
  return new Set(pairs.filter((_, at) => at % 2 === 0).map((key) => key.slice(0, key.indexOf('}')))).size > 1;
}

/** Whether the last command was refused for a FLUSHDB that would run in one partition: in a script, or beside another command. */
function isRefusedFlush(commands: readonly Words[], error: string): boolean {
  const [name, script = ''] = commands.at(-1) ?? [];
  if (name === 'eval')
    return script.includes('FLUSHDB') && error.startsWith('ERR Request refused: FLUSHDB is about all partitions');
  if (name !== 'exec' || !error.startsWith('CROSSSLOT FLUSHDB is about all ')) return false;
  const queued = commands.slice(commands.findLastIndex(([each]) => each === 'multi') + 1, -1);
  return queued.length > 1 && queued.some(([each]) => each === 'flushdb');
}
