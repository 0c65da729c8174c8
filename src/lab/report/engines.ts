import { KvorumError } from '../../base/errors/error.js';
import type { TlsOptions } from '../../client/client.js';
import { ENGINES_AVAILABLE } from '../../config/topology.js';
import { describeMachine } from '../workload/machine.js';
import { LoadGenerator } from '../workload/run.js';
import { mixOfReads, type WorkloadSettings } from '../workload/settings.js';
import { settingsOf } from '../workload/sweep.js';
import { TargetMeter } from '../workload/target-meter.js';
import { hasLeaders, keyspaceOf, resolveTarget, type Target } from '../workload/targets.js';
import type { WarmUp } from '../workload/warm-up.js';
import { QuorumAdmin } from './admin.js';
import { figuresOf, type Figures } from './figures.js';
import { repeated, type Repetition } from './repetitions.js';
import type { EngineRow, EnginesReport, EnginesSettings } from './summary.js';

export interface EnginesRequest {
  readonly nodes: readonly string[];
  /** Client TLS options; absent or null for plaintext. */
  readonly tls?: TlsOptions | null;
  readonly topology: string | null;
  readonly settings: EnginesSettings;
  readonly loadBefore: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

interface WarmEngine {
  readonly engine: string;
  readonly keyspace: string;
  readonly warmUp: WarmUp;
}

/** The shape of the warm-up, because it reaches the count soonest. */
const PIPELINED = { name: '50 clients x 16 in flight', clients: 50, pipeline: 16 } as const;
/** The concurrency levels at which every engine is measured. */
const SHAPES = [
  { name: '1 client', clients: 1, pipeline: 1 },
  { name: '50 clients', clients: 50, pipeline: 1 },
  PIPELINED,
] as const;

const SHAPE_CHARS = Math.max(...SHAPES.map(({ name }) => name.length));

/** Runs the same write load on one keyspace per engine of a cluster. Clients connect to the leader, if any. */
export async function compareEngines(request: EnginesRequest): Promise<EnginesReport> {
  const { nodes, settings, tls = null } = request;
  const common = { nodes, tls, topology: null, protocol: 'resp', keyspace: null } as const;
  const target = await resolveTarget({ ...common, leaderOnly: false });
  const engines = ENGINES_AVAILABLE.filter((engine) => target.keyspaces.some((keyspace) => keyspace.engine === engine));
  const [, another] = engines;
  if (another === undefined) throw new KvorumError('usage', 'The comparison needs keyspaces of at least two engines');
  const generator = new LoadGenerator(1);
  const rows: EngineRow[] = [];
  try {
    const meter = await TargetMeter.open(target, generator, request.signal);
    const warmed: WarmEngine[] = [];
    for (const engine of engines) {
      request.say(`${engine.padEnd(9)} warming up`);
      const load = settingsOf({ engine }, writeLoad(PIPELINED, settings), target);
      const keyspace = load.keyspace ?? '';
      const warmUp = await meter.warmUp(load, await endpointsOf(target, keyspace), settings.seconds * settings.repeat);
      request.signal.throwIfAborted();
      warmed.push({ engine, keyspace, warmUp });
    }
    for (const shape of SHAPES) rows.push(...(await measureShape(request, target, meter, warmed, shape)));
  } finally {
    await generator.close();
  }
  const { loadBefore, topology } = request;
  const writeQuorum = await writeQuorumOf(target);
  return {
    machine: describeMachine(),
    loadBefore,
    replicas: target.nodes.length,
    writeQuorum,
    topology,
    settings,
    rows,
  };
}

/** Interleaves the engines, so that a slow period of the machine affects all alike. */
async function measureShape(
  { say, settings, signal }: EnginesRequest,
  target: Target,
  meter: TargetMeter,
  engines: readonly WarmEngine[],
  shape: (typeof SHAPES)[number],
): Promise<EngineRow[]> {
  const measured = engines.map((engine) => ({ ...engine, runs: [] as Repetition[] }));
  for (let round = 0; round < settings.repeat; round++) {
    for (const { engine, keyspace, runs } of measured) {
      const result = await meter.run({ ...writeLoad(shape, settings), keyspace }, await endpointsOf(target, keyspace));
      signal.throwIfAborted();
      const figures = figuresOf([result]);
      say(`${engine.padEnd(9)} ${shape.name.padEnd(SHAPE_CHARS)} ${described(figures)}`);
      runs.push({ figures, cost: result.cost });
    }
  }
  const { clients, name, pipeline } = shape;
  return measured.map(({ engine, keyspace, runs, warmUp }) => {
    return { engine, keyspace, shape: name, clients, pipeline, ...repeated(runs, warmUp) };
  });
}

/** A closed loop of writes to uniformly drawn keys. */
export function writeLoad(
  { clients, pipeline }: Pick<WorkloadSettings, 'clients' | 'pipeline'>,
  { keys, protocol, seconds, valueBytes, warmUpSeconds }: Omit<EnginesSettings, 'repeat'>,
): WorkloadSettings {
  return {
    driver: protocol,
    keyspace: null,
    clients,
    pipeline,
    threads: 1,
    rate: null,
    mix: mixOfReads(0),
    distribution: 'uniform',
    keys,
    valueBytes: { min: valueBytes, max: valueBytes },
    seed: 1,
    warmUpSeconds,
    seconds,
    operations: null,
    timeoutMs: 10_000,
    waitReplicas: 0,
  };
}

async function writeQuorumOf({ keyspaces, nodes: [node = ''], tls }: Target): Promise<number | null> {
  const keyspace = keyspaces.find(({ engine }) => engine === 'semisync');
  if (keyspace === undefined) return null;
  using admin = new QuorumAdmin(node, keyspace.name, tls);
  return await admin.writeQuorum();
}

/** Picks a single endpoint: the leader, or the first replica of a leaderless keyspace. */
async function endpointsOf({ keyspaces, nodes, tls }: Target, name: string): Promise<Target['endpoints']> {
  const leads = hasLeaders(keyspaceOf(keyspaces, name));
  const common = { topology: null, protocol: 'resp', keyspace: name, tls } as const;
  const { endpoints } = await resolveTarget({ ...common, nodes, leaderOnly: leads });
  return endpoints.slice(0, 1);
}

/** Formats a run's figures for a progress line. */
export function described({ failed, invalid, operationsPerSecond, p50Ms, p99Ms, unknown }: Figures): string {
  const ms = (value: number | null): string => `${value === null ? '-' : value.toFixed(2)} ms`.padStart(9);
  const errors = failed + unknown > 0 ? `  ${failed} failed, ${unknown} unknown` : '';
  const mark = invalid.length > 0 ? `  NOT VALID: ${invalid[0]}` : '';
  const rate = `${Math.round(operationsPerSecond)} writes/s`.padStart(15);
  return `${rate}  p50 ${ms(p50Ms)}  p99 ${ms(p99Ms)}${errors}${mark}`;
}
