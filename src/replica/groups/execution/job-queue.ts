import type { ReplicaId } from '../../../base/brand.js';

/** The jobs of one proposer. Those before `head` are done. */
interface Line<Job> {
  readonly from: ReplicaId;
  jobs: (Job | undefined)[];
  head: number;
}

/** A queue that keeps the order of each proposer, and in which proposers take turns. No step depends on its length. */
export class JobQueue<Job> {
  size = 0;
  /** The next job of the proposer whose turn it is. */
  first: Job | undefined = undefined;
  /** The proposers with jobs, in the order of their turns. */
  readonly #lines: Line<Job>[] = [];

  push(from: ReplicaId, job: Job): void {
    this.size++;
    this.first ??= job;
    for (const line of this.#lines) if (line.from === from) return void line.jobs.push(job);
    this.#lines.push({ from, jobs: [job], head: 0 });
  }

  shift(): Job | undefined {
    const { first } = this;
    const line = this.#lines[0];
    if (line === undefined) return undefined;
    this.size--;
    line.jobs[line.head++] = undefined;
    if (line.head === line.jobs.length) this.#lines.shift();
    else if (2 * line.head > line.jobs.length) [line.jobs, line.head] = [line.jobs.slice(line.head), 0];
    const next = this.#lines[0];
    this.first = next?.jobs[next.head];
    return first;
  }

  /** Lets all other proposers go before `from`, if it is that proposer's turn. */
  yieldTurn(from: ReplicaId): void {
    const lines = this.#lines;
    const next = lines[1];
    if (next === undefined || lines[0]?.from !== from) return;
    lines.push(lines.shift() as Line<Job>);
    this.first = next.jobs[next.head];
  }

  takeAll(): Job[] {
    this.size = 0;
    this.first = undefined;
    return this.#lines.splice(0).flatMap(({ head, jobs }) => jobs.slice(head) as Job[]);
  }
}
