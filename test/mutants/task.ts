/** The search for one mutant, as sent to a child process. */
export interface Task {
  /** The mutant's name, or null for the unchanged program. */
  readonly name: string | null;
  /** The number of random seeds. The default is 100, or 20 world seeds for a directed plan. */
  readonly seeds?: number | undefined;
  /** The number of seeds to skip. */
  readonly skip?: number | undefined;
  /** Whether to run all seeds, to measure the hit rate, instead of stopping at the first finding. */
  readonly rate?: boolean | undefined;
  /** Whether to draw random plans even for a mutant with a directed plan or a unit test. */
  readonly random?: boolean | undefined;
}

export interface Finding {
  /** The run that failed: "seed 7", "its plan +2" or "its test". */
  readonly where: string;
  readonly invariant: string;
  readonly detail: string;
}

export interface Outcome {
  /** The first finding, or null if the mutant survived. */
  readonly finding: Finding | null;
  readonly runs: number;
  readonly hits: number;
  /** The CPU time of the simulations. */
  readonly cpuMs: number;
}

export type ChildMessage =
  | { readonly type: 'running'; readonly where: string }
  | { readonly type: 'done'; readonly outcome: Outcome }
  /** The search itself went wrong. */
  | { readonly type: 'failed'; readonly detail: string };
