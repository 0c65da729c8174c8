import { KvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import type { Reply } from '../../../../commands/types.js';
import type {
  Command,
  Ran,
  Replies,
  TargetCluster,
  TargetKeyspace,
} from '../../../../transfer/import/applier/cluster.js';
import { PRIVATE_RECORDS_LEVEL } from '../../../../kv/feature-level.js';
import type { CallRequest } from '../../../../kv/types.js';
import { isList } from '../../../../lua/reply.js';
import { IMPORTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import type { SimProcess } from '../../world/types.js';
import type { ClientParts } from './client.js';

const RETRY = { attempts: 30, pauseMs: 40, timeoutMs: 400 } as const;
/** The chance that a request is delivered again, and the latest time for that. */
const DUPLICATE = { chance: 0.1, withinMs: 500 } as const;
/** Shortens the importer's waits, which are meant for real clusters. */
const WAIT_SHARE = 0.05;

/** Converts a reply as the HTTP route and the client do. */
function clientReplyOf(reply: Reply): Replies[number] {
  if (isError(reply)) return new KvorumError('command_failed', reply.error);
  if (reply === null || typeof reply !== 'object') return reply;
  if (reply instanceof Uint8Array)
    return reply.every((byte) => byte < 0x80) ? Buffer.from(reply).toString() : Buffer.from(reply);
  return isList(reply) ? (reply.map(clientReplyOf) as Replies[number]) : Object.values(reply).join();
}

/** The cluster as one run of the importer sees it. The run is killed with the last of its `requests` still in flight. */
export class SimulatedTarget implements TargetCluster, TargetKeyspace {
  readonly name = IMPORTED_KEYSPACE;
  readonly home = this;
  readonly #parts: ClientParts;
  #requests: number;
  #at: SimProcess;

  constructor(parts: ClientParts, requests: number) {
    this.#parts = parts;
    this.#requests = requests;
    this.#at = pick(parts.prng, parts.cluster.replicas);
  }

  kill(): void {
    this.#requests = 0;
  }

  async run(commands: readonly Command[]): Promise<Ran> {
    const { cluster, connection, prng } = this.#parts;
    const list = commands.map(([name, ...words]) => ({
      name: name.toLowerCase(),
      args: words.map((word) => (word instanceof Uint8Array ? word : Buffer.from(String(word)))),
    }));
    for (let attempt = 0; attempt < RETRY.attempts && this.#requests > 0; attempt++) {
      const sent = this.#send(list);
      if (chance(prng, DUPLICATE.chance))
        cluster.after(prng.between(0, DUPLICATE.withinMs), () => void this.#send(list));
      if (attempt === 0 && !cluster.isSettingUp && --this.#requests === 0) break;
      const answer = await sent;
      cluster.trace?.(
        connection.name,
        `${list.map(({ name }) => name).join()}: ${'code' in answer ? answer.code : answer.revision}`,
      );
      if (!(answer instanceof KvorumError)) return answer;
      if (answer.code === 'crosses_partitions') throw answer;
      cluster.guard(() => connection.checkRefusal(answer));
      if (cluster.isDraining && this.#requests < Infinity) break;
      this.#at = pick(prng, cluster.replicas);
      await cluster.sleep(RETRY.pauseMs);
    }
    this.kill();
    throw new KvorumError('cannot_connect');
  }

  /** Stands in for POST /admin/import. */
  #send(list: readonly CallRequest[]): Promise<Ran | KvorumError> {
    const [{ cluster }, at] = [this.#parts, this.#at];
    const enter = (reply: (answer: Ran | KvorumError) => void): boolean => {
      const { served } = at;
      if (served?.takesClients !== true) return false;
      return at.request(() => {
        const keyspace = served.keyspace(this.name);
        if (keyspace === undefined) return reply(new KvorumError('busy'));
        const calls = { list, ...keyspace.limits, isPartition: true, level: PRIVATE_RECORDS_LEVEL };
        keyspace.submit(
          { operations: [], calls },
          {
            onPut: () => undefined,
            onResult: (_token, { replies = [], revision }) => reply({ replies: replies.map(clientReplyOf), revision }),
            onError: (_token, error) => reply(error),
          },
          0,
        );
      });
    };
    return new Promise((resolve) => {
      const end = (answer: Ran | KvorumError | { readonly type: string }): void => {
        stop();
        cancel();
        const isAnswer = answer instanceof KvorumError || 'replies' in answer;
        cluster.after(0, () => resolve(isAnswer ? answer : new KvorumError('outcome_unknown')));
      };
      const stop = cluster.clientNetwork.send(at, enter, end);
      const cancel = cluster.after(cluster.isDraining ? cluster.attemptMs : RETRY.timeoutMs, () =>
        end({ type: 'lost' }),
      );
    });
  }

  /** The count of any replica, which may lag. */
  partitions(): Promise<number> {
    const { cluster, prng } = this.#parts;
    const counts = cluster.replicas.flatMap(
      ({ served }) => served?.keyspace(this.name)?.partitions?.groups.length ?? [],
    );
    return counts.length === 0
      ? Promise.reject(new KvorumError('cannot_connect'))
      : Promise.resolve(pick(prng, counts));
  }

  keys(): never {
    throw new Error('an import of one master with --overwrite lists no keys');
  }

  open(): Promise<TargetKeyspace> {
    return Promise.resolve(this);
  }

  uniqueId(): string {
    return `${this.#parts.prng.uint32()}.${this.#parts.prng.uint32()}`;
  }

  monotonicMs(): number {
    return this.#parts.cluster.nowMs;
  }

  sleep(delayMs: number): Promise<void> {
    return this.#parts.cluster.sleep(delayMs * WAIT_SHARE);
  }

  every(intervalMs: number, task: () => void): () => void {
    const { cluster } = this.#parts;
    const fire = (): void => {
      cancel = cluster.after(intervalMs, fire);
      task();
    };
    let cancel = cluster.after(intervalMs, fire);
    return () => cancel();
  }
}
