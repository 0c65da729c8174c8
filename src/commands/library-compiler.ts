import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { CommandFailure, contained } from '../kv/containment.js';
import { functionRuntime } from '../lua/index.js';
import { sha1 } from '../lua/redis-helpers.js';
import { readLibraryMetadata } from '../lua/shebang.js';
import { BUDGET, Budget } from './budget.js';
import { LibraryTotals, OVER_LIMITS, type Library } from './libraries.js';
import type { ErrorReply } from './replies.js';

/**
 * The work for loading a library: about Redis' 500 ms, and more for compiling a long one. It is counted in steps, so
 * that a library which one replica accepts is accepted by all.
 */
const LOAD_WORK = 100_000_000;
const WORK_PER_BYTE = 200;

const TIMEOUT: ErrorReply = { error: 'ERR Error registering functions: ERR FUNCTION LOAD timeout' };

export interface CompilerHost {
  /** Returns a text that is unique in the cluster. */
  readonly mintNonce: () => string;
  /** Resolves after other clients have been served. */
  readonly pause: () => Promise<void>;
  /** Sends heartbeats during a long load. */
  readonly onProgress: () => void;
}

/** Compiles the libraries of one request, and refuses them once they exceed the cluster's limits together. */
export class LibraryCompiler {
  readonly #host: CompilerHost;
  readonly #totals = new LibraryTotals();

  constructor(host: CompilerHost) {
    this.#host = host;
  }

  /** Runs the code to learn its functions, unless its name `isTaken`. Rejects if Lua cannot run on this machine. */
  async compile(source: Uint8Array, isTaken: (name: string) => boolean): Promise<Library | ErrorReply> {
    const metadata = readLibraryMetadata(source);
    if (typeof metadata === 'string') return { error: `ERR ${metadata}` };
    const { name } = metadata;
    if (isTaken(name)) return { error: `ERR Library '${name}' already exists` };
    if (source.length > LIMITS.libraryBytes) return OVER_LIMITS;
    const { mintNonce, onProgress, pause } = this.#host;
    await pause();
    // With the nonce, the same code starts with fresh upvalues when it is loaded again.
    const sha = sha1(latin1ToBytes(`${mintNonce()} ${sha1(source)}`));
    const budget = new Budget({ ...BUDGET, work: LOAD_WORK + WORK_PER_BYTE * source.length }, onProgress);
    const runtime = functionRuntime();
    const functions = contained(() => runtime.load({ sha, source }, budget));
    if (functions instanceof CommandFailure) return budget.exceeded === null ? { error: functions.error } : TIMEOUT;
    if (typeof functions === 'string') return { error: functions };
    const library = { name, sha, source, functions };
    return this.#totals.add(library) ? library : OVER_LIMITS;
  }

  /** Compiles libraries with distinct names. Returns the first error. */
  async compileAll(sources: readonly Uint8Array[]): Promise<readonly Library[] | ErrorReply> {
    const compiled = new Map<string, Library>();
    for (const source of sources) {
      const library = await this.compile(source, (name) => compiled.has(name));
      if ('error' in library) return library;
      compiled.set(library.name, library);
    }
    return [...compiled.values()];
  }
}
