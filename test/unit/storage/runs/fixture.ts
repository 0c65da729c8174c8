import type { Prng } from '../../../../src/base/prng.js';
import type { Scheduler } from '../../../../src/base/scheduler.js';
import type { File, OpenMode } from '../../../../src/storage/file-system.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunHost, RunStore, TINY_TUNING, type RunHostOptions } from '../../../../src/storage/runs/index.js';
import type {
  CheckpointChange,
  CheckpointReader,
  KeyRange,
  SnapshotFormat,
  SnapshotSource,
  CheckpointStore,
} from '../../../../src/storage/storage.js';

export const DIR = '/data/group';

/** Runs short pauses as microtasks, and keeps longer timers until `fire`. */
export class TestScheduler implements Scheduler {
  readonly timers = new Set<() => void>();

  nextTurn(task: () => void): void {
    void Promise.resolve().then(task);
  }

  every(): () => void {
    throw new Error('the run store has no periodic timer');
  }

  after(delayMs: number, task: () => void): () => void {
    if (delayMs < 1) this.nextTurn(task);
    else this.timers.add(task);
    return () => void this.timers.delete(task);
  }

  fire(): void {
    const due = [...this.timers];
    this.timers.clear();
    for (const task of due) task();
  }
}

/** A simulated disk that counts reads and open files. */
export class CountingDisk extends SimulatedFileSystem {
  reads = 0;
  readBytes = 0;
  openFiles = 0;

  override openSync(path: string, mode: OpenMode): File {
    const file = super.openSync(path, mode);
    const read = file.readSync.bind(file);
    this.openFiles++;
    file.closeSync = (): void => void this.openFiles--;
    file.readSync = (target, position): number => {
      this.reads++;
      this.readBytes += target.length;
      return read(target, position);
    };
    return file;
  }
}

export interface Opened {
  readonly host: RunHost;
  readonly store: RunStore;
  readonly scheduler: TestScheduler;
  /** The errors passed to `onFailed`, and the damage that merges have met. */
  readonly failures: Error[];
}

export function openStore(fs: SimulatedFileSystem, options: Partial<RunHostOptions> = {}): Opened {
  const scheduler = new TestScheduler();
  const failures: Error[] = [];
  const host = new RunHost({
    fs,
    scheduler,
    jobs: 'inline',
    tuning: TINY_TUNING,
    onFailed: (error) => failures.push(error),
    onDamaged: (_dir, error, foundBy) => void (foundBy === 'compaction' && failures.push(error)),
    ...options,
  });
  return { host, scheduler, failures, store: new RunStore(host, DIR) };
}

export function keyAt(number: number): string {
  return `k${String(number).padStart(6, '0')}`;
}

export function text(value: Uint8Array | undefined): string | undefined {
  return value && Buffer.from(value).toString('latin1');
}

export function listed(pairs: Iterable<readonly [string, Uint8Array]>): string[] {
  return Array.from(pairs, ([key, value]) => `${key}=${text(value)}`);
}

export function contentOf(store: CheckpointReader): string {
  return listed(store.range('', null)).join('\n');
}

export function diskBytes(fs: SimulatedFileSystem): number {
  return fs.listSync(DIR).reduce((sum, name) => sum + fs.content(`${DIR}/${name}`).length, 0);
}

export function chunksOf(source: SnapshotSource): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let chunk = source.next(4096); chunk !== null; chunk = source.next(4096)) chunks.push(chunk);
  source.close();
  return chunks;
}

export async function install(to: CheckpointStore, from: CheckpointStore, format: SnapshotFormat): Promise<void> {
  const chunks = chunksOf(from.openSnapshot(format));
  const sink = to.openInstall();
  try {
    for (const chunk of chunks) sink.write(chunk);
    await sink.finish();
  } finally {
    sink.abort();
  }
}

/** The reference for the run store: a map that is sorted whenever it is listed. */
export class Model {
  readonly pairs = new Map<string, string>();

  apply({ changes, dropped }: Write): void {
    for (const [start, end] of dropped) for (const key of this.#keysIn(start, end)) this.pairs.delete(key);
    for (const [key, value] of changes) {
      if (value === null) this.pairs.delete(key);
      else this.pairs.set(key, text(value) as string);
    }
  }

  list(start = '', end: string | null = null): string[] {
    return this.#keysIn(start, end).map((key) => `${key}=${this.pairs.get(key)}`);
  }

  #keysIn(start: string, end: string | null): string[] {
    return [...this.pairs.keys()].filter((key) => key >= start && (end === null || key < end)).sort();
  }
}

export interface Write {
  readonly changes: readonly CheckpointChange[];
  readonly dropped: readonly KeyRange[];
}

const KEYS = 300;

/** Draws a key. Some are prefixes or direct successors of others, and some have extreme bytes. */
export function drawKey(prng: Prng): string {
  const key = keyAt(prng.between(0, KEYS));
  const odd = [`${key}\0`, `${key}\xff`, key.slice(0, prng.between(1, 6)), '\0', '\xff\xff', `${'p'.repeat(90)}${key}`];
  return odd[prng.between(0, 40)] ?? key;
}

export function drawRange(prng: Prng): KeyRange {
  const from = prng.between(0, KEYS);
  if (prng.between(0, 2) > 0) return [keyAt(from), keyAt(from + prng.between(0, 30))];
  return [prng.between(0, 5) === 0 ? '' : drawKey(prng), prng.between(0, 5) === 0 ? null : drawKey(prng)];
}

/** Draws a checkpoint: scattered changes, or consecutive puts or deletes, and sometimes dropped ranges. */
export function drawWrite(prng: Prng): Write {
  const kind = prng.between(0, 5);
  const from = prng.between(0, KEYS);
  const value = (): Buffer => Buffer.alloc(prng.between(0, prng.between(0, 30) === 0 ? 1500 : 30), `${prng.uint32()}`);
  const changes = Array.from(
    { length: prng.between(0, prng.between(0, 1) === 0 ? 5 : 100) },
    (_, at): CheckpointChange => {
      if (kind === 0) return [keyAt(from + at), null];
      if (kind <= 2) return [keyAt(from + at), value()];
      return [drawKey(prng), prng.between(0, 7) < kind ? null : value()];
    },
  );
  const dropped = Array.from({ length: prng.between(0, 5) === 0 ? prng.between(1, 3) : 0 }, () => drawRange(prng));
  return { changes, dropped };
}
