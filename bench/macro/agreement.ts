// Compares the rates that several programs measured for one workload.

import { agree, type Spread } from '../../src/lab/workload/spread.js';
import type { Rates, Row } from './output.js';
import { formatSpread } from './series.js';

export interface Agreement {
  readonly rows: readonly Row[];
  /** The workloads of which two rates differ by more than their spreads. */
  readonly differing: readonly string[];
}

/** A row for each workload that at least two programs measured, with a column for each program. */
export function agreementOf(measured: readonly { readonly program: string; readonly rates: Rates }[]): Agreement {
  const programs = [...new Set(measured.map(({ program }) => program))];
  const byWorkload = new Map<string, Map<string, Spread>>();
  for (const { program, rates } of measured) {
    for (const [workload, rate] of Object.entries(rates)) {
      if (rate !== null)
        byWorkload.set(workload, (byWorkload.get(workload) ?? new Map<string, Spread>()).set(program, rate));
    }
  }
  const repeated = [...byWorkload].filter(([, rates]) => rates.size > 1);
  const differing = repeated
    .filter(([, rates]) => [...rates.values()].some((one, _, all) => all.some((other) => !agree(one, other))))
    .map(([workload]) => workload);
  const rows = repeated.map(([workload, rates]) => ({
    workload,
    ...Object.fromEntries(programs.map((program) => [program, formatSpread(rates.get(program) ?? null)])),
    agree: differing.includes(workload) ? '**no**' : 'yes',
  }));
  return { rows, differing };
}
