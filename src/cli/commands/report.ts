import { Command, InvalidArgumentError, Option } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import {
  drawPictures,
  makeReport,
  PARTS,
  readSummary,
  SUMMARY_FILE,
  type ReportRequest,
  type RunningCluster,
} from '../../lab/report/run.js';
import type { Summary } from '../../lab/report/summary.js';
import { invalidReasons } from '../../lab/report/verdicts.js';
import { setCredentialsOfRun } from '../../lab/workload/credentials.js';
import { parseSweep } from '../../lab/workload/sweep.js';
import { httpUrl } from '../../config/address.js';
import { loadTopology } from '../../config/load.js';
import { clientFiles } from '../../tls/client-files.js';
import { credentialsOf, findPassword } from '../credentials.js';
import { printJson } from '../output/json.js';
import { formatReport } from '../output/report-tables.js';
import { nodesOf } from '../nodes.js';
import { shipped } from '../shipped.js';
import { between } from './bench-flags.js';
import { tlsOf, wantsJson } from './client-command.js';

const EXAMPLES = `
Examples:
  $ kvorum report                                      # starts the clusters it needs; about a quarter of an hour
  $ kvorum report --only quorum --quorums 1,3,5
  $ kvorum report --only replication --replicas 1,3,9 --value-bytes 100,10000
  $ SPAWN_CLUSTER=0 kvorum report                      # configs/semisync.yaml is running already
  $ SPAWN_CLUSTER=0 KVORUM_URL=http://db1:8200 kvorum report
  $ SPAWN_CLUSTER=0 KVORUM_URL=https://db1:8101 kvorum report --ca ca.crt --user ann
  $ kvorum report --redraw                             # the pictures again, from the summary

A running cluster gets writes to keys key:000000000000 and up, and its write quorum is restored at the end. Only
the quorum part is measured there, unless --only engines asks for the other. Exit code 9 when followers
differ or a measured figure is invalid; the files are written all the same. See docs/benchmarking.md.`;

const POINTS_MAX = 6;
/** All replicas of a report's cluster share this machine. */
const REPLICAS_MAX = 15;
/** The default of `limits.valueBytes`. */
const VALUE_BYTES_MAX = 1024 * 1024;

interface ReportFlags {
  readonly only?: (typeof PARTS)[number];
  readonly out: string;
  readonly topology: string;
  readonly enginesTopology: string;
  readonly quorums?: readonly number[];
  readonly writes: number;
  readonly rounds: number;
  readonly sequential: number;
  readonly seconds: number;
  readonly repeat: number;
  readonly replicas: readonly number[];
  readonly valueBytes: readonly number[];
  readonly redraw?: true;
}

/** `kvorum report`: measures what write quorums, engines and replicas cost, and writes charts and a summary. */
export function reportCommand(): Command {
  return new Command('report')
    .description(
      'Measure write quorums, engines and the cost of replication; write reports/*.png and reports/perf_summary.json',
    )
    .addOption(new Option('--only <part>', 'measure only this part, and keep the others').choices(PARTS))
    .option('--out <directory>', 'output directory', 'reports')
    .option('--topology <file>', 'topology for the quorum part: a leader and its followers', shipped('semisync.yaml'))
    .option(
      '--engines-topology <file>',
      'topology for the engines part: one keyspace per engine',
      shipped('engines.yaml'),
    )
    .option('--quorums <n,n|a..b>', 'write quorums (default: 1 to the number of followers)', parseQuorums)
    .addOption(whole('--writes <n>', 'number of concurrent writes', 1, 10_000, 100))
    .addOption(whole('--rounds <n>', 'rounds of concurrent writes, each starting from idle', 1, 1000, 10))
    .addOption(whole('--sequential <n>', 'number of sequential writes', 1, 100_000, 200))
    .addOption(
      new Option('--seconds <s>', 'engines, replication: duration of one run')
        .argParser(between(0.1, 3600, false))
        .default(1),
    )
    .addOption(whole('--repeat <n>', 'engines, replication: runs per measurement', 1, 100, 7))
    .addOption(points('--replicas <n,n>', 'replication: cluster sizes', REPLICAS_MAX, [1, 3, 5, 7]))
    .addOption(points('--value-bytes <n,n>', 'replication: value sizes', VALUE_BYTES_MAX, [32, 256, 4096, 65_536]))
    .option('--redraw', 'redraw the charts from the summary, without measuring')
    .addHelpText('after', EXAMPLES)
    .action(report);
}

function whole(flags: string, description: string, low: number, high: number, value: number): Option {
  return new Option(flags, description).argParser(between(low, high)).default(value);
}

/** An option that lists the points of a sweep, each from 1 to `high`. */
function points(flags: string, description: string, high: number, values: readonly number[]): Option {
  const parse = (text: string): number[] => {
    const list = [...new Set(text.split(',').map((each) => between(1, high)(each)))];
    if (list.length > POINTS_MAX) throw new InvalidArgumentError(`At most ${POINTS_MAX} values fit into the chart.`);
    return list;
  };
  return new Option(flags, description).argParser(parse).default(values, values.join(','));
}

function parseQuorums(text: string): readonly number[] {
  try {
    return parseSweep(`write-quorum=${text}`).values.map(Number);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

async function report(flags: ReportFlags, command: Command): Promise<void> {
  const say = (line: string): void => void process.stderr.write(`${line}\n`);
  const summary = flags.redraw === true ? redrawn(flags.out, say) : await measured(flags, command, say);
  if (summary === null) {
    say('interrupted: nothing more is measured, and files that were there stay');
    process.exitCode = 130;
    return;
  }
  if (wantsJson(command)) printJson(summary);
  else process.stdout.write(formatReport(summary));
  failWhenDifferent(summary);
  if (flags.redraw !== true) failWhenInvalid(summary, partsOf(flags));
}

/** The parts to measure. An already running semisync cluster has no other engines to compare. */
function partsOf({ only }: ReportFlags): ReportRequest['parts'] {
  if (only !== undefined) return [only];
  return process.env['SPAWN_CLUSTER'] === '0' ? ['quorum'] : PARTS;
}

/** Throws `check_failed` if a measurement of this run is invalid. Parts kept from earlier runs do not count. */
export function failWhenInvalid({ engines, quorum, replication }: Summary, parts: ReportRequest['parts']): void {
  const quorums = parts.includes('quorum') ? (quorum?.quorums ?? []) : [];
  const rows = [
    ...(parts.includes('engines') ? (engines?.rows ?? []) : []),
    ...(parts.includes('replication') ? (replication?.rows ?? []) : []),
  ];
  const invalid = [
    ...quorums.filter((row) => invalidReasons(row).length > 0).map(({ writeQuorum }) => `W=${writeQuorum}`),
    ...new Set(rows.filter(({ figures }) => figures.invalid.length > 0).map(({ engine }) => engine)),
  ];
  if (invalid.length === 0) return;
  const detail = `Figures of ${invalid.join(', ')} are INVALID: the machine was too busy to measure the store. ${SUMMARY_FILE} has the reasons`;
  throw new KvorumError('check_failed', detail);
}

function failWhenDifferent({ quorum }: Summary): void {
  const different = (quorum?.quorums ?? []).filter(({ parity }) => !parity.inSync);
  if (different.length === 0) return;
  const found = different.map(({ parity, writeQuorum }) => {
    const followers = parity.followers.filter(({ inSync }) => !inSync);
    return `W=${writeQuorum}: ${followers.map(({ error, id }) => (error === null ? id : `${id} (${error})`)).join(', ')}`;
  });
  throw new KvorumError('check_failed', `Followers do not have what the leader has: ${found.join('; ')}`);
}

function redrawn(outDir: string, say: (line: string) => void): Summary {
  const summary = readSummary(outDir);
  if (summary === null) throw new KvorumError('usage', `There is no ${SUMMARY_FILE} in ${outDir}: measure first`);
  drawPictures(outDir, summary, say);
  return summary;
}

/** Runs the measurements. Returns null if interrupted. */
async function measured(flags: ReportFlags, command: Command, say: (line: string) => void): Promise<Summary | null> {
  const { KVORUM_URL: url, SPAWN_CLUSTER: spawns } = process.env;
  if (spawns === '0' && flags.only === 'replication') {
    throw new KvorumError('usage', 'The replication part starts clusters of several sizes: unset SPAWN_CLUSTER');
  }
  const { repeat, replicas, seconds, valueBytes } = flags;
  const runs = { seconds, repeat, warmUpSeconds: Math.min(1, seconds / 2) };
  const running = spawns === '0' ? await runningCluster(url, flags.topology, command) : null;
  const abort = new AbortController();
  const onSignal = (): void => abort.abort();
  process.once('SIGINT', onSignal); // A second SIGINT ends the process.
  try {
    return await makeReport({
      parts: partsOf(flags),
      outDir: flags.out,
      topology: flags.topology,
      enginesTopology: flags.enginesTopology,
      running,
      runningIsTopology: url === undefined || url === '',
      writeQuorums: flags.quorums ?? [],
      load: { concurrentWrites: flags.writes, rounds: flags.rounds, sequentialWrites: flags.sequential },
      engines: runs,
      replication: { ...runs, replicas, valueBytes },
      signal: abort.signal,
      say,
    });
  } catch (error) {
    if (!abort.signal.aborted) throw error;
    return null; // The spawned clusters got the signal too, and fail requests.
  } finally {
    process.off('SIGINT', onSignal);
  }
}

/** KVORUM_URL, or the replicas of the topology file at their own addresses. */
async function runningCluster(url: string | undefined, file: string, command: Command): Promise<RunningCluster> {
  await findPassword(command);
  setCredentialsOfRun(credentialsOf(command));
  const given = tlsOf(command);
  if (url !== undefined && url !== '') return { nodes: nodesOf(url, given === null ? 'http' : 'https'), tls: given };
  const { topology } = loadTopology({ file, env: {} });
  const nodes = topology.replicas.flatMap(({ http }) => (http === null ? [] : [httpUrl(http.advertise, topology.tls)]));
  return { nodes, tls: given ?? clientFiles(topology).tls ?? null };
}
