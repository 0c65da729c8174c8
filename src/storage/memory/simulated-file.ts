import { assert } from '../../base/assert.js';

/** Decides whether one unsynced change reached the disk before a power loss. */
export type Survives = (what: 'write' | 'truncate' | 'name') => boolean;

interface PendingWrite {
  readonly kind: 'write';
  readonly position: number;
  readonly bytes: Buffer;
}

interface PendingTruncate {
  readonly kind: 'truncate';
  readonly size: number;
}

const INITIAL_BYTES = 4096;

class GrowingBytes {
  bytes: Buffer = Buffer.alloc(0);
  size = 0;

  write(source: Uint8Array, position: number): void {
    const end = position + source.length;
    if (end > this.bytes.length) {
      const larger = Buffer.alloc(Math.max(end, this.bytes.length * 2, INITIAL_BYTES));
      larger.set(this.bytes);
      this.bytes = larger;
    }
    this.bytes.set(source, position);
    this.size = Math.max(this.size, end);
  }

  truncate(size: number): void {
    if (size < this.size) this.bytes.fill(0, size, this.size);
    if (size > this.size) this.write(Buffer.alloc(size - this.size), this.size);
    this.size = size;
  }

  copy(): GrowingBytes {
    const copy = new GrowingBytes();
    copy.bytes = Buffer.from(this.bytes);
    copy.size = this.size;
    return copy;
  }
}

/**
 * A simulated file: the content that readers see (`seen`), the durable content, and the unsynced changes between them,
 * in order. A crash keeps any subset of the unsynced sectors, as a real page cache does.
 */
export class SimulatedInode {
  #seen = new GrowingBytes();
  #durable = new GrowingBytes();
  #pending: (PendingWrite | PendingTruncate)[] = [];
  /** Number of changes that precede `#pending[0]`. */
  #settled = 0;
  /** Changes acknowledged by lost fsyncs: included in `#durable`, but at risk in a power loss. */
  #lied: (PendingWrite | PendingTruncate)[] = [];
  /** The durable content without the changes of lost fsyncs; null if there are none. */
  #truth: GrowingBytes | null = null;

  get size(): number {
    return this.#seen.size;
  }

  read(target: Uint8Array, position: number): number {
    const available = Math.max(0, this.#seen.size - position);
    const count = Math.min(available, target.length);
    target.set(this.#seen.bytes.subarray(position, position + count));
    return count;
  }

  /** Records a write. Retains `bytes`, which the caller must not modify afterwards. */
  write(bytes: Buffer, position: number): void {
    if (position > this.#seen.size) this.truncate(position);
    this.#seen.write(bytes, position);
    this.#pending.push({ kind: 'write', position, bytes });
  }

  truncate(size: number): void {
    this.#seen.truncate(size);
    this.#pending.push({ kind: 'truncate', size });
  }

  /** Number of changes so far; an fsync that starts now must persist exactly these. */
  get changes(): number {
    return this.#settled + this.#pending.length;
  }

  /** Makes the first `changes` changes durable, including those of earlier lost fsyncs. */
  sync(changes: number = this.changes): void {
    for (const change of this.#settle(changes)) this.#keep(change);
    this.#lied = [];
    this.#truth = null;
  }

  /** Simulates a lost fsync: its changes look durable, but a power loss may drop them until a real fsync follows. */
  loseSync(changes: number = this.changes): void {
    const lost = this.#settle(changes);
    if (lost.length === 0) return;
    this.#truth ??= this.#durable.copy();
    this.#lied.push(...lost);
    for (const change of lost) this.#keep(change);
  }

  /** True if a power loss could drop data that an fsync acknowledged. */
  get lies(): boolean {
    return this.#lied.length > 0;
  }

  #keep(change: PendingWrite | PendingTruncate): void {
    if (change.kind === 'write') this.#durable.write(change.bytes, change.position);
    else this.#durable.truncate(change.size);
  }

  /** Simulates a failed fsync, which still marks the pages clean: a retry succeeds and saves nothing (fsyncgate). */
  failSync(changes: number = this.changes): void {
    this.#settle(changes);
  }

  #settle(changes: number): (PendingWrite | PendingTruncate)[] {
    const count = Math.max(0, changes - this.#settled);
    assert(count <= this.#pending.length, 'an fsync covers only changes that were made');
    this.#settled += count;
    if (count < this.#pending.length) return this.#pending.splice(0, count);
    const all = this.#pending;
    this.#pending = [];
    return all;
  }

  /** A view of the content that all fsyncs so far claim to be durable. */
  get durableBytes(): Buffer {
    return this.#durable.bytes.subarray(0, this.#durable.size);
  }

  /** Simulates bit rot in data at rest. */
  flipBit(position: number, bit: number): void {
    for (const image of [this.#seen, this.#durable]) {
      if (position < image.size) image.bytes[position] = (image.bytes[position] ?? 0) ^ (1 << bit);
    }
  }

  /** Returns the file as a power loss leaves it. `sectorBytes` is the atomic unit of a write. */
  afterCrash(survives: Survives, sectorBytes: number): SimulatedInode {
    const kept = (this.#truth ?? this.#durable).copy();
    for (const change of [...this.#lied, ...this.#pending]) {
      if (change.kind === 'truncate') {
        if (survives('truncate')) kept.truncate(change.size);
        continue;
      }
      for (let from = 0; from < change.bytes.length;) {
        const at = change.position + from;
        const until = Math.min(change.bytes.length, from + sectorBytes - (at % sectorBytes));
        if (survives('write')) keep(kept, change.bytes.subarray(from, until), at);
        from = until;
      }
    }
    return SimulatedInode.holding(kept);
  }

  /** Durably replaces the file's content, for tests. */
  replace(bytes: Uint8Array): void {
    const content = new GrowingBytes();
    content.write(bytes, 0);
    this.#seen = content;
    this.#durable = content.copy();
    this.#settle(this.changes);
    this.#lied = [];
    this.#truth = null;
  }

  content(): Buffer {
    return Buffer.from(this.#seen.bytes.subarray(0, this.#seen.size));
  }

  clone(): SimulatedInode {
    const clone = new SimulatedInode();
    clone.#seen = this.#seen.copy();
    clone.#durable = this.#durable.copy();
    clone.#pending = [...this.#pending];
    clone.#settled = this.#settled;
    clone.#lied = [...this.#lied];
    clone.#truth = this.#truth?.copy() ?? null;
    return clone;
  }

  private static holding(content: GrowingBytes): SimulatedInode {
    const inode = new SimulatedInode();
    inode.#durable = content;
    inode.#seen = content.copy();
    return inode;
  }
}

function keep(kept: GrowingBytes, bytes: Uint8Array, at: number): void {
  if (at > kept.size) kept.truncate(at);
  kept.write(bytes, at);
}

interface NameChange {
  readonly dir: string;
  readonly set: readonly [path: string, inode: SimulatedInode] | null;
  readonly remove: string | null;
  /** The rename of a directory. */
  readonly move?: readonly [from: string, to: string];
}

/**
 * The simulated directory entries, kept apart from file data: they are durable only after a directory fsync (rule W4).
 */
export class SimulatedNames {
  #seen = new Map<string, SimulatedInode>();
  #durable = new Map<string, SimulatedInode>();
  #pending: NameChange[] = [];

  get(path: string): SimulatedInode | undefined {
    return this.#seen.get(path);
  }

  /** Total size of all visible files. */
  get bytes(): number {
    return [...this.#seen.values()].reduce((sum, { size }) => sum + size, 0);
  }

  paths(): string[] {
    return [...this.#seen.keys()].toSorted();
  }

  has(dir: string): boolean {
    const prefix = `${dir}/`;
    for (const path of this.#seen.keys()) if (path.startsWith(prefix)) return true;
    return false;
  }

  /** The directory entries that are certain to survive a power loss. */
  get durable(): ReadonlyMap<string, SimulatedInode> {
    return this.#durable;
  }

  create(dir: string, path: string): SimulatedInode {
    const inode = new SimulatedInode();
    this.#change({ dir, set: [path, inode], remove: null });
    return inode;
  }

  rename(dir: string, from: string, to: string): void {
    const inode = this.#seen.get(from);
    if (inode === undefined) return this.#renameDirectory(dir, from, to);
    this.#change({ dir, set: [to, inode], remove: from });
  }

  /** Simplification: the unsynced entries below the directory become durable first. */
  #renameDirectory(dir: string, from: string, to: string): void {
    assert(this.has(from), 'only an existing file or directory is renamed');
    for (const change of this.#pending) if (`${change.dir}/`.startsWith(`${from}/`)) this.syncDir(change.dir);
    this.#change({ dir, set: null, remove: null, move: [from, to] });
  }

  unlink(dir: string, path: string): void {
    this.#change({ dir, set: null, remove: path });
  }

  syncDir(dir: string): void {
    const left: NameChange[] = [];
    for (const change of this.#pending) {
      if (change.dir === dir) apply(this.#durable, change);
      else left.push(change);
    }
    this.#pending = left;
  }

  /**
   * Returns the entries after a power loss. Each unsynced change survives independently, the worst that POSIX allows.
   */
  afterCrash(survives: Survives, sectorBytes: number): SimulatedNames {
    const kept = new Map(this.#durable);
    for (const change of this.#pending) if (survives('name')) apply(kept, change);
    const names = new SimulatedNames();
    for (const [path, inode] of kept) {
      const left = inode.afterCrash(survives, sectorBytes);
      names.#seen.set(path, left);
      names.#durable.set(path, left);
    }
    return names;
  }

  /** True if any visible or durable file has data covered only by a lost fsync. */
  get lies(): boolean {
    return [this.#seen, this.#durable].some((names) => [...names.values()].some((inode) => inode.lies));
  }

  /** Returns an independent copy in which all visible entries are durable, for tests that corrupt it. */
  clone(): SimulatedNames {
    const names = new SimulatedNames();
    for (const [path, inode] of this.#seen) {
      const copy = inode.clone();
      names.#seen.set(path, copy);
      names.#durable.set(path, copy);
    }
    return names;
  }

  #change(change: NameChange): void {
    apply(this.#seen, change);
    this.#pending.push(change);
  }
}

function apply(names: Map<string, SimulatedInode>, change: NameChange): void {
  if (change.remove !== null) names.delete(change.remove);
  if (change.set !== null) names.set(change.set[0], change.set[1]);
  if (change.move === undefined) return;
  const [from, to] = change.move;
  for (const [path, inode] of [...names].filter(([name]) => name.startsWith(`${from}/`))) {
    names.delete(path);
    names.set(to + path.slice(from.length), inode);
  }
}
