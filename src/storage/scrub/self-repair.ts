import { basename, dirname, join } from 'node:path';
import type { GroupId } from '../../base/brand.js';
import { crc32 } from '../../base/crc32.js';
import type { Scheduler } from '../../base/scheduler.js';
import { groupAt } from '../checkpoint-directory.js';
import type { DamageNotifier } from '../damage.js';
import { isDirectoryGone } from '../data-directory.js';
import { errorCode, type FileSystem } from '../file-system.js';
import { hasChecksum, IDENTITY_FILE, readIdentity } from '../identity.js';
import { corrupt } from '../runs/errors.js';
import type { RunHost, RunStore } from '../runs/index.js';
import { MANIFEST_NAME, tablePath } from '../runs/table.js';
import type { SetAsideArea } from '../set-aside.js';
import type { Reclaimable, Scrubbing, ScrubStats } from '../storage.js';
import type { StorageLogger } from '../wal/recovery.js';
import type { SegmentedLog } from '../wal/segmented-log.js';
import { Scrubber } from './scrubber.js';
import type { StoredFile } from './stored-file.js';

/** Bounds of the pause between attempts to checkpoint all groups past a damaged segment. */
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 30_000;

export interface SelfRepairOptions {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly scheduler: Scheduler;
  readonly rateBytes: number;
  readonly logger: StorageLogger;
  readonly log: SegmentedLog;
  readonly host: RunHost;
  readonly area: SetAsideArea;
  readonly damage: DamageNotifier;
  /** The directory's id, and the content of IDENTITY as it was last read or written. */
  identity(): { readonly folder: string | null; readonly bytes: Buffer };
  rewriteIdentity(): void;
  onFailed(error: Error): void;
}

/**
 * Scrubs the files of an open storage, and repairs from memory what it can: IDENTITY and manifests are rewritten, and a
 * WAL segment is made unnecessary. Only a damaged table needs a peer.
 */
export class SelfRepair implements Scrubbing {
  readonly #options: SelfRepairOptions;
  readonly #scrubber: Scrubber;
  #members: ReadonlyMap<GroupId, Reclaimable> = new Map();
  #isReclaiming = false;
  #stopRetryTimer: (() => void) | null = null;
  #isClosed = false;

  constructor(options: SelfRepairOptions) {
    const { fs, logger, rateBytes, scheduler } = options;
    this.#options = options;
    options.log.mayRecreateDirectory = () => !this.#isGone();
    this.#scrubber = new Scrubber({
      fs,
      logger,
      rateBytes,
      scheduler,
      sharedFiles: () => [this.#identityFile(), ...this.#segmentFiles()],
      checkpointFiles: () => this.#checkpointFiles(),
      isGone: () => this.#isGone(),
      onFailed: (error) => options.onFailed(error),
    });
  }

  get stats(): ScrubStats {
    return this.#scrubber.stats;
  }

  get damagedSegments(): number {
    return this.#options.log.damagedSegments;
  }

  watch(members: ReadonlyMap<GroupId, Reclaimable>): void {
    this.#members = members;
  }

  verify(group: GroupId): Promise<void> {
    const stores = [...this.#options.host.stores].filter(({ dir }) => groupAt(dir) === group);
    const files = stores.flatMap((store) => [...this.#filesOf(store)]);
    return this.#scrubber.scrubNow(files.filter(({ content }) => content.kind === 'table'));
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRetryTimer?.();
    this.#scrubber.close();
  }

  /** Another data directory that has taken the place of this one must not be written to either. */
  #isGone(): boolean {
    const { dir, fs } = this.#options;
    if (isDirectoryGone(fs, dir)) return true;
    try {
      const found = readIdentity(fs, dir);
      return found !== null && found.folder !== this.#options.identity().folder && hasChecksum(fs, dir);
    } catch (error) {
      if (!['data_dir_mismatch', 'EIO'].includes(errorCode(error))) throw error;
      return false;
    }
  }

  #identityFile(): StoredFile {
    const { bytes } = this.#options.identity();
    const path = join(this.#options.dir, IDENTITY_FILE);
    return {
      path,
      bytes: bytes.length,
      content: { kind: 'identity', checksum: crc32(bytes) },
      isLive: () => this.#options.identity().bytes === bytes,
      onDamaged: () => {
        this.#options.area.keepCopy(path);
        this.#options.rewriteIdentity();
      },
    };
  }

  #segmentFiles(): StoredFile[] {
    const { area, log, logger } = this.#options;
    const retire = (path: string): void => {
      try {
        area.move(dirname(path), [basename(path)], area.nextRepairedName('segment'));
      } catch (error) {
        if (errorCode(error) === '') throw error; // Otherwise the log deletes the segment, which nothing needs.
      }
      logger('damage_repaired', { file: path });
    };
    return log.segments.map(({ endBytes, firstSeq, isActive, path, salt }) => ({
      path,
      bytes: endBytes,
      content: { kind: 'segment', firstSeq, salt, mayGrow: isActive },
      isLive: () => log.reliesOn(path),
      onDamaged: () => {
        log.condemn(path, () => retire(path));
        this.#reclaimAfter(0);
      },
    }));
  }

  *#checkpointFiles(): Generator<StoredFile, void> {
    // A copy of the set, so that a pass ends even if stores keep being opened.
    for (const store of Array.from(this.#options.host.stores)) yield* this.#filesOf(store);
  }

  *#filesOf(store: RunStore): Generator<StoredFile, void> {
    const { area, damage } = this.#options;
    const { dir, manifestFile } = store;
    const group = groupAt(dir);
    if (manifestFile === null) return;
    yield {
      path: `${dir}/${MANIFEST_NAME}`,
      bytes: manifestFile.bytes,
      content: { kind: 'manifest', checksum: manifestFile.checksum },
      isLive: () => store.manifestFile === manifestFile && !damage.has(group),
      onDamaged: () => {
        area.keepCopy(`${dir}/${MANIFEST_NAME}`);
        return store.rewriteManifest();
      },
    };
    for (const table of store.tables) {
      const { info } = table;
      if (info.image !== null) continue;
      const path = tablePath(dir, info.id);
      yield {
        path,
        bytes: table.bytes,
        content: { kind: 'table', info },
        isLive: () => store.manifestFile !== null && store.tables.has(table) && !damage.has(group),
        onDamaged: ({ offset, what }) =>
          damage.notify({ group, error: corrupt(path, offset, what), foundBy: 'scrubber' }),
      };
    }
  }

  /** Repeats `#reclaim` while a damaged segment remains: its entries may be uncommitted, or a checkpoint may be busy. */
  #reclaimAfter(delayMs: number): void {
    if (this.#isReclaiming || this.#isClosed || this.damagedSegments === 0) return;
    this.#stopRetryTimer?.();
    this.#stopRetryTimer = this.#options.scheduler.after(delayMs, () => {
      this.#reclaim(delayMs).catch((error: unknown) => this.#options.onFailed(error as Error));
    });
  }

  async #reclaim(lastDelayMs: number): Promise<void> {
    this.#isReclaiming = true;
    // The append seals a damaged segment that is still active.
    await new Promise<void>((resolve) => this.#options.log.append([], true, resolve));
    // With no bound on its size, the log asks only for the compaction that frees the damaged segments.
    const order = { logBytes: Number.POSITIVE_INFINITY, snapshotBytes: 0, isShort: false };
    for (const member of this.#members.values()) {
      if (!this.#isClosed && this.damagedSegments > 0) await member.reclaim(order);
    }
    this.#isReclaiming = false;
    this.#reclaimAfter(Math.min(RETRY_MS_MAX, Math.max(RETRY_MS_MIN, 2 * lastDelayMs)));
  }
}
