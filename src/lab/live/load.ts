import type { Prng } from '../../base/prng.js';
import { RecordingClient, type Attempt } from './client.js';
import type { AnswerDocument, ClientDocument, Engine, ReplicaDocument } from './documents.js';
import type { Send } from './requests.js';
import type { Rounds } from './rounds.js';

/** The age from which a request in flight shows as waiting; well above the latency of a healthy cluster. */
const OVERDUE_MS = 400;
/** The number of latencies whose median is shown. */
const LATENCIES = 5;

const IDLE: AnswerDocument = { state: 'idle', latency_ms: null, code: null };
const DOWN: AnswerDocument = { state: 'down', latency_ms: null, code: null };
const WAITING: AnswerDocument = { state: 'waiting', latency_ms: null, code: null };

/** The latest results of one client's reads, or of its writes. */
class Answers {
  document = IDLE;
  #latenciesMs: number[] = [];

  add({ error, operation: { call, outcome, return: end } }: Attempt): void {
    const latencyMs = ((end ?? call) - call) / 1000;
    this.#latenciesMs = error === null ? [...this.#latenciesMs.slice(1 - LATENCIES), latencyMs] : [];
    const median = this.#latenciesMs.toSorted((one, other) => one - other)[(this.#latenciesMs.length - 1) >> 1];
    const latency = median === undefined ? null : Math.round(median * 10) / 10;
    this.document = { state: outcome, latency_ms: latency, code: error?.code ?? null };
  }
}

interface Client {
  readonly replica: string;
  readonly client: RecordingClient;
  writes: Answers;
  reads: Answers;
  writesNext: boolean;
  /** The time of the call in flight; null if the client is idle. */
  calledMs: number | null;
}

export interface LoadOptions {
  readonly engine: Engine;
  readonly replicas: readonly string[];
  readonly rounds: Rounds;
  readonly send: Send;
  readonly prng: Prng;
}

/**
 * The light load on one engine. Each replica has a client that stays with it and alternates between writes and reads,
 * so that the load shows which replicas still answer.
 */
export class Load {
  readonly #options: LoadOptions;
  readonly #clients: readonly Client[];
  #turn = 0;

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#clients = options.replicas.map((replica, at) => ({
      replica,
      client: new RecordingClient(replica, options.engine, options.send),
      writes: new Answers(),
      reads: new Answers(),
      writesNext: at % 2 === 0,
      calledMs: null,
    }));
  }

  /** Drops all session tokens. A new cluster would wait for ever for the writes of an old token that names no cluster. */
  beginSessions(): void {
    for (const { client } of this.#clients) client.beginSession();
  }

  /** Gives the next client its turn, which it skips while it waits for an answer or its replica is down. */
  async step(replicas: readonly ReplicaDocument[]): Promise<void> {
    const at = this.#turn++ % this.#clients.length;
    const next = this.#clients[at];
    if (next === undefined || next.calledMs !== null) return;
    if (!accepts(replicas[at])) {
      next.writes = new Answers();
      next.reads = new Answers();
      return;
    }
    const { prng, rounds } = this.#options;
    const { client, replica, writesNext } = next;
    next.calledMs = performance.now();
    const attempt = await rounds.run(({ history, keys }, value) => {
      const key = keys[prng.between(0, keys.length - 1)] ?? '';
      return writesNext ? client.put(history, replica, key, value) : client.get(history, replica, key);
    });
    const [own, other] = writesNext ? [next.writes, next.reads] : [next.reads, next.writes];
    own.add(attempt);
    // A success from before a long, failed request says nothing about the present.
    const isOutdated = attempt.error !== null && performance.now() - next.calledMs > OVERDUE_MS;
    if (isOutdated && other.document.state === 'ok') other.document = WAITING;
    next.writesNext = !writesNext;
    next.calledMs = null;
  }

  document(replicas: readonly ReplicaDocument[]): readonly ClientDocument[] {
    return this.#clients.map(({ calledMs, reads, replica, writes }, at) => {
      const isOverdue = calledMs !== null && performance.now() - calledMs > OVERDUE_MS;
      const shown = ({ document }: Answers): AnswerDocument => {
        if (!accepts(replicas[at])) return DOWN;
        return isOverdue && document.code === null ? WAITING : document;
      };
      return { replica, write: shown(writes), read: shown(reads) };
    });
  }
}

/** Whether a replica accepts connections. A paused one does, and then leaves its clients waiting. */
function accepts(replica: ReplicaDocument | undefined): boolean {
  return replica?.state === 'running' || replica?.state === 'joining' || replica?.state === 'paused';
}
