import type { AddressEntry } from '../../base/addresses.js';
import { assert } from '../../base/assert.js';
import type { GroupId, OriginId } from '../../base/brand.js';
import type { NumberClaim } from '../../base/databases.js';
import { systemClock } from '../../base/clock.js';
import { LostWritesMemory } from '../lost-writes/memory.js';
import type { CheckpointStore, Storage, StorageIdentity, WritingIdentity } from '../storage.js';
import { identityOf, mintedBy, nextBoot, renewed, type WritingRecord } from '../writer-identity.js';
import { MemoryCheckpoint } from './memory-checkpoint.js';
import { MemoryLog } from './memory-log.js';
import { NO_REPAIR, type RepairRecord } from '../repair-record.js';

export interface MemoryStorageOptions {
  readonly identity: StorageIdentity;
  /** Generates a writer id, like StorageOptions.mintWriterId. */
  readonly mintWriterId?: () => string;
}

/** Opens a storage without a disk, for `memory: true` and for tests. It cannot fail. */
export async function openMemoryStorage(options: MemoryStorageOptions): Promise<Storage> {
  return new MemoryStorage(options);
}

class MemoryStorage implements Storage {
  readonly log = new MemoryLog();
  readonly reserve = null;
  readonly lostWrites = new LostWritesMemory();
  readonly folder = null;
  readonly formation = null;
  readonly setAsideBytes = 0;
  readonly history = null;
  featureLevel = 0;
  repair = NO_REPAIR;
  promiseMs = 0;
  addresses: readonly AddressEntry[] = [];
  peerHeapsMiB: Readonly<Record<string, number>> = {};
  readonly formerKeyspaces = [];
  numberClaims: readonly NumberClaim[] = [];
  readonly #checkpoints = new Map<GroupId, MemoryCheckpoint>();
  readonly #options: MemoryStorageOptions;
  readonly #mint: () => string;
  #writing: WritingRecord | null = null;
  #closed = false;

  constructor(options: MemoryStorageOptions) {
    this.#options = options;
    this.#mint = options.mintWriterId ?? mintedBy(systemClock);
  }

  /** Starts a new writer id in every run, because the previous run's writes are lost. */
  beginWriting(): WritingIdentity {
    this.#writing ??= nextBoot(null, false, this.#mint);
    return identityOf(this.#writing, true);
  }

  renewWriterId(above: readonly OriginId[] = []): WritingIdentity {
    assert(this.#writing !== null, 'a new writer id replaces an existing one');
    this.#writing = renewed(this.#writing, this.#options.identity.replica, above, this.#mint);
    return identityOf(this.#writing, true);
  }

  checkpoint(group: GroupId): CheckpointStore {
    assert(!this.#closed, 'a closed storage opens nothing');
    let store = this.#checkpoints.get(group);
    if (store === undefined) {
      store = new MemoryCheckpoint();
      this.#checkpoints.set(group, store);
    }
    return store;
  }

  groups(): readonly GroupId[] {
    return [...this.#checkpoints.keys()];
  }

  async forget(group: GroupId): Promise<void> {
    await this.#checkpoints.get(group)?.close();
    this.#checkpoints.delete(group);
    this.log.forget(group);
  }

  async closeCheckpoint(): Promise<void> {
    // The store holds the only copy of the state, so it stays open.
  }

  setAside(group: GroupId): void {
    this.#checkpoints.delete(group);
    this.log.reset(group);
  }

  pruneSetAside(): void {
    // Nothing that is set aside is kept.
  }

  onDamaged(): void {
    // In-memory storage has no files that could be damaged.
  }

  recordBootstrap(): void {
    assert(false, 'a storage in memory records no bootstrap');
  }

  recordFeatureLevel(level: number): void {
    this.featureLevel = level;
  }

  recordRepair(record: RepairRecord): void {
    this.repair = record;
  }

  recordHistory(): void {
    assert(false, 'only a data directory has a history');
  }

  recordPromise(promiseMs: number): void {
    this.promiseMs = promiseMs;
  }

  recordAddresses(addresses: readonly AddressEntry[]): void {
    this.addresses = addresses;
  }

  recordPeerHeaps(heapsMiB: Readonly<Record<string, number>>): void {
    this.peerHeapsMiB = heapsMiB;
  }

  recordNumberClaims(claims: readonly NumberClaim[]): void {
    this.numberClaims = claims;
  }

  onFailed(): void {
    // In-memory storage never fails, so no listener is kept.
  }

  async close(): Promise<void> {
    assert(!this.#closed, 'a storage is closed once');
    this.#closed = true;
    for (const store of this.#checkpoints.values()) await store.close();
    await this.log.close();
  }
}
