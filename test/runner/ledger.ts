import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Trace } from './content.js';
import type { TestProcess, Tier } from './files.js';
import type { Finished } from './run.js';

/** The digest of the present content of a process's inputs. */
export type Digest = (process: TestProcess, trace: Trace) => string;

/** An append-only file of a tier's results, one JSON object per line. A pass counts for its content, on any commit. */
export class Ledger {
  readonly path: string;
  readonly #digest: Digest;
  readonly #results = new Map<string, Finished[]>();
  readonly #isCurrent = new WeakMap<Finished, boolean>();

  constructor(directory: string, tier: Tier, digest: Digest) {
    mkdirSync(directory, { recursive: true });
    this.path = join(directory, `${tier}.jsonl`);
    this.#digest = digest;
    for (const line of existsSync(this.path) ? readFileSync(this.path, 'utf8').split('\n') : []) {
      try {
        this.#index(JSON.parse(line) as Finished);
      } catch {
        // The line is empty, or a killed runner has torn it.
      }
    }
  }

  #index(result: Finished): void {
    this.#results.set(result.name, [...(this.#results.get(result.name) ?? []), result]);
  }

  add(result: Finished): void {
    // The leading newline ends a torn line.
    appendFileSync(this.path, `\n${JSON.stringify(result)}`);
    this.#index(result);
  }

  /** The passes of a process on the present content, one per seed. A later failure of that seed cancels a pass. */
  passes(process: TestProcess): readonly Finished[] {
    const results = (this.#results.get(process.name) ?? []).filter((result) => {
      if (!this.#isCurrent.has(result))
        this.#isCurrent.set(result, result.content === this.#digest(process, result.trace));
      return result.fail > 0 || this.#isCurrent.get(result);
    });
    return latestPerSeed(results).filter(({ fail }) => fail === 0);
  }

  /** The failures of a process, on any content, whose seed has not passed since. */
  openFailures({ name }: TestProcess): readonly Finished[] {
    return latestPerSeed(this.#results.get(name) ?? []).filter(({ fail }) => fail > 0);
  }
}

/** A pass that skipped a test is left out: it neither covers that test nor closes its failure. */
function latestPerSeed(results: readonly Finished[]): readonly Finished[] {
  const conclusive = results.filter(({ fail, skipped }) => fail > 0 || skipped.length === 0);
  return [...new Map(conclusive.map((result) => [result.firstSeed, result])).values()];
}
