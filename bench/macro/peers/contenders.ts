// Turns a row of the comparison into the load on one running system.

import { sentPeerBytes } from '../../../src/lab/report/cluster.js';
import type { WorkloadResult } from '../../../src/lab/workload/merge.js';
import { meter, type Sample } from '../../../src/lab/workload/meter.js';
import type { LoadGenerator } from '../../../src/lab/workload/run.js';
import type { Endpoint, WorkloadSettings } from '../../../src/lab/workload/settings.js';
import { writeCheckpoints } from '../checkpoints.js';
import { settingsOf } from '../engine-load.js';
import { processClock } from '../processes.js';
import { generated, SECONDS, type Contender } from '../rounds.js';
import { JobLoad } from './jobs.js';
import { PIPELINED, SERIAL, type Shape, type Work } from './loads.js';
import type { RunningSystem, SystemSpec } from './systems.js';

const ETCD_DRIVER = new URL('./etcd-driver.js', import.meta.url);
const GATEWAY_DRIVER = new URL('./gateway-driver.js', import.meta.url);
/** A job makes 35 calls, so these are more than the requests of another warm-up. */
const WARM_UP_JOBS = 10_000;
/** Native servers compile nothing. Their warm-up is for the generator and the caches. */
const WARM_UP_OPERATIONS_NATIVE = 10_000;
/** Code that runs once per batch is still cold after a pipelined warm-up, and a lone client runs it for each request. */
const WARM_UP_SERIAL = { kvorum: 8000, native: 500 } as const;
const FOLLOWERS = 2;

export interface PeerSample
  extends Sample, Partial<Pick<WorkloadResult, 'latencies' | 'failed' | 'unknown' | 'invalid'>> {
  /** The bytes per operation that Kvorum's leader sent to one follower: the log entries with their framing. */
  readonly logBytes?: number;
}

export function canRun(
  { confirmation, protocol }: SystemSpec,
  { inEtcd, isHttp }: Work,
  { isOpenLoop }: Shape,
): boolean {
  if (protocol === 'etcd') return inEtcd === true;
  if (isHttp === true) return protocol === 'kvorum';
  // A connection waits for its confirmation before it sends more, which would close the loop.
  return isOpenLoop !== true || confirmation === undefined;
}

function driverOf(
  { confirmation, protocol }: SystemSpec,
  { isHttp, isRead, request }: Work,
  { clients }: Shape,
): string {
  if (protocol === 'etcd') return (isHttp === true ? GATEWAY_DRIVER : ETCD_DRIVER).href;
  if (isHttp === true) return 'http';
  const confirm = isRead === true || confirmation === undefined ? {} : { confirm: confirmation(clients) };
  return new URL(`./resp-driver.js?${new URLSearchParams({ ...request, ...confirm }).toString()}`, import.meta.url)
    .href;
}

/** A running system, and the loads on it. */
export class Entrant {
  readonly spec: SystemSpec;
  readonly #running: RunningSystem;
  readonly #generator: LoadGenerator;
  /** The BullMQ clients by port and concurrency. They stay connected between runs, so that scripts are loaded once. */
  readonly #jobs = new Map<string, JobLoad>();

  constructor(spec: SystemSpec, running: RunningSystem, generator: LoadGenerator) {
    this.spec = spec;
    this.#running = running;
    this.#generator = generator;
  }

  /** Runs the request once for each key. */
  async load(work: Work): Promise<void> {
    await this.#generator.load(this.#settings(work, PIPELINED), await this.#endpoints(work));
  }

  /** `rate` makes the load an open loop. */
  contender(work: Work, shape: Shape, rate: number | null = null): Contender<PeerSample> {
    const { name, protocol } = this.spec;
    const { nodes, pids } = this.#running;
    const warmUp =
      shape.shape === SERIAL.shape
        ? WARM_UP_SERIAL
        : { kvorum: work.warmUp?.operations, native: WARM_UP_OPERATIONS_NATIVE };
    const servers = {
      pids,
      checkpoint: nodes && (() => writeCheckpoints(nodes)),
      warmUpOperations: protocol === 'kvorum' ? warmUp.kvorum : warmUp.native,
    };
    const contender: Contender<PeerSample> =
      work.request === undefined
        ? { ...servers, name, warmUpOperations: WARM_UP_JOBS, run: (seconds) => this.#runJobs(shape.clients, seconds) }
        : generated(name, this.#generator, servers, { ...this.#settings(work, shape), rate }, () =>
            this.#endpoints(work),
          );
    if (nodes === undefined || work.isRead === true) return contender;
    return {
      ...contender,
      run: async (seconds) => {
        const leader = [`http://127.0.0.1:${(await this.#leader()).httpPort}`];
        const before = await sentPeerBytes(leader);
        const sample = await contender.run(seconds);
        return { ...sample, logBytes: ((await sentPeerBytes(leader)) - before) / FOLLOWERS / sample.operations };
      },
    };
  }

  /** Disconnects the BullMQ clients. */
  async closeClients(): Promise<void> {
    await Promise.all([...this.#jobs.values()].map((jobs) => jobs.close()));
    this.#jobs.clear();
  }

  async #runJobs(concurrency: number, seconds: number): ReturnType<Contender<PeerSample>['run']> {
    const { port } = await this.#leader();
    const key = `${port} ${concurrency}`;
    if (!this.#jobs.has(key)) await this.closeClients();
    const jobs = this.#jobs.get(key) ?? new JobLoad(port, concurrency);
    this.#jobs.set(key, jobs);
    return meter(processClock(this.#running.pids), () => jobs.run(seconds));
  }

  #settings(work: Work, shape: Shape): WorkloadSettings {
    const base = settingsOf('', shape, work.isRead === true ? 1 : 0, SECONDS);
    const { keys = base.keys, valueBytes: bytes = base.valueBytes.max } = work;
    const driver = driverOf(this.spec, work, shape);
    return { ...base, keyspace: null, driver, keys, valueBytes: { min: bytes, max: bytes }, timeoutMs: 60_000 };
  }

  async #leader(): Promise<Pick<RunningSystem, 'port' | 'httpPort'>> {
    return (await this.#running.leader?.()) ?? this.#running;
  }

  async #endpoints({ isHttp }: Work): Promise<Endpoint[]> {
    const { httpPort = 0, port } = await this.#leader();
    return [{ host: '127.0.0.1', port: isHttp === true ? httpPort : port, name: this.spec.name }];
  }
}
