import { Buffer } from 'node:buffer';
import { stringOf, valueOf } from '../../commands/arguments.js';
import { PRIVATE_CHECK } from '../../commands/private-calls.js';
import { decodeBatch } from '../../kv/batch-reader.js';
import { lagMsOf, lagOf, timeOf } from '../../kv/batch-time.js';
import type { CollectionChunk } from '../../kv/collections/chunk.js';
import type { ElementReader } from '../../kv/collections/elements.js';
import { collectionOf } from '../../kv/collections/open-collection.js';
import { parseRecord, type KeyMove, type State } from '../../kv/move-record.js';
import { PRIVATE, privateItem, privateItems, rangeOfKind } from '../../kv/private-records.js';
import type { Item } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { copiedKey } from '../../replica/groups/common/state-copy.js';

/** The moves that a partition remembers, and the memory for the values of those that it has finished. */
const KEPT = { moves: 10_000, valueBytes: 4 * 1024 * 1024, elementBytes: 64 } as const;

/** One side of a MOVE (api/resp/across/move.ts), as far as its partition is replayed. */
export interface SeenMove {
  readonly move: KeyMove;
  /** The last state of the record. */
  state: State;
  /** The time at which the record was first seen in that state; -Infinity if the snapshot has it so. */
  timeMs: number;
  /** Null while the record exists. `given` means that the private value has become the key. */
  end: 'given' | 'discarded' | null;
}

/** Follows the records of moves in one partition. A finished move leaves none, and the other side may be replayed less far. */
export class MoveHistory {
  /** By the name of the record, oldest first. */
  readonly seen = new Map<string, SeenMove>();
  /** Every move that had a record here after this time is in `seen`. */
  sinceMs: number;
  readonly #elements: () => ElementReader;
  /** The originals that the source has discarded lately, oldest first. */
  readonly #values = new Map<string, { readonly value: CopiedKey; readonly bytes: number }>();
  #valueBytes = 0;

  constructor(elements: () => ElementReader, sinceMs: number) {
    this.#elements = elements;
    this.sinceMs = sinceMs;
    for (const [name] of privateItems(elements(), rangeOfKind(PRIVATE.move))) this.#note(name, -Infinity, false);
  }

  /** Precedes an uncompressed batch. Returns the function that must follow it, or null if the batch has no step of a move. */
  before(batch: Uint8Array): (() => void) | null {
    if (!Buffer.from(batch.buffer, batch.byteOffset, batch.length).includes(PRIVATE_CHECK, 0, 'latin1')) return null;
    const decoded = decodeBatch(batch);
    const steps = (decoded.ok ? decoded.commands : []).flatMap(({ calls }) => {
      const [check, ...rest] = calls?.list ?? [];
      const name = check?.name === PRIVATE_CHECK ? stringOf(check.args[0]) : '';
      return name.startsWith(PRIVATE.move) ? { name, gives: rest.some((call) => call.name === 'private.give') } : [];
    });
    for (const { name } of steps) if (this.seen.get(name)?.state === 'taken') this.#keepValue(name);
    const timeMs = timeOf(batch) + lagMsOf(lagOf(batch));
    return () => {
      for (const { name } of steps) this.#note(name, timeMs, steps.some((step) => step.name === name && step.gives));
    };
  }

  #note(name: string, timeMs: number, gives: boolean): void {
    const item = privateItem(this.#elements(), name);
    const [known, parsed] = [this.seen.get(name), item && parseRecord(Buffer.from(valueOf(item)).toString())];
    if (parsed === null) {
      if (known?.end === null) Object.assign(known, gives ? { end: 'given', timeMs } : { end: 'discarded' });
    } else if (known?.state !== parsed.state) this.seen.set(name, { ...parsed, timeMs, end: null });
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
        bytes += chunk.elements.reduce((sum, element) => sum + bytesOf(element), 0);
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

function bytesOf(part: unknown): number {
  if (part instanceof Uint8Array) return part.length;
  const inner: readonly unknown[] = typeof part === 'object' && part !== null ? Object.values(part) : [];
  return inner.reduce<number>((sum, each) => sum + bytesOf(each), inner.length > 0 ? KEPT.elementBytes : 0);
}
