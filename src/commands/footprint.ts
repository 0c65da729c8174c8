/**
 * The footprint of a request: the keys that its read-only commands have named, and those that it has changed. Client
 * tracking needs it from the replica that has run the request, so it travels as one more reply.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import type { KeyString } from '../kv/types.js';
import { stringOf } from './arguments.js';
import { calledCommand } from './container.js';
import { keysOf } from './table.js';
import type { StagedTransaction } from './transaction.js';
import type { CallSpec, Reply } from './types.js';

/** The size beyond which the keys are not listed. Each counts KEY_BYTES besides its name. */
const LISTED_BYTES_MAX = 1024 * 1024;
const KEY_BYTES = 16;
/** Tells a footprint from the plain reply of a release that ignores `CallRequest.wantsFootprint`. */
const MARK = '\nfootprint';

export interface Footprint {
  readonly hasWritten: boolean;
  /** The keys whose last use may have been a read; null if they are unknown. */
  readonly read: readonly KeyString[] | null;
  /** The keys that may have been written after a read. */
  readonly overwritten: readonly KeyString[];
  /** The changed keys; null for a flush or too many. */
  readonly changed: readonly KeyString[] | null;
}

/** The keys of a read-only command; none for any other. */
export function keysReadBy(spec: CallSpec, args: readonly Uint8Array[]): readonly KeyString[] {
  return calledCommand(spec, args)?.flags.includes('readonly') === true ? keysOf(spec, args) : [];
}

export class FootprintRecorder {
  /** True for a key that the request had changed before it read it. */
  readonly #read = new Map<KeyString, boolean>();
  readonly #overwritten = new Set<KeyString>();
  #bytes = 0;

  onCall(spec: CallSpec, args: readonly Uint8Array[], changes?: ReadonlyMap<KeyString, unknown>): void {
    for (const key of keysReadBy(spec, args)) {
      if (this.#bytes > LISTED_BYTES_MAX) return;
      if (this.#read.size < this.#read.set(key, changes?.has(key) === true).size) this.#bytes += KEY_BYTES + key.length;
    }
  }

  /** Notes a call that has written. Of its keys, those outside `changes` are only its sources. */
  onWritten(spec: CallSpec, args: readonly Uint8Array[], changes: ReadonlyMap<KeyString, unknown>): void {
    if (this.#read.size === 0) return;
    const keys = keysOf(spec, args);
    for (const key of keys) {
      const wasChanged = this.#read.get(key);
      if (wasChanged === undefined || !changes.has(key)) continue;
      this.#overwritten.add(key);
      // An earlier change hides whether the key is only a source here, so it counts as both.
      if (!wasChanged || keys.length === 1) this.#read.delete(key);
    }
  }

  /** `staged` is absent for a request that only reads. */
  reply(staged?: Pick<StagedTransaction, 'changes' | 'changesKeys' | 'clears'>): Reply {
    const isListed = this.#bytes <= LISTED_BYTES_MAX;
    return [
      { status: MARK },
      Number(staged?.changesKeys === true),
      isListed ? listOf(this.#read.keys()) : null,
      isListed ? listOf(this.#overwritten) : null,
      staged?.clears === true ? null : listOf(staged?.changes.keys() ?? []),
    ];
  }
}

function listOf(keys: Iterable<KeyString>): Reply {
  const list: Uint8Array[] = [];
  let bytes = 0;
  for (const key of keys) {
    bytes += KEY_BYTES + key.length;
    if (bytes > LISTED_BYTES_MAX) return null;
    list.push(latin1ToBytes(key));
  }
  return list;
}

/** Decodes `FootprintRecorder.reply`; null for any other reply. */
export function footprintIn(reply: unknown): Footprint | null {
  if (!Array.isArray(reply)) return null;
  const [mark, hasWritten, read, overwritten, changed] = reply as readonly unknown[];
  if ((mark as { readonly status?: unknown } | null | undefined)?.status !== MARK) return null;
  return {
    hasWritten: hasWritten === 1,
    read: keysIn(read),
    overwritten: keysIn(overwritten) ?? [],
    changed: keysIn(changed),
  };
}

function keysIn(list: unknown): KeyString[] | null {
  return Array.isArray(list) && list.every((key) => key instanceof Uint8Array) ? list.map(stringOf) : null;
}
