import { Buffer } from 'node:buffer';
import { assertDefined } from '../../base/assert.js';
import { TAG_BYTES_MAX } from '../../base/hash-slot.js';
import { valueOf } from '../../commands/arguments.js';
import { lagMsOf, lagOf, timeOf } from '../../kv/batch-time.js';
import type { CollectionChunk } from '../../kv/collections/chunk.js';
import type { ElementReader } from '../../kv/collections/elements.js';
import { collectionOf } from '../../kv/collections/open-collection.js';
import { parseRecord, type KeyMove, type State } from '../../kv/move-record.js';
import { PRIVATE, privateItem, privateItems, rangeOfKind } from '../../kv/private-records.js';
import type { Item, KvReader } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { copiedKey } from '../../replica/groups/common/state-copy.js';

/** The moves that a partition remembers, and the memory for the values of those that it has finished. */
const KEPT = { moves: 10_000, valueBytes: 4 * 1024 * 1024 } as const;

/** A record is named by the id of its move, and a hash tag (`stagingKey`). */
const RECORD_NAME = /^move:[0-9a-z]+\{[^}]*\}/;
const NAME_BYTES_MAX = 20 + TAG_BYTES_MAX;

/** One side of a MOVE (api/resp/across/move.ts), as far as its partition is replayed. */
export interface SeenMove {
  readonly move: KeyMove;
  /** The last state of the record. */
  state: State;
  /** The time at which the record was first seen in that state; -Infinity if the snapshot has it so. */
  timeMs: number;
  /** Null while the record exists. `given` means that the private value has become the key, and the batch has left it so. */
  end: 'given' | 'discarded' | null;
}

/** Follows the records of moves in one partition. A finished move leaves none, and the other side may be replayed less far. */
export class MoveHistory {
  /** By the name of the record, oldest first. */
  readonly seen = new Map<string, SeenMove>();
  /** Every move that had a record here after this time is in `seen`. */
  sinceMs: number;
  readonly #reader: () => KvReader;
  /** The originals that the source has discarded lately, oldest first. */
  readonly #values = new Map<string, { readonly value: CopiedKey; readonly bytes: number }>();
  #valueBytes = 0;

  constructor(reader: () => KvReader, sinceMs: number) {
    this.#reader = reader;
    this.sinceMs = sinceMs;
    for (const [name] of privateItems(this.#elements(), rangeOfKind(PRIVATE.move))) this.#note(name, -Infinity, null);
  }

  #elements(): ElementReader {
    return assertDefined(this.#reader().elementsOf?.(''), 'the state is local');
  }

  /** Precedes an uncompressed batch. Returns the function that must follow it, or null if the batch has no step of a move. */
  before(batch: Uint8Array): (() => void) | null {
    const bytes = Buffer.from(batch.buffer, batch.byteOffset, batch.length);
    let at = bytes.indexOf(PRIVATE.move, 0, 'latin1');
    if (at < 0) return null;
    // A leader logs a step as its calls or as its changes. Both spell the record's name, and a false match names no record.
    const values = new Map<string, Buffer | null>();
    for (; at >= 0; at = bytes.indexOf(PRIVATE.move, at + 1, 'latin1')) {
      const [name = ''] = RECORD_NAME.exec(bytes.toString('latin1', at, at + NAME_BYTES_MAX)) ?? [];
      if (name === '' || values.has(name)) continue;
      const [state, item] = [this.seen.get(name)?.state, this.#valueItem(name)];
      if (state === 'taken') this.#keepValue(name);
      values.set(name, item && Buffer.from(valueOf(item)));
    }
    const timeMs = timeOf(batch) + lagMsOf(lagOf(batch));
    return () => values.forEach((value, name) => this.#note(name, timeMs, value));
  }

  /** `value` is the private value before the step. */
  #note(name: string, timeMs: number, value: Buffer | null): void {
    const [known, record] = [this.seen.get(name), privateItem(this.#elements(), name)];
    const parsed = record && parseRecord(Buffer.from(valueOf(record)).toString());
    if (parsed === null && known?.end === null) {
      const item = known.state === 'taken' ? undefined : this.#reader().get(known.move.key);
      const isGiven = item !== undefined && value?.equals(valueOf(item)) === true;
      Object.assign(known, isGiven ? { end: 'given', timeMs } : { end: 'discarded' });
    } else if (parsed !== null && known?.state !== parsed.state) this.seen.set(name, { ...parsed, timeMs, end: null });
    for (const [oldest, { end }] of this.seen) {
      if (this.seen.size <= KEPT.moves) break;
      if (end === null && privateItem(this.#elements(), oldest) !== null) continue;
      this.sinceMs = Math.max(this.sinceMs, this.seen.get(oldest)?.timeMs ?? 0);
      this.seen.delete(oldest);
    }
  }

  /** True while the record exists. A flush deletes it without a step of the move. */
  isRunning(name: string): boolean {
    return privateItem(this.#elements(), name) !== null;
  }

  #valueItem(name: string): Item | null {
    return privateItem(this.#elements(), PRIVATE.value + name.slice(PRIVATE.move.length));
  }

  /** The original or the copy of a move, under its key; null if this side has none. */
  valueOf(name: string): CopiedKey | null {
    const [item, key = ''] = [this.#valueItem(name), this.seen.get(name)?.move.key];
    if (item === null) return this.#values.get(name)?.value ?? null;
    return copiedKey(key, item, 0, () => collectionOf(this.#elements(), key, item));
  }

  #keepValue(name: string): void {
    const item = this.#valueItem(name);
    let value = item === null || this.#values.has(name) ? null : this.valueOf(name);
    if (item === null || value === null) return;
    let bytes = value.key.length + item.source.length;
    if ('chunks' in value) {
      const chunks: CollectionChunk[] = [];
      for (const chunk of value.chunks()) {
        bytes += chunk.elements.length;
        if (bytes > KEPT.valueBytes) return;
        chunks.push(chunk);
      }
      value = { ...value, chunks: () => chunks };
    }
    this.#values.set(name, { value, bytes });
    this.#valueBytes += bytes;
    for (const [oldest, kept] of this.#values) {
      if (this.#valueBytes <= KEPT.valueBytes || oldest === name) break;
      this.#values.delete(oldest);
      this.#valueBytes -= kept.bytes;
    }
  }
}
