/**
 * The expired generations of a key that wait for the settler. While a member is down, a key can gather any number of them,
 * so they leave its record for records that are stored like those of a collection:
 *
 *   'd' deadline 'g' id   0
 *   'g' id                the generation (key-codec.ts)
 */
import { assertDefined } from '../../base/assert.js';
import { ByteWriter } from '../byte-writer.js';
import { PACKED } from '../collections/header.js';
import { OpenCollection } from '../collections/open-collection.js';
import { detach } from '../collections/record-slabs.js';
import { MARK_RECORD, markKey, parseMark } from '../marks.js';
import { decodeRecord } from '../records.js';
import type { KeyString } from '../types.js';
import type { MergedElements } from './collection.js';
import { deadlineOf, type Generation } from './generation.js';
import { compareIds, GENERATION_0, type GenerationId } from './generation-id.js';
import type { MergedKey, StoredArchive } from './key.js';

const writer = new ByteWriter();

/** Sorts as `compareIds` does. */
function recordOf({ ordinal, origin, seq }: GenerationId): string {
  return `g${origin}\0${markKey(seq, markKey(ordinal, ''))}`;
}

function markOf(deadlineMs: number, record = ''): string {
  return `d${markKey(deadlineMs, record)}`;
}

export class Archive {
  readonly #elements: MergedElements;
  readonly #records: OpenCollection;
  #firstMs: number;
  #lastMs: number;

  constructor(elements: MergedElements, key: KeyString, stored: StoredArchive | null) {
    const header = stored && { source: stored.header, start: 0, end: stored.header.length };
    this.#elements = elements;
    this.#records = new OpenCollection(elements, key, 'hash', header);
    this.#firstMs = stored?.firstMs ?? Infinity;
    this.#lastMs = stored?.lastMs ?? 0;
  }

  #decode(record: Uint8Array): Generation {
    return decodeRecord('a generation', new Uint8Array(record), (reader) =>
      this.#elements.codec.readGeneration(reader),
    );
  }

  get(id: GenerationId): Generation | undefined {
    const record = this.#records.get(recordOf(id));
    return record === null ? undefined : this.#decode(record);
  }

  /** The generation with the next higher id. */
  after(id: GenerationId): Generation | undefined {
    const [next] = this.#records.scan({ start: `${recordOf(id)}\0`, end: null, limit: 1 });
    return next && this.#decode(next[1]);
  }

  /** The first `limit` generations with a deadline in (`afterMs`, `toMs`]. */
  expiring(afterMs: number, toMs: number, limit: number): Generation[] {
    return this.#marks(afterMs + 1, toMs, limit).map(({ key }) =>
      this.#decode(assertDefined(this.#records.get(key), 'an archived deadline has its generation')),
    );
  }

  /** The known bounds keep a scan away from the tombstones of removed marks. */
  #marks(fromMs: number, toMs: number, limit: number, reverse = false): ReturnType<typeof parseMark>[] {
    const [firstMs, lastMs] = [Math.max(fromMs, this.#firstMs), Math.min(toMs, this.#lastMs)];
    if (firstMs > lastMs) return [];
    const range = { start: markOf(firstMs), end: markOf(lastMs + 1), limit, reverse };
    return this.#records.scan(range).map(([mark]) => parseMark(mark.slice(1)));
  }

  /** Adds a generation that has a deadline, without reading the checkpoint. */
  add(generation: Generation): void {
    const [record, deadlineMs] = [recordOf(generation.id), deadlineOf(generation)];
    this.#elements.codec.writeGeneration(writer, generation);
    this.#records.set(record, writer.take());
    this.#records.set(markOf(deadlineMs, record), MARK_RECORD);
    this.#firstMs = Math.min(this.#firstMs, deadlineMs);
    this.#lastMs = Math.max(this.#lastMs, deadlineMs);
  }

  /** Removes a generation, and returns it. */
  take(id: GenerationId): Generation | undefined {
    const generation = this.get(id);
    if (generation === undefined) return undefined;
    const [record, deadlineMs] = [recordOf(id), deadlineOf(generation)];
    this.#records.delete(record);
    this.#records.delete(markOf(deadlineMs, record));
    if (deadlineMs === this.#firstMs) this.#firstMs = this.#marks(0, Infinity, 1)[0]?.number ?? Infinity;
    if (deadlineMs === this.#lastMs) this.#lastMs = this.#marks(0, Infinity, 1, true)[0]?.number ?? 0;
    return generation;
  }

  /** Ends the use of this handle. Null: the archive is empty. */
  finish(): StoredArchive | null {
    const records = this.#records;
    if (this.#lastMs > 0) return { header: detach(records.encode()), firstMs: this.#firstMs, lastMs: this.#lastMs };
    if (records.id !== PACKED) this.#elements.release(records.id);
    return null;
  }
}

/** Yields the generations of a key by id, archived ones included, beginning at `from`. */
export function* generationsOf(
  elements: MergedElements,
  key: KeyString,
  stored: MergedKey,
  from = GENERATION_0,
): Generator<Generation> {
  const archive = stored.archive && new Archive(elements, key, stored.archive);
  let next = archive?.get(from) ?? archive?.after(from);
  for (const each of stored.generations) {
    for (; next !== undefined && compareIds(next.id, each.id) < 0; next = archive?.after(next.id)) yield next;
    if (compareIds(each.id, from) >= 0) yield each;
  }
  for (; next !== undefined; next = archive?.after(next.id)) yield next;
}
