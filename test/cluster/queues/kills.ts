import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { retryUntil } from '../../fixtures/until.js';
import type { Replica, TestCluster } from '../test-cluster.js';

/** A producer and workers of one queue library. Jobs are numbered from 0. */
export interface QueueApplication {
  /**
   * The most jobs that the library can lose at one kill, because it pops a job before it records that anywhere. If it is
   * not 0, the queue is first in, first out.
   */
  readonly lostPopsMax: number;
  /** While held, workers do not finish their jobs, so a backlog forms. Needed only if pops can be lost. */
  hold?(isHeld: boolean): void;
  /** Tries once to enqueue a job. Resolves to true if the library has acknowledged it. */
  enqueue(job: number): Promise<boolean>;
  /** The jobs that workers have run. */
  done(): ReadonlySet<number>;
  /** Runs the main use of the library's README, and rejects if a result is wrong. */
  runExamples(): Promise<void>;
  /** The errors and output that the library has reported, for the message of a failure. */
  log(): string;
}

/** The jobs that are enqueued just before each kill, and from the kill on. */
const BEFORE_KILL = 5;
const AFTER_KILL = 10;
/**
 * A store loses the newest jobs in a failover, and a library those at the head of the queue. A backlog between the two
 * tells them apart: only a job within HEAD_JOBS of the last one that was run at a kill can be a lost pop.
 */
const BACKLOG = 40;
const HEAD_JOBS = 10;

class Run {
  readonly acknowledged: number[] = [];
  /** The jobs that workers may have been popping at each kill, as inclusive ranges. */
  readonly heads: (readonly [first: number, last: number])[] = [];
  readonly #application: QueueApplication;
  #next = 0;

  constructor(application: QueueApplication) {
    this.#application = application;
  }

  get #head(): number {
    return Math.max(-1, ...this.#application.done());
  }

  /** Enqueues new jobs until `count` of them are acknowledged. */
  async enqueue(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      await retryUntil('an acknowledged job', async () => {
        const job = this.#next++;
        return (await this.#application.enqueue(job)) ? this.acknowledged.push(job) : undefined;
      });
    }
  }

  /** Kills the replica while jobs are enqueued and run. Resolves when the library has recovered. */
  async kill({ process }: Replica): Promise<void> {
    if (this.#application.hold !== undefined) {
      this.#application.hold(true);
      await this.enqueue(BACKLOG);
      this.#application.hold(false);
    }
    await this.enqueue(BEFORE_KILL);
    const first = this.#head - HEAD_JOBS;
    const killed = process.kill().then(() => this.heads.push([first, this.#head + HEAD_JOBS]));
    await Promise.all([killed, this.enqueue(AFTER_KILL)]);
  }

  /** The acknowledged jobs that were not run, apart from those that may be lost pops. */
  missing(): number[] {
    const done = this.#application.done();
    const missing = new Set(this.acknowledged.filter((job) => !done.has(job)));
    for (const [first, last] of this.heads) {
      const popped = [...missing].filter((job) => job >= first && job <= last);
      for (const job of popped.slice(0, this.#application.lostPopsMax)) missing.delete(job);
    }
    return [...missing];
  }

  /** Waits until every acknowledged job is accounted for. The wait ends early only if workers make no progress. */
  async drain(): Promise<void> {
    for (let left = this.missing().length; left > 0; left = this.missing().length) {
      await retryUntil('a further job', () => this.missing().length < left);
    }
  }
}

async function transferLeadership(cluster: TestCluster, { id }: Replica): Promise<void> {
  const client = cluster.client(id);
  await retryUntil(`the leadership of ${id}`, () => client.transferLeader(id));
}

/**
 * Runs jobs while the leader is killed, with the application's connections at a follower; and then while that follower,
 * now the leader, is killed. No acknowledged job may be lost by the store.
 */
export async function runThroughKills(t: Test, cluster: TestCluster, application: QueueApplication): Promise<void> {
  const run = new Run(application);
  try {
    await application.runExamples();
    const own = await cluster.leader();
    const other = assertDefined(
      cluster.members.find((replica) => replica !== own),
      'there are three replicas',
    );
    await transferLeadership(cluster, other);
    await run.kill(other);
    await cluster.startAll();
    await run.drain();

    await transferLeadership(cluster, own);
    await run.kill(own);
    await run.drain();
    await application.runExamples();
  } catch (error) {
    t.fail(String(error), { log: application.log() });
  }
  t.ok(run.acknowledged.length >= 2 * (BEFORE_KILL + AFTER_KILL), 'jobs were acknowledged before and after both kills');
  t.strictSame(run.missing(), [], 'every acknowledged job was run, or was being popped at a kill');
  const done = application.done();
  t.comment(`${run.acknowledged.filter((job) => !done.has(job)).length} of ${run.acknowledged.length} were lost pops`);
}
