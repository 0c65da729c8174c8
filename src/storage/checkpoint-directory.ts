import { basename, join } from 'node:path';
import type { GroupId } from '../base/brand.js';
import type { KvorumError } from '../base/errors/error.js';
import { namesIn, type FileSystem } from './file-system.js';
import type { MigrationOptions } from './legacy-lmdb/migration.js';
import { RunHost, RunStore, type RunHostOptions } from './runs/index.js';
import { corrupt } from './runs/errors.js';
import { SETTING_ASIDE, type SetAsideArea } from './set-aside.js';
import type { CheckpointStore } from './storage.js';

/** The prefix of all files of an LMDB checkpoint. */
const LMDB_PREFIX = 'gen-';

export interface CheckpointDirectoryOptions extends RunHostOptions {
  readonly dir: string;
}

/** The groups that have a directory in `dir`, the directory of all checkpoints. */
export function groupsWithCheckpoints(fs: FileSystem, dir: string): readonly GroupId[] {
  return fs.existsSync(dir) ? fs.listSync(dir).map(groupAt) : [];
}

/** The group whose checkpoint is in the directory `path`. */
export function groupAt(path: string): GroupId {
  return decodeURIComponent(basename(path)) as GroupId;
}

/** The directories in `dir` of the groups that have LMDB files, unless they are being set aside. */
export function lmdbDirectories(fs: FileSystem, dir: string): readonly string[] {
  const needsMigration = (names: readonly string[]): boolean =>
    names.some((name) => name.startsWith(LMDB_PREFIX)) && !names.includes(SETTING_ASIDE);
  return namesIn(fs, dir)
    .map((name) => join(dir, name))
    .filter((path) => needsMigration(namesIn(fs, path)));
}

/** The checkpoints of one replica, a directory for each group. */
export class CheckpointDirectory {
  readonly host: RunHost;
  readonly #options: CheckpointDirectoryOptions;
  /** The errors of the groups whose LMDB files are too damaged to be migrated. */
  #unmigrated = new Map<GroupId, KvorumError>();
  /** For each group, the number of `beginSetAside` calls that have not ended. */
  readonly #settingAside = new Map<GroupId, number>();

  constructor(options: CheckpointDirectoryOptions) {
    this.#options = options;
    this.host = new RunHost(options);
  }

  /** Copies the LMDB checkpoints of older releases into runs, before any group opens. Rejects with storage_failed. */
  async migrate(options: Omit<MigrationOptions, 'dirs' | 'host'>): Promise<void> {
    const dirs = lmdbDirectories(this.#options.fs, this.#options.dir);
    if (dirs.length === 0) return options.onBegin();
    const { migrate } = await import('./legacy-lmdb/migration.js');
    this.#unmigrated = await migrate({ ...options, dirs, host: this.host });
  }

  /** The directory of a group. A group id contains a slash, which a file name cannot. */
  pathOf(group: GroupId): string {
    return join(this.#options.dir, encodeURIComponent(group));
  }

  /** Opens the store of a group, which the caller closes. Throws checkpoint_corrupt or a system error. */
  open(group: GroupId): CheckpointStore {
    const { fs } = this.#options;
    const path = this.pathOf(group);
    const marker = join(path, SETTING_ASIDE);
    if (!this.#settingAside.has(group) && fs.existsSync(marker)) {
      throw corrupt(marker, 0, 'the replica stopped while it set this damaged checkpoint aside');
    }
    const damage = this.#unmigrated.get(group);
    if (damage !== undefined) throw damage;
    return new RunStore(this.host, path);
  }

  /**
   * Moves the files of a closed store into `area`. Until `endSetAside`, a restart finds the group damaged, since its
   * log may still belong to those files.
   */
  beginSetAside(group: GroupId, area: SetAsideArea): void {
    const { fs } = this.#options;
    const path = this.pathOf(group);
    const marker = join(path, SETTING_ASIDE);
    fs.makeDirSync(path);
    if (!fs.existsSync(marker)) fs.openSync(marker, 'create').closeSync();
    fs.syncDirSync(path);
    fs.syncDirSync(this.#options.dir);
    const names = fs.listSync(path).filter((name) => name !== SETTING_ASIDE);
    area.move(path, names, area.nextName(basename(path)));
    this.#unmigrated.delete(group);
    this.#settingAside.set(group, (this.#settingAside.get(group) ?? 0) + 1);
  }

  /** Called once the reset of the group's log is durable. */
  endSetAside(group: GroupId): void {
    const { fs } = this.#options;
    const left = (this.#settingAside.get(group) ?? 0) - 1;
    if (left > 0) return void this.#settingAside.set(group, left);
    this.#settingAside.delete(group);
    const marker = join(this.pathOf(group), SETTING_ASIDE);
    if (!fs.existsSync(marker)) return;
    fs.unlinkSync(marker);
    fs.syncDirSync(this.pathOf(group));
  }

  /** Deletes the files of a group whose store is closed. */
  remove(group: GroupId): void {
    const { fs } = this.#options;
    const path = this.pathOf(group);
    if (!fs.existsSync(path)) return;
    RunStore.remove(fs, path);
    fs.removeDirSync(path);
    this.#unmigrated.delete(group);
  }

  /** Ends the background work. The stores must be closed first. */
  async close(): Promise<void> {
    await this.host.close();
  }
}
