import { mkdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assertDefined } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import { failureOf } from '../../../base/errors/failure.js';
import { systemScheduler } from '../../../base/scheduler.js';
import { nodeFileSystem } from '../../../storage/node-file-system.js';
import type { CheckpointChange, CheckpointReader, KeyRange } from '../../../storage/storage.js';
import type * as Runs from '../../../storage/runs/index.js';
import { SCRATCH_MARK } from '../../revert/scratch-map.js';
import { temporary } from './temporary.js';

/** An ordered map of byte strings that may be larger than memory. */
export interface ScratchStore {
  readonly reader: CheckpointReader;
  write(changes: Iterable<CheckpointChange>, dropped?: readonly KeyRange[]): Promise<void>;
}

/** The error of a failed write to the temporary directory. */
export function scratchFailure(cause: unknown): KvorumError {
  const detail = `${tmpdir()} cannot be written (TMPDIR names another directory): ${failureOf(cause).message}`;
  return new KvorumError('system_failed', detail, { cause });
}

/** Run stores in a temporary directory, which is removed when the disk is closed or the process ends. */
export class ScratchDisk {
  readonly #directory: string;
  readonly #remove: () => void;
  readonly #runs: typeof Runs;
  readonly #host: Runs.RunHost;
  /** The open stores, with their directories. */
  readonly #stores = new Map<Runs.RunStore, string>();
  #count = 0;

  private constructor(runs: typeof Runs, directory: string) {
    this.#runs = runs;
    this.#host = new runs.RunHost({ fs: nodeFileSystem, scheduler: systemScheduler, jobs: 'thread' });
    this.#directory = directory;
    this.#remove = temporary(directory);
  }

  static async create(): Promise<ScratchDisk> {
    // Imported lazily: the store loads two addons, and most runs of the commands need no scratch disk.
    const runs = await import('../../../storage/runs/index.js');
    return new ScratchDisk(runs, await mkdtemp(join(tmpdir(), 'kvorum-import-')));
  }

  /** A path for a file that is removed with the disk. */
  pathOf(name: string): string {
    return join(this.#directory, name);
  }

  /** An empty store, which is closed with the disk. */
  newRunStore(): Runs.RunStore {
    const directory = join(this.#directory, String(this.#count++));
    mkdirSync(directory);
    const store = new this.#runs.RunStore(this.#host, directory);
    this.#stores.set(store, directory);
    return store;
  }

  /** Closes a store early, and frees its space. */
  async discard(store: Runs.RunStore): Promise<void> {
    const directory = assertDefined(this.#stores.get(store), 'a store is discarded once');
    this.#stores.delete(store);
    await store.close();
    await rm(directory, { recursive: true });
  }

  newStore(): ScratchStore {
    const store = this.newRunStore();
    const write: ScratchStore['write'] = (changes, dropped) =>
      store.write(SCRATCH_MARK, changes, dropped).catch((cause: unknown) => Promise.reject(scratchFailure(cause)));
    return { reader: store, write };
  }

  async close(): Promise<void> {
    for (const store of this.#stores.keys()) await store.close();
    await this.#host.close();
    this.#remove();
  }
}
