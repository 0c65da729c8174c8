import type { EnginesReport, QuorumReport, Repeated, ReplicationReport, Summary } from '../../lab/report/summary.js';
import { invalidReasons, withinFivePercent } from '../../lab/report/verdicts.js';
import { formatCpu, formatMarks, formatSpread } from './bench-figures.js';
import { formatTable } from './table.js';

const REPEATED_HEADINGS = ['spread', 'CPU us', 'cold ops/s', 'marks'];

/** Formats a table for each part of a report. */
export function formatReport({ engines, quorum, replication = null }: Summary): string {
  const parts = [
    quorum && quorumTable(quorum),
    engines && enginesTable(engines),
    replication && replicationTable(replication),
  ];
  return `${parts.filter((part) => part !== null).join('\n\n')}\n`;
}

function quorumTable(quorum: QuorumReport): string {
  const headings = ['W', 'expected ms', 'one by one ms', 'not delayed ms', 'deviation %', 'within 5 %', 'of medians %'];
  headings.push('at once ms', 'p99 ms', 'failed', 'valid', 'in sync', 'marks');
  const rows = quorum.quorums.map((row) => {
    const { concurrent, deviation, expectedMs, parity, sequential, undelayed, writeQuorum } = row;
    return [
      String(writeQuorum),
      ms(expectedMs),
      ms(sequential.meanMs),
      ms(undelayed?.meanMs ?? null),
      deviation === null ? '-' : deviation.percent.toFixed(1),
      withinFivePercent(row) ?? '-',
      deviation === null ? '-' : deviation.p50Percent.toFixed(1),
      ms(concurrent.meanMs),
      ms(concurrent.p99Ms),
      String(concurrent.failed + concurrent.unknown + sequential.failed + sequential.unknown),
      invalidReasons(row).length === 0 ? 'yes' : 'NO',
      parity.inSync ? 'yes' : 'NO',
      formatMarks(null, row.cost?.disturbance ?? null),
    ];
  });
  return formatTable(headings, rows);
}

function enginesTable(engines: EnginesReport): string {
  const headings = ['engine', 'load', 'ops/s', 'p50 ms', 'p99 ms', 'failed', 'valid', ...REPEATED_HEADINGS];
  const rows = engines.rows.map(({ engine, figures, shape, ...row }) => [
    engine,
    shape,
    String(Math.round(figures.operationsPerSecond)),
    ms(figures.p50Ms),
    ms(figures.p99Ms),
    String(figures.failed + figures.unknown),
    figures.invalid.length === 0 ? 'yes' : 'NO',
    ...repeatedCells(row),
  ]);
  return formatTable(headings, rows);
}

function replicationTable(replication: ReplicationReport): string {
  const headings = [
    'engine',
    'replicas',
    'value B',
    'ops/s',
    'lag ms',
    'max lag ms',
    'peer B/write',
    'failed',
    'valid',
    ...REPEATED_HEADINGS,
  ];
  const rows = replication.rows.map(({ engine, figures, lag, peerBytesPerWrite, replicas, valueBytes, ...row }) => [
    engine,
    String(replicas),
    String(valueBytes),
    String(Math.round(figures.operationsPerSecond)),
    ms(lag?.p50Ms ?? null),
    ms(lag?.maxMs ?? null),
    peerBytesPerWrite?.toFixed(0) ?? '-',
    String(figures.failed + figures.unknown),
    figures.invalid.length === 0 ? 'yes' : 'NO',
    ...repeatedCells(row),
  ]);
  return formatTable(headings, rows);
}

function repeatedCells({ cost, spread = null, warmUp }: Omit<Repeated, 'figures'>): string[] {
  return [
    formatSpread(spread),
    formatCpu(cost?.serverUs ?? null),
    String(warmUp?.first.operationsPerSecond ?? '-'),
    formatMarks(warmUp ?? null, cost?.disturbance ?? null),
  ];
}

function ms(value: number | null): string {
  return value === null ? '-' : value.toFixed(2);
}
