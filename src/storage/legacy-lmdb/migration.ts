/** Brings a data directory of 0.1 or 0.2 to the current format, before any of its groups opens; see DESIGN.md. */
import { dirname } from 'node:path';
import type { GroupId } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import { groupAt } from '../checkpoint-directory.js';
import { isCorrupt, storageError } from '../runs/errors.js';
import type { RunHost } from '../runs/index.js';
import type { StorageLogger } from '../wal/recovery.js';
import { GroupCopy } from './group-copy.js';
import { readLmdb } from './lmdb-reader.js';

const MIB = 1024 * 1024;

export interface MigrationOptions {
  readonly host: RunHost;
  /** The directories of the groups that have LMDB files. */
  readonly dirs: readonly string[];
  /** The free space of their disk. */
  freeBytes(): number;
  /** Durably makes older releases refuse the data directory. Called once the copies are known to fit, before the first. */
  onBegin(): void;
  readonly logger: StorageLogger;
}

interface PlannedCopy {
  readonly copy: GroupCopy;
  readonly source: string;
  readonly fileBytes: number;
  readonly liveBytes: number;
}

/**
 * Copies the groups one at a time, the smallest first, so that the space of their files serves the larger ones. Resolves to
 * the errors of the damaged groups, whose LMDB files stay. Rejects with storage_failed, and may then be repeated.
 */
export async function migrate(options: MigrationOptions): Promise<Map<GroupId, KvorumError>> {
  const damage = new Map<GroupId, KvorumError>();
  const attempt = async (dir: string, step: () => Promise<void>): Promise<void> => {
    try {
      await step();
    } catch (error) {
      if (!isCorrupt(error)) throw storageError(`${dir} cannot be migrated`, error);
      damage.set(groupAt(dir), error);
    }
  };
  const planned: PlannedCopy[] = [];
  for (const dir of options.dirs) {
    await attempt(dir, async () => {
      const copy = new GroupCopy(options.host, dir);
      const { source } = copy;
      copy.removeLeftovers();
      if (source === null) return;
      planned.push(await readLmdb(source, ({ fileBytes, liveBytes }) => ({ copy, source, fileBytes, liveBytes })));
    });
  }
  planned.sort((one, other) => one.liveBytes - other.liveBytes);
  checkRoom(planned, options.freeBytes());
  options.onBegin();
  for (const [at, { copy, fileBytes, source }] of planned.entries()) {
    await attempt(copy.dir, async () => {
      await copy.run(source);
      const fields = { group: groupAt(copy.dir), lmdb_bytes: fileBytes, groups_left: planned.length - at - 1 };
      options.logger('checkpoint_migrated', fields);
    });
  }
  return damage;
}

/** Throws the error of a full disk unless each copy fits, with the space that the earlier ones have freed. */
function checkRoom(planned: readonly PlannedCopy[], freeBytes: number): void {
  let [neededBytes, freedBytes] = [0, 0];
  for (const { fileBytes, liveBytes } of planned) {
    neededBytes = Math.max(neededBytes, liveBytes - freedBytes);
    freedBytes += fileBytes - liveBytes;
  }
  if (neededBytes <= freeBytes) return;
  throw new KvorumError(
    'storage_failed',
    `The LMDB checkpoints of 0.1 or 0.2 cannot be copied to ${dirname(planned[0]?.copy.dir ?? '')}: ` +
      `that needs ${Math.ceil(neededBytes / MIB)} MiB, and ${Math.floor(freeBytes / MIB)} MiB are free`,
    { cause: Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }) },
  );
}
