/**
 * The levels of free space at which a replica restricts itself. From the top: the headroom, which only requests that
 * drain data and the merges that free space may take, and the reserve, which is left to deletes and merges.
 */
import { statfsSync } from 'node:fs';
import { errorCode } from './file-system.js';

const MIB = 1024 * 1024;
/** Fraction of the disk kept free, within the bounds below, so that writes are refused before the log hits ENOSPC. */
const RESERVE_OF_DISK = 1 / 16;
const RESERVE_BYTES_MIN = 4 * MIB;
const RESERVE_BYTES_MAX = 64 * MIB;
/**
 * Deletes free space only after a flush and a compaction step, which first need space themselves. Other writes therefore
 * stop earlier, by a headroom of the data's size within these bounds. A merge of 16 runs holds up to 16 tables that it
 * has only partly consumed.
 */
const HEADROOM_OF_DISK = 1 / 8;
const HEADROOM_BYTES_MAX = 1024 * MIB;
const TABLES_IN_HEADROOM = 16;
/** A small disk keeps this headroom, up to a quarter of its size, so that a merge can rewrite a value of 8 MiB. */
const HEADROOM_BYTES_MIN = 16 * MIB;
const FILE_BYTES_MIN = MIB / 2;
/** The share of the reserve that a merge leaves. Deletes leave more, so that two runs can always be merged. */
const RESERVE_LEFT_BY_MERGES = 1 / 8;
/** Hysteresis: writes resume only when free space reaches this multiple of the threshold. */
export const RESUME_FACTOR = 1.25;

export interface SpaceLeft {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Number of free inodes; absent if the file system has no inode limit. */
  readonly freeFiles?: number;
}

/** The space of a disk that cannot be measured. */
export const UNBOUNDED_SPACE: SpaceLeft = { freeBytes: Number.POSITIVE_INFINITY, totalBytes: 0 };

/** Measures the disk that holds `path`; null if the path is gone. */
export function spaceLeft(path: string): SpaceLeft | null {
  try {
    const { bavail, blocks, bsize, ffree, files } = statfsSync(path);
    // Some network file systems report no sizes; a full disk then shows only when a write fails.
    const space = { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
    if (blocks > 0) return files > 0 ? { ...space, freeFiles: ffree } : space;
  } catch (error) {
    // Open files of a removed directory still accept writes, which would be lost when the process ends.
    if (errorCode(error) === 'ENOENT') return null;
  }
  return UNBOUNDED_SPACE;
}

export function reserveBytesOf(totalBytes: number): number {
  return Math.min(RESERVE_BYTES_MAX, Math.max(RESERVE_BYTES_MIN, totalBytes * RESERVE_OF_DISK));
}

export function headroomBytesMaxOf(totalBytes: number): number {
  const bytesMin = Math.min(HEADROOM_BYTES_MIN, totalBytes / 4);
  return Math.min(HEADROOM_BYTES_MAX, Math.max(bytesMin, totalBytes * HEADROOM_OF_DISK));
}

/** The largest table or WAL segment on a disk, since space comes back one file at a time. */
export function fileBytesMaxOf(space: SpaceLeft | null): number {
  const bytes = ((space?.totalBytes ?? 0) * HEADROOM_OF_DISK) / TABLES_IN_HEADROOM;
  const isBounded = bytes > 0 && bytes * TABLES_IN_HEADROOM < HEADROOM_BYTES_MAX;
  return isBounded ? Math.max(FILE_BYTES_MIN, Math.floor(bytes)) : Number.POSITIVE_INFINITY;
}

/**
 * The bytes that background work may take on a disk while the replica goes on accepting all writes, or with
 * `usesHeadroom` while its WAL can still grow.
 */
export function bytesToSpare(space: SpaceLeft | null, usesHeadroom: boolean, dataBytes: () => number): number {
  const { freeBytes = 0, totalBytes = 0 } = space ?? {};
  const reserveBytes = reserveBytesOf(totalBytes);
  if (usesHeadroom) return Math.max(0, freeBytes - RESERVE_LEFT_BY_MERGES * reserveBytes);
  return freeBytes - RESUME_FACTOR * reserveBytes - Math.min(headroomBytesMaxOf(totalBytes), dataBytes());
}
