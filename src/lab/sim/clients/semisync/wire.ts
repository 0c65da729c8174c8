import type { Prng } from '../../../../base/prng.js';
import type { ReplicaId } from '../../../../base/brand.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import type { Keyspace, ReadWaiter, SemisyncConsistency, WriteWaiter } from '../../../../replica/router.js';
import type { ReadChecks } from '../../checks/semisync/reads.js';
import type { ClientLinks } from '../../plan/plan.js';
import type { Observer, SimProcess, World } from '../../world/types.js';
import { answerOfError, answerOfResult, type Answer } from '../answer.js';
import { ClientNetwork, guarded } from '../client-network.js';
import type { History } from '../history.js';
import { hasChanged, readAnswer, type OrderedRequest } from '../wire.js';

export interface SemisyncWireOptions {
  readonly world: World;
  readonly links: ClientLinks;
  readonly prng: Prng;
  readonly history: History;
  readonly observers: readonly Observer[];
  readonly reads: ReadChecks;
  /** All keys that may exist. Each read checks them all, as a scan would. */
  readonly keys: readonly string[];
  /** Counts a refusal. */
  onRefused(code: string): void;
}

type Read = Extract<OrderedRequest, { type: 'read' }>;

/** Connects clients to a semisync group. As in the API, a follower's error names the leader. */
export class SemisyncWire {
  readonly #options: SemisyncWireOptions;
  readonly #clientNetwork: ClientNetwork;
  #acknowledged = 0;

  constructor(options: SemisyncWireOptions) {
    this.#options = options;
    this.#clientNetwork = new ClientNetwork(options.world, options.links, options.prng);
  }

  get observer(): Observer {
    return this.#clientNetwork.observer;
  }

  set links(links: ClientLinks) {
    this.#clientNetwork.links = links;
  }

  send(to: SimProcess, request: OrderedRequest, onAnswer: (answer: Answer, from: ReplicaId) => void): () => void {
    return this.#clientNetwork.send<Answer>(to, (reply) => this.#enter(to, request, reply), onAnswer);
  }

  #enter(process: SimProcess, request: OrderedRequest, reply: (answer: Answer) => void): boolean {
    return process.request((keyspace) => {
      const { seen } = request;
      const session = seen === undefined ? {} : { seen };
      if (request.type === 'write') {
        keyspace.submit(request.command, this.#writeWaiter(process, keyspace, reply), 0, session);
      } else {
        const { maxStalenessMs } = request;
        const bound = maxStalenessMs === undefined ? {} : { maxStalenessMs };
        keyspace.read(request.consistency, this.#readWaiter(process, keyspace, request, reply), 0, {
          ...session,
          ...bound,
        });
      }
    });
  }

  #onError(keyspace: Keyspace, error: KvorumError, reply: (answer: Answer) => void): void {
    this.#options.onRefused(error.code);
    reply({ ...answerOfError(error), leader: keyspace.leader()?.id ?? null });
  }

  #writeWaiter(process: SimProcess, keyspace: Keyspace, reply: (answer: Answer) => void): WriteWaiter {
    const { world } = this.#options;
    const written = (answer: Answer, changed: boolean): void => {
      if (answer.type !== 'written') return reply(answer);
      if (changed) guarded(world, () => this.#onAcknowledged(process, answer.revision));
      reply({ ...answer, epoch: keyspace.epoch ?? 0 });
    };
    return {
      onPut: (_token, created, revision) =>
        written({ type: 'written', status: created ? 'created' : 'replaced', integer: null, revision }, true),
      onResult: (_token, result) => written(answerOfResult(result), hasChanged(result)),
      onError: (_token, error) => this.#onError(keyspace, error, reply),
    };
  }

  #onAcknowledged(process: SimProcess, revision: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, revision);
    // A leader that pauses for a promotion forwards its writes. Its own member has then not acknowledged them.
    if (process.served?.isRelaying() === true) return;
    for (const observer of this.#options.observers) observer.onAcknowledged?.(process, revision);
  }

  /** Builds a read's waiter. The read must reflect `floor`, the highest revision acknowledged when it arrived. */
  #readWaiter(process: SimProcess, keyspace: Keyspace, read: Read, reply: (answer: Answer) => void): ReadWaiter {
    const floor = this.#acknowledged;
    const { history, keys, reads, world } = this.#options;
    const began = reads.began();
    return {
      onReadable: (_token, reader) => {
        const answer = readAnswer(reader, read.key, read.keys);
        guarded(world, () => {
          const { revision } = answer;
          for (const key of keys) {
            const { itemRevision, value } = readAnswer(reader, key);
            const entry = reads.entryOf(process, itemRevision);
            if (entry !== null) history.sighted(process.id, key, itemRevision, value, entry);
          }
          const consistency = read.consistency as SemisyncConsistency;
          const { maxStalenessMs = null, seen = null } = read;
          reads.onServed(process, { consistency, revision, floor, seen, maxStalenessMs, began });
          for (const observer of this.#options.observers) observer.onRead?.(process, revision, floor);
        });
        reply({ ...answer, epoch: keyspace.epoch ?? 0 });
      },
      onError: (_token, error) => this.#onError(keyspace, error, reply),
    };
  }
}
