import { assert } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { queueMicrotask } from '../../base/timers.js';
import type { File, FileSystem, DirectoryLock, IoDone, OpenMode } from '../file-system.js';
import { SimulatedNames, type SimulatedInode, type Survives } from './simulated-file.js';

/**
 * A fault injected into one disk operation (rule T5): an error before it takes effect, an error after half of a write,
 * or a crash just before or after it.
 */
export type Fault = 'EIO' | 'ENOSPC' | 'short write' | 'crash before' | 'crash after';

/** Hooks through which the simulator injects disk faults and controls the latency of asynchronous operations. */
export interface SimulatedDiskHooks {
  /** Chooses the fault for a mutating operation. `lost` is an fsync that reports success without persisting. */
  fault(operation: string, path: string): Fault | 'lost' | null;
  /** Schedules an operation: calls `complete` when the disk finishes, and its result to notify the process. */
  later(complete: () => () => void): void;
  /** Reports a change of durable state: a file's content, or a directory's entries (`inode` null). */
  onDurable(path: string, inode: SimulatedInode | null): void;
}

export interface SimulatedDiskOptions {
  /** Number of the mutating operation that fails, counting from 1. */
  readonly failAt?: number;
  readonly fault?: Fault;
  readonly hooks?: SimulatedDiskHooks;
}

export interface CrashOptions {
  readonly survives: Survives;
  /** The atomic unit of a write: 512 for a disk sector, 1 for the most hostile disk. */
  readonly sectorBytes?: number;
}

class SimulatedFile implements File {
  readonly path: string;
  readonly #disk: SimulatedFileSystem;
  readonly #inode: SimulatedInode;

  constructor(disk: SimulatedFileSystem, path: string, inode: SimulatedInode) {
    this.#disk = disk;
    this.path = path;
    this.#inode = inode;
  }

  sizeSync(): number {
    return this.#inode.size;
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#inode.read(target, position);
  }

  writevSync(parts: readonly Uint8Array[], position: number): void {
    const bytes = Buffer.concat(parts);
    const part = (length: number): void => this.#inode.write(Buffer.from(bytes.subarray(0, length)), position);
    const write = (): void => {
      const roomBytes = this.#inode.size + this.#disk.freeBytes - position;
      if (bytes.length <= roomBytes) return this.#inode.write(bytes, position);
      part(Math.max(0, roomBytes));
      throw systemError('ENOSPC', 'write', this.path);
    };
    this.#disk.change('write', this.path, write, () => part(bytes.length >> 1));
  }

  truncateSync(sizeBytes: number): void {
    this.#disk.change('truncate', this.path, () => this.#inode.truncate(sizeBytes));
  }

  syncSync(): void {
    this.#disk.syncFile(this.path, this.#inode, this.#inode.changes);
  }

  /** An fsync covers the writes made before the call, not those made while it runs. */
  sync(done: IoDone): void {
    const { changes } = this.#inode;
    this.#disk.later(() => this.#disk.syncFile(this.path, this.#inode, changes), done);
  }

  closeSync(): void {
    // Closing a file makes nothing durable.
  }
}

/**
 * An in-memory file system that loses unsynced data, for tests and the simulator. `crash` returns the disk that the
 * next process finds. Directories themselves are not modelled: they always exist and are durable.
 */
export class SimulatedFileSystem implements FileSystem {
  #names = new SimulatedNames();
  readonly #options: SimulatedDiskOptions;
  readonly #locks = new Set<string>();
  /** Number of mutating operations so far. */
  operations = 0;
  /** Capacity for all files together. A write beyond it is partly performed and fails with ENOSPC. */
  capacityBytes = Number.POSITIVE_INFINITY;
  crashed = false;
  /** True once the process was killed: new operations fail, but the kernel completes those in progress. */
  #released = false;
  /** True while an operation that was started earlier is being completed. */
  #ending = false;
  #held: (() => void)[] | null = null;

  constructor(options: SimulatedDiskOptions = {}) {
    this.#options = options;
  }

  get freeBytes(): number {
    return this.capacityBytes === Number.POSITIVE_INFINITY
      ? this.capacityBytes
      : this.capacityBytes - this.#names.bytes;
  }

  openSync(path: string, mode: OpenMode): File {
    const existing = this.#names.get(path);
    if (mode === 'create') {
      if (existing !== undefined) throw systemError('EEXIST', 'open', path);
      this.change('create', path, () => this.#names.create(parent(path), path));
    }
    const inode = this.#names.get(path);
    if (inode === undefined) throw systemError('ENOENT', 'open', path);
    return new SimulatedFile(this, path, inode);
  }

  existsSync(path: string): boolean {
    return this.#names.get(path) !== undefined || this.#names.has(path);
  }

  listSync(dir: string): string[] {
    const prefix = `${dir}/`;
    const names = this.#names.paths().filter((path) => path.startsWith(prefix));
    return [...new Set(names.map((path) => path.slice(prefix.length).split('/')[0] ?? ''))];
  }

  makeDirSync(dir: string): void {
    assert(dir.length > 0, 'a directory has a name');
  }

  renameSync(from: string, to: string): void {
    if (!this.existsSync(from)) throw systemError('ENOENT', 'rename', from);
    this.change('rename', from, () => this.#names.rename(parent(from), from, to));
  }

  unlinkSync(path: string): void {
    if (this.#names.get(path) === undefined) throw systemError('ENOENT', 'unlink', path);
    this.change('unlink', path, () => this.#names.unlink(parent(path), path));
  }

  removeDirSync(dir: string): void {
    for (const path of this.#names.paths()) if (path.startsWith(`${dir}/`)) this.unlinkSync(path);
  }

  syncDirSync(dir: string): void {
    this.change('syncDir', dir, () => {
      this.#names.syncDir(dir);
      this.#options.hooks?.onDurable(dir, null);
    });
  }

  syncFile(path: string, inode: SimulatedInode, changes: number): void {
    try {
      this.change('sync', path, (lost) => {
        if (lost) inode.loseSync(changes);
        else inode.sync(changes);
        this.#options.hooks?.onDurable(path, inode);
      });
    } catch (error) {
      if (!this.crashed) inode.failSync(changes);
      throw error;
    }
  }

  syncDir(dir: string, done: IoDone): void {
    this.later(() => this.syncDirSync(dir), done);
  }

  lockSync(path: string): DirectoryLock {
    if (this.#locks.has(path)) throw new KvorumError('data_dir_locked', `${path} is held by this process`);
    this.#locks.add(path);
    return { release: () => this.#locks.delete(path) };
  }

  /** Makes fsyncs hang, like a wedged disk, until the returned function is called. */
  holdSyncs(): () => void {
    const held: (() => void)[] = [];
    this.#held = held;
    return () => {
      this.#held = null;
      for (const run of held) queueMicrotask(run);
    };
  }

  /** Returns a copy of the disk as a power loss would leave it now; this instance stays usable. */
  crash(options: CrashOptions): SimulatedFileSystem {
    const next = new SimulatedFileSystem(this.#hooksOnly());
    next.#names = this.#names.afterCrash(options.survives, options.sectorBytes ?? 512);
    next.capacityBytes = this.capacityBytes;
    return next;
  }

  /** Returns the disk as the next process finds it after kill -9, with unsynced data still in the page cache. */
  release(): SimulatedFileSystem {
    const next = new SimulatedFileSystem(this.#hooksOnly());
    next.#names = this.#names;
    next.capacityBytes = this.capacityBytes;
    this.#released = true;
    return next;
  }

  #hooksOnly(): SimulatedDiskOptions {
    const { hooks } = this.#options;
    return hooks === undefined ? {} : { hooks };
  }

  /** The files whose names are certain to survive a power loss, by path. */
  get durable(): ReadonlyMap<string, SimulatedInode> {
    return this.#names.durable;
  }

  /** True if a lost fsync was not followed by a real one, so that a power loss may drop acknowledged data. */
  get lies(): boolean {
    return this.#names.lies;
  }

  /** Returns an independent copy of the disk, for tests that corrupt it, and for another machine. */
  clone(options: SimulatedDiskOptions = {}): SimulatedFileSystem {
    const copy = new SimulatedFileSystem(options);
    copy.#names = this.#names.clone();
    return copy;
  }

  /** Returns a file's content for tests, which can then durably overwrite or remove it with `replace`. */
  content(path: string): Buffer {
    const inode = this.#names.get(path);
    if (inode === undefined) throw systemError('ENOENT', 'open', path);
    return inode.content();
  }

  replace(path: string, bytes: Uint8Array | null): void {
    const dir = parent(path);
    if (bytes === null) this.#names.unlink(dir, path);
    else (this.#names.get(path) ?? this.#names.create(dir, path)).replace(bytes);
    this.#names.syncDir(dir);
  }

  /** Runs one mutating operation, applying the fault injected for it. */
  change(operation: string, path: string, run: (lost: boolean) => void, half?: () => void): void {
    if (this.crashed || (this.#released && !this.#ending)) throw systemError('ECRASHED', operation, path);
    this.operations++;
    const fault = this.#faultOf(operation, path);
    assert(fault !== 'lost' || operation === 'sync', 'only the fsync of a file can be lost');
    if (fault === null || fault === 'lost') return run(fault === 'lost');
    if (fault === 'crash after') run(false);
    if (fault === 'short write' && half !== undefined) half();
    if (fault === 'crash before' || fault === 'crash after') {
      this.crashed = true;
      throw systemError('ECRASHED', operation, path);
    }
    throw systemError(fault === 'EIO' ? 'EIO' : 'ENOSPC', operation, path);
  }

  #faultOf(operation: string, path: string): Fault | 'lost' | null {
    const { failAt, fault, hooks } = this.#options;
    if (this.operations === failAt) return fault ?? 'EIO';
    return hooks?.fault(operation, path) ?? null;
  }

  later(run: () => void, done: IoDone): void {
    const complete = (): (() => void) => {
      const error = this.#end(run);
      // After a crash there is no process to notify.
      return () => (this.crashed || this.#released ? undefined : done(error));
    };
    const { hooks } = this.#options;
    if (this.#held !== null) this.#held.push(() => complete()());
    else if (hooks !== undefined) hooks.later(complete);
    else queueMicrotask(() => complete()());
  }

  /** Completes an asynchronous operation, as the kernel does even after its process was killed. */
  #end(run: () => void): Error | null {
    this.#ending = true;
    try {
      run();
      return null;
    } catch (error) {
      return error as Error;
    } finally {
      this.#ending = false;
    }
  }
}

function parent(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

function systemError(code: string, operation: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${operation} '${path}'`), { code });
}
