import { Violation } from '../../world/types.js';

/** The new score of each member that a write changes; null removes the member. */
export type Scores = ReadonlyMap<string, number | null>;

/** The model of a sorted set with a single writer. */
export class Leaderboard {
  readonly scores = new Map<string, number>();
  /** The writes with an unknown outcome. No other write may change their members before `settle`. */
  readonly unknown: Scores[] = [];

  apply(write: Scores): void {
    for (const [member, score] of write) {
      if (score === null) this.scores.delete(member);
      else this.scores.set(member, score);
    }
  }

  /** Applies the unknown writes that `found` shows whole. A partial one then differs from the model. */
  settle(found: Scores): void {
    for (const write of this.unknown.splice(0)) {
      if ([...write].every(([member, score]) => (found.get(member) ?? null) === score)) this.apply(write);
    }
  }

  /** The members with their scores, from the highest down. */
  get ranking(): (readonly [member: string, score: number])[] {
    return [...this.scores].sort((one, other) => other[1] - one[1] || (one[0] < other[0] ? 1 : -1));
  }
}

/** Throws Violation, with the text around the first difference, unless a reply equals that of the model. */
export function checkReply(command: string, found: string, expected: string): void {
  if (found === expected) return;
  let at = 0;
  while (found[at] === expected[at]) at++;
  const [left, right] = [found, expected].map((text) => text.slice(Math.max(0, at - 40), at + 80));
  throw new Violation('leaderboard-exact', `${command.slice(0, 120)} is answered "${left}" instead of "${right}"`);
}
