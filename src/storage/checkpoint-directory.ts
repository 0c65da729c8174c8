import { basename, join } from 'node:path';
import type { GroupId } from '../base/brand.js';
import { namesIn, type FileSystem } from './file-system.js';
import type { Migration } from './legacy-lmdb/migration.js';
import { RunHost, RunStore, type RunHostOptions } from './runs/index.js';
import { corrupt } from './runs/errors.js';
import { SETTING_ASIDE, type SetAsideArea } from './set-aside.js';
import type { CheckpointStore } from './storage.js';
import type { StorageLogger } from './wal/recovery.js';

/** The prefix of all files of an LMDB checkpoint. */
const LMDB_PREFIX = 'gen-';

export interface CheckpointDirectoryOptions extends RunHostOptions {
  readonly dir: string;
  /** Whether the format of the data directory allows runs. Otherwise checkpoints are LMDB files until `allowRuns`. */
  readonly allowsRuns: boolean;
  readonly logger: StorageLogger;
  onFailed(error: Error): void;
}

/** The groups that have a directory in `dir`, the directory of all checkpoints. */
export function groupsWithCheckpoints(fs: FileSystem, dir: string): readonly GroupId[] {
  return fs.existsSync(dir) ? fs.listSync(dir).map(groupAt) : [];
}

/** The group whose checkpoint is in the directory `path`. */
export function groupAt(path: string): GroupId {
  return decodeURIComponent(basename(path)) as GroupId;
}

/** The checkpoints of one replica, a directory for each group. It opens each in the format that the group has. */
export class CheckpointDirectory {
  readonly host: RunHost;
  readonly #options: CheckpointDirectoryOptions;
  /** Null in a data directory without LMDB checkpoints, which never loads their code. */
  #migration: Migration | null = null;
  #allowsRuns = false;
  /** For each group, the number of `beginSetAside` calls that have not ended. */
  readonly #settingAside = new Map<GroupId, number>();

  static async open(options: CheckpointDirectoryOptions): Promise<CheckpointDirectory> {
    const { allowsRuns, dir, fs } = options;
    const needsLmdb = !allowsRuns || namesIn(fs, dir).some((name) => holdsLmdb(fs, join(dir, name)));
    const legacy = needsLmdb ? await import('./legacy-lmdb/migration.js') : null;
    const directory = new CheckpointDirectory(options);
    directory.#migration = legacy && new legacy.Migration(directory.host, options);
    if (allowsRuns) directory.allowRuns();
    return directory;
  }

  private constructor(options: CheckpointDirectoryOptions) {
    this.#options = options;
    this.host = new RunHost(options);
  }

  /** Allows runs from now on, and migrates the groups that have LMDB files unless the host runs no jobs. */
  allowRuns(): void {
    this.#allowsRuns = true;
    if (this.#options.jobs !== 'none') this.#migration?.begin();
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
    if (this.#migration !== null && (!this.#allowsRuns || holdsLmdb(fs, path))) return this.#migration.open(path);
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
  }

  /** Ends the background work. The stores must be closed first. */
  async close(): Promise<void> {
    this.#migration?.close();
    await this.host.close();
  }
}

function holdsLmdb(fs: FileSystem, dir: string): boolean {
  return namesIn(fs, dir).some((name) => name.startsWith(LMDB_PREFIX));
}
