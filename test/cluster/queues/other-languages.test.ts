import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import t from 'tap';
import { runThroughKills, type QueueApplication } from './kills.js';
import { startReplicas, writeDocumentedFile } from './replicas.js';

const FIXTURES = resolve('test/fixtures/queues');
/** Debian's packages are for its own Python. */
const PYTHON = '/usr/bin/python3';
const LOG_CHARS_MAX = 6000;
/** The pause before a worker that has quit is started again. */
const RESTART_MS = 200;
/**
 * RQ's scheduler exits on a connection error and leaves its lock behind. `rq worker --with-scheduler` restarts it only every
 * ten minutes, so the test supervises the scheduler itself.
 */
const RQ_SCHEDULER = `
from redis.sentinel import Sentinel
from rq.scheduler import RQScheduler
from rq_settings import SENTINEL

master = Sentinel(SENTINEL["INSTANCES"]).master_for(SENTINEL["MASTER_NAME"])
scheduler = RQScheduler(["default"], master)
scheduler.release_locks()
scheduler.work()
`;

/**
 * A library of another language. Its producer reads one request per line, a job's number or `examples`, and answers `ok`
 * or the error. Its workers append the number of each job to the file $JOURNAL, and wait while $JOURNAL.hold exists.
 */
interface Library {
  /** The file of docs/queues.md that configures the library. */
  readonly configuration: string;
  readonly producer: readonly string[];
  readonly worker: readonly string[];
  /** A separate process that enqueues delayed jobs. */
  readonly scheduler?: readonly string[];
  readonly lostPopsMax: number;
}

const LIBRARIES: Readonly<Record<string, Library>> = {
  Sidekiq: {
    configuration: 'sidekiq_redis.rb',
    producer: ['ruby', `${FIXTURES}/sidekiq_jobs.rb`],
    worker: ['sidekiq', '-r', `${FIXTURES}/sidekiq_jobs.rb`, '-c', '2'],
    // Each of the two threads can lose its BRPOP, and again the one that redis-rb repeats.
    lostPopsMax: 4,
  },
  Celery: {
    configuration: 'celeryconfig.py',
    producer: [PYTHON, '-m', 'celery_jobs'],
    worker: [PYTHON, ...'-m celery -A celery_jobs worker -c 2 --prefetch-multiplier 1 --without-mingle'.split(' ')],
    // One BRPOP, and two messages that stay unacknowledged until the visibility timeout of an hour.
    lostPopsMax: 3,
  },
  RQ: {
    configuration: 'rq_settings.py',
    producer: [PYTHON, '-m', 'rq_jobs'],
    worker: ['rq', 'worker', '-c', 'rq_settings'],
    scheduler: [PYTHON, '-c', RQ_SCHEDULER],
    // The job that the worker has popped, or whose work horse fails before it runs the job.
    lostPopsMax: 2,
  },
};

class ExternalApplication implements QueueApplication {
  readonly lostPopsMax: number;
  readonly #folder: string;
  readonly #journal: string;
  readonly #children = new Set<ChildProcessWithoutNullStreams>();
  readonly #producer: ChildProcessWithoutNullStreams;
  readonly #answers: AsyncIterator<string>;
  #log = '';
  #isClosed = false;

  constructor(library: Library, folder: string) {
    this.lostPopsMax = library.lostPopsMax;
    this.#folder = folder;
    process.once('exit', () => this.#children.forEach((child) => this.#killGroup(child)));
    this.#journal = join(folder, 'journal');
    writeFileSync(this.#journal, '');
    this.#producer = this.#spawn(library.producer);
    this.#answers = createInterface({ input: this.#producer.stdout })[Symbol.asyncIterator]();
    this.#supervise(library.worker);
    if (library.scheduler !== undefined) this.#supervise(library.scheduler);
  }

  #spawn([command = '', ...args]: readonly string[]): ChildProcessWithoutNullStreams {
    const env = {
      ...process.env,
      JOURNAL: this.#journal,
      PYTHONPATH: `${this.#folder}:${FIXTURES}`,
      PYTHONDONTWRITEBYTECODE: '1',
      RUBYLIB: this.#folder,
    };
    // A process group of its own lets `close` end the processes that a worker forks.
    const child = spawn(command, args, { cwd: this.#folder, env, detached: true });
    this.#children.add(child);
    child.on('error', (error) => this.#record(`${error.message}: see test/README.md for the packages\n`));
    child.on('exit', () => this.#killGroup(child));
    child.stdin.on('error', (error) => this.#record(`${error.message}\n`));
    child.stderr.setEncoding('utf8').on('data', (text: string) => this.#record(text));
    return child;
  }

  #killGroup(child: ChildProcessWithoutNullStreams): void {
    if (!this.#children.delete(child) || child.pid === undefined) return;
    try {
      process.kill(-child.pid, 'SIGKILL');
    } catch {
      // The group has no process left.
    }
  }

  /** Restarts a worker that quits, as a service manager would. */
  #supervise(worker: readonly string[]): void {
    if (this.#isClosed) return;
    const child = this.#spawn(worker);
    child.stdout.setEncoding('utf8').on('data', (text: string) => this.#record(text));
    child.on('exit', () => setTimeout(() => this.#supervise(worker), RESTART_MS));
  }

  #record(text: string): void {
    this.#log = (this.#log + text).slice(-LOG_CHARS_MAX);
  }

  async #ask(request: string): Promise<string> {
    this.#producer.stdin.write(`${request}\n`);
    const answer = await this.#answers.next();
    if (answer.done === true) throw new Error('the producer has ended');
    return answer.value;
  }

  async enqueue(job: number): Promise<boolean> {
    return (await this.#ask(String(job))) === 'ok';
  }

  async runExamples(): Promise<void> {
    const answer = await this.#ask('examples');
    if (answer !== 'ok') throw new Error(answer);
  }

  hold(isHeld: boolean): void {
    if (isHeld) writeFileSync(`${this.#journal}.hold`, '');
    else rmSync(`${this.#journal}.hold`);
  }

  done(): ReadonlySet<number> {
    return new Set(readFileSync(this.#journal, 'utf8').split('\n').slice(0, -1).map(Number));
  }

  log(): string {
    return this.#log;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const running = [...this.#children].filter(({ pid }) => pid !== undefined);
    const exits = running.map((child) => once(child, 'exit'));
    for (const child of running) this.#killGroup(child);
    await Promise.all(exits);
  }
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  t.test(`the store loses no job of ${name} while the leader and the client's own replica are killed`, async (t) => {
    const cluster = await startReplicas(t);
    writeDocumentedFile(cluster, library.configuration);
    const application = new ExternalApplication(library, cluster.folder);
    t.teardown(() => application.close());
    await runThroughKills(t, cluster, application);
  });
}
