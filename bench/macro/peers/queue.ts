// BullMQ's jobs per second on Kvorum and on Valkey or Redis: three replicas each, fsync before the reply.
// `node dist/bench/macro/peers/queue.js [--seconds 5] [--settle 20] [--rounds 3] [--only kvorum,redis]
// [--other <directories of builds>]`. A quick look: `--rounds 1 --seconds 2 --settle 4`.

import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { argument } from '../engine-load.js';
import { median, print, type Row } from '../output.js';
import { processorUs } from '../processes.js';
import { chosenSystems, withSystem } from './selection.js';
import { valkey, type RunningSystem } from './systems.js';

const SECONDS = Number(argument('seconds') ?? 5);
/** The unmeasured load before a round, during which V8 compiles the code of replicas and client. */
const SETTLE_SECONDS = Number(argument('settle') ?? 20);
const ROUNDS = Number(argument('rounds') ?? 3);
/** The unmeasured load at each further concurrency, which takes other paths through the code. */
const WARM_UP_SECONDS = SETTLE_SECONDS / 4;
const PAYLOAD = { to: 'user@example.com', subject: 'Your order has shipped', text: 'x'.repeat(150) };

/** The number of concurrent `add` calls, which is also the worker's concurrency. */
const CONCURRENCIES = [100, 10, 1] as const;

interface Measured {
  readonly jobsPerSecond: number;
  /** CPU time per job, of all three servers and of this process. */
  readonly serverUs: number;
  readonly clientUs: number;
  readonly errors: number;
}

interface Sample extends Measured {
  readonly round: number;
  readonly system: string;
  readonly concurrency: number;
}

/** Adds and processes empty jobs. Producers pause while the backlog is full, so the rate is that of whole jobs. */
class JobLoad {
  completed = 0;
  errors = 0;
  readonly #queue: Queue;
  readonly #worker: Worker;
  readonly #producers: Promise<void>[];
  readonly #backlogMax: number;
  readonly #paused: (() => void)[] = [];
  #backlog = 0;
  #isRunning = true;

  constructor(name: string, port: number, concurrency: number) {
    const connection = { host: '127.0.0.1', port };
    this.#backlogMax = 4 * concurrency;
    this.#queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } });
    this.#worker = new Worker(name, async () => undefined, { connection, concurrency });
    this.#worker.on('error', () => this.errors++);
    this.#worker.on('completed', () => {
      this.completed++;
      this.#backlog--;
      this.#paused.shift()?.();
    });
    this.#producers = Array.from({ length: concurrency }, () => this.#produce());
  }

  async #produce(): Promise<void> {
    while (this.#isRunning) {
      if (this.#backlog >= this.#backlogMax) {
        await new Promise<void>((resolve) => this.#paused.push(resolve));
        continue;
      }
      this.#backlog++;
      await this.#queue.add('mail', PAYLOAD).catch(() => {
        this.errors++;
        this.#backlog--;
      });
    }
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    for (const resume of this.#paused.splice(0)) resume();
    await Promise.all(this.#producers);
    await Promise.all([this.#worker.close(), this.#queue.close()]);
  }
}

async function measure({ pids, port }: RunningSystem, concurrency: number, warmUpSeconds: number): Promise<Measured> {
  const load = new JobLoad(`jobs-${concurrency}`, port, concurrency);
  const totals = (): { ms: number; jobs: number; serverUs: number; clientUs: number } => ({
    ms: performance.now(),
    jobs: load.completed,
    serverUs: pids.reduce((sum, pid) => sum + processorUs(pid), 0),
    clientUs: processorUs(process.pid),
  });
  await sleep(1000 * warmUpSeconds);
  const before = totals();
  await sleep(1000 * SECONDS);
  const after = totals();
  await load.stop();
  const jobs = after.jobs - before.jobs;
  return {
    jobsPerSecond: (1000 * jobs) / (after.ms - before.ms),
    serverUs: (after.serverUs - before.serverUs) / jobs,
    clientUs: (after.clientUs - before.clientUs) / jobs,
    errors: load.errors,
  };
}

/** Medians of the rounds. Ratios are formed within each round, because the machine's speed drifts between rounds. */
function rowOf(samples: readonly Sample[], concurrency: number, system: string): Row {
  const alike = samples.filter((sample) => sample.concurrency === concurrency);
  const own = alike.filter((sample) => sample.system === system);
  const ratios = own.flatMap(({ jobsPerSecond, round }) => {
    const ours = alike.find((sample) => sample.system === 'kvorum' && sample.round === round);
    return ours === undefined || system === 'kvorum' ? [] : [ours.jobsPerSecond / jobsPerSecond];
  });
  const of = (value: (sample: Sample) => number): string => Math.round(median(own.map(value))).toLocaleString('en');
  return {
    concurrency,
    system,
    'jobs/s': of(({ jobsPerSecond }) => jobsPerSecond),
    'Kvorum ÷ system': ratios.length === 0 ? '' : median(ratios).toFixed(2),
    'servers, CPU µs': of(({ serverUs }) => serverUs),
    'BullMQ, CPU µs': of(({ clientUs }) => clientUs),
    errors: own.reduce((sum, { errors }) => sum + errors, 0),
  };
}

const systems = chosenSystems([valkey]);
const samples: Sample[] = [];
for (let round = 1; round <= ROUNDS; round++) {
  for (const spec of round % 2 === 1 ? systems : systems.toReversed()) {
    await withSystem(spec, async (running) => {
      for (const [at, concurrency] of CONCURRENCIES.entries()) {
        const measured = await measure(running, concurrency, at === 0 ? SETTLE_SECONDS : WARM_UP_SECONDS);
        samples.push({ ...measured, round, system: spec.name, concurrency });
        process.stderr.write(`${spec.name}, concurrency ${concurrency}: ${Math.round(measured.jobsPerSecond)}/s\n`);
      }
    });
  }
}
const rows = CONCURRENCIES.toReversed().flatMap((each) => systems.map(({ name }) => rowOf(samples, each, name)));
const versions = Object.fromEntries(systems.map((spec) => [spec.name, spec.version()]));
print(rows, { rounds: ROUNDS, seconds: SECONDS, versions });
