import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Finished } from './run.js';

/** The results of a tier's processes, kept on disk so that an interrupted run can be resumed. They count only for one build. */
export class Journal {
  readonly #path: string;

  /** `sources` identifies the build. */
  constructor(directory: string, tier: string, sources: string) {
    mkdirSync(directory, { recursive: true });
    this.#path = join(directory, `${tier}-${createHash('sha256').update(sources).digest('hex').slice(0, 12)}.jsonl`);
  }

  add(result: Finished): void {
    appendFileSync(this.#path, `${JSON.stringify(result)}\n`);
  }

  /** The latest result of each process, by name. */
  results(): ReadonlyMap<string, Finished> {
    const lines = existsSync(this.#path) ? readFileSync(this.#path, 'utf8').split('\n').slice(0, -1) : [];
    return new Map(lines.map((line) => JSON.parse(line) as Finished).map((result) => [result.name, result]));
  }
}
