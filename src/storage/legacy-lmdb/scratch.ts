import { assertDefined } from '../../base/assert.js';
import { LIMITS } from '../../base/limits.js';
import { createSnapshotSource } from '../checkpoint/snapshot-chunks.js';
import { StoreDirectory } from '../runs/directory.js';
import { RunStore, type BottomLayer, type RunHost } from '../runs/index.js';
import { FileSpool } from '../runs/spool.js';
import type { CheckpointBranch, CheckpointStore, Spool } from '../storage.js';

/** The spools and the branch of an LMDB store, which cannot share files. They live in the subdirectory `scratch`. */
export class Scratch {
  readonly #host: RunHost;
  readonly #spools: StoreDirectory;

  /** Deletes the leftovers of a crash. */
  constructor(host: RunHost, dir: string) {
    this.#host = host;
    this.#spools = new StoreDirectory(host.fs, `${dir}/scratch`);
    this.remove();
  }

  remove(): void {
    const { fs } = this.#host;
    if (fs.existsSync(this.#spools.path)) fs.removeDirSync(this.#spools.path);
  }

  openSpool(): Spool {
    return new FileSpool(this.#host, this.#spools);
  }

  /** Opens runs above a snapshot of `store`. Their promotion copies all pairs. */
  openBranch(store: CheckpointStore): CheckpointBranch {
    const dir = `${this.#spools.path}/branch`;
    const trunk = new RunStore(this.#host, dir, store.mark && bottomOf(store));
    trunk.interrupt(); // The snapshot needs no migration.
    const branch = trunk.openBranch();
    const closeBranch = branch.close.bind(branch);
    return Object.assign(branch, {
      promote: () => this.#copy(branch, store),
      close: async () => {
        await closeBranch();
        await trunk.close();
        RunStore.remove(this.#host.fs, dir);
      },
    });
  }

  async #copy(branch: CheckpointBranch, store: CheckpointStore): Promise<void> {
    const mark = assertDefined(branch.mark, 'a promoted branch has a checkpoint');
    const pairs = branch.range('', null)[Symbol.iterator]();
    const source = createSnapshotSource(mark, pairs, () => pairs.return?.());
    const sink = store.openInstall();
    try {
      for (let chunk; (chunk = source.next(LIMITS.snapshotChunkBytes)) !== null; await this.#host.pause())
        sink.write(chunk);
      await sink.finish();
    } catch (error) {
      sink.abort();
      throw error;
    } finally {
      source.close();
    }
  }
}

function bottomOf(store: CheckpointStore): BottomLayer {
  const snapshot = store.openSnapshot();
  const reader = assertDefined(snapshot.reader, 'a snapshot of pairs has a reader');
  const close = async (): Promise<void> => snapshot.close();
  return {
    mark: snapshot.mark,
    bytes: store.bytes,
    get: (key) => reader.get(key),
    has: (key) => reader.has(key),
    range: (...bounds) => reader.range(...bounds),
    close,
    remove: close,
  };
}
