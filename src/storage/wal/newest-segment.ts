import { DirectoryDamage } from '../damage.js';
import type { FileSystem } from '../file-system.js';
import { isOutOfSpace } from '../machine-failure.js';
import { segmentName } from './format.js';

/**
 * The empty file `newest-<seq>` names the newest segment, whose loss the chain of segments cannot show. It is only a
 * lower bound: it follows the segment's durable name, and older releases leave it behind.
 */
const MARKER_NAME = /^newest-(\d{16})$/;

function markersIn(fs: FileSystem, dir: string): readonly string[] {
  return fs.listSync(dir).filter((name) => MARKER_NAME.test(name));
}

/**
 * Records that the segment that begins at `firstSeq` has its durable name. The caller must sync the directory before it
 * appends to that segment: a power loss would otherwise undo the marker, and keep the acknowledged records.
 * Returns false if the disk has no room for the marker.
 */
export function markNewestSegment(fs: FileSystem, dir: string, firstSeq: number): boolean {
  const name = `newest-${String(firstSeq).padStart(16, '0')}`;
  const known = markersIn(fs, dir).at(-1);
  // Without its first segment a log is empty, which needs no marker to be noticed.
  if (firstSeq === 1 || known === name) return true;
  try {
    if (known === undefined) fs.openSync(`${dir}/${name}`, 'create').closeSync();
    else fs.renameSync(`${dir}/${known}`, `${dir}/${name}`);
    return true;
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    return false;
  }
}

/** The seq at which the newest segment is known to begin; 0 without a marker. */
export function newestSegmentSeq(fs: FileSystem, dir: string): number {
  return Number(MARKER_NAME.exec(markersIn(fs, dir).at(-1) ?? '')?.[1] ?? 0);
}

export function newestSegmentMissing(dir: string, firstSeq: number): DirectoryDamage {
  return new DirectoryDamage(
    'log_corrupt',
    `${dir}/${segmentName(firstSeq)}: the newest segment is missing. Restore this file from a copy, ` +
      'or remove this replica from the cluster and add a new one with an empty data directory',
  );
}
