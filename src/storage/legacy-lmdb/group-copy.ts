/** The copy of one group's LMDB file into runs. Each step leaves files from which a restart goes on; see DESIGN.md. */
import { join } from 'node:path';
import { namesIn, type FileSystem } from '../file-system.js';
import { StoreDirectory } from '../runs/directory.js';
import { corrupt } from '../runs/errors.js';
import type { Manifest } from '../runs/manifest.js';
import { syncFile, type RunHost } from '../runs/run-host.js';
import type { Run, Slice } from '../runs/run.js';
import { OutputFile, TableWriter } from '../runs/table-writer.js';
import { tablePath, type TableInfo } from '../runs/table.js';
import { tableBytesFor } from '../runs/tuning.js';
import { readLmdb, type LmdbCheckpoint } from './lmdb-reader.js';

/** A generation got this name only when it was complete, so the highest one is current. */
const GENERATION = /^gen-(\d+)\.mdb$/;
/** The generations, the snapshots that were being received, and the lock files of both. */
const LMDB_FILE = /^gen-\d+(\.\d+)?\.(mdb|tmp)(-lock)?$/;
/** The directory of an unfinished full sync. */
const SCRATCH = 'scratch';

export class GroupCopy {
  readonly dir: string;
  readonly #host: RunHost;
  readonly #directory: StoreDirectory;
  readonly #manifest: Manifest | null;
  /** The LMDB file that still holds pairs of the group; null if only leftovers remain. */
  readonly source: string | null;

  /** Removes the tables of an interrupted copy. Throws checkpoint_corrupt, data_dir_newer or a system error. */
  constructor(host: RunHost, dir: string) {
    this.dir = dir;
    this.#host = host;
    this.#directory = new StoreDirectory(host.fs, dir);
    this.#manifest = this.#directory.recover();
    const highest = Math.max(0, ...namesIn(host.fs, dir).map((name) => Number(GENERATION.exec(name)?.[1] ?? 0)));
    this.source = highest === 0 || this.#manifest?.hasBottom === false ? null : join(dir, `gen-${highest}.mdb`);
  }

  /** Deletes all LMDB files but the source. */
  removeLeftovers(): void {
    removeLmdbFiles(this.#host.fs, this.dir, this.source);
  }

  /** Copies the source below the group's runs, which may hide some of its pairs, and deletes it. */
  async run(source: string): Promise<void> {
    await readLmdb(source, async (checkpoint) => {
      if (checkpoint.mark === null) {
        if (this.#manifest !== null) throw corrupt(source, 0, 'the checkpoint below the runs is missing');
        return;
      }
      const { mark, runs } = this.#manifest ?? { mark: checkpoint.mark, runs: [] };
      // Tables without a manifest would look like damage.
      if (this.#manifest === null) await this.#directory.commit({ mark, runs, hasBottom: true }, false);
      const run = await this.#writeRun(checkpoint);
      await this.#directory.commit({ mark, runs: run.length === 0 ? runs : [...runs, run], hasBottom: false }, true);
    });
    removeLmdbFiles(this.#host.fs, this.dir, null);
  }

  /** Writes durable tables, of which only the open block and the index are in memory. A failure gives their space back. */
  async #writeRun({ liveBytes, pairs }: LmdbCheckpoint): Promise<Run<TableInfo>> {
    const { fs, options, tuning } = this.#host;
    const tableBytes = tableBytesFor(tuning, liveBytes);
    const run: Slice<TableInfo>[] = [];
    const outputs: OutputFile[] = [];
    const iterator = pairs()[Symbol.iterator]();
    try {
      for (let pair = iterator.next(); pair.done !== true;) {
        const id = this.#directory.takeIds(1);
        const output = new OutputFile(fs, tablePath(this.dir, id));
        outputs.push(output);
        const imageBytesMax = run.length === 0 ? Math.min(tuning.embeddedBytes, tableBytes - 1) : -1;
        const writer = new TableWriter({ id, tuning, compresses: options.compresses === true, output, imageBytesMax });
        for (; pair.done !== true && writer.bytes < tableBytes; pair = iterator.next()) writer.addPair(...pair.value);
        const slice = writer.finish([]);
        if (slice !== null) run.push(slice);
        if (output.file !== null) await syncFile(output.file);
        output.close();
      }
      return run;
    } catch (error) {
      outputs.at(-1)?.close();
      for (const { path } of outputs) this.#directory.discard(path);
      throw error;
    } finally {
      iterator.return?.();
    }
  }
}

function removeLmdbFiles(fs: FileSystem, dir: string, kept: string | null): void {
  // After kill -9, the name of the file that replaces the others may not be durable yet.
  fs.syncDirSync(dir);
  if (fs.existsSync(join(dir, SCRATCH))) fs.removeDirSync(join(dir, SCRATCH));
  const paths = fs.listSync(dir).flatMap((name) => (LMDB_FILE.test(name) ? join(dir, name) : []));
  for (const path of paths) if (path !== kept) fs.unlinkSync(path);
  fs.syncDirSync(dir);
}
