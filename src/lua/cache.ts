import { sha1 } from './redis-helpers.js';
import type { Script } from './runtime.js';

/** Memory for cached scripts. A client whose script was evicted gets NOSCRIPT, and sends it again with EVAL. */
const BYTES_MAX = 16 * 1024 * 1024;
/** Heap bytes of an entry besides its source. */
const ENTRY_BYTES = 256;

interface Entry {
  readonly script: Script;
  /** True if the script was looked up since the eviction last passed it. */
  isUsed: boolean;
}

/**
 * The sources of recently used scripts, by SHA-1. The cache is local and decides nothing in the state machine: a
 * request carries its source to the leader. Eviction is by second chance, so that a lookup does not reorder the map.
 */
export class ScriptCache {
  evictions = 0;
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns the cached script. `source` is copied if it is new. */
  add(source: Uint8Array, sha = sha1(source)): Script {
    const known = this.get(sha);
    if (known !== undefined) return known;
    const script = { sha, source: new Uint8Array(source) };
    this.#bytes += ENTRY_BYTES + source.length;
    this.#evict();
    this.#entries.set(sha, { script, isUsed: false });
    return script;
  }

  #evict(): void {
    for (const [sha, entry] of this.#entries) {
      if (this.#bytes <= BYTES_MAX) return;
      this.#entries.delete(sha);
      if (entry.isUsed) this.#entries.set(sha, { script: entry.script, isUsed: false });
      else {
        this.#bytes -= ENTRY_BYTES + entry.script.source.length;
        this.evictions++;
      }
    }
  }

  /** Looks up a script by its SHA-1, in either letter case. */
  get(sha: string): Script | undefined {
    const entry = this.#entries.get(sha) ?? this.#entries.get(sha.toLowerCase());
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    return entry.script;
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
