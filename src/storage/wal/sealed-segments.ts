import type { GroupId } from '../../base/brand.js';
import { syncDir, type FileSystem } from '../file-system.js';
import type { LiveGroups } from './live-groups.js';
import { deleteLogsOf } from './unit-encoder.js';

/** What identifies the content of a segment. */
export interface SegmentFile {
  readonly path: string;
  readonly firstSeq: number;
  readonly salt: number;
  /** Offset of the end of the last record. */
  readonly endBytes: number;
}

export interface SealedSegment extends SegmentFile {
  readonly bytes: number;
  /** The highest index ever appended to this segment, per group. */
  readonly highest: Map<GroupId, number>;
}

/** The sealed segments of the log, oldest first; each is kept until every group has compacted past it. */
export class SealedSegments {
  readonly #fs: FileSystem;
  readonly #dir: string;
  /** The paths of the damaged segments, the active one included, each with the function that retires it. */
  readonly damaged = new Map<string, () => void>();
  readonly #segments: SealedSegment[];
  /** The segment whose file was last deleted; it stays in the list until that is durable. */
  #deleted: string | null = null;
  #removing = false;
  #bytes = 0;

  constructor(fs: FileSystem, dir: string, segments: readonly SealedSegment[]) {
    this.#fs = fs;
    this.#dir = dir;
    this.#segments = [];
    for (const segment of segments) this.push(segment);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The segments whose files exist. */
  get files(): readonly SealedSegment[] {
    return this.#segments.filter(({ path }) => path !== this.#deleted);
  }

  /** Total size of the sealed segments from the oldest one that `group` still needs. */
  heldBytes(group: GroupId, groups: LiveGroups): number {
    const first = this.#segments.findIndex(({ highest }) => groups.needs(group, highest));
    if (first === -1) return 0;
    return this.#segments.slice(first).reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The highest index that `group` needs in segments ending at least `bytes` before the newest does; 0 if none. */
  heldBefore(group: GroupId, groups: LiveGroups, bytes: number): number {
    let newer = 0;
    let highestIndex = 0;
    for (const { bytes: own, highest } of this.#segments.toReversed()) {
      if (newer >= bytes && groups.needs(group, highest))
        highestIndex = Math.max(highestIndex, highest.get(group) ?? 0);
      newer += own;
    }
    return highestIndex;
  }

  /**
   * The highest index that `group` needs in the oldest segments, without which at most `bytes` and no damaged segment
   * remain; 0 if none.
   */
  heldBeyond(group: GroupId, groups: LiveGroups, bytes: number): number {
    let remaining = this.#bytes;
    let highestIndex = 0;
    const lastDamaged = this.#segments.findLastIndex(({ path }) => this.damaged.has(path));
    for (const [at, { bytes: own, highest }] of this.#segments.entries()) {
      if (remaining <= bytes && at > lastDamaged) break;
      if (groups.needs(group, highest)) highestIndex = Math.max(highestIndex, highest.get(group) ?? 0);
      remaining -= own;
    }
    return highestIndex;
  }

  /** The highest index of `group` in any segment; 0 if none. */
  highestOf(group: GroupId): number {
    return this.#segments.reduce((index, { highest }) => Math.max(index, highest.get(group) ?? 0), 0);
  }

  get removing(): boolean {
    return this.#removing;
  }

  push(segment: SealedSegment): void {
    this.#segments.push(segment);
    this.#bytes += segment.bytes;
  }

  /** Releases the segments from a group whose reset is durable. */
  release(group: GroupId): void {
    for (const { highest } of this.#segments) deleteLogsOf(group, highest);
  }

  /**
   * Deletes the segments that no group needs, oldest first, each durably before the next so that a crash leaves no
   * hole. The cuts must already be durable. A concurrent call returns at once, since the running one rechecks `groups`
   * each time.
   */
  async removeCut(groups: LiveGroups, onRemoved: (path: string) => void): Promise<void> {
    if (this.#removing) return;
    this.#removing = true;
    try {
      for (let oldest = this.#segments[0]; oldest !== undefined; oldest = this.#segments[0]) {
        if (!groups.hasCut(oldest.highest)) break;
        this.damaged.get(oldest.path)?.();
        this.damaged.delete(oldest.path);
        if (this.#fs.existsSync(oldest.path)) this.#fs.unlinkSync(oldest.path, true);
        this.#deleted = oldest.path;
        await syncDir(this.#fs, this.#dir);
        this.#segments.shift();
        this.#bytes -= oldest.bytes;
        onRemoved(oldest.path);
      }
    } finally {
      this.#removing = false;
    }
  }
}
