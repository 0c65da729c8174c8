import { describeMachine } from '../../src/lab/workload/machine.js';
import type { Spread } from '../../src/lab/workload/spread.js';

export type Row = Readonly<Record<string, string | number>>;

/** Kvorum's rates by the name of their workload. Programs use one name for equal workloads, and figures.ts compares them. */
export type Rates = Record<string, Spread | null>;

export function formatRows(rows: readonly Row[]): string {
  const names = Object.keys(rows[0] ?? {});
  const lines = [names, names.map(() => '---'), ...rows.map((row) => Object.values(row))];
  return lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}

/** Prints a Markdown table, then one line of JSON with the same rows, the settings and the machine. */
export function print(rows: readonly Row[], settings: Readonly<Record<string, unknown>>): void {
  process.stdout.write(formatRows(rows));
  process.stdout.write(`\n${JSON.stringify({ ...describeMachine(), ...settings, rows })}\n`);
}

export function median(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1] ?? Number.NaN;
}

export function milliseconds(us: number): string {
  return `${(us / 1000).toFixed(2)} ms`;
}
