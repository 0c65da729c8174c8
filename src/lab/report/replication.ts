import { assertDefined } from '../../base/assert.js';
import { ENGINES_AVAILABLE } from '../../config/topology.js';
import { describeMachine } from '../workload/machine.js';
import { LoadGenerator } from '../workload/run.js';
import type { Endpoint, WorkloadSettings } from '../workload/settings.js';
import { TargetMeter } from '../workload/target-meter.js';
import { hasLeaders, keyspaceOf, resolveTarget } from '../workload/targets.js';
import type { WarmUp } from '../workload/warm-up.js';
import { sentPeerBytes, spawnTopology } from './cluster.js';
import { described, writeLoad } from './engines.js';
import { figuresOf, rounded } from './figures.js';
import { LagProbe } from './lag-probe.js';
import { repeated, type Repetition } from './repetitions.js';
import type { ReplicationReport, ReplicationRow, ReplicationSettings } from './summary.js';

export interface ReplicationRequest {
  readonly settings: ReplicationSettings;
  /** The parent of the clusters' data directories. */
  readonly parent: string;
  readonly loadBefore: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

/** The point that both sweeps share: each varies one of its two coordinates. */
export const BASELINE = { replicas: 3, valueBytes: 256 } as const;

const ASKED = { topology: null, protocol: 'resp', leaderOnly: false } as const;
const CLIENTS = 50;
const PIPELINE_MAX = 16;
const KEYS_MAX = 10_000;
/** Large values get shorter pipelines, because bytes in flight beyond this only add queueing. */
const IN_FLIGHT_BYTES = 1024 * 1024;
/** Large values get fewer keys, so that the size of the store does not vary with the size of the values. */
const DATA_BYTES = 16 * 1024 * 1024;

/** The result of one run of one engine. */
interface Run extends Repetition {
  readonly lagsMs: readonly number[];
  readonly peerBytes: number;
}

/** Measures throughput, lag and peer traffic of each engine against the number of replicas and the size of values. */
export async function measureReplication(request: ReplicationRequest): Promise<ReplicationReport> {
  const { loadBefore, parent, say, settings } = request;
  const rows: ReplicationRow[] = [];
  const generator = new LoadGenerator(1);
  try {
    for (const replicas of new Set([...settings.replicas, BASELINE.replicas])) {
      say(`starting a cluster of ${replicas}`);
      await using cluster = await spawnTopology(topologyOf(replicas), { delays: false, parent });
      const sizes = new Set([
        ...(settings.replicas.includes(replicas) ? [BASELINE.valueBytes] : []),
        ...(replicas === BASELINE.replicas ? settings.valueBytes : []),
      ]);
      const target = await resolveTarget({ ...ASKED, nodes: cluster.nodes, keyspace: null });
      const meter = await TargetMeter.open(target, generator, request.signal);
      const measure = new ClusterMeasurement(request, cluster.nodes, meter);
      for (const valueBytes of sizes) rows.push(...(await measure.rows(valueBytes)));
    }
  } finally {
    await generator.close();
  }
  return { machine: describeMachine(), loadBefore, settings, rows };
}

/**
 * A topology with one keyspace per engine. The write quorum of `semisync` makes a majority with its leader, as in
 * `raft`. Compression is off, because the generator's values overlap and would shrink more than real ones.
 */
function topologyOf(count: number): string {
  const semisync = { leader: 'n1', writeQuorum: Math.floor(count / 2), allowAsync: count === 1 };
  const keyspaces = ENGINES_AVAILABLE.map((engine) => [
    keyspaceFor(engine),
    { engine, ...(engine === 'semisync' && semisync) },
  ]);
  return JSON.stringify({
    cluster: 'report',
    replicas: Array.from({ length: count }, (_, at) => ({ id: `n${at + 1}` })),
    keyspaces: Object.fromEntries(keyspaces) as object,
    // Seven saturated replicas on a few cores starve each other for longer than the default election timeout.
    timing: { heartbeatMs: 200, electionTimeoutMs: [1000, 2000], diskStallMs: 4000 },
    storage: { compression: 'none' },
  });
}

/** Keyspaces are named after their engine, except that a topology needs one named `default`. */
function keyspaceFor(engine: string): string {
  return engine === 'raft' ? 'default' : engine;
}

/** Runs the write load on the keyspaces of one cluster. */
class ClusterMeasurement {
  readonly #request: ReplicationRequest;
  readonly #nodes: readonly string[];
  readonly #meter: TargetMeter;
  readonly #warmUps = new Map<string, WarmUp>();

  constructor(request: ReplicationRequest, nodes: readonly string[], meter: TargetMeter) {
    this.#request = request;
    this.#nodes = nodes;
    this.#meter = meter;
  }

  /** Interleaves the engines, so that a slow period of the machine affects all alike. */
  async rows(valueBytes: number): Promise<ReplicationRow[]> {
    const { say, settings } = this.#request;
    const replicas = this.#nodes.length;
    const runs: { readonly engine: string; readonly warmUp: WarmUp; readonly all: Run[] }[] = [];
    for (const engine of ENGINES_AVAILABLE) {
      runs.push({ engine, warmUp: await this.#warmUp(engine), all: [] });
      await this.#run(engine, valueBytes, settings.warmUpSeconds);
    }
    for (let round = 0; round < settings.repeat; round++) {
      for (const { all, engine } of runs) {
        const run = await this.#run(engine, valueBytes, settings.seconds);
        say(`${engine.padEnd(9)} ${replicas} x ${String(valueBytes).padStart(6)} B ${described(run.figures)}`);
        all.push(run);
      }
    }
    return runs.map(({ all, engine, warmUp }) => ({ engine, replicas, valueBytes, ...summaryOf(all, warmUp) }));
  }

  /** Warms an engine up once, with the baseline's values: large ones would take minutes to reach the count. */
  async #warmUp(engine: string): Promise<WarmUp> {
    const known = this.#warmUps.get(engine);
    if (known !== undefined) return known;
    const { say, settings, signal } = this.#request;
    say(`${engine.padEnd(9)} warming up`);
    const keyspace = keyspaceFor(engine);
    const load = loadOf(keyspace, BASELINE.valueBytes, settings.seconds);
    const { endpoints } = await this.#writerOf(keyspace);
    const warmUp = await this.#meter.warmUp(load, endpoints, settings.seconds * settings.repeat);
    signal.throwIfAborted();
    this.#warmUps.set(engine, warmUp);
    return warmUp;
  }

  /** The replica that takes the writes: the leader, or the first replica of a leaderless keyspace. */
  async #writerOf(keyspace: string): Promise<{ readonly node: string; readonly endpoints: readonly Endpoint[] }> {
    const { endpoints, keyspaces, nodes } = await resolveTarget({ ...ASKED, nodes: this.#nodes, keyspace });
    const found = keyspaceOf(keyspaces, keyspace);
    const leader = hasLeaders(found) ? endpoints.findIndex(({ name }) => name === found.leader) : 0;
    const at = Math.max(0, leader);
    return { node: assertDefined(nodes[at], 'every endpoint is a replica'), endpoints: endpoints.slice(at, at + 1) };
  }

  async #run(engine: string, valueBytes: number, seconds: number): Promise<Run> {
    const nodes = this.#nodes;
    const keyspace = keyspaceFor(engine);
    const { endpoints, node: writer } = await this.#writerOf(keyspace);
    using probe = new LagProbe(
      writer,
      nodes.filter((node) => node !== writer),
      keyspace,
    );
    const bytesBefore = await sentPeerBytes(nodes);
    const load = this.#meter.run(loadOf(keyspace, valueBytes, seconds), endpoints);
    const invalid: string[] = [];
    const lagsMs = await probe.sampleDuring(load).catch((error: unknown) => {
      invalid.push(`the lag could not be measured: ${(error as Error).message}`);
      return [];
    });
    const result = await load;
    const figures = figuresOf([result]);
    this.#request.signal.throwIfAborted();
    const peerBytes = (await sentPeerBytes(nodes)) - bytesBefore;
    return { figures: { ...figures, invalid: [...figures.invalid, ...invalid] }, cost: result.cost, lagsMs, peerBytes };
  }
}

function loadOf(keyspace: string, valueBytes: number, seconds: number): WorkloadSettings {
  const shape = { clients: CLIENTS, pipeline: within(IN_FLIGHT_BYTES / CLIENTS / valueBytes, PIPELINE_MAX) };
  const keys = within(DATA_BYTES / valueBytes, KEYS_MAX);
  return { ...writeLoad(shape, { keys, protocol: 'resp', seconds, valueBytes, warmUpSeconds: 0 }), keyspace };
}

/** Rounds down to a whole number from 1 to `max`. */
function within(value: number, max: number): number {
  return Math.max(1, Math.min(max, Math.floor(value)));
}

function summaryOf(runs: readonly Run[], warmUp: WarmUp): Omit<ReplicationRow, 'engine' | 'replicas' | 'valueBytes'> {
  const lags = runs.flatMap(({ lagsMs }) => lagsMs).toSorted((one, other) => one - other);
  const [p50Ms, maxMs] = [lags[lags.length >> 1], lags.at(-1)];
  const writes = runs.reduce((sum, { figures }) => sum + figures.count, 0);
  const peerBytes = runs.reduce((sum, run) => sum + run.peerBytes, 0);
  return {
    ...repeated(runs, warmUp),
    lag:
      p50Ms === undefined || maxMs === undefined
        ? null
        : { samples: lags.length, p50Ms: rounded(p50Ms, 2), maxMs: rounded(maxMs, 2) },
    peerBytesPerWrite: writes === 0 ? null : rounded(peerBytes / writes, 1),
  };
}
