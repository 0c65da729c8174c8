import { Violation } from '../../world/types.js';
import type { HistoryId } from './ledger.js';

/** The time of a request, from its first attempt to its response. */
export interface Span {
  readonly calledMs: number;
  readonly returnedMs: number;
}

interface Push {
  readonly jobs: readonly string[];
  readonly calledMs: number;
  /** Infinity unless the push was acknowledged. */
  returnedMs: number;
  /** The history that acknowledged the push. */
  history: HistoryId | null;
  isRefused: boolean;
}

/** When a job left the queue. `position` orders the jobs of one pop, and those that are there at the end. */
interface Exit extends Span {
  readonly position: number;
  /** The response that showed the job. */
  readonly shownBy: object | null;
}

/** The exit of a job that a pop with an unknown outcome has taken: at any time before the end. */
const UNSEEN: Exit = { calledMs: -Infinity, returnedMs: Number.MAX_VALUE, position: 0, shownBy: null };

/**
 * Checks a FIFO queue of distinct jobs: each acknowledged one is popped exactly once or is still there, and none
 * overtakes a job that was acknowledged before it was pushed. Methods throw Violation.
 */
export class QueueCheck {
  readonly key: string;
  /** True if every pop moves its job to a second list, so that an unknown outcome excuses no loss. */
  readonly isReliable: boolean;
  readonly #pushes = new Map<string, Push>();
  readonly #pops = new Map<string, Exit & { readonly history: HistoryId }>();
  /** The pops that have found the queue empty. */
  readonly #misses: (Span & { readonly history: HistoryId })[] = [];
  /** The number of jobs that pops with an unknown outcome may have taken. */
  #unseenMax = 0;

  constructor(key: string, isReliable: boolean) {
    this.key = key;
    this.isReliable = isReliable;
  }

  /** Records a push that is about to be sent. Its outcome stays unknown unless one of the returned methods is called. */
  pushing(jobs: readonly string[], calledMs: number) {
    const push: Push = { jobs, calledMs, returnedMs: Infinity, history: null, isRefused: false };
    for (const job of jobs) this.#pushes.set(job, push);
    return {
      acknowledged: (history: HistoryId, returnedMs: number): void => void Object.assign(push, { history, returnedMs }),
      refused: (): void => void (push.isRefused = true),
    };
  }

  popped(history: HistoryId, jobs: readonly string[], span: Span): void {
    for (const [position, job] of jobs.entries()) {
      if (this.#pops.has(job)) throw this.#broken('queue-once', `${job} is popped twice`);
      this.#pops.set(job, { ...span, position, shownBy: jobs, history });
    }
  }

  foundEmpty(history: HistoryId, span: Span): void {
    this.#misses.push({ ...span, history });
  }

  /** Records a pop of up to `count` jobs whose outcome is unknown. */
  mayHavePopped(count: number): void {
    if (!this.isReliable) this.#unseenMax += count;
  }

  /** Checks the final content of the queue and of its second list, each from the oldest job on. */
  finish(history: HistoryId, queued: readonly string[], moved: readonly string[]): void {
    const exits = this.#exitsOf(history, queued, moved);
    for (const job of new Set([...this.#pops.keys(), ...exits.keys()])) {
      if (this.#pushes.get(job)?.isRefused === false) continue;
      throw this.#broken('queue-once', `${job} appears, although it was refused or never pushed`);
    }
    const isDue = (job: string, push: Push): boolean =>
      push.history === history || push.jobs.some((one) => exits.has(one)) || this.#pops.get(job)?.history === history;
    const lost = [...this.#pushes].filter(([job, push]) => !exits.has(job) && isDue(job, push)).map(([job]) => job);
    if (lost.length > this.#unseenMax) {
      const detail = `${lost.join(' ')} are gone, and pops with an unknown outcome took at most ${this.#unseenMax}`;
      throw this.#broken('queue-keeps', detail);
    }
    for (const job of lost) exits.set(job, UNSEEN);
    this.#checkOrder(exits);
    this.#checkMisses(history, queued);
  }

  /** Checks that no pop found the queue empty while a job was in it from the pop's start to its end. */
  #checkMisses(history: HistoryId, queued: readonly string[]): void {
    for (const [job, push] of this.#pushes) {
      const leftMs = queued.includes(job) ? Infinity : (this.#pops.get(job)?.calledMs ?? -Infinity);
      const miss = this.#misses.find(
        (each) => each.history === history && push.returnedMs < each.calledMs && each.returnedMs < leftMs,
      );
      if (miss !== undefined && push.history === history)
        throw this.#broken('queue-wakes', `a pop at ${miss.calledMs} ms has missed ${job}`);
    }
  }

  #exitsOf(history: HistoryId, queued: readonly string[], moved: readonly string[]): Map<string, Exit> {
    const exits = new Map<string, Exit>();
    if (!this.isReliable) for (const [job, pop] of this.#pops) if (pop.history === history) exits.set(job, pop);
    const left = [...moved, ...queued];
    for (const [position, job] of left.entries()) {
      if (exits.has(job) || (position >= moved.length && this.#pops.has(job))) {
        throw this.#broken('queue-once', `${job} is there twice, or was popped and is still there`);
      }
      exits.set(job, { calledMs: Infinity, returnedMs: Infinity, position, shownBy: left });
    }
    return exits;
  }

  #checkOrder(exits: ReadonlyMap<string, Exit>): void {
    const all = [...exits].map(([job, exit]) => ({ job, exit, push: this.#pushes.get(job) as Push }));
    for (const earlier of all) {
      for (const { exit, job, push } of all) {
        const isPushedLater =
          push === earlier.push
            ? push.jobs.indexOf(job) > push.jobs.indexOf(earlier.job)
            : push.calledMs > earlier.push.returnedMs;
        const leavesFirst =
          exit.shownBy === earlier.exit.shownBy
            ? exit.position < earlier.exit.position
            : exit.returnedMs < earlier.exit.calledMs;
        if (isPushedLater && leavesFirst) throw this.#broken('queue-order', `${job} has overtaken ${earlier.job}`);
      }
    }
  }

  #broken(invariant: string, detail: string): Violation {
    return new Violation(invariant, `in the queue ${this.key}, ${detail}`);
  }
}
