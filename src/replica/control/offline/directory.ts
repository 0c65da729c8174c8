import { join } from 'node:path';
import { parseGroupId, parseOriginLog, replicaId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { CheckpointDirectory, groupsWithCheckpoints, lmdbDirectories } from '../../../storage/checkpoint-directory.js';
import { DATA_DIR, lockDataDirectory } from '../../../storage/data-directory.js';
import { spaceLeft } from '../../../storage/disk-limits.js';
import type { FileSystem } from '../../../storage/file-system.js';
import {
  checkFormat,
  readIdentity,
  upgradedIdentity,
  writeIdentity,
  type IdentityFile,
} from '../../../storage/identity.js';
import { isDiskFull, withMachineCause } from '../../../storage/machine-failure.js';
import { nodeFileSystem } from '../../../storage/node-file-system.js';
import type { CheckpointMark, CheckpointStore, RecoveredGroup } from '../../../storage/storage.js';
import { replayLog, type Replay } from '../../../storage/wal/replay.js';
import { returnToOwner } from './owner.js';

/**
 * A group in the data directory of a stopped replica. A leaderless group has one log per origin (`<group>@<origin>`).
 */
export interface StoppedGroup {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly engine: 'raft' | 'semisync' | 'leaderless';
  readonly log: RecoveredGroup | undefined;
  readonly store: CheckpointStore | null;
  readonly mark: CheckpointMark | null;
}

/** The data directory of a stopped replica. It stays locked until `close`, and its WAL is only read. */
export class StoppedDirectory {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly identity: IdentityFile;
  readonly replay: Replay;
  readonly groups: readonly StoppedGroup[];
  readonly #release: () => void;
  readonly #checkpoints: CheckpointDirectory;
  readonly #stores: Map<GroupId, CheckpointStore>;

  /**
   * Locks and opens the directory for a change, and migrates its LMDB checkpoints. Throws usage, data_dir_locked,
   * data_dir_mismatch, data_dir_newer, log_corrupt, checkpoint_corrupt, disk_full or storage_failed, and then leaves
   * nothing open.
   */
  static open(dir: string, fs: FileSystem = nodeFileSystem): Promise<StoppedDirectory> {
    return StoppedDirectory.#lock(dir, fs, 'change');
  }

  /** Like `open`, for reads alone. LMDB checkpoints are copied to a temporary directory, so their release can go on with them. */
  static read(dir: string): Promise<StoppedDirectory> {
    return StoppedDirectory.#lock(dir, nodeFileSystem, 'read');
  }

  static async #lock(dir: string, fs: FileSystem, purpose: 'change' | 'read'): Promise<StoppedDirectory> {
    if (!fs.existsSync(join(dir, DATA_DIR.log))) {
      throw new KvorumError(
        'usage',
        `${dir} is not the data directory of a replica: it has no directory '${DATA_DIR.log}'`,
      );
    }
    const lock = await lockDataDirectory(fs, dir);
    const opened = new Map<GroupId, CheckpointStore>();
    const own = join(dir, DATA_DIR.checkpoint);
    let checkpointDir = own;
    const release = (): void => {
      lock.release();
      if (checkpointDir !== own) fs.removeDirSync(checkpointDir);
      if (fs === nodeFileSystem) returnToOwner(dir);
    };
    try {
      let identity = identityOf(fs, dir);
      if (purpose === 'read' && lmdbDirectories(fs, own).length > 0) {
        checkpointDir = (await import('../../../storage/legacy-lmdb/linked-copy.js')).linkCheckpoints(own);
      }
      // No background work: nothing is compacted.
      const checkpoints = new CheckpointDirectory({ fs, dir: checkpointDir, jobs: 'none', compresses: true });
      await checkpoints.migrate({
        freeBytes: () => spaceLeft(checkpointDir)?.freeBytes ?? 0,
        onBegin: () => {
          const upgraded = upgradedIdentity(identity, true);
          if (purpose === 'read' || upgraded === identity) return;
          identity = upgraded;
          writeIdentity(fs, dir, identity);
        },
        logger: () => undefined,
      });
      return new StoppedDirectory({ fs, dir }, identity, release, checkpoints, opened);
    } catch (error) {
      for (const store of opened.values()) await store.close();
      release();
      throw isKvorumError(error) && isDiskFull(error) ? withMachineCause(error) : error;
    }
  }

  private constructor(
    { dir, fs }: { readonly fs: FileSystem; readonly dir: string },
    identity: IdentityFile,
    release: () => void,
    checkpoints: CheckpointDirectory,
    stores: Map<GroupId, CheckpointStore>,
  ) {
    this.fs = fs;
    this.dir = dir;
    this.#release = release;
    this.#checkpoints = checkpoints;
    this.#stores = stores;
    this.identity = identity;
    const { cluster, replica } = identity;
    this.replay = replayLog(fs, join(dir, DATA_DIR.log), { cluster, replica: replicaId(replica) });
    this.groups = this.#groupIds().flatMap((group) => this.#open(group) ?? []);
  }

  get self(): ReplicaId {
    return replicaId(this.identity.replica);
  }

  #groupIds(): readonly GroupId[] {
    const logs = [...this.replay.groups.keys()].map((log) => parseOriginLog(log)?.group ?? log);
    return [...new Set([...logs, ...groupsWithCheckpoints(this.fs, join(this.dir, DATA_DIR.checkpoint))])].sort();
  }

  /** Returns the checkpoint store of a group, creating it if it is missing. */
  storeOf(group: GroupId): CheckpointStore {
    const store = this.#stores.get(group) ?? this.#checkpoints.open(group);
    this.#stores.set(group, store);
    return store;
  }

  /** Opens a group's log and checkpoint; null if the group never stored anything. */
  #open(group: GroupId): StoppedGroup | null {
    const log = this.replay.groups.get(group);
    const store = this.fs.existsSync(this.#checkpoints.pathOf(group)) ? this.storeOf(group) : null;
    const mark = store?.mark ?? null;
    const hasOrigins = [...this.replay.groups.keys()].some((id) => parseOriginLog(id)?.group === group);
    if (log === undefined && mark === null && !hasOrigins) return null;
    // A child of a split has its checkpoint before its log. Leaderless checkpoints name no voters.
    const isOrdered = log !== undefined || (mark?.membership.membership.voters.length ?? 0) > 0;
    const engine = !isOrdered ? 'leaderless' : isSemisync(log, mark) ? 'semisync' : 'raft';
    const stores = this.#stores;
    return {
      group,
      keyspace: parseGroupId(group).keyspace,
      engine,
      log,
      // A recovery writes checkpoints, and reads the state again afterwards.
      get store() {
        return stores.get(group) ?? null;
      },
      get mark() {
        return stores.get(group)?.mark ?? null;
      },
    };
  }

  async close(): Promise<void> {
    try {
      for (const store of this.#stores.values()) await store.close();
      await this.#checkpoints.close();
    } finally {
      this.#release();
    }
  }
}

function identityOf(fs: FileSystem, dir: string): IdentityFile {
  const identity = readIdentity(fs, dir);
  if (identity === null) {
    throw new KvorumError(
      'data_dir_mismatch',
      `${dir} has no IDENTITY file, which names the replica that owns the data`,
    );
  }
  checkFormat(dir, identity);
  return identity;
}

/**
 * Tells a semisync group from a Raft group. Only semisync has a write quorum. Raft stores its membership with every
 * hard state, which semisync does only for partitions that move.
 */
function isSemisync(log: RecoveredGroup | undefined, mark: CheckpointMark | null): boolean {
  const { entries = [], hardState = null, memberships = null } = log ?? {};
  if (mark?.quorum !== undefined || entries.some(({ kind }) => kind === 'quorum')) return true;
  return memberships === null && hardState !== null;
}
