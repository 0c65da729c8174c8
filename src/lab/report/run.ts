import { existsSync, mkdirSync, readFileSync, renameSync, statfsSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { KvorumError } from '../../base/errors/error.js';
import type { TlsOptions } from '../../client/client.js';
import { loadTopology } from '../../config/load.js';
import type { SemisyncKeyspaceConfig, Topology } from '../../config/topology.js';
import { spawnCluster } from './cluster.js';
import { compareEngines } from './engines.js';
import type { DelayRange } from './expected.js';
import { rounded } from './figures.js';
import { enginesPicture, quorumPicture, replicasPicture, valueSizesPicture } from './pictures.js';
import { loadRasterizer, PNG_PACKAGES, type Rasterizer } from './plot/png.js';
import { QuorumSweep, spacingFor, VALUE_BYTES, type QuorumRequest } from './quorum.js';
import { measureReplication } from './replication.js';
import type {
  EnginesReport,
  EnginesSettings,
  QuorumReport,
  QuorumSettings,
  ReplicationSettings,
  Summary,
} from './summary.js';

export const PARTS = ['quorum', 'engines', 'replication'] as const;

export interface RunningCluster {
  readonly nodes: readonly string[];
  /** Client TLS options; null for plaintext. */
  readonly tls: TlsOptions | null;
}

export interface ReportRequest {
  /** The parts to measure. The others are kept from the existing summary. */
  readonly parts: readonly (typeof PARTS)[number][];
  readonly outDir: string;
  /** The topology file of the quorum sweep: one leader and its followers. */
  readonly topology: string;
  /** The topology file of the engine comparison: one keyspace per engine. */
  readonly enginesTopology: string;
  /** An existing cluster to measure; null to start clusters from the topology files. */
  readonly running: RunningCluster | null;
  /** Whether the running cluster was started from `topology`, and so has its delays. */
  readonly runningIsTopology: boolean;
  readonly writeQuorums: readonly number[];
  readonly load: Pick<QuorumSettings, 'concurrentWrites' | 'rounds' | 'sequentialWrites'>;
  readonly engines: Pick<EnginesSettings, 'seconds' | 'repeat' | 'warmUpSeconds'>;
  readonly replication: ReplicationSettings;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

export const SUMMARY_FILE = 'perf_summary.json';
const QUORUM_FILE = 'quorum_vs_latency.png';
const ENGINES_FILE = 'engines.png';
const REPLICAS_FILE = 'replicas.png';
const VALUE_SIZES_FILE = 'value_sizes.png';

/** Runs the measurements, writes the summary and a chart per part, and returns the summary. */
export async function makeReport(request: ReportRequest): Promise<Summary> {
  const { outDir, parts, say, signal } = request;
  mkdirSync(outDir, { recursive: true });
  if (request.running === null && isInMemory(outDir)) {
    say(`warning: ${outDir} is in memory, where fsync costs nothing: give --out a directory on a disk`);
  }
  let summary: Summary = { ...(readSummary(outDir) ?? { quorum: null, engines: null }), schemaVersion: 1 };
  // The load average is read once, because later parts would see the load of earlier ones.
  const loadBefore = rounded(loadavg()[0] ?? 0, 2);
  const measurements = {
    quorum: () => measureQuorums(request, loadBefore),
    engines: () => measureEngines(request, loadBefore),
    replication: () => measureReplication({ settings: request.replication, parent: outDir, loadBefore, signal, say }),
  };
  for (const part of parts) {
    summary = { ...summary, [part]: await measurements[part]() };
    writeFile(join(outDir, SUMMARY_FILE), json(summary)); // Saved after each part, in case the next one fails.
  }
  drawPictures(outDir, summary, say);
  say(`wrote ${join(outDir, SUMMARY_FILE)}`);
  return summary;
}

/** Draws the charts of a summary as PNG, or as SVG if no rasterizer is installed. */
export function drawPictures(
  outDir: string,
  { engines, quorum, replication = null }: Summary,
  say: (line: string) => void,
  rasterizer: Rasterizer | null = loadRasterizer(),
): void {
  const draw = (file: string, svg: string): void => {
    const path = join(outDir, rasterizer === null ? file.replace(/png$/, 'svg') : file);
    writeFile(path, rasterizer === null ? svg : rasterizer(svg));
    say(`wrote ${path}`);
  };
  if (quorum !== null) draw(QUORUM_FILE, quorumPicture(quorum));
  if (engines !== null) draw(ENGINES_FILE, enginesPicture(engines));
  if (replication !== null) {
    draw(REPLICAS_FILE, replicasPicture(replication));
    draw(VALUE_SIZES_FILE, valueSizesPicture(replication));
  }
  if (rasterizer === null) say(`PNG output needs two more packages: npm install --no-save ${PNG_PACKAGES}`);
}

/** Reads the summary in `outDir`; returns null if there is none. */
export function readSummary(outDir: string): Summary | null {
  const file = join(outDir, SUMMARY_FILE);
  if (!existsSync(file)) return null;
  try {
    const found = JSON.parse(readFileSync(file, 'utf8')) as Summary;
    if ((found.schemaVersion as number) === 1) return found;
  } catch {
    // A malformed file is reported like one of another schema version.
  }
  throw new KvorumError('usage', `${file} is not a summary of this version; move or delete it`);
}

async function measureQuorums(request: ReportRequest, loadBefore: number): Promise<QuorumReport> {
  const { load, outDir: parent, running, runningIsTopology, say, signal, topology: file, writeQuorums } = request;
  const { topology } = loadTopology({ file, env: {} });
  const keyspace = topology.keyspaces.find((each) => each.engine === 'semisync');
  if (keyspace === undefined) throw new KvorumError('usage', `${file} has no keyspace with a write quorum`);
  const delaysMs = running === null || runningIsTopology ? delaysOf(topology, keyspace) : null;
  const most = Math.max(0, ...writeQuorums);
  if (delaysMs !== null && most > delaysMs.length) {
    throw new KvorumError('usage', `A write quorum of ${most}: ${file} has ${delaysMs.length} followers`);
  }
  const spacingMs = spacingFor(delaysMs ?? [[0, SLOWEST_ASSUMED_MS]]);
  const fixed = { warmUpSeconds: 1, valueBytes: VALUE_BYTES, protocol: 'http' } as const;
  const settings: QuorumSettings = { ...load, ...fixed, spacingMs };
  const common = { keyspace: null, delaysMs, writeQuorums, settings, loadBefore, signal, say };
  if (running !== null) {
    const described = { spawned: false, topology: runningIsTopology ? file : null };
    return sweep({ ...common, ...running }, (quorums) => quorums.run(described, null));
  }
  say(`starting ${file} twice: with its delays, and without them to measure the overhead`);
  await using undelayed = await spawnCluster(file, { delays: false, parent });
  await using delayed = await spawnCluster(file, { delays: true, parent });
  const described = { spawned: true, topology: file };
  return await sweep({ ...common, nodes: undelayed.nodes }, (plain) =>
    sweep({ ...common, nodes: delayed.nodes }, async (quorums) => {
      await plain.warmUp();
      await quorums.warmUp();
      return quorums.run(described, (each) => plain.sequentialAt(each));
    }),
  );
}

/** The maximum delay assumed for a cluster whose delays are unknown. */
const SLOWEST_ASSUMED_MS = 100;

async function sweep<T>(request: QuorumRequest, use: (quorums: QuorumSweep) => Promise<T>): Promise<T> {
  const quorums = await QuorumSweep.open(request);
  try {
    return await use(quorums);
  } finally {
    await quorums.close();
  }
}

/** The injected delay of each follower of the keyspace. */
export function delaysOf({ replicas }: Topology, { leader }: SemisyncKeyspaceConfig): DelayRange[] {
  return replicas.filter(({ id }) => id !== leader).map(({ delayMs }) => delayMs ?? [0, 0]);
}

async function measureEngines(request: ReportRequest, loadBefore: number): Promise<EnginesReport> {
  const { engines, enginesTopology, outDir, running, say, signal } = request;
  const settings: EnginesSettings = { ...engines, valueBytes: 256, keys: 10_000, protocol: 'resp' };
  const common = { settings, loadBefore, signal, say };
  if (running !== null) return compareEngines({ ...common, ...running, topology: null });
  say(`starting ${enginesTopology}`);
  await using cluster = await spawnCluster(enginesTopology, { delays: false, parent: outDir });
  return await compareEngines({ ...common, nodes: cluster.nodes, topology: enginesTopology });
}

/** The statfs magic numbers of Linux's tmpfs and ramfs. */
const IN_MEMORY: readonly number[] = [0x01021994, 0x858458f6];

/** True if the directory is on a RAM-backed file system, where a cluster's fsyncs would cost nothing. */
export function isInMemory(directory: string): boolean {
  return process.platform === 'linux' && IN_MEMORY.includes(statfsSync(directory).type);
}

function json(value: unknown): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

/** Writes a file atomically, because a reader may open it at any time. */
function writeFile(path: string, content: string | Uint8Array): void {
  try {
    writeFileSync(`${path}.new`, content);
    renameSync(`${path}.new`, path);
  } catch (error) {
    throw new KvorumError('usage', `${path} cannot be written: ${(error as Error).message}`, { cause: error });
  }
}
