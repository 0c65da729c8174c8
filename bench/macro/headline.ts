// The table and the picture of the project's README, which quote rows that peers/main.ts and peers/light-load.ts printed.

import { drawBarPanels, type Category, type Panel } from '../../src/lab/report/plot/bar-panels.js';
import { COLOURS, FONT_FAMILY } from '../../src/lab/report/plot/svg.js';
import type { Row } from './output.js';

const SYSTEMS = [
  { system: 'kvorum', name: 'Kvorum', heading: 'Kvorum', colour: COLOURS.blue },
  { system: 'valkey', name: 'Valkey', heading: 'Valkey (`WAITAOF 1 1`)', colour: COLOURS.yellow },
  { system: 'etcd', name: 'etcd', heading: 'etcd', colour: COLOURS.green },
] as const;

/** The columns that are quoted, each with the label of its axis. */
const AXES = {
  'per second': 'per second',
  p50: 'ms, lower is better',
  p99: 'ms, lower is better',
  'RSS, leader': 'MiB, lower is better',
} as const;

/** A row of the table. One with a `panel`, which is its title, is also in the picture. */
type Quote = readonly [label: string, work: string, shape: string, column: keyof typeof AXES, panel?: string];

const PIPELINED = '800 in flight';
const LIGHT = '200 per second';
const QUOTES: readonly Quote[] = [
  ['writes per second, 800 in flight', 'write', PIPELINED, 'per second', 'Writes'],
  ['the same with an expiry', 'write with expiry', PIPELINED, 'per second'],
  ['writes per second, 50 clients', 'write', '50 clients', 'per second'],
  ['write latency of one client (Valkey: `WAIT 1`)', 'write', 'serial', 'p50'],
  ['reads per second, 800 in flight (Valkey: no quorum)', 'read', PIPELINED, 'per second', 'Reads'],
  ['`HSET` per second, 800 in flight', 'HSET', PIPELINED, 'per second', 'HSET'],
  ['`ZADD` per second, 100,000 members, 800 in flight', 'ZADD', PIPELINED, 'per second', 'ZADD'],
  ['rate-limiter scripts per second, 800 in flight', 'script', PIPELINED, 'per second', 'Scripts'],
  [
    'BullMQ jobs per second, concurrency 100 (Valkey: no quorum)',
    'BullMQ job',
    'concurrency 100',
    'per second',
    'BullMQ jobs',
  ],
  ['median latency at 200 writes per second (Valkey: `WAIT 1`)', 'write', LIGHT, 'p50', 'Median at 200 writes/s'],
  ['p99 latency under that load', 'write', LIGHT, 'p99', 'p99 at 200 writes/s'],
  ["the leader's resident memory under that load, 5,000 keys", 'write', LIGHT, 'RSS, leader', 'Memory at 200 writes/s'],
];
const PANELS_PER_ROW = 3;

/** The quoted figure of a system, from the last of its intervals; null if the system has none. */
function cellOf(
  rows: readonly Row[],
  [, work, shape, column]: Quote,
  system: string,
): { readonly figure: string; readonly marks: string } | null {
  const row = rows.findLast((each) => each['work'] === work && each['shape'] === shape && each['system'] === system);
  if (row === undefined) return null;
  const marks = String(row['marks'] ?? '').match(/cold|disturbed|errors/g) ?? [];
  return { figure: String(row[column]), marks: marks.join(', ') };
}

const measuredIn = (rows: readonly Row[]): Quote[] => QUOTES.filter((quote) => cellOf(rows, quote, 'kvorum') !== null);

/** A system without any row gets no column. Figures that are cold, disturbed or had errors keep that mark. */
export function headlineOf(rows: readonly Row[]): Row[] {
  const systems = SYSTEMS.filter(({ system }) => rows.some((row) => row['system'] === system));
  return measuredIn(rows).map((quote) => {
    const cells = systems.map(({ heading, system }): [string, string] => {
      const { figure = '', marks = '' } = cellOf(rows, quote, system) ?? {};
      return [heading, marks === '' ? figure : `${figure} (${marks})`];
    });
    return { workload: quote[0], ...Object.fromEntries(cells) };
  });
}

/** The medians of the table as an SVG document. */
export function pictureOf(rows: readonly Row[], subtitle: string): string {
  const panels = measuredIn(rows).flatMap((quote): Panel[] => {
    const [, , , column, title] = quote;
    const categories = SYSTEMS.flatMap(({ colour, name, system }): Category[] => {
      const cell = cellOf(rows, quote, system);
      if (cell === null) return [];
      const value = Number.parseFloat(cell.figure.replaceAll(',', ''));
      return [{ name, remark: cell.marks, bars: [{ value, colour, spread: null, faint: false }] }];
    });
    return title === undefined ? [] : [{ title, yLabel: AXES[column], categories }];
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
    caption: [
      "Rates are for 800 requests or 100 jobs in flight. Valkey's reads and jobs wait for no quorum. Each panel has its own scale.",
    ],
    rows: grid,
    pair: ['', ''],
  });
  // Browsers render this picture, and may lack the font of the reports.
  return `${svg.replaceAll(FONT_FAMILY, `${FONT_FAMILY}, Verdana, sans-serif`)}\n`;
}
