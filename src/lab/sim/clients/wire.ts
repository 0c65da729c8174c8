import { assertDefined } from '../../../base/assert.js';
import type { Prng } from '../../../base/prng.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Dot } from '../../../base/dot.js';
import { keysOfCommand } from '../../../commands/command-keys.js';
import type { Command, CommandResult, KvReader } from '../../../kv/types.js';
import type { Consistency, Keyspace, ReadWaiter, Seen, WriteWaiter } from '../../../replica/router.js';
import type { ClientLinks } from '../plan/plan.js';
import type { Observer, SimProcess, World } from '../world/types.js';
import { answerOfError, answerOfResult, type Answer, type ShownItem } from './answer.js';
import { ClientNetwork, guarded } from './client-network.js';
import type { History } from './history.js';

/** A client request to a leader-based keyspace. */
export type OrderedRequest =
  | {
      readonly type: 'write';
      readonly command: Command;
      readonly seen?: Seen;
      /** Commands pipelined ahead of this one, whose responses are ignored. */
      readonly ahead?: readonly Command[] | undefined;
    }
  | {
      readonly type: 'read';
      readonly key: string;
      /** The keys of an atomic multi-key read, including `key`. */
      readonly keys?: readonly string[];
      readonly consistency: Consistency;
      readonly seen?: Seen;
      readonly maxStalenessMs?: number;
    };

/** A transport for client requests and their responses. */
export type Sender = Pick<ClientWire, 'send'>;

export interface ClientWireOptions {
  readonly world: World;
  readonly links: ClientLinks;
  readonly prng: Prng;
  readonly history: Pick<History, 'sighted' | 'staleRead'>;
  readonly observers: readonly Observer[];
}

/**
 * Connects clients to replicas, delaying or dropping requests and replies. Checkers see a reply when the replica sends
 * it, and clients when it arrives.
 */
export class ClientWire {
  readonly #world: World;
  readonly #clientNetwork: ClientNetwork;
  readonly #history: ClientWireOptions['history'];
  readonly #observers: readonly Observer[];
  #acknowledged = 0;

  constructor(options: ClientWireOptions) {
    this.#world = options.world;
    this.#clientNetwork = new ClientNetwork(options.world, options.links, options.prng);
    this.#history = options.history;
    this.#observers = options.observers;
  }

  /** Notifies clients that the connection to a replica broke. */
  get observer(): Observer {
    return this.#clientNetwork.observer;
  }

  get links(): ClientLinks {
    return this.#clientNetwork.links;
  }

  set links(links: ClientLinks) {
    this.#clientNetwork.links = links;
  }

  /** Sends a request and returns a function that stops listening. `onAnswer` is called asynchronously, at most once. */
  send(to: SimProcess, request: OrderedRequest, onAnswer: (answer: Answer, from: ReplicaId) => void): () => void {
    return this.#clientNetwork.send<Answer>(to, (reply) => this.#enter(to, request, reply), onAnswer);
  }

  #enter(process: SimProcess, request: OrderedRequest, reply: (answer: Answer) => void): boolean {
    return process.request((keyspace) => {
      // Only locally served requests are checked here. A request may still be forwarded once the leader is known.
      const isHere = (): boolean => isServedHere(process, keyspace, keyOf(request));
      if (request.type === 'write') {
        for (const command of request.ahead ?? [])
          keyspace.submit(
            command,
            this.#writeWaiter(process, isHere, () => undefined),
            0,
          );
        keyspace.submit(request.command, this.#writeWaiter(process, isHere, reply), 0);
      } else {
        const waiter = this.#readWaiter(process, isHere, request, reply);
        keyspace.read(request.consistency, waiter, 0, { keys: request.keys ?? [request.key] });
      }
    });
  }

  #writeWaiter(process: SimProcess, isHere: () => boolean, reply: (answer: Answer) => void): WriteWaiter {
    const written = (answer: Answer, changed: boolean, dot?: Dot): void => {
      if (changed && answer.type === 'written' && (dot !== undefined || isHere()))
        guarded(this.#world, () => this.#onAcknowledged(process, answer.revision, dot));
      reply(answer);
    };
    return {
      onPut: (_token, created, revision, dot) =>
        written({ type: 'written', status: created ? 'created' : 'replaced', integer: null, revision }, true, dot),
      onResult: (_token, result) => written(answerOfResult(result), hasChanged(result), result.dot),
      onError: (_token, error) => reply(answerOfError(error)),
    };
  }

  #onAcknowledged(process: SimProcess, revision: number, dot?: Dot): void {
    this.#acknowledged = Math.max(this.#acknowledged, revision);
    for (const observer of this.#observers) observer.onAcknowledged?.(process, revision, dot);
  }

  /** Builds a read's waiter. The read must reflect `floor`, the highest revision acknowledged when it arrived. */
  #readWaiter(
    process: SimProcess,
    isHere: () => boolean,
    read: Extract<OrderedRequest, { type: 'read' }>,
    reply: (answer: Answer) => void,
  ): ReadWaiter {
    const floor = this.#acknowledged;
    const { consistency, key, keys } = read;
    return {
      onReadable: (_token, reader) => {
        const answer = readAnswer(reader, key, keys);
        guarded(this.#world, () => {
          this.#history.sighted(process.id, key, answer.itemRevision, answer.value);
          if (!isHere()) return;
          if (consistency === 'stale') this.#history.staleRead(process.id, answer.revision);
          else for (const observer of this.#observers) observer.onRead?.(process, answer.revision, floor);
        });
        reply(answer);
      },
      onError: (_token, error) => reply(answerOfError(error)),
    };
  }
}

/** Whether the response that the replica gives at this moment comes from its own member of the key's group. */
export function isServedHere({ served }: SimProcess, keyspace: Keyspace, key: string): boolean {
  const { partitions } = keyspace;
  // A member under repair answers its last writes with the results of a peer's replay.
  return served?.isRelaying() !== true && (partitions?.groups[partitions.of(key)] ?? keyspace).isRemote !== true;
}

export function keyOf(request: OrderedRequest): string {
  if (request.type === 'read') return request.key;
  const { command } = request;
  return assertDefined(command.operations[0]?.key ?? keysOfCommand(command)[0], 'a command names keys');
}

export function readAnswer(reader: KvReader, key: string, keys?: readonly string[]): Extract<Answer, { type: 'read' }> {
  const { revision: itemRevision, value } = shownItem(reader, key);
  const answer = { type: 'read', value, revision: reader.revision, itemRevision } as const;
  return keys === undefined
    ? answer
    : { ...answer, items: new Map(keys.map((each) => [each, shownItem(reader, each)])) };
}

function shownItem(reader: KvReader, key: string): ShownItem {
  const item = reader.get(key);
  if (item === undefined) return { value: null, revision: 0 };
  const { end, modRevision, source, start } = item;
  return { value: Buffer.from(source.subarray(start, end)).toString('latin1'), revision: modRevision };
}

/** True if the result acknowledges a new write. A duplicate's cached result was acknowledged before. */
export function hasChanged(result: CommandResult): boolean {
  const { duplicate, error, operations, replies = [] } = result;
  return error === null && !duplicate && (replies.length > 0 || operations.some(({ revision }) => revision > 0));
}
