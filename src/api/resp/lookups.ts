import type { Revision } from '../../base/brand.js';
import type { Seats } from '../../base/seats.js';
import { isError, WRONG_TYPE } from '../../commands/replies.js';
import type { ElementReader } from '../../kv/collections/elements.js';
import type { CommandResult, Item, KeyString, KeyVersion, KvReader, ScanOptions, ScanPage } from '../../kv/types.js';
import type { Client, ServerStats } from './client.js';
import type { PendingPlan } from './commands/command.js';
import { useHashOf } from '../../kv/eviction/use-sketch.js';
import type { CommandMetadata } from './metadata.js';
import { countsUses } from '../../kv/eviction/no-touch.js';

/** The server state that key lookups update. */
export interface LookupHost {
  readonly router: { keepAlive(): void };
  readonly stats: ServerStats;
  /** Called when a read does not find its key. */
  onMiss(key: KeyString, database: number): void;
}

/**
 * A reader that forwards lookups and records them: keyspace_hits and keyspace_misses, idle times, and `keymiss` events.
 */
export class Lookups implements KvReader {
  readonly onProgress = (): void => this.#host.router.keepAlive();
  readonly #host: LookupHost;
  #reader: KvReader | null = null;
  #lookup: CommandMetadata['lookup'];
  #database = 0;
  #account: Client['account'] | null = null;

  constructor(host: LookupHost) {
    this.#host = host;
  }

  /** Wraps `reader` for the duration of one command. */
  through(
    reader: KvReader,
    command: CommandMetadata,
    { account, database }: Pick<Client, 'account' | 'database'>,
  ): KvReader {
    this.#reader = reader;
    this.#lookup = command.lookup;
    this.#account = account;
    this.#database = database;
    return this;
  }

  get #inner(): KvReader {
    return this.#reader as KvReader;
  }

  #count(key: KeyString, found: boolean): void {
    const { stats } = this.#host;
    if (found) {
      stats.keyspaceHits++;
      if (countsUses()) this.#account?.recency.use(useHashOf(key));
      return;
    }
    stats.keyspaceMisses++;
    if (this.#lookup !== 'silent') this.#host.onMiss(key, this.#database);
  }

  /** Resets the idle times of keys that another replica has read for the command. */
  countUses(keys: readonly KeyString[]): void {
    if (countsUses()) for (const key of keys) this.#account?.recency.use(useHashOf(key));
  }

  /** Counts the lookup of a write that replies with the old value. */
  countPrevious({ oldValueKey }: PendingPlan, { operations, replies }: CommandResult, database: number): void {
    if (oldValueKey === undefined) return;
    const oldValue = replies === undefined ? operations[0]?.previous : replies[0];
    if (isError(oldValue) && oldValue.error !== WRONG_TYPE.error) return;
    this.#lookup = undefined;
    this.#account = null; // The write has counted as a use.
    this.#database = database;
    this.#count(oldValueKey, (oldValue ?? null) !== null);
  }

  get(key: KeyString, isLazy?: boolean): Item | undefined {
    const item = this.#inner.get(key, isLazy);
    this.#count(key, item !== undefined);
    return item;
  }

  has(key: KeyString): boolean {
    const found = this.#inner.has(key);
    this.#count(key, found);
    return found;
  }

  elementsOf(key: KeyString): ElementReader | undefined {
    return this.#inner.elementsOf?.(key);
  }

  expiryTimeOf(key: KeyString): number | undefined {
    return this.#inner.expiryTimeOf?.(key);
  }

  scan(options: ScanOptions): ScanPage {
    return this.#inner.scan(options);
  }

  seats(): Seats<KeyString> | null {
    return this.#inner.seats?.() ?? null;
  }

  get size(): number {
    return this.#inner.size;
  }

  get revision(): Revision {
    return this.#inner.revision;
  }

  get nowMs(): number | null {
    return this.#inner.nowMs;
  }

  idleSeconds(key: KeyString): number {
    return this.#account?.recency.idleSeconds(useHashOf(key)) ?? 0;
  }

  version(key: KeyString): KeyVersion | null {
    return this.#inner.version?.(key) ?? null;
  }
}
