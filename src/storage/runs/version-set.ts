import { dirname } from 'node:path';
import { KvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { Semaphore } from '../../base/semaphore.js';
import { errorCode } from '../file-system.js';
import { StoreDirectory } from './directory.js';
import { corrupt, interrupted, isCorrupt } from './errors.js';
import type { Job } from './jobs.js';
import type { Manifest } from './manifest.js';
import type { RunHost } from './run-host.js';
import { mapTables, type Run } from './run.js';
import { Table, tablePath, type TableInfo } from './table.js';
import { Version, type VersionContent } from './version.js';

export function manifestOf({ mark, runs }: VersionContent): Manifest {
  return { mark, runs: mapTables(runs, ({ info }) => info), hasBottom: false };
}

/** The versions of one store: commits new ones, and deletes the files that no version needs any more. */
export class VersionSet {
  readonly host: RunHost;
  readonly directory: StoreDirectory;
  current: Version;
  /** The runs that a branch began with; null for a trunk. */
  readonly inherited: readonly Run[] | null = null;
  /** The pacer's flag, while this store's work may be paced. */
  paced: Int32Array | undefined;
  /** The flag that cancels this store's jobs; see Job. */
  readonly stopped = new Int32Array(new SharedArrayBuffer(4));
  readonly #commits = new Semaphore(1);
  /** Former versions that are still pinned. */
  readonly #retired = new Set<Version>();
  /** The tables of the current and the retired versions, by id. A trunk shares the map with its branches. */
  readonly #tables: Map<number, Table>;
  /** For a branch, the versions of its store; otherwise null. */
  readonly #trunk: VersionSet | null = null;
  readonly #branches = new Set<VersionSet>();
  #isClosed = false;
  readonly #report = (error: unknown): void => {
    if (isCorrupt(error) && !this.#isClosed) this.host.options.onDamaged?.(this.directory.path, error, 'read');
  };

  /** With a `trunk`, this is a branch, whose commits stay in memory. */
  constructor(host: RunHost, dir: string, trunk: VersionSet | null) {
    this.host = host;
    if (trunk !== null) {
      this.directory = trunk.directory;
      this.current = new Version(trunk.current);
      this.inherited = trunk.current.runs;
      this.#tables = trunk.#tables;
      this.#trunk = trunk;
      trunk.#branches.add(this);
      return;
    }
    this.#tables = new Map();
    this.directory = new StoreDirectory(host.fs, dir);
    host.fs.makeDirSync(dirname(dir)); // Surfaces a permission error at startup, not at the first checkpoint.
    const { hasBottom = false, mark = null, runs = [] } = this.directory.recover() ?? {};
    if (hasBottom) {
      throw new KvorumError('checkpoint_corrupt', `${dir}: the checkpoint file that is being migrated is missing`);
    }
    this.current = new Version({ mark, runs: this.open(runs) });
    this.#adoptCurrent();
  }

  #adoptCurrent(): void {
    const added = [...this.current.tables].filter(({ info }) => !this.#tables.has(info.id));
    for (const table of added) this.#tables.set(table.info.id, table);
    this.#sweep();
    if (!this.#isClosed) for (const table of added) table.openEarly();
  }

  get isStopped(): boolean {
    return this.stopped[0] !== 0;
  }

  setPaced(isPaced: boolean): void {
    const { pacer } = this.host;
    this.paced = isPaced ? pacer.flag : undefined;
    if (isPaced) pacer.begin();
    else pacer.end();
  }

  /** Cancels all current and future jobs. */
  stop(): void {
    Atomics.store(this.stopped, 0, 1);
    this.setPaced(false);
  }

  throwIfStopped(): void {
    if (this.isStopped) throw interrupted(this.directory.path);
  }

  /** Returns the current version, whose files stay until `unpin`. */
  pin(): Version {
    this.current.pins++;
    return this.current;
  }

  unpin(version: Version): void {
    if (--version.pins === 0 && this.#retired.delete(version)) this.#sweep();
  }

  /** Gives each table its reader. A table that is not committed later must be passed to `discard`. */
  open(runs: readonly Run<TableInfo>[]): Run[] {
    const opened = new Map<number, Table>();
    return mapTables(runs, (info) => {
      const table =
        this.#tables.get(info.id) ?? opened.get(info.id) ?? new Table(this.directory.path, info, this.host.descriptors);
      table.onError = (this.#trunk ?? this).#report;
      opened.set(info.id, table);
      return table;
    });
  }

  /** Deletes the tables of `runs` that belong to no version. */
  discard(runs: readonly Run[]): void {
    for (const { table } of runs.flat()) if (!this.#tables.has(table.info.id)) this.#delete(table);
  }

  /** Makes sure that a manifest exists, which must precede the first table file. */
  async prepareForTables(): Promise<void> {
    if (!this.directory.hasManifest)
      await (this.#trunk ?? this).commit((current) => (this.directory.hasManifest ? null : current));
  }

  /** Runs a job that may write up to `tablesMax` tables, and removes them if it fails. */
  async runJob(
    tablesMax: number,
    storeBytes: number,
    describe: (firstId: number) => Job,
  ): Promise<{ readonly runs: Run[]; readonly position: string }> {
    this.throwIfStopped();
    const { directory } = this;
    const firstId = directory.takeIds(tablesMax);
    try {
      const { position, runs } = await this.host.run({ ...describe(firstId), paced: this.paced }, storeBytes);
      return { runs: this.open(runs), position };
    } catch (error) {
      for (let id = firstId; id < firstId + tablesMax; id++) directory.discard(tablePath(directory.path, id));
      throw this.#explained(error);
    }
  }

  /** Reports the failure of a job or commit if it is damage, which includes the loss of the store's directory. */
  #explained(error: unknown): unknown {
    const { hasManifest, path } = this.directory;
    const { fs } = this.host;
    const isMissing = isError(error) && [error, error.cause].some((cause) => errorCode(cause) === 'ENOENT');
    const isLost = isMissing && hasManifest && !fs.existsSync(path) && fs.existsSync(dirname(dirname(path)));
    const explained = isLost && !isCorrupt(error) ? corrupt(path, 0, 'the directory is missing') : error;
    this.#report(explained);
    return explained;
  }

  /**
   * Derives the next version from the one that is current when its turn comes, makes it durable, and publishes it.
   * `change` returns null to commit nothing; `onPublished` is called in the same step as the publication.
   */
  commit(change: (current: Version) => VersionContent | null, onPublished?: () => void): Promise<void> {
    return this.#commits.run(async () => {
      const content = change(this.current);
      if (content === null) return;
      const next = new Version(content);
      if (this.#trunk === null) await this.#persist(next);
      if (this.current.pins > 0) this.#retired.add(this.current);
      this.current = next;
      this.#adoptCurrent();
      onPublished?.();
    });
  }

  async #persist(next: Version): Promise<void> {
    const { current, directory } = this;
    const hasNewFiles = [...next.tables].some((table) => table.info.image === null && !current.tables.has(table));
    const wasSound = directory.poison === null;
    try {
      await directory.commit(manifestOf(next), hasNewFiles);
    } catch (error) {
      if (wasSound && directory.poison !== null) this.host.options.onFailed?.(directory.poison);
      throw directory.poison === null ? this.#explained(error) : error;
    }
  }

  /** Closes all files, ignoring pins. No commit or job may be running. */
  close(): void {
    this.#retired.clear();
    if (this.#trunk !== null) this.#trunk.#branches.delete(this);
    this.#sweep();
    this.#isClosed = true;
    if (this.#trunk !== null) return;
    for (const table of this.#tables.values()) table.release();
  }

  #sweep(): void {
    if (this.#isClosed) return;
    if (this.#trunk !== null) return this.#trunk.#sweep();
    const versions = [this, ...this.#branches].flatMap((set) => [set.current, ...set.#retired]);
    for (const [id, table] of this.#tables) {
      if (versions.some(({ tables }) => tables.has(table))) continue;
      this.#tables.delete(id);
      this.#delete(table);
    }
  }

  #delete(table: Table): void {
    table.release();
    if (table.info.image === null) this.directory.discard(tablePath(this.directory.path, table.info.id), true);
  }
}
