import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync, type Stats } from 'node:fs';
import { dirname, join } from 'node:path';

/** The inputs of a test process besides its imports (traced.ts). Paths are relative to the project. */
export interface Trace {
  /** The files and directories that it read, or passed to a program. */
  readonly reads: readonly string[];
  /** Whether it started a process or a thread, whose reads are not traced. */
  readonly spawns: boolean;
}

/** Outputs of tests, packages (the lock file stands for them), and by-products that differ between equal builds. */
export const IGNORED =
  /^(\.\.|\.git|\.out|\.tap|\.build-[^/]*|node_modules|data|reports|sim-failures)(\/|$)|\.(map|compiled|sources)$/;

/** All that a spawned program may load, except for the sources and pages among them. */
const PROGRAM = ['dist/src', 'dist/native-like', 'dist/commonjs', 'dist/test/fixtures', 'configs', 'scripts', 'test'];
const SOURCE_OR_PAGE = /^test\/.*\.ts$|\.md$/;
/** These tests hand the whole checkout to npm, git or the linter. */
const READS_CHECKOUT = /^(lint|tidy|conformance\/concurrent\/installed|installation\/(build|package|runners))/;
/** A module's path in an import, or in the URL of a worker or a program. */
const RELATIVE_MODULE = /(?<=['"`])\.\.?\/[\w./-]+\.[cm]?js(?=['"`?])/g;
const COMPUTED_IMPORT = /\bimport\((?!['"])/;

function cached<Value>(compute: (path: string) => Value): (path: string) => Value {
  const values = new Map<string, Value>();
  return (path) => {
    if (!values.has(path)) values.set(path, compute(path));
    return values.get(path) as Value;
  };
}

function sha256(data: string | Buffer): string {
  return createHash('sha256').update(data).digest('hex');
}

/** Identifies the content that tests load from a built checkout. An instance caches what it reads. */
export class Content {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  #stat(path: string): Stats | undefined {
    try {
      return statSync(join(this.#root, path));
    } catch {
      return undefined; // A program's argument need not be a valid path.
    }
  }

  /** The text of a file; empty if there is none. */
  readonly text = cached((path): string =>
    this.#stat(path)?.isFile() === true ? readFileSync(join(this.#root, path), 'utf8') : '',
  );

  readonly #hash = cached((path): string =>
    this.#stat(path)?.isFile() === true ? sha256(readFileSync(join(this.#root, path))) : 'absent',
  );

  readonly #imports = cached((path): readonly string[] =>
    /\.[cm]?js$/.test(path) ? (this.text(path).match(RELATIVE_MODULE) ?? []).map((to) => join(dirname(path), to)) : [],
  );

  readonly #computesImport = cached((path): boolean => path.endsWith('js') && COMPUTED_IMPORT.test(this.text(path)));

  readonly #filesAt: (path: string) => readonly string[] = cached((path) => {
    if (IGNORED.test(path)) return [];
    if (this.#stat(path)?.isDirectory() !== true) return [path];
    return readdirSync(join(this.#root, path)).flatMap((name) => this.#filesAt(join(path, name)));
  });

  /** `paths`, and the modules that they import directly or indirectly. */
  withImports(paths: readonly string[]): ReadonlySet<string> {
    const found = new Set(paths);
    for (const path of found) for (const imported of this.#imports(path)) found.add(imported);
    return found;
  }

  /** The files on which the result of the test `files` depends. */
  inputsOf(files: readonly string[], { reads, spawns }: Trace): readonly string[] {
    if (files.some((file) => READS_CHECKOUT.test(file))) return this.#filesAt('.');
    const loaded = [
      ...this.withImports([...files.map((file) => `dist/test/${file}`), ...reads.flatMap(this.#filesAt)]),
    ];
    const program = spawns || loaded.some(this.#computesImport) ? PROGRAM.flatMap(this.#filesAt) : [];
    const others = ['package.json', 'package-lock.json', ...program.filter((path) => !SOURCE_OR_PAGE.test(path))];
    return [...new Set([...loaded, ...others])];
  }

  /** A hash of the inputs of the test `files`, and of the `settings` with which they run. */
  digestOf(files: readonly string[], trace: Trace, settings: string): string {
    const hashes = this.inputsOf(files, trace).map((path) => `${path} ${this.#hash(path)}`);
    return sha256([settings, ...files, ...hashes.sort()].join('\n')).slice(0, 16);
  }

  /** Whether an input was written after `sinceMs`, so that a test may have loaded other content than the digest names. */
  hasChanged(files: readonly string[], trace: Trace, sinceMs: number): boolean {
    return this.inputsOf(files, trace).some((path) => (this.#stat(path)?.mtimeMs ?? 0) > sinceMs);
  }
}
