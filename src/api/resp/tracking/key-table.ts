import type { KeyString } from '../../../kv/types.js';

/** The heap of an entry in both directions, besides its key. */
const ENTRY_BYTES = 200;
const PROGRESS_ENTRIES = 16_384;
const NOBODY: readonly never[] = [];

/** A client's last read of a key. */
export interface Read {
  readonly keyspace: string;
  readonly slot: number;
  /** No change of the key's partition above this revision shows in the reply. */
  readonly revision: number;
  /** The tick in which the reply was written. */
  readonly tick: number;
}

interface Owned {
  readonly reads: Map<KeyString, Read>;
  bytes: number;
}

/** The keys that each client may have cached. As in Redis, a name stands for the keys of all databases. */
export class KeyTable<Owner extends object> {
  bytes = 0;
  /** The number of pairs of a key and a client. */
  items = 0;
  /** Most keys have one owner, and a Set for it would double the heap. */
  readonly #byKey = new Map<KeyString, Owner | Set<Owner>>();
  readonly #byOwner = new Map<Owner, Owned>();

  get keys(): number {
    return this.#byKey.size;
  }

  /** The client whose entries take the most bytes. */
  get largest(): Owner | undefined {
    let largest: readonly [Owner, Owned] | undefined;
    for (const entry of this.#byOwner) if (entry[1].bytes > (largest?.[1].bytes ?? 0)) largest = entry;
    return largest?.[0];
  }

  ownersOf(key: KeyString): Iterable<Owner> {
    const owners = this.#byKey.get(key);
    return owners === undefined ? NOBODY : owners instanceof Set ? owners : [owners];
  }

  countOf(owner: Owner): number {
    return this.#byOwner.get(owner)?.reads.size ?? 0;
  }

  bytesOf(owner: Owner): number {
    return this.#byOwner.get(owner)?.bytes ?? 0;
  }

  /** The keys of a client, oldest first. */
  keysOf(owner: Owner): Iterable<KeyString> {
    return this.#byOwner.get(owner)?.reads.keys() ?? NOBODY;
  }

  readOf(owner: Owner, key: KeyString): Read | undefined {
    return this.#byOwner.get(owner)?.reads.get(key);
  }

  add(owner: Owner, key: KeyString, read: Read): void {
    let owned = this.#byOwner.get(owner);
    if (owned === undefined) this.#byOwner.set(owner, (owned = { reads: new Map(), bytes: 0 }));
    if (owned.reads.size === owned.reads.set(key, read).size) return;
    this.#count(owned, key, 1);
    const owners = this.#byKey.get(key);
    if (owners instanceof Set) owners.add(owner);
    else this.#byKey.set(key, owners === undefined ? owner : new Set([owners, owner]));
  }

  delete(owner: Owner, key: KeyString): void {
    const owned = this.#byOwner.get(owner);
    if (owned?.reads.delete(key) !== true) return;
    if (owned.reads.size === 0) this.#byOwner.delete(owner);
    this.#unlist(owner, owned, key);
  }

  deleteAll(owner: Owner, onProgress: () => void): void {
    const owned = this.#byOwner.get(owner);
    if (owned === undefined) return;
    this.#byOwner.delete(owner);
    for (const key of owned.reads.keys()) {
      this.#unlist(owner, owned, key);
      if (this.items % PROGRESS_ENTRIES === 0) onProgress();
    }
  }

  #unlist(owner: Owner, owned: Owned, key: KeyString): void {
    this.#count(owned, key, -1);
    const owners = this.#byKey.get(key);
    if (!(owners instanceof Set)) this.#byKey.delete(key);
    else if (owners.delete(owner) && owners.size === 1) this.#byKey.set(key, owners.values().next().value as Owner);
  }

  #count(owned: Owned, key: KeyString, sign: 1 | -1): void {
    owned.bytes += sign * (ENTRY_BYTES + key.length);
    this.bytes += sign * (ENTRY_BYTES + key.length);
    this.items += sign;
  }
}
