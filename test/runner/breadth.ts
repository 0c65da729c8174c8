import type { Tier } from './files.js';

/** The simulator seeds of some sweeps. */
export interface Seeds {
  readonly fixed: number;
  readonly drawn: number;
  /** The seeds with a history that exceeded the checker's budget. */
  readonly undecided: number;
}

/** The least breadth of a whole tier. */
const SEEDS_MIN: Readonly<Record<Tier, Omit<Seeds, 'undecided'>>> = {
  quick: { fixed: 0, drawn: 0 },
  system: { fixed: 100, drawn: 0 },
  long: { fixed: 100, drawn: 0 },
  search: { fixed: 0, drawn: 1300 },
};
const UNDECIDED_SHARE_MAX = 0.01;

/** The comment with which a sweep reports its seeds, and the runner their sum. */
export function seedsComment({ drawn, fixed, undecided }: Seeds): string {
  return `simulator seeds: ${fixed} fixed, ${drawn} new, ${undecided} undecided`;
}

export function seedsIn(output: string): readonly Seeds[] {
  return [...output.matchAll(/^ *# simulator seeds: (\d+) fixed, (\d+) new, (\d+) undecided/gm)].map(
    ([, fixed, drawn, undecided]) => ({ fixed: Number(fixed), drawn: Number(drawn), undecided: Number(undecided) }),
  );
}

export function sumSeeds(all: readonly Seeds[]): Seeds {
  const sum = (name: keyof Seeds): number => all.reduce((total, seeds) => total + seeds[name], 0);
  return { fixed: sum('fixed'), drawn: sum('drawn'), undecided: sum('undecided') };
}

/** Why the sweeps of a whole tier prove too little; null if they suffice. */
export function lackOfBreadth(tier: Tier, { drawn, fixed, undecided }: Seeds): string | null {
  const least = SEEDS_MIN[tier];
  if (fixed < least.fixed) return `At least ${least.fixed} fixed seeds must pass`;
  if (drawn < least.drawn) return `At least ${least.drawn} new seeds must pass`;
  const isDecided = undecided === 0 || undecided < UNDECIDED_SHARE_MAX * (fixed + drawn);
  return isDecided ? null : `Under ${100 * UNDECIDED_SHARE_MAX} % of the seeds may be undecided`;
}
