import type { Machine } from '../workload/machine.js';
import { drawBarPanels, highest, type Bar, type Category, type Panel } from './plot/bar-panels.js';
import { drawLineChart, type Band, type Series, type TableRow } from './plot/line-chart.js';
import { groupThousands } from './plot/scale.js';
import { COLOURS } from './plot/svg.js';
import type { Figures } from './figures.js';
import { BASELINE } from './replication.js';
import type {
  EngineRow,
  EnginesReport,
  QuorumReport,
  QuorumRow,
  Repeated,
  ReplicationReport,
  ReplicationRow,
} from './summary.js';
import { invalidReasons, withinFivePercent } from './verdicts.js';

/** Size of every chart in pixels, which fits any screen unscaled. */
export const PICTURE = { width: 1100, height: 900 } as const;

/** Load average per core from which a chart's caption marks the machine as busy with other work. */
const BUSY_SHARE = 0.5;

const TOO_BUSY = 'the machine was too busy to measure the store';

const ENGINE_COLOURS: Readonly<Record<string, string>> = {
  raft: COLOURS.blue,
  semisync: COLOURS.orange,
  causal: COLOURS.green,
  lww: COLOURS.pink,
};

/** Draws reports/quorum_vs_latency.png as SVG. */
export function quorumPicture(report: QuorumReport): string {
  const { cluster, quorums, settings } = report;
  const { concurrentWrites, rounds, sequentialWrites, spacingMs, valueBytes } = settings;
  const burst = `${concurrentWrites} concurrent writes`;
  const invalid = quorums.filter((row) => invalidReasons(row).length > 0);
  const isLogarithmic = needsLogAxis(quorums);
  return drawLineChart({
    ...PICTURE,
    title: 'Write latency against write quorum',
    subtitle: `One leader, ${cluster.followers} followers; a write is acknowledged once W followers have fsynced it`,
    xLabel: `write quorum W (followers, of ${cluster.followers})`,
    yLabel: isLogarithmic ? 'write latency (ms, logarithmic)' : 'write latency (ms)',
    isLogarithmic,
    warning: invalid.length === 0 ? doubtOf(quorums) : `NOT VALID at ${named(invalid)}: ${TOO_BUSY}`,
    xTicks: quorums.map(({ writeQuorum }) => writeQuorum),
    series: [
      ...curves(quorums, 'concurrent', burst, COLOURS.orange, 'square'),
      ...curves(quorums, 'sequential', 'sequential writes', COLOURS.blue, 'circle'),
      ...expectedSeries(quorums),
    ],
    bands: [
      band(quorums, 'concurrent', `${burst}: p50 to p99 (dotted)`, COLOURS.orange),
      band(quorums, 'sequential', 'sequential writes: p50 to p99 (dotted)', COLOURS.blue),
    ],
    tableUnit: 'milliseconds',
    table: [...sequentialRows(quorums), ...concurrentRows(quorums, burst)],
    caption: [
      `Concurrent: ${rounds} bursts of ${concurrentWrites} writes. Sequential: ${sequentialWrites} writes, one every ${spacingMs} ms; the expected line applies only to these. ${deviationText(quorums)}`,
      `Follower delays: ${delaysText(report)}. Values of ${valueBytes} bytes over HTTP, fsync before every acknowledgement, keyspace ${cluster.keyspace}. ${parityText(quorums)}`,
      machineText(report.machine, report.loadBefore),
    ],
  });
}

type Mode = 'concurrent' | 'sequential';

function curves(
  quorums: readonly QuorumRow[],
  mode: Mode,
  name: string,
  colour: string,
  marker: 'circle' | 'square',
): Series[] {
  const points = (of: (figures: Figures) => number | null): { x: number; y: number }[] =>
    quorums.flatMap(({ [mode]: figures, writeQuorum }) => {
      const y = of(figures);
      return y === null ? [] : [{ x: writeQuorum, y }];
    });
  return [{ name: `${name}: mean`, colour, style: 'solid', marker, points: points(({ meanMs }) => meanMs) }];
}

function band(quorums: readonly QuorumRow[], mode: Mode, name: string, colour: string): Band {
  const points = quorums.flatMap(({ [mode]: { p50Ms, p99Ms }, writeQuorum }) =>
    p50Ms === null || p99Ms === null ? [] : [{ x: writeQuorum, low: p50Ms, high: p99Ms }],
  );
  return { name, colour, points };
}

function expectedSeries(quorums: readonly QuorumRow[]): Series[] {
  const points = quorums.flatMap(({ expectedMs, writeQuorum }) =>
    expectedMs === null ? [] : [{ x: writeQuorum, y: expectedMs }],
  );
  if (points.length === 0) return [];
  return [{ name: 'expected sequential mean, without overhead', colour: COLOURS.ink, style: 'dashed', points }];
}

/** Table rows for the sequential writes, because exact milliseconds are hard to read off an axis. */
function sequentialRows(quorums: readonly QuorumRow[]): TableRow[] {
  const above = quorums.map(({ deviation }) => inMs(deviation?.differenceMs ?? null));
  const more: TableRow[] = [
    row(
      'expected mean, no overhead',
      quorums.map(({ expectedMs }) => inMs(expectedMs)),
    ),
    row('mean minus expected', above),
    row('sampling error, 95 %', quorums.map(chanceOf)),
    row(
      'mean without delays',
      quorums.map(({ undelayed }) => inMs(undelayed?.meanMs ?? null)),
    ),
  ];
  return [
    ...rowsOf(quorums, 'sequential', 'sequential writes: mean', COLOURS.blue),
    ...more.filter(({ cells }) => cells.some((cell) => cell !== '-')),
  ];
}

function concurrentRows(quorums: readonly QuorumRow[], burst: string): TableRow[] {
  return rowsOf(quorums, 'concurrent', `${burst}: mean`, COLOURS.orange);
}

function rowsOf(quorums: readonly QuorumRow[], mode: Mode, name: string, colour: string): TableRow[] {
  const cells = (of: (figures: Figures) => number | null): string[] => quorums.map((each) => inMs(of(each[mode])));
  return [
    { name, colour, bold: true, cells: cells(({ meanMs }) => meanMs) },
    { name: 'p50', colour, bold: false, cells: cells(({ p50Ms }) => p50Ms) },
    { name: 'p95', colour, bold: false, cells: cells(({ p95Ms }) => p95Ms) },
    { name: 'p99', colour, bold: false, cells: cells(({ p99Ms }) => p99Ms) },
  ];
}

function row(name: string, cells: readonly string[]): TableRow {
  return { name, colour: COLOURS.ink, bold: false, cells };
}

function inMs(value: number | null): string {
  return value === null ? '-' : value.toFixed(1);
}

/** The 95 % sampling error of the mean: twice its standard error. */
function chanceOf({ deviation, expectedMs }: QuorumRow): string {
  if (deviation === null || expectedMs === null) return '-';
  return `± ${inMs((expectedMs * 2 * deviation.standardErrorPercent) / 100)}`;
}

const VERDICTS = [
  ['yes', 'within 5 % of the expected value'],
  ['no', 'NOT within 5 % of the expected value'],
  ['unclear', 'too low, perhaps because the overhead is overestimated,'],
] as const;

function deviationText(quorums: readonly QuorumRow[]): string {
  const findings = VERDICTS.flatMap(([verdict, text]) => {
    const rows = quorums.filter((row) => withinFivePercent(row) === verdict);
    return rows.length === 0 ? [] : [`${text} at ${rows.length === quorums.length ? 'every W' : named(rows)}`];
  });
  if (findings.length === 0) return '';
  const subject = quorums.some(({ undelayed }) => undelayed !== null)
    ? 'Net of overhead (the mean without delays), their mean'
    : 'Their mean';
  return `${subject} is ${findings.join('; ')}.`;
}

function named(quorums: readonly QuorumRow[]): string {
  return `W = ${quorums.map(({ writeQuorum }) => writeQuorum).join(', ')}`;
}

/** The y axis becomes logarithmic if the sequential curve would fill less than this share of a linear one. */
const SEQUENTIAL_SHARE_MIN = 0.25;

function needsLogAxis(quorums: readonly QuorumRow[]): boolean {
  const peak = (of: (row: QuorumRow) => number | null): number => Math.max(0, ...quorums.map((row) => of(row) ?? 0));
  const top = Math.max(
    peak(({ concurrent }) => concurrent.p99Ms),
    peak(({ sequential }) => sequential.p99Ms),
  );
  return peak(({ sequential }) => sequential.meanMs) < SEQUENTIAL_SHARE_MIN * top;
}

function delaysText({ cluster: { delaysMs } }: QuorumReport): string {
  if (delaysMs === null) return 'not known';
  const ranges = [
    ...new Set(delaysMs.map(([min, max]) => (min === max ? `${min} ms` : `uniform from ${min} to ${max} ms`))),
  ];
  return ranges.join(', ');
}

function parityText(quorums: readonly QuorumRow[]): string {
  const broken = quorums.filter(({ parity }) => !parity.inSync).map(({ writeQuorum }) => writeQuorum);
  const failed = quorums.reduce((sum, { concurrent, sequential }) => sum + lost(concurrent) + lost(sequential), 0);
  const errors = failed === 0 ? 'No write failed' : `${failed} writes failed or have an unknown outcome`;
  const parity =
    broken.length === 0 ? 'all followers matched the leader' : `followers DIFFERED after W = ${broken.join(', ')}`;
  return `${errors}; ${parity}.`;
}

function lost({ failed, unknown }: Figures): number {
  return failed + unknown;
}

function machineText({ commit, cores, cpu, date, memoryGiB, node, system, version }: Machine, load: number): string {
  const others = load < BUSY_SHARE * cores ? '' : `; BUSY with other work before (load average ${load.toFixed(1)})`;
  const made = commit === null ? `Kvorum ${version}` : `Kvorum ${version} at ${commit}`;
  return `${made}, ${date.slice(0, 10)}. ${cpu}, ${cores} cores shared with the load, ${memoryGiB} GiB, ${system}, Node ${node.replace(/^v/, '')}${others}.`;
}

/** The warning for valid figures that were disturbed or cold; null if there are none. */
function doubtOf(rows: readonly Pick<Repeated, 'cost' | 'warmUp'>[]): string | null {
  const disturbed = rows.filter(({ cost }) => cost?.disturbance?.isDisturbed === true).length;
  if (disturbed > 0) return `DISTURBED: other work on the machine slowed ${disturbed} of ${rows.length} measurements`;
  const cold = rows.filter(({ warmUp }) => warmUp?.isWarm === false).length;
  return cold === 0 ? null : `COLD: the warm-up was too short for ${cold} of ${rows.length} measurements`;
}

/** Draws reports/engines.png as SVG. */
export function enginesPicture(report: EnginesReport): string {
  const { replicas, rows, settings } = report;
  const shapes = [...new Set(rows.map(({ shape }) => shape))];
  const of = (shape: string): EngineRow[] => rows.filter((row) => row.shape === shape);
  const { repeat, seconds, valueBytes } = settings;
  const failed = rows.reduce((sum, { figures }) => sum + lost(figures), 0);
  const quorum = report.writeQuorum === null ? 'W' : `W = ${report.writeQuorum}`;
  return drawBarPanels({
    ...PICTURE,
    title: 'Write throughput and latency by engine',
    subtitle: `${replicas} replicas on one machine, the same load on each keyspace in turn, no injected delays`,
    warning: rows.some(({ figures }) => figures.invalid.length > 0)
      ? `NOT VALID where marked: ${TOO_BUSY}`
      : doubtOf(rows),
    pair: ['p50', 'p99'],
    rows: [
      shapes.map((shape) => throughputPanel(shape, of(shape))),
      shapes.map((shape) => latencyPanel(shape, of(shape))),
    ],
    caption: [
      `A write is acknowledged after an fsync on a majority (raft), on the leader and ${quorum} of its followers (semisync), or on the receiving replica (causal, lww). All replicas store it eventually.`,
      `Median of ${repeat} runs of ${seconds} s after a warm-up, interleaved; whiskers span the slowest and the fastest run. Uniform over ${groupThousands(String(settings.keys))} keys, values of ${valueBytes} bytes, over the Redis protocol, clients at one replica (the leader). ${failed === 0 ? 'No write failed.' : `${failed} writes failed.`}`,
      machineText(report.machine, report.loadBefore),
    ],
  });
}

function throughputPanel(shape: string, rows: readonly EngineRow[]): Panel {
  return {
    title: `${shape}: throughput`,
    yLabel: 'writes per second',
    categories: rows.map((row) => {
      const all = row.operationsPerSecondAll;
      return category(row, [row.figures.operationsPerSecond], [Math.min(...all), Math.max(...all)]);
    }),
  };
}

function latencyPanel(shape: string, rows: readonly EngineRow[]): Panel {
  return {
    title: `${shape}: latency`,
    yLabel: 'latency (ms)',
    categories: rows.map((row) => category(row, [row.figures.p50Ms ?? 0, row.figures.p99Ms ?? 0], null)),
  };
}

function category({ engine, figures }: EngineRow, values: readonly number[], spread: Bar['spread']): Category {
  const colour = ENGINE_COLOURS[engine] ?? COLOURS.faint;
  return {
    name: engine,
    remark: figures.invalid.length === 0 ? '' : 'not valid',
    bars: values.map((value, at) => ({ value, colour, spread, faint: at > 0 })),
  };
}

/** One axis of the replication report: the rows along it, and the label of each. */
interface Sweep {
  readonly title: string;
  readonly subtitle: string;
  readonly rows: readonly ReplicationRow[];
  readonly label: (row: ReplicationRow) => string;
}

/** Draws reports/replicas.png as SVG. */
export function replicasPicture(report: ReplicationReport): string {
  const { rows, settings } = report;
  const along = rows.filter(
    (row) => row.valueBytes === BASELINE.valueBytes && settings.replicas.includes(row.replicas),
  );
  return sweepPicture(report, {
    title: 'The cost of replication by number of replicas',
    subtitle: `Below each bar: the number of replicas, all on one machine. Values of ${BASELINE.valueBytes} bytes, 800 writes in flight`,
    rows: along.toSorted((one, other) => one.replicas - other.replicas),
    label: ({ replicas }) => String(replicas),
  });
}

/** Draws reports/value_sizes.png as SVG. */
export function valueSizesPicture(report: ReplicationReport): string {
  const { rows, settings } = report;
  const along = rows.filter(
    (row) => row.replicas === BASELINE.replicas && settings.valueBytes.includes(row.valueBytes),
  );
  return sweepPicture(report, {
    title: 'The cost of replication by size of values',
    subtitle: `Below each bar: bytes per value (K = 1,024). ${BASELINE.replicas} replicas on one machine, 50 to 800 writes in flight`,
    rows: along.toSorted((one, other) => one.valueBytes - other.valueBytes),
    label: ({ valueBytes }) => (valueBytes % 1024 === 0 ? `${valueBytes / 1024}K` : String(valueBytes)),
  });
}

/** A value with the range of its whisker; null where there is nothing to measure. */
type Measured = Pick<Bar, 'value' | 'spread'> | null;

const SWEEP_METRICS: readonly { name: string; unit: string; of: (row: ReplicationRow) => Measured }[] = [
  {
    name: 'throughput',
    unit: '1,000 writes/s',
    of: ({ figures, operationsPerSecondAll: all }) => ({
      value: figures.operationsPerSecond / 1000,
      spread: [Math.min(...all) / 1000, Math.max(...all) / 1000],
    }),
  },
  { name: 'lag', unit: 'milliseconds', of: ({ lag }) => (lag === null ? null : { value: lag.p50Ms, spread: null }) },
  {
    name: 'peer traffic',
    unit: 'kB per write',
    of: ({ peerBytesPerWrite: bytes }) => (bytes === null ? null : { value: bytes / 1000, spread: null }),
  },
];

/** Draws one column of panels per engine and one row per metric. The panels of a row share their scale. */
function sweepPicture({ loadBefore, machine, settings }: ReplicationReport, sweep: Sweep): string {
  const { label, rows, subtitle, title } = sweep;
  const engines = [...new Set(rows.map(({ engine }) => engine))];
  const failed = rows.reduce((sum, { figures }) => sum + lost(figures), 0);
  const panels = SWEEP_METRICS.map(({ name, of, unit }) => {
    const axisMax = Math.max(0, ...rows.flatMap((row) => of(row) ?? []).map(highest));
    const categoryOf = (row: ReplicationRow): Category => {
      const measured = of(row);
      const colour = ENGINE_COLOURS[row.engine] ?? COLOURS.faint;
      const bars = measured === null ? [] : [{ ...measured, colour, faint: false }];
      return { name: label(row), remark: row.figures.invalid.length === 0 ? '' : '!', bars };
    };
    return engines.map((engine) => {
      const categories = rows.filter((row) => row.engine === engine).map(categoryOf);
      return { title: `${engine}: ${name}`, yLabel: unit, categories, axisMax };
    });
  });
  return drawBarPanels({
    ...PICTURE,
    title,
    subtitle,
    warning: rows.some(({ figures }) => figures.invalid.length > 0)
      ? `NOT VALID where marked "!": ${TOO_BUSY}`
      : doubtOf(rows),
    pair: ['', ''],
    rows: panels,
    caption: [
      'A write is acknowledged after an fsync on a majority (raft, semisync) or on the receiving replica (causal, lww). Lag is the median time, at full load, from an acknowledgement until the slowest replica returns the write, including one read. Peer traffic is what all replicas send to each other.',
      `Median of ${settings.repeat} interleaved runs of ${settings.seconds} s; whiskers span the slowest and the fastest. Redis protocol, clients at one replica (the leader), no compression. The replicas share the cores and the disk, so throughput falls faster than on separate hosts. ${failed === 0 ? 'No write failed.' : `${failed} writes failed.`}`,
      machineText(machine, loadBefore),
    ],
  });
}
