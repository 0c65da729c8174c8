/** The sources of `restore` and `export`: backup files, or an archive. */
import { accessSync, constants, existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { KvorumError } from '../../../base/errors/error.js';
import { failureOf } from '../../../base/errors/failure.js';
import { withBackups, type NamedFile } from '../../backup/backup-chain.js';
import type { Progress } from '../../shared/progress.js';
import { BLOBS, originOf, SEGMENTS } from '../names.js';
import { isArchiveAddress } from '../targets/targets.js';

export interface Wanted {
  /** The time to restore; the newest state if undefined. */
  readonly at?: number | undefined;
  /** All keyspaces if empty. */
  readonly keyspaces: readonly string[];
  /** See `BackupOptions`. */
  readonly isForRestore: boolean;
  /** True if users are wanted even from a damaged archive. */
  readonly users?: boolean | undefined;
  readonly progress: Progress;
  readonly warn: (warning: string) => void;
}

/** Whether the argument names a bucket, or a directory with segments. A replica's data directory has a `log` too. */
export function isArchive(source: string): boolean {
  if (isArchiveAddress(source)) return true;
  try {
    return readdirSync(join(source, SEGMENTS)).some((name) => originOf(SEGMENTS + name) !== null);
  } catch (error) {
    // An archive's folders are private, so another user finds the archive but cannot list it.
    if ((error as NodeJS.ErrnoException).code === 'EACCES' && existsSync(join(source, BLOBS))) return true;
    return false; // The reader of files and data directories reports the cause.
  }
}

/** Throws `usage` if --at is given for a source that has only one time. */
export function refuseTime(at: number | undefined, source?: string): void {
  if (at === undefined) return;
  try {
    // A missing or unreadable path may well be meant as an archive, so its own error comes first.
    if (source !== undefined && source !== '-' && statSync(source).isDirectory())
      accessSync(source, constants.R_OK | constants.X_OK);
  } catch (error) {
    throw failureOf(error);
  }
  throw new KvorumError('usage', `--at needs an archive, and ${source ?? 'the running cluster'} is none`);
}

/** Throws `file_unusable` if a source that is no archive is a directory. */
function refuseDirectory(source: string): void {
  if (source === '-' || !existsSync(source) || !statSync(source).isDirectory()) return;
  try {
    accessSync(source, constants.R_OK | constants.X_OK);
  } catch (error) {
    throw failureOf(error);
  }
  const detail = `${source} is a directory that holds no archive: check its path and its mount, or name a backup file`;
  throw new KvorumError('file_unusable', detail);
}

/** Gives `use` the backup files that the arguments of `restore` or `export` name, or the replayed state of an archive. */
export async function withSources(
  sources: readonly string[],
  wanted: Wanted,
  use: (files: readonly NamedFile[]) => Promise<void>,
): Promise<void> {
  const address = sources.find(isArchive);
  if (address === undefined) {
    for (const source of sources) refuseDirectory(source);
    refuseTime(wanted.at, sources[0]);
    return await withBackups(sources, use);
  }
  if (sources.length > 1) throw new KvorumError('usage', 'An archive is read alone, without further sources');
  // Imported lazily: the module loads the state machine and the storage, which a backup file does not need.
  const { withArchivedBackup } = await import('./archived-backup.js');
  await withArchivedBackup(address, wanted, use);
}
