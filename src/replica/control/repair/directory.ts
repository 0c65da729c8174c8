import { join } from 'node:path';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import { votes } from '../../../cluster/placement.js';
import type { Topology } from '../../../config/topology.js';
import { DATA_DIR } from '../../../storage/data-directory.js';
import type { StorageOptions } from '../../../storage/disk-storage.js';
import { namesIn } from '../../../storage/file-system.js';
import { readIdentity, type IdentityFile } from '../../../storage/identity.js';
import { isDirectoryDamage, openStorage, setAsideDirectory } from '../../../storage/index.js';
import { checkMounts } from '../../../storage/mounts.js';
import { nodeFileSystem } from '../../../storage/node-file-system.js';
import { NO_REPAIR } from '../../../storage/repair-record.js';
import type { Storage } from '../../../storage/storage.js';

/** Stops a replica whose next start continues a repair. The repair record says how. */
export class RestartToRepair extends KvorumError {
  constructor(detail: string) {
    super('storage_failed', detail);
  }
}

/**
 * Opens a replica's data directory. With `repair.auto`, one that was abandoned, or whose WAL or IDENTITY is damaged, is
 * set aside first: any group's votes may be gone, so the replica must become a new incarnation.
 */
export async function openRepairing(options: StorageOptions, topology: Topology, logger: Logger): Promise<Storage> {
  if (topology.repair.auto && (options.fs ?? nodeFileSystem) === nodeFileSystem) checkMounts(options.dir);
  const found = await openOrExplain(options, topology);
  if (typeof found === 'string') {
    const path = setAsideDirectory({ ...options, reason: found });
    logger.error('data_dir_set_aside', { path, detail: found });
  }
  const storage = typeof found === 'string' ? await openStorage(options) : found;
  try {
    if (isSuccessor(storage, options)) markSuccessor(storage, topology, options.identity.replica);
    else if (topology.repair.auto && !votes(topology) && isUnused(storage))
      storage.recordRepair({ ...NO_REPAIR, mayReplace: true });
    return storage;
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/** Opens the directory, or returns why it must be set aside. */
async function openOrExplain(options: StorageOptions, topology: Topology): Promise<Storage | string> {
  try {
    const storage = await openStorage(options);
    const { abandoned } = storage.repair;
    if (abandoned === undefined) return storage;
    await storage.close();
    return abandoned;
  } catch (error) {
    // With fewer replicas, the others are no majority that could admit a new incarnation.
    const { addresses = [], formation = null } = identityIn(options) ?? {};
    const needed = votes(topology) || formation !== null ? 3 : 2;
    const hasPeers = Math.max(topology.replicas.length, addresses.length) >= needed;
    if (topology.repair.auto && hasPeers && isDirectoryDamage(error)) return error.message;
    throw error;
  }
}

/** The directory's identity, whose address book may have replicas that the topology lacks; null if it is unreadable. */
export function identityIn({ dir, fs = nodeFileSystem }: Pick<StorageOptions, 'dir' | 'fs'>): IdentityFile | null {
  try {
    return readIdentity(fs, dir);
  } catch {
    return null;
  }
}

function isUnused({ featureLevel, formation, log, repair }: Storage): boolean {
  return formation === null && featureLevel === 0 && repair === NO_REPAIR && log.recovered.size === 0;
}

/** Whether a new directory takes the place of one that was set aside, perhaps before a crash. */
function isSuccessor(storage: Storage, { dir, fs = nodeFileSystem }: StorageOptions): boolean {
  return isUnused(storage) && namesIn(fs, join(dir, DATA_DIR.setAside)).some((name) => name.endsWith('-all'));
}

/** Keeps replicas that have all set their data aside from serving as a new, empty cluster. */
function markSuccessor(storage: Storage, topology: Topology, self: string): void {
  if (!votes(topology)) return storage.recordRepair({ ...NO_REPAIR, rebuildsAll: true });
  if (topology.replicas.some(({ id, joining }) => id === self && joining)) return; // A joining replica forms no cluster.
  const refused = 'its earlier data is in the directory set-aside, and only an existing cluster can replace it';
  storage.recordBootstrap({ prepared: [], formed: false, joining: false, refused });
}
