import type { DrawOptions } from '../../src/lab/sim/plan/draw/index.js';
import type { Plan } from '../../src/lab/sim/plan/plan.js';

/**
 * One bug, put into the compiled program when it is loaded. Production code knows nothing of it. The draw options select
 * the random worlds in which it is searched; by default, these are Raft worlds with all fault classes.
 */
export interface Mutant extends Partial<DrawOptions> {
  readonly name: string;
  /** The bug, in one short sentence. */
  readonly title: string;
  /** The rule that it breaks, as the comments cite it. */
  readonly rule: string;
  readonly edits: readonly Edit[];
  /** A directed plan (directed.ts) or the file of a regression plan, which is run in place of random seeds. */
  readonly plan?: Plan | string;
  /** The unit test that is run in place of the simulator, if simulated clients cannot observe the bug. */
  readonly test?: string;
  /** The invariants whose violation counts. By default, all but the VAGUE ones count. */
  readonly by?: readonly string[];
}

/** Violations that any broken patch may cause. They count only for a mutant that names them in `by`. */
const VAGUE: readonly string[] = [
  'liveness',
  'convergence',
  'simulator',
  'sound-disk-refused',
  'checker-failed',
  'uncaught-error',
];

/** The errors of a broken patch. A replica that catches one reports it under the same invariant as a failed assertion. */
const CRASH = /\b(Type|Reference|Syntax)Error\b/;

/** Whether a violation shows that the checks notice the mutant's bug. */
export function isNoticedBy({ by }: Pick<Mutant, 'by'>, invariant: string, detail: string): boolean {
  return !CRASH.test(detail) && (by?.includes(invariant) ?? !VAGUE.includes(invariant));
}

/** `find` occurs exactly once in the compiled file, or loading it fails. */
export interface Edit {
  /** The path in the compiled tree, for example `src/engines/raft/send.js`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** An edit of `module`, a path below src/ without its extension. */
export function edit(module: string, find: string, replace: string): Edit {
  return { file: `src/${module}.js`, find, replace };
}

/** The compiled files that it changes. */
export function filesOf({ edits }: Mutant): string[] {
  return [...new Set(edits.map(({ file }) => file))];
}
