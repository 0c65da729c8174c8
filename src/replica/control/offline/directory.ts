import { join } from 'node:path';
import { parseGroupId, parseOriginLog, replicaId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { CheckpointDirectory, groupsWithCheckpoints } from '../../../storage/checkpoint-directory.js';
import { DATA_DIR } from '../../../storage/disk-storage.js';
import type { DirectoryLock, FileSystem } from '../../../storage/file-system.js';
import { allowsRuns, checkFormat, readIdentity, type IdentityFile } from '../../../storage/identity.js';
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
  readonly #lock: DirectoryLock;
  readonly #checkpoints: CheckpointDirectory;
  readonly #stores: Map<GroupId, CheckpointStore>;

  /**
   * Locks and opens the directory. Throws usage, data_dir_locked, data_dir_mismatch, data_dir_newer, log_corrupt or
   * checkpoint_corrupt, and then leaves nothing open.
   */
  static async open(dir: string, fs: FileSystem = nodeFileSystem): Promise<StoppedDirectory> {
    if (!fs.existsSync(join(dir, DATA_DIR.log))) {
      throw new KvorumError(
        'usage',
        `${dir} is not the data directory of a replica: it has no directory '${DATA_DIR.log}'`,
      );
    }
    const lock = fs.lockSync(join(dir, DATA_DIR.lock));
    const opened = new Map<GroupId, CheckpointStore>();
    try {
      const identity = identityOf(fs, dir);
      return new StoppedDirectory({ fs, dir }, identity, lock, await openCheckpoints(fs, dir, identity), opened);
    } catch (error) {
      for (const store of opened.values()) await store.close();
      lock.release();
      if (fs === nodeFileSystem) returnToOwner(dir);
      throw error;
    }
  }

  private constructor(
    { dir, fs }: { readonly fs: FileSystem; readonly dir: string },
    identity: IdentityFile,
    lock: DirectoryLock,
    checkpoints: CheckpointDirectory,
    stores: Map<GroupId, CheckpointStore>,
  ) {
    this.fs = fs;
    this.dir = dir;
    this.#lock = lock;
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
      this.#lock.release();
      if (this.fs === nodeFileSystem) returnToOwner(this.dir);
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

/** Opens the checkpoints without background work: nothing is compacted or migrated. */
function openCheckpoints(fs: FileSystem, dir: string, identity: IdentityFile): Promise<CheckpointDirectory> {
  return CheckpointDirectory.open({
    fs,
    dir: join(dir, DATA_DIR.checkpoint),
    allowsRuns: allowsRuns(identity),
    jobs: 'none',
    logger: () => undefined,
    onFailed: () => undefined, // A failed write also rejects.
  });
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
