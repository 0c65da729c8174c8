import type { Command } from '../../../../kv/types.js';
import type { Lanes } from '../../checks/revert/lanes.js';
import { LANES } from '../../checks/revert/values.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { Violation } from '../../world/types.js';
import type { ClientParts } from '../mixed/client.js';

/** Each job leaves a key in every recorded state of its lane. */
const JOBS_MAX = 24;
const THINK_MS = 60;
const NEW_CHANCE = 0.15;

/** A worker that keeps a client id with each job, and runs its jobs again and again. A job increments a key of its own. */
export class Jobs {
  readonly #parts: ClientParts;
  readonly #lanes: Lanes;
  readonly #jobs: { readonly tag: string; readonly key: string }[] = [];
  #isOver = false;

  constructor(parts: ClientParts, lanes: Lanes) {
    this.#parts = parts;
    this.#lanes = lanes;
  }

  press(): void {
    // A repetition after the rewind is what counts, so the worker keeps its pace.
  }

  stop(): void {
    this.#isOver = true;
  }

  async run(): Promise<void> {
    const [{ cluster, prng }, jobs] = [this.#parts, this.#jobs];
    for (; !this.#isOver; await cluster.sleep(1 + THINK_MS * exponential(prng))) {
      if (jobs.length === 0 || (jobs.length < JOBS_MAX && chance(prng, NEW_CHANCE))) {
        const tag = pick(prng, LANES);
        jobs.push({ tag, key: `${tag}job:${jobs.length}` });
        await this.#credit(tag, `${tag}job:${jobs.length - 1}`);
      } else {
        const { key, tag } = pick(prng, jobs);
        await this.#credit(tag, key);
      }
    }
  }

  async #credit(tag: string, key: string): Promise<void> {
    const { cluster, prng } = this.#parts;
    const wasAbandoned = this.#isAbandoned(tag, key);
    const command: Command = { operations: [{ op: 'increment', key, delta: 1n }], session: { clientId: key, seq: 1 } };
    const request = { type: 'write', keyspace: REVERTED_KEYSPACE, command } as const;
    const answer = await cluster.send(pick(prng, cluster.replicas), request, null, cluster.attemptMs);
    const [result, code] = answer.type === 'done' ? [answer.result, null] : [null, answer.error.code];
    cluster.statistics.revert.requestsRefused += Number(code === 'rewinding');
    cluster.statistics.revert.abandonedRepeats += Number(wasAbandoned && (code === null || code === 'session_rewound'));
    if (result === null) return;
    const value = Number(result.operations[0]?.integer);
    if (value !== 1) throw new Violation('job-once', `${key} is ${value} after a repetition with its client id`);
    if (result.duplicate && wasAbandoned && this.#isAbandoned(tag, key))
      throw new Violation('job-not-abandoned', `${key} is answered as written, although a rewind has taken it back`);
  }

  /** True if the key is absent because a rewind has deleted it. */
  #isAbandoned(tag: string, key: string): boolean {
    const { states } = this.#lanes.of(tag);
    const last = states.findLastIndex(({ values }) => values.has(key));
    return !this.#lanes.hasMissed && last !== -1 && states[last]?.isClosed === true && last < states.length - 1;
  }
}
