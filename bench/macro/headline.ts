// The table of the project's README, which quotes rows that peers/main.ts printed.

import type { Row } from './output.js';

const SYSTEMS = { kvorum: 'Kvorum', valkey: 'Valkey (`WAITAOF 1 1`)', etcd: 'etcd' } as const;

/** The label, and the work, shape and column that it quotes. */
const QUOTES = [
  ['writes per second, 800 in flight', 'write', '800 in flight', 'per second'],
  ['the same with an expiry', 'write with expiry', '800 in flight', 'per second'],
  ['writes per second, 50 clients', 'write', '50 clients', 'per second'],
  ['write latency of one client (Valkey: `WAIT 1`)', 'write', 'serial', 'p50'],
  ['reads per second, 800 in flight (Valkey: no quorum)', 'read', '800 in flight', 'per second'],
  ['rate-limiter scripts per second, 800 in flight', 'script', '800 in flight', 'per second'],
  ['BullMQ jobs per second, concurrency 100 (Valkey: no quorum)', 'BullMQ job', 'concurrency 100', 'per second'],
] as const;

/** A system without any row gets no column. Figures that are cold, disturbed or had errors keep that mark. */
export function headlineOf(rows: readonly Row[]): Row[] {
  const systems = Object.entries(SYSTEMS).filter(([system]) => rows.some((row) => row['system'] === system));
  return QUOTES.map(([workload, work, shape, column]) => {
    const cells = systems.map(([system, heading]): [string, string] => {
      const row = rows.find((each) => each['work'] === work && each['shape'] === shape && each['system'] === system);
      const marks = String(row?.['marks'] ?? '').match(/cold|disturbed|errors/g);
      return [heading, `${row?.[column] ?? ''}${marks === null ? '' : ` (${marks.join(', ')})`}`];
    });
    return { workload, ...Object.fromEntries(cells) };
  });
}
