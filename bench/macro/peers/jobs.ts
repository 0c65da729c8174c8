import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import type { Sample } from '../../../src/lab/workload/meter.js';

const PAYLOAD = { to: 'user@example.com', subject: 'Your order has shipped', text: 'x'.repeat(150) };
const BACKLOG_PER_PRODUCER = 4;
/** How long the jobs that are left at the end of a run may take. */
const DRAIN = { pollMs: 2, pollsMax: 5000 } as const;

/** Adds and processes empty BullMQ jobs. Producers pause while the backlog is full, so the rate is that of whole jobs. */
export class JobLoad {
  readonly #queue: Queue;
  readonly #worker: Worker;
  readonly #concurrency: number;
  readonly #paused: (() => void)[] = [];
  #completed = 0;
  #failed = 0;
  #backlog = 0;
  #isProducing = false;

  /** `concurrency` is both the number of concurrent `add` calls and the worker's concurrency. */
  constructor(port: number, concurrency: number) {
    const [name, connection] = [`jobs-${concurrency}`, { host: '127.0.0.1', port }];
    this.#concurrency = concurrency;
    this.#queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
    this.#worker = new Worker(name, async () => undefined, { connection, concurrency });
    this.#worker.on('error', () => this.#failed++);
    this.#worker.on('completed', () => {
      this.#completed++;
      this.#backlog--;
      this.#paused.shift()?.();
    });
  }

  /** Adds jobs for `seconds`, and ends once the queue is empty again. */
  async run(seconds: number): Promise<Sample & { readonly failed: number }> {
    const startMs = performance.now();
    [this.#completed, this.#failed, this.#backlog, this.#isProducing] = [0, 0, 0, true];
    const producers = Array.from({ length: this.#concurrency }, () => this.#produce());
    await sleep(1000 * seconds);
    this.#isProducing = false;
    for (const resume of this.#paused.splice(0)) resume();
    await Promise.all(producers);
    for (let poll = 0; this.#backlog > 0 && poll < DRAIN.pollsMax; poll++) await sleep(DRAIN.pollMs);
    return {
      operations: this.#completed,
      operationsPerSecond: (1000 * this.#completed) / (performance.now() - startMs),
      failed: this.#failed + Math.max(0, this.#backlog),
    };
  }

  async close(): Promise<void> {
    await Promise.all([this.#worker.close(), this.#queue.close()]);
  }

  async #produce(): Promise<void> {
    while (this.#isProducing) {
      if (this.#backlog >= BACKLOG_PER_PRODUCER * this.#concurrency) {
        await new Promise<void>((resolve) => this.#paused.push(resolve));
        continue;
      }
      this.#backlog++;
      await this.#queue.add('mail', PAYLOAD).catch(() => {
        this.#failed++;
        this.#backlog--;
      });
    }
  }
}
