/** The function libraries of a cluster as an immutable value, with Redis' rules for adding to them. */
import { LIMITS } from '../base/limits.js';
import { weightOf, type Functions } from '../lua/function-runtime.js';
import type { Script } from '../lua/index.js';
import { LIBRARY_LIMITS, type FunctionInfo } from '../lua/registration.js';
import type { ErrorReply } from './replies.js';

export interface Library extends Script {
  readonly name: string;
  readonly functions: Functions;
}

export interface FoundFunction {
  readonly library: Library;
  readonly info: FunctionInfo;
}

export const OVER_LIMITS: ErrorReply = { error: `ERR ${LIBRARY_LIMITS}` };

/** Running totals of libraries, for checking the cluster's limits. */
export class LibraryTotals {
  #libraries = 0;
  #functions = 0;
  #bytes = 0;

  /** Returns false once a limit is passed. */
  add({ functions, source }: Library): boolean {
    this.#libraries++;
    this.#functions += functions.size;
    this.#bytes += weightOf(source, functions);
    return (
      this.#libraries <= LIMITS.libraries && this.#functions <= LIMITS.functions && this.#bytes <= LIMITS.libraryBytes
    );
  }
}

export class Libraries {
  /** The libraries in the order of their names. */
  readonly all: readonly Library[];
  /** The system group's revision of their last change; 0 if there was none, or they are not stored. */
  readonly revision: number;
  /** The functions that were looked up, by their names in lower case. */
  readonly #found = new Map<string, FoundFunction>();

  constructor(all: readonly Library[], revision = 0) {
    this.all = all.toSorted((one, other) => (one.name < other.name ? -1 : 1));
    this.revision = revision;
  }

  get functionCount(): number {
    return this.all.reduce((sum, { functions }) => sum + functions.size, 0);
  }

  has(name: string): boolean {
    return this.all.some((library) => library.name === name);
  }

  /** Looks up a function by its name in any letter case. */
  find(name: string): FoundFunction | undefined {
    const key = name.toLowerCase();
    const known = this.#found.get(key);
    if (known !== undefined) return known;
    for (const library of this.all) {
      const info = library.functions.get(key);
      if (info === undefined) continue;
      this.#found.set(key, { library, info });
      return { library, info };
    }
    return undefined;
  }

  /** The names of the libraries that were added, replaced or deleted. */
  changedSince(before: Libraries): readonly string[] {
    const shas = new Map(before.all.map(({ name, sha }) => [name, sha]));
    const names = new Set(this.all.map(({ name }) => name));
    const loaded = this.all.filter(({ name, sha }) => shas.get(name) !== sha);
    return [...loaded, ...before.all.filter(({ name }) => !names.has(name))].map(({ name }) => name);
  }

  without(name: string): Libraries {
    return new Libraries(this.all.filter((library) => library.name !== name));
  }

  /** Adds libraries in place of those with their names. Fails if a function's name is taken, or a limit is passed. */
  with(added: readonly Library[]): Libraries | ErrorReply {
    const replaced = new Set(added.map(({ name }) => name));
    const all = [...this.all.filter(({ name }) => !replaced.has(name)), ...added];
    const taken = new Set<string>();
    const totals = new LibraryTotals();
    for (const library of all) {
      for (const [key, { name }] of library.functions) {
        if (taken.has(key)) return { error: `ERR Function ${name} already exists` };
        taken.add(key);
      }
      if (!totals.add(library)) return OVER_LIMITS;
    }
    return new Libraries(all);
  }
}

export const NO_LIBRARIES = new Libraries([]);
