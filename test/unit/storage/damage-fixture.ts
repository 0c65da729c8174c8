import { groupId, logIndex, originId, originLog, replicaId, term, type GroupId } from '../../../src/base/brand.js';
import { openStorage, type StorageOptions } from '../../../src/storage/index.js';
import { SimulatedFileSystem, type SimulatedDiskOptions } from '../../../src/storage/memory/simulated-file-system.js';
import { TINY_TUNING } from '../../../src/storage/runs/index.js';
import type { CheckpointChange, CheckpointMark, Damage, LogRecord, Storage } from '../../../src/storage/storage.js';
import { formedBy } from '../../fixtures/membership.js';

export const DIR = '/data/n1';
export const GROUP = groupId('default', 0);
export const OTHER = groupId('default', 1);
export const ORIGIN_LOG = originLog(GROUP, originId('n2~1'));
export const IDENTITY = `${DIR}/IDENTITY`;
export const AREA = `${DIR}/set-aside`;
export const FILES = `${DIR}/checkpoint/default%2F0`;
/** The last index of each log of `fill`. Checkpoints are at the same index. */
export const LAST = 12;

export function optionsOn(fs: SimulatedFileSystem, overrides: Partial<StorageOptions> = {}): StorageOptions {
  const identity = { cluster: 'demo', replica: replicaId('n1') };
  const sizes = { segmentBytes: 2500, preallocateBytes: 256, runTuning: { ...TINY_TUNING, pauseMs: 0 } };
  return { dir: DIR, identity, fsync: true, fs, ...sizes, ...overrides };
}

export function markAt(index: number): CheckpointMark {
  return { index: logIndex(index), term: term(1), membership: formedBy('n1'), meta: Buffer.alloc(0) };
}

export function entryAt(group: GroupId, index: number, text = 'old'): LogRecord {
  const payload = Buffer.alloc(60, text);
  return { kind: 'entry', group, entry: { index: logIndex(index), term: term(1), kind: 'noop', payload } };
}

export function append({ log }: Storage, ...records: readonly LogRecord[]): Promise<void> {
  return new Promise((resolve) => log.append(records, true, resolve));
}

export function pairs(text: string): CheckpointChange[] {
  return Array.from({ length: 40 }, (_, at) => [`key${String(at).padStart(2, '0')}`, Buffer.alloc(100, text)]);
}

/** Gives two groups a vote, entries in several segments and a checkpoint with tables. GROUP also has an origin log. */
export async function fill(storage: Storage): Promise<void> {
  const hardState = { term: term(1), vote: replicaId('n2'), commit: logIndex(0) };
  for (const group of [GROUP, OTHER]) await append(storage, { kind: 'hardState', group, hardState, memberships: null });
  for (let index = 1; index <= LAST; index++) {
    await append(storage, ...[GROUP, OTHER, ORIGIN_LOG].map((log) => entryAt(log, index)));
  }
  for (const group of [GROUP, OTHER]) await storage.checkpoint(group).write(markAt(LAST), pairs('old'));
}

/** A filled directory that was closed cleanly. */
export async function filledDisk(options: SimulatedDiskOptions = {}): Promise<SimulatedFileSystem> {
  const fs = new SimulatedFileSystem(options);
  const storage = await openStorage(optionsOn(fs));
  await fill(storage);
  await storage.close();
  return fs;
}

export interface CrashingDisk {
  readonly fs: SimulatedFileSystem;
  /** Starts `task`, and crashes the disk before its operation number `step`. Resolves to whether it came to that. */
  readonly crashesIn: (step: number, task: () => Promise<unknown>) => Promise<boolean>;
}

/** A filled directory for tests that crash at each step in turn. */
export async function crashingDisk(): Promise<CrashingDisk> {
  let left = Number.POSITIVE_INFINITY;
  let onCrash = (): void => undefined;
  const fs = await filledDisk({
    hooks: {
      fault: () => (--left === 0 ? (onCrash(), 'crash before') : null),
      later: (complete) => queueMicrotask(() => complete()()),
      onDurable: () => undefined,
    },
  });
  const crashesIn = async (step: number, task: () => Promise<unknown>): Promise<boolean> => {
    left = step;
    await Promise.race([new Promise<void>((resolve) => (onCrash = resolve)), task()]);
    left = Number.POSITIVE_INFINITY;
    return fs.crashed;
  };
  return { fs, crashesIn };
}

export function pathsIn(fs: SimulatedFileSystem, dir: string, pattern = /./): string[] {
  return fs
    .listSync(dir)
    .filter((name) => pattern.test(name))
    .map((name) => `${dir}/${name}`);
}

export function segmentsOf(fs: SimulatedFileSystem): string[] {
  return pathsIn(fs, `${DIR}/log`, /\.log$/);
}

export function tablesOf(fs: SimulatedFileSystem): string[] {
  return pathsIn(fs, FILES, /\.run$/);
}

export function flip(fs: SimulatedFileSystem, path: string, offset: number, mask = 1): void {
  const bytes = fs.content(path);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ mask, offset);
  fs.replace(path, bytes);
}

export function nextDamage(storage: Storage): Promise<Damage> {
  return new Promise((resolve) => storage.onDamaged(resolve));
}

/** Each way to restart after a crash: kill -9, and power losses that keep all, none or some of the unsynced changes. */
export function* restartsOf(fs: SimulatedFileSystem): Generator<SimulatedFileSystem> {
  for (const keeps of [[true], [false], [true, false], [false, true]]) {
    let count = 0;
    yield fs.crash({ survives: () => keeps[count++ % keeps.length] === true });
  }
  yield fs.release();
}
