import { basename } from 'node:path';
import { KvorumError } from '../../base/errors/error.js';
import { messageOf } from '../../base/errors/is-error.js';
import { RunStore, type RunHost } from '../runs/index.js';
import type { CheckpointStore } from '../storage.js';
import type { StorageLogger } from '../wal/recovery.js';
import { LmdbCheckpoint } from './lmdb-checkpoint.js';
import { MigratingCheckpoint } from './migrating-checkpoint.js';
import { OpenFiles } from './open-files.js';

/** The interval at which a migration that lacks disk space is tried again. */
const RETRY_MS = 60_000;

export interface MigrationOptions {
  readonly logger: StorageLogger;
  onFailed(error: Error): void;
}

/**
 * Opens the checkpoints of a data directory that 0.2 or 0.1 has written, and migrates them to runs once `begin` is
 * called. Groups migrate one at a time, the smallest first, so that only one of them takes its disk space twice.
 */
export class Migration {
  readonly #host: RunHost;
  readonly #options: MigrationOptions;
  readonly #files: OpenFiles;
  /** The groups that are still on LMDB. */
  readonly #waiting = new Set<MigratingCheckpoint>();
  #running = 0;
  #hasBegun = false;
  #stopRetryTimer: (() => void) | null = null;

  constructor(host: RunHost, options: MigrationOptions) {
    this.#host = host;
    this.#options = options;
    this.#files = new OpenFiles(host.options.filesMax);
  }

  /** Opens the store in `dir`. A migration that a restart has interrupted goes on at once. */
  open(dir: string): CheckpointStore {
    const host = this.#host;
    const { compresses, fs } = host.options;
    const store = new MigratingCheckpoint(host, dir, new LmdbCheckpoint(fs, dir, this.#files, compresses));
    // Such a group cannot wait for its turn.
    store.onLongKey = () => {
      if (this.#hasBegun && this.#waiting.delete(store)) void this.#follow(store, store.migrate());
    };
    try {
      if (RunStore.exists(fs, dir)) void this.#follow(store, store.switchNow());
      else if (this.#hasBegun && store.isEmpty) void store.switchNow();
      else this.#waiting.add(store);
    } catch (error) {
      void store.close();
      throw error;
    }
    // A start opens all groups in one turn, after which the smallest is known.
    if (this.#hasBegun) host.timers.nextTurn(() => this.#next());
    return store;
  }

  /** Starts migrating. The data directory must already have a format that older versions refuse. */
  begin(): void {
    this.#hasBegun = true;
    for (const store of this.#waiting) {
      if (!store.isEmpty) continue;
      this.#waiting.delete(store);
      store.migrate().catch((error: unknown) => this.#fail(store, error));
    }
    this.#next();
  }

  #next(): void {
    if (this.#running > 0 || this.#waiting.size === 0 || this.#stopRetryTimer !== null) return;
    const store = [...this.#waiting].reduce((one, other) => (other.liveBytes < one.liveBytes ? other : one));
    const { logger } = this.#options;
    // A copy that filled the disk would stop the writes, on all replicas at once. LMDB can go on as it is.
    if ((this.#host.options.freeBytes?.(false) ?? Number.POSITIVE_INFINITY) < store.liveBytes) {
      logger('checkpoint_migration_postponed', {
        group: groupOf(store),
        copy_bytes: store.liveBytes,
        reason: 'disk space',
      });
      this.#stopRetryTimer = this.#host.timers.after(RETRY_MS, () => {
        this.#stopRetryTimer = null;
        this.#next();
      });
      return;
    }
    this.#waiting.delete(store);
    void this.#follow(store, store.migrate());
  }

  async #follow(store: MigratingCheckpoint, migration: Promise<boolean>): Promise<void> {
    const { logger } = this.#options;
    const lmdbBytes = store.bytes;
    this.#running++;
    try {
      const isMigrated = await migration;
      const fields = { group: groupOf(store), lmdb_bytes: lmdbBytes, groups_left: this.#waiting.size };
      if (isMigrated) logger('checkpoint_migrated', fields);
    } catch (error) {
      return this.#fail(store, error);
    }
    this.#running--;
    if (this.#hasBegun) this.#host.timers.nextTurn(() => this.#next());
  }

  #fail({ dir }: MigratingCheckpoint, error: unknown): void {
    const reason = messageOf(error);
    this.#options.onFailed(new KvorumError('storage_failed', `${dir} cannot be migrated: ${reason}`, { cause: error }));
  }

  /** Starts no further migration. The caller closes the stores. */
  close(): void {
    this.#waiting.clear();
    this.#stopRetryTimer?.();
    this.#files.close();
  }
}

function groupOf({ dir }: MigratingCheckpoint): string {
  return decodeURIComponent(basename(dir));
}
