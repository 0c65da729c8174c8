import { Buffer } from 'node:buffer';
import { globMatcher, type GlobMatcher } from '../../../base/glob.js';
import type { KeyString } from '../../../kv/types.js';

/** The keys that `--exclude` leaves in the source. */
export class Exclusions {
  /** Sorted, so that two runs can compare them. */
  readonly patterns: readonly string[];
  readonly #matchers: readonly GlobMatcher[];

  constructor(patterns: readonly string[] = []) {
    this.patterns = [...new Set(patterns)].sort();
    this.#matchers = this.patterns.map((pattern) => globMatcher(Buffer.from(pattern).toString('latin1')));
  }

  has(key: KeyString): boolean {
    return this.#matchers.some((matches) => matches(key));
  }
}
