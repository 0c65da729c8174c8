// The tables and the picture of the project's README. They quote peers/main.ts, peers/light-load.ts and micro/summary.ts.

import { drawBarPanels, type Category, type Panel } from '../../src/lab/report/plot/bar-panels.js';
import { COLOURS, FONT_FAMILY } from '../../src/lab/report/plot/svg.js';
import { formatRows, type Row } from './output.js';
import { SPREAD_PERCENT_LIMIT } from './steady.js';

export const PICTURE = 'docs/images/performance.svg';

const SYSTEMS = [
  { system: 'kvorum', name: 'Kvorum', colour: COLOURS.blue },
  { system: 'valkey', name: 'Valkey', colour: COLOURS.yellow },
  { system: 'etcd', name: 'etcd', colour: COLOURS.green },
] as const;

/** The columns that are quoted, each with the label of its axis. */
const AXES = {
  'per second': 'per second',
  'RSS, leader': 'MiB, lower is better',
  cores: 'cores, lower is better',
} as const;

/** A row of the table, with the title of its panel in the picture. */
type Quote = readonly [label: string, work: string, shape: string, column: keyof typeof AXES, panel: string];

const PIPELINED = '800 in flight';
const SMALL_APPLICATION = '200 per second, 50 jobs';
const RATE = 'per second';
const QUOTES: readonly Quote[] = [
  ['writes per second, one client', 'write', 'serial', RATE, 'Writes, one client'],
  ['reads per second, one client', 'read', 'serial', RATE, 'Reads, one client'],
  ['writes per second, 800 in flight', 'write', PIPELINED, RATE, 'Writes, 800 in flight'],
  ['the same over a million keys, sustained', 'write, 1 million keys', PIPELINED, RATE, 'Writes over a million keys'],
  ['reads per second, 800 in flight', 'read', PIPELINED, RATE, 'Reads, 800 in flight'],
  ['rate-limiter scripts per second, 800 in flight', 'script', PIPELINED, RATE, 'Scripts, 800 in flight'],
  ['BullMQ jobs per second, concurrency 100', 'BullMQ job', 'concurrency 100', RATE, 'BullMQ jobs'],
  ["a small application: the leader's memory", 'write', SMALL_APPLICATION, 'RSS, leader', 'Small application: memory'],
  ['a small application: cores of all replicas', 'write', SMALL_APPLICATION, 'cores', 'Small application: CPU'],
];
const PANELS_PER_ROW = 3;

const HEADLINE_TEXT = `Three replicas of each system share one machine, and every write is fsynced before its reply. Reads of Kvorum and etcd are
linearizable; Valkey's reads and jobs wait for no replica. Valkey's writes use \`WAITAOF 1 1\`, or \`WAIT 1\` for one client. The benchmark's gRPC client
costs more than its Redis client, which lowers etcd's rates, most of all with 800 in flight.

Unless a row says otherwise, there are **10,000 keys** with values of 256 bytes, and flushes may finish between the measured slices. The
sustained row has no pause, so it includes all flushes and merges. The small application sends 200 writes and 50 BullMQ jobs a second.
A rate is the median of interleaved rounds, and "±" is half of their range.
`;
const MICRO_TEXT = `The microbenchmarks use one thread, and batches of 16 entries of 256 bytes. An engine replicates each batch to all three members
through protobuf frames, without sockets, disks or a store. JSON carries the entries as base64.
`;

/** The marks that put a figure in doubt. Other processes take no memory from a replica. */
function marksOf(row: Row, column: string): string {
  const marks = column === 'RSS, leader' ? /errors/g : /cold|disturbed|errors/g;
  return (
    String(row['marks'] ?? '')
      .match(marks)
      ?.join(', ') ?? ''
  );
}

const marked = (figure: string, marks: string): string => (marks === '' ? figure : `${figure} (${marks})`);

/** The quoted figure of a system, from the last of its intervals; null if the system has none. */
function cellOf(
  rows: readonly Row[],
  [, work, shape, column]: Quote,
  system: string,
): { readonly figure: string; readonly marks: string } | null {
  const row = rows.findLast((each) => each['work'] === work && each['shape'] === shape && each['system'] === system);
  return row === undefined ? null : { figure: String(row[column]), marks: marksOf(row, column) };
}

const measuredIn = (rows: readonly Row[]): Quote[] => QUOTES.filter((quote) => cellOf(rows, quote, 'kvorum') !== null);

/** A system without any row gets no column. Figures that are cold, disturbed or had errors keep that mark. */
export function headlineOf(rows: readonly Row[]): Row[] {
  const systems = SYSTEMS.filter(({ system }) => rows.some((row) => row['system'] === system));
  return measuredIn(rows).map((quote) => {
    const cells = systems.map(({ name, system }): [string, string] => {
      const { figure = '', marks = '' } = cellOf(rows, quote, system) ?? {};
      return [name, marked(figure, marks)];
    });
    return { workload: quote[0], ...Object.fromEntries(cells) };
  });
}

function microOf(rows: readonly Row[]): Row[] {
  const [name, rate, cost] = ['microbenchmark', 'entries per second', 'µs per batch'];
  return rows
    .filter((row) => name in row)
    .map((row) => ({
      [name]: row[name] ?? '',
      [rate]: marked(String(row[rate]), marksOf(row, rate)),
      [cost]: row[cost] ?? '',
    }));
}

/** The README's figures with the text that explains them. */
export function sectionOf(rows: readonly Row[]): string {
  const image = `![Bar charts of the table below](${PICTURE})\n`;
  return [HEADLINE_TEXT, image, formatRows(headlineOf(rows)), MICRO_TEXT, formatRows(microOf(rows))].join('\n');
}

/** The README's figures that have a mark, or too wide a spread. */
export function doubtsOf(rows: readonly Row[]): string[] {
  const isDoubtful = (cell: string): boolean =>
    cell.endsWith(')') || Number(/± (\d+) %/.exec(cell)?.[1]) >= SPREAD_PERCENT_LIMIT;
  return [...headlineOf(rows), ...microOf(rows)].flatMap((row) => {
    const [label, ...cells] = Object.entries(row);
    return cells
      .filter(([, cell]) => isDoubtful(String(cell)))
      .map(([column, cell]) => `${label?.[1]}; ${column}: ${cell}`);
  });
}

/** The medians of the table as an SVG document. */
export function pictureOf(rows: readonly Row[], subtitle: string): string {
  const panels = measuredIn(rows).map((quote): Panel => {
    const [, , , column, title] = quote;
    const categories = SYSTEMS.flatMap(({ colour, name, system }): Category[] => {
      const cell = cellOf(rows, quote, system);
      if (cell === null) return [];
      const value = Number.parseFloat(cell.figure.replaceAll(',', ''));
      return [{ name, remark: cell.marks, bars: [{ value, colour, spread: null, faint: false }] }];
    });
    return { title, yLabel: AXES[column], categories };
  });
  const grid = Array.from({ length: Math.ceil(panels.length / PANELS_PER_ROW) }, (_, row) =>
    panels.slice(row * PANELS_PER_ROW, (row + 1) * PANELS_PER_ROW),
  );
  const svg = drawBarPanels({
    width: 960,
    height: 120 + 220 * grid.length,
    title: 'Three replicas of each system on one machine',
    subtitle,
    warning: null,
    caption: ["Valkey's reads and jobs wait for no quorum. Each panel has its own scale."],
    rows: grid,
    pair: ['', ''],
  });
  // Browsers render this picture, and may lack the font of the reports.
  return `${svg.replaceAll(FONT_FAMILY, `${FONT_FAMILY}, Verdana, sans-serif`)}\n`;
}
