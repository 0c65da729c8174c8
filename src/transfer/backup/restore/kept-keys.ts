/** Finds the keys that `restore --missing` has kept although they differ from the backup. */
import { Buffer } from 'node:buffer';
import type { RestoredItems } from '../../../client/admin.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyString } from '../../../kv/types.js';
import type { RestoringClient } from '../../shared/cluster/frame-sender.js';
import { chosenKeyspace } from '../../shared/cluster/keyspace-copy.js';
import { ScratchDisk, type ScratchStore } from '../../shared/files/scratch-disk.js';
import type { DifferenceKind } from '../../shared/key-comparison.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import type { BackupChain } from '../backup-chain.js';
import { compareSaved, savedItems } from './saved-comparison.js';

/** Resolves when there is room for the next key. */
export type OnDiffering = (keyspace: string, key: KeyString, kind: DifferenceKind) => Promise<void>;

interface Selection {
  readonly names: ReadonlyMap<string, string>;
  readonly prefix?: string | undefined;
  readonly onDiffering?: OnDiffering;
}

/** The names that are written to the scratch store at once. */
const BATCH = { names: 50_000, bytes: 8 * 1024 * 1024 } as const;
const MARK = Uint8Array.of(1);

/**
 * A client whose restores keep the keys that exist, and which notes their names on disk. Only the write itself can tell that a key
 * was kept: a queue may be begun just before it, and be drained just after.
 */
export class KeptKeys implements RestoringClient, AsyncDisposable {
  readonly #client: KvorumClient;
  readonly #keyspaces = new Set<string>();
  #names: string[] = [];
  #bytes = 0;
  /** Resolves once the batches so far are written; null before the first one. */
  #scratch: Promise<{ readonly disk: ScratchDisk; readonly store: ScratchStore }> | null = null;
  #disk: ScratchDisk | null = null;

  constructor(client: KvorumClient) {
    this.#client = client;
  }

  async restoreItems(...[keyspace, items, options]: Parameters<KvorumClient['restoreItems']>): Promise<RestoredItems> {
    const restored = await this.#client.restoreItems(keyspace, items, { ...options, missing: true });
    const keys = (restored.keptKeysBase64 ?? []).map((name) => Buffer.from(name, 'base64').toString('latin1'));
    if (keys.length === 0) return restored;
    this.#keyspaces.add(keyspace);
    for (const key of keys) {
      this.#names.push(`${keyspace}/${key}`);
      this.#bytes += key.length;
    }
    if (this.#names.length >= BATCH.names || this.#bytes >= BATCH.bytes) await this.#flush();
    return restored;
  }

  #flush(): Promise<{ readonly disk: ScratchDisk; readonly store: ScratchStore }> {
    const marks = [...new Set(this.#names)].map((name) => [name, MARK] as const);
    [this.#names, this.#bytes] = [[], 0];
    const before =
      this.#scratch ?? ScratchDisk.create().then((disk) => ({ disk, store: (this.#disk = disk).newStore() }));
    // Frames are sent concurrently, and a store takes one write at a time.
    this.#scratch = before.then((scratch) => scratch.store.write(marks).then(() => scratch));
    return this.#scratch;
  }

  /** Reads the keyspaces in which keys were kept, after the last write. */
  async reportDiffering(chain: BackupChain, { names, onDiffering, prefix }: Selection): Promise<void> {
    if (this.#keyspaces.size === 0 || onDiffering === undefined) return;
    const { disk, store } = await this.#flush();
    for (const [saved, keyspace] of names) {
      if (!this.#keyspaces.has(keyspace)) continue;
      const view = await withRetries(RETRY_TIMEOUT_MS, () => chosenKeyspace(this.#client, keyspace));
      const isKept = (key: KeyString): boolean => store.reader.has(`${keyspace}/${key}`);
      const items = savedItems(chain, saved, prefix);
      for await (const { key, verdict } of compareSaved(this.#client, disk, view, items, isKept))
        if (verdict !== 'equal') await onDiffering(keyspace, key, verdict);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#scratch?.catch(() => undefined); // A request has reported the failure.
    await this.#disk?.close();
  }
}
