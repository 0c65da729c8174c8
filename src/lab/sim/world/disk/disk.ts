import { assert } from '../../../../base/assert.js';
import type { GroupId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import { DATA_DIR } from '../../../../storage/data-directory.js';
import type { SimulatedInode } from '../../../../storage/memory/simulated-file.js';
import {
  SimulatedFileSystem,
  type Fault,
  type SimulatedDiskOptions,
} from '../../../../storage/memory/simulated-file-system.js';
import type { SpaceLeft } from '../../../../storage/disk-limits.js';
import type { RecoveredGroup } from '../../../../storage/storage.js';
import { withoutTrailingZeros } from '../../../../storage/wal/recovery.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { duration } from '../chance.js';
import { EVENT } from '../event-kinds.js';
import type { Machine } from '../machine.js';
import {
  Violation,
  type CrashLoss,
  type DamageTarget,
  type DiskFaults,
  type FileDamage,
  type SimDisk,
} from '../types.js';
import type { WorldTime } from '../virtual-time.js';
import { damageFile } from './file-damage.js';
import { LogWatcher, type Damage } from './log-watcher.js';

const SECTOR_BYTES = 512;
/** The size of a small disk, which gives it a reserve of 4 MiB (storage/disk-limits.ts). */
const SMALL_DISK_BYTES = 64 * 1024 * 1024;
/** Choices for the share of unsynced data that survives a power loss. */
const SURVIVAL = [0.1, 0.5, 0.9] as const;

export interface DiskOptions {
  readonly time: WorldTime;
  readonly machine: Machine;
  readonly prng: Prng;
  readonly faults: DiskFaults;
  /** The replica's data directory. */
  readonly dir: string;
  onDurable(records: readonly StoredRecord[]): void;
}

/** The disk of one machine. Its contents outlive processes, and unsynced data survives some crashes. */
export class Disk implements SimDisk {
  faults: DiskFaults;
  fs: SimulatedFileSystem;
  /** The number of injected I/O failures. */
  faultsInjected = 0;
  failedOperation: string | null = null;
  readonly #options: DiskOptions;
  readonly #logDir: string;
  #watcher: LogWatcher;
  /** The durable content of the disk that the last wipe removed. */
  #former: SimulatedFileSystem | null = null;
  #failIn = 0;
  #fault: Fault = 'EIO';
  /** If set, the next fsync is dropped and this callback is called. */
  #loseSync: (() => void) | null = null;
  /** True once an fsync was dropped, after which any file of the disk or of its kept copy may be incomplete. */
  #mayLackSync = false;
  /** A copy of what was durable when `keep` was called. */
  #kept: SimulatedFileSystem | null = null;
  /** True if the disk was rolled back and no process has opened it since. */
  #restored = false;
  /** True if synced data was lost, so that the result of the next recovery is unpredictable. */
  #broken = false;
  #flips = 0;
  readonly #damagedFiles: FileDamage[] = [];
  /** Incremented by a power loss or wipe, which cancels the I/O in flight. */
  #epoch = 0;
  /** The I/O operations in flight, oldest first. */
  readonly #underWay = new Set<{ readonly runId: number; readonly beganMs: number }>();

  constructor(options: DiskOptions) {
    this.#options = options;
    this.#logDir = `${options.dir}/${DATA_DIR.log}`;
    this.faults = options.faults;
    this.fs = this.#emptyFileSystem();
    this.#watcher = this.#newWatcher();
  }

  failNext(count: number, fault: 'EIO' | 'ENOSPC' | 'short write'): void {
    assert(count > 0, 'the operation count is positive');
    this.#failIn = count;
    this.#fault = fault;
  }

  fill(freeBytes: number): void {
    this.fs.capacityBytes = SMALL_DISK_BYTES;
    this.fs.capacityBytes += freeBytes - this.fs.freeBytes;
  }

  measure(): SpaceLeft {
    return { freeBytes: Math.max(0, Math.min(this.fs.freeBytes, SMALL_DISK_BYTES)), totalBytes: SMALL_DISK_BYTES };
  }

  loseNextSync(onLost: () => void): void {
    this.#loseSync = onLost;
  }

  loseNoSync(): void {
    this.#loseSync = null;
  }

  get lies(): boolean {
    return this.#loseSync !== null || this.fs.lies;
  }

  get broken(): boolean {
    return this.#broken;
  }

  get busySinceMs(): number | null {
    const { runId } = this.#options.machine;
    for (const operation of this.#underWay) if (operation.runId === runId) return operation.beganMs;
    return null;
  }

  keep(): void {
    if (this.#flips > 0) return; // Do not combine a rollback with bit rot.
    this.#kept = this.fs.crash({ survives: () => false });
  }

  /** Replaces the disk's contents by the kept copy, which remains available. Returns false without a copy. */
  rollBack(): boolean {
    assert(this.#options.machine.runId === 0, 'a data directory is rolled back while no process uses it');
    const kept = this.#kept;
    if (kept === null) return false;
    this.#begin(kept.crash({ survives: () => false }));
    // The copy has no record of earlier log compactions, so its recovery cannot be verified.
    this.#restored = true;
    return true;
  }

  image(): SimulatedFileSystem {
    return this.fs.clone();
  }

  load(image: SimulatedFileSystem): void {
    assert(this.#options.machine.runId === 0, 'a disk is replaced while its machine is down');
    this.#begin(image.clone(this.#fileSystemOptions));
    this.#restored = true;
  }

  rot(prng: Prng): boolean {
    assert(this.#options.machine.runId === 0, 'bits rot while the process is down');
    const files = [...this.fs.durable].filter(([path]) => path.startsWith(`${this.#logDir}/segment-`));
    const used = files.map(([, file]) => ({ file, bytes: withoutTrailingZeros(file.content()).length }));
    const total = used.reduce((sum, { bytes }) => sum + bytes, 0);
    if (total === 0) return false;
    let at = prng.between(0, total - 1);
    for (const { file, bytes } of used) {
      if (at < bytes) {
        file.flipBit(at, prng.between(0, 7));
        this.#flips++;
        return true;
      }
      at -= bytes;
    }
    return false;
  }

  damage(prng: Prng, target: DamageTarget): FileDamage | null {
    const { dir } = this.#options;
    const damage = damageFile(
      { dir, fs: () => this.fs, provenBytes: (file) => this.#watcher.provenBytes(file) },
      target,
      prng,
    );
    if (damage !== null) this.#damagedFiles.push(damage);
    return damage;
  }

  damageNamedBy(message: string): FileDamage | undefined {
    const [, path, offset] = /(\/\S+) at offset (\d+)/.exec(message) ?? [];
    return this.#damagedFiles.find((damage) => damage.path === path && damage.covers(Number(offset)));
  }

  checkCorruption(message: string): void {
    if (this.#mayLackSync || this.damageNamedBy(message) !== undefined) return;
    this.#options.time.violate(new Violation('true-damage', `no fault of the disk explains: ${message}`));
  }

  /** Forgets the records of a log that the replica has set aside. */
  forgetLog(): void {
    this.#watcher = this.#newWatcher();
  }

  /** Called before a process opens its storage. `opened` or a crash follows. */
  beginOpen(): SimulatedFileSystem {
    this.#watcher.beginOpen();
    return this.fs;
  }

  /** Verifies a recovery, and returns a description of its error or null. */
  opened(recovered: ReadonlyMap<GroupId, RecoveredGroup>): string | null {
    const wrong = this.#watcher.opened(recovered, this.fs.durable, this.#damage);
    this.#flips = 0;
    this.#restored = false;
    return wrong;
  }

  get #damage(): Damage {
    if (this.#broken || this.#restored || this.#flips > 1) return 'anything';
    return this.#flips === 1 ? 'one bit' : 'none';
  }

  crash(loss: CrashLoss): void {
    this.fs = loss === 'nothing' ? this.fs.release() : this.#afterPowerLoss(loss);
  }

  wipe(): void {
    this.#restored = false;
    this.#former = this.fs.crash({ survives: () => false });
    this.#begin(this.#emptyFileSystem());
  }

  giveBack(): boolean {
    if (this.#former === null) return false;
    this.#begin(this.#former);
    this.#former = null;
    this.#restored = true;
    return true;
  }

  /** Switches to a new file system, dropping the old one's model and pending I/O. */
  #begin(fs: SimulatedFileSystem): void {
    this.fs.release();
    this.fs = fs;
    this.#watcher = this.#newWatcher();
    this.#broken = false;
    this.#loseSync = null;
    this.#flips = 0;
    this.#epoch++;
  }

  #afterPowerLoss(loss: Exclude<CrashLoss, 'nothing'>): SimulatedFileSystem {
    const { prng } = this.#options;
    const before = this.fs;
    const share = SURVIVAL[prng.between(0, SURVIVAL.length - 1)] ?? 0;
    const survives = loss === 'unsynced' ? () => false : () => prng.float() < share;
    this.#broken ||= before.lies;
    const after = before.crash({ survives, sectorBytes: loss === 'bytes' ? 1 : SECTOR_BYTES });
    before.crashed = true;
    this.#epoch++;
    return after;
  }

  #newWatcher(): LogWatcher {
    return new LogWatcher(this.#logDir, (records) => this.#options.onDurable(records));
  }

  #emptyFileSystem(): SimulatedFileSystem {
    return new SimulatedFileSystem(this.#fileSystemOptions);
  }

  get #fileSystemOptions(): SimulatedDiskOptions {
    return {
      hooks: {
        fault: (operation) => this.#faultOf(operation),
        later: (complete) => this.#later(complete),
        onDurable: (path, inode) => this.#onDurable(path, inode),
      },
    };
  }

  #faultOf(operation: string): Fault | 'lost' | null {
    if (this.#loseSync !== null && operation === 'sync') {
      const onLost = this.#loseSync;
      this.#loseSync = null;
      this.faultsInjected++;
      this.#mayLackSync = true;
      onLost();
      return 'lost';
    }
    if (this.#failIn === 0 || --this.#failIn > 0) return null;
    this.faultsInjected++;
    this.failedOperation = operation;
    return this.#fault;
  }

  /** Schedules an I/O completion. The disk keeps working while its process is paused or dead. */
  #later(complete: () => () => void): void {
    const { time, machine, prng } = this.#options;
    const { runId } = machine;
    const epoch = this.#epoch;
    const { syncMeanMs, slowTail } = this.faults;
    const operation = { runId, beganMs: time.nowMs };
    this.#underWay.add(operation);
    time.schedule(duration(prng, syncMeanMs, slowTail), machine.ordinal, EVENT.disk, () => {
      this.#underWay.delete(operation);
      if (epoch !== this.#epoch) return;
      const notify = complete();
      machine.deliver(runId, () => {
        time.settle();
        notify();
      });
    });
  }

  #onDurable(path: string, inode: SimulatedInode | null): void {
    this.#watcher.onDurable(path, inode, this.fs.durable);
  }
}
