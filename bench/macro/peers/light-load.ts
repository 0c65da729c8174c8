// Latency, CPU time and resident memory of a small store under a light, steady load of SETs and BullMQ jobs, with a process for each replica.
// The systems run side by side and get their requests in turns, in an open loop.

import { randomBytes, randomInt } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { keyName } from '../../../src/lab/workload/lanes/protocol.js';
import { request, RespReader } from '../../../src/lab/workload/lanes/resp.js';
import { meter } from '../../../src/lab/workload/meter.js';
import { checkUsage, hasFlag, numberArgument } from '../../arguments.js';
import { writeCheckpoints } from '../checkpoints.js';
import { milliseconds, print, type Row } from '../output.js';
import { processClock, processorUs, residentMiB } from '../processes.js';
import { marksCell } from '../series.js';
import { chosenSystems, SYSTEM_OPTIONS, withSystem } from './selection.js';
import { kvorum, valkey, type RunningSystem, type SystemSpec } from './systems.js';

checkUsage(`[--rate 200] [--burst 1] [--jobs 50] [--age 50000] [--intervals 3] [--seconds 30] ${SYSTEM_OPTIONS}`);

const RATE = numberArgument('rate', 200);
const BURST = numberArgument('burst', 1);
/** Jobs per second, beside the writes. */
const JOBS = hasFlag('jobs') ? numberArgument('jobs', 50) : 0;
/** The serial writes before the load. The default fills the retained log, which the load would take minutes to do. */
const AGE = numberArgument('age', 50_000);
const INTERVALS = numberArgument('intervals', 3);
const SECONDS = numberArgument('seconds', 30);
const KEYS = 5000;
const VALUE_BYTES = 256;

/** Times jobs from their addition until a worker starts them. */
class Jobs {
  readonly latenciesUs: number[] = [];
  readonly #queue: Queue<number>;
  readonly #worker: Worker<number>;
  #due = 0;

  constructor(port: number) {
    const connection = { host: '127.0.0.1', port };
    const options = { connection, concurrency: 20, removeOnComplete: { count: 100 } };
    this.#queue = new Queue('light', { connection });
    this.#worker = new Worker(
      'light',
      async ({ data }) => void this.latenciesUs.push(1000 * (performance.now() - data)),
      options,
    );
  }

  /** Adds the jobs that go with one burst of writes. */
  onBurst(): void {
    for (this.#due += (JOBS * BURST) / RATE; this.#due >= 1; this.#due--)
      void this.#queue.add('job', performance.now());
  }

  async close(): Promise<void> {
    await this.#worker.close();
    await this.#queue.close();
  }
}

function quantile(latenciesUs: readonly number[], share: number): string {
  return milliseconds(
    latenciesUs.toSorted((one, other) => one - other)[Math.floor(share * latenciesUs.length)] ?? Number.NaN,
  );
}

/** One system, with a connection to its leader and the measurements of the current interval. */
class Subject {
  readonly running: RunningSystem;
  readonly jobs: Jobs | null;
  readonly #spec: SystemSpec;
  readonly #socket: Socket;
  /** A callback for each outstanding reply. */
  readonly #awaited: (() => void)[] = [];
  #latenciesUs: number[] = [];
  #peaksMiB: number[] = [];
  #errors = 0;
  #startCpuUs = 0;
  #startMs = 0;

  constructor(spec: SystemSpec, running: RunningSystem) {
    this.#spec = spec;
    this.running = running;
    this.jobs = JOBS > 0 ? new Jobs(running.port) : null;
    const reader = new RespReader();
    this.#socket = connect({ host: '127.0.0.1', port: running.port, noDelay: true });
    this.#socket.on('end', () => this.#socket.destroy(new Error(`${spec.name} closed the connection`)));
    this.#socket.on('data', (bytes: Buffer) => {
      reader.push(bytes, bytes.length, (failure) => {
        if (failure !== null) this.#errors++;
        this.#awaited.shift()?.();
      });
    });
  }

  /** Native servers retain no log that would have to fill, so they only get their keys. */
  async age(): Promise<void> {
    await this.write(Array.from({ length: KEYS }, (_, key) => key));
    if (this.#spec.protocol !== 'kvorum') return;
    await writeCheckpoints(this.running.nodes ?? []);
    for (let count = 0; count < AGE; count++) await this.write([randomInt(KEYS)]);
  }

  /** Sends one pipeline, and records the time to its last reply. */
  async write(keys: readonly number[]): Promise<void> {
    const requests = keys.map((key) => request('SET', keyName(key), randomBytes(VALUE_BYTES / 2).toString('hex')));
    const confirmation = this.#spec.confirmation?.(1);
    if (confirmation !== undefined) requests.push(request(...confirmation.split(' ')));
    const replies = requests.map(() => new Promise<void>((resolve) => this.#awaited.push(resolve)));
    const startMs = performance.now();
    this.#socket.write(Buffer.concat(requests));
    await replies.at(-1);
    this.#latenciesUs.push(1000 * (performance.now() - startMs));
  }

  get #cpuUs(): number {
    return this.running.pids.reduce((sum, pid) => sum + processorUs(pid), 0);
  }

  beginInterval(): void {
    this.#latenciesUs = [];
    this.#peaksMiB = [];
    this.#errors = 0;
    this.#startCpuUs = this.#cpuUs;
    this.#startMs = performance.now();
    this.sampleMemory();
  }

  sampleMemory(): void {
    this.#peaksMiB = this.running.pids.map((pid, at) => Math.max(residentMiB(pid), this.#peaksMiB[at] ?? 0));
  }

  async rowOf(interval: number, marks: string): Promise<Row> {
    const cores = (this.#cpuUs - this.#startCpuUs) / (1000 * (performance.now() - this.#startMs));
    const httpPort = (await this.running.leader?.())?.httpPort;
    const leader = this.running.nodes?.findIndex((node) => node.endsWith(`:${httpPort}`)) ?? 0;
    const peaks = this.#peaksMiB.map((size) => `${Math.round(size)} MiB`);
    return {
      work: 'write',
      shape: `${RATE} per second${BURST === 1 ? '' : `, in bursts of ${BURST}`}${JOBS === 0 ? '' : `, ${JOBS} jobs`}`,
      seconds: `${interval * SECONDS} to ${(interval + 1) * SECONDS}`,
      system: this.#spec.name,
      p50: quantile(this.#latenciesUs, 0.5),
      p99: quantile(this.#latenciesUs, 0.99),
      ...(this.jobs && { 'p99 of a job': quantile(this.jobs.latenciesUs.splice(0), 0.99) }),
      cores: cores.toFixed(2),
      'RSS, leader': peaks[leader] ?? '',
      'RSS, followers': peaks.toSpliced(leader, 1).join(', '),
      marks: [marks, this.#errors === 0 ? '' : `${this.#errors} errors`].filter(Boolean).join(', '),
    };
  }

  async close(): Promise<void> {
    await this.jobs?.close();
    this.#socket.destroy();
  }
}

/** Sends the bursts of one interval, whether or not the earlier ones were answered. */
async function send(subjects: readonly Subject[]): Promise<void> {
  const gapMs = (1000 * BURST) / RATE / subjects.length;
  const startMs = performance.now();
  const latest = new Map<Subject, Promise<void>>();
  for (let turn = 0; turn * gapMs < 1000 * SECONDS; turn++) {
    const subject = subjects[turn % subjects.length] as Subject;
    const waitMs = startMs + turn * gapMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    subject.jobs?.onBurst();
    latest.set(subject, subject.write(Array.from({ length: BURST }, () => randomInt(KEYS))));
  }
  await Promise.all(latest.values());
}

async function measure(subjects: readonly Subject[]): Promise<Row[]> {
  for (const subject of subjects) await subject.age();
  const rows: Row[] = [];
  for (let interval = 0; interval < INTERVALS; interval++) {
    for (const subject of subjects) subject.beginInterval();
    const sampling = setInterval(() => subjects.forEach((subject) => subject.sampleMemory()), 1000);
    const sample = await meter(processClock(subjects.flatMap(({ running }) => running.pids)), async () => {
      await send(subjects);
      return { operations: RATE * SECONDS, operationsPerSecond: RATE };
    });
    clearInterval(sampling);
    for (const subject of subjects) {
      const row = await subject.rowOf(interval, marksCell({ name: '', isCold: false, samples: [sample] }));
      process.stderr.write(`${Object.values(row).slice(2).join('; ')}\n`);
      rows.push(row);
    }
  }
  return rows;
}

/** Starts the remaining systems, and measures them together with those that run already. */
function startAndMeasure([spec, ...rest]: readonly SystemSpec[], started: readonly Subject[]): Promise<Row[]> {
  if (spec === undefined) return measure(started);
  return withSystem(spec.protocol === 'kvorum' && spec.name !== 'kvorum-archived' ? kvorum(3) : spec, (running) => {
    const subject = new Subject(spec, running);
    return startAndMeasure(rest, [...started, subject]).finally(() => subject.close());
  });
}

const systems = chosenSystems([valkey]).filter(({ protocol }) => protocol !== 'etcd');
print(await startAndMeasure(systems, []), { keys: KEYS, age: AGE });
