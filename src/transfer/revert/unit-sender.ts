/** Sends the units of an undo or a rewind in requests of bounded size, and divides a request that its leader finds too large. */
import { ChunkBuilder, elementsOf, type CollectionChunk, type Element } from '../../kv/collections/chunk.js';
import type { BackupItem } from '../backup/format/items.js';
import type { Outcome, RevertTarget, Unit, WriteMode } from './target.js';
import { bytesOf } from './values.js';

/** A request is about one log entry, which a leader runs in a few milliseconds. */
const REQUEST = { bytes: 256 * 1024, units: 500 } as const;
/** The units of a rewind share one command, while each of an undo has its own. */
const REWIND_UNITS_MAX = 2000;
const REQUESTS_AT_ONCE = 4;

export function unitOf(parts: Partial<Unit>): Unit {
  return { items: [], deleted: [], moves: [], patches: [], additions: [], ...parts };
}

function bytesOfUnit({ additions, deleted, items, patches }: Unit): number {
  let bytes = items.reduce((sum, item) => sum + bytesOf(item), 0);
  for (const { key } of [...deleted, ...patches]) bytes += key.length;
  for (const { key, name } of additions) bytes += key.length + name.length;
  for (const part of patches.flatMap(({ elements }) => elements.flat())) bytes += part?.length ?? 0;
  return bytes;
}

function halvesOf<Item>(items: readonly Item[]): readonly (readonly Item[])[] {
  const middle = Math.ceil(items.length / 2);
  return [items.slice(0, middle), items.slice(middle)].filter(({ length }) => length > 0);
}

/** `elements` are a part of those of one chunk, so they fit into one. */
function encoded(elements: readonly Element[]): Uint8Array {
  const builder = new ChunkBuilder();
  for (const element of elements) builder.add(element);
  return builder.take();
}

/** Units may take effect in any order, so no two of them may have the same key or element. */
export class UnitSender {
  readonly #cluster: Pick<RevertTarget, 'write'>;
  readonly #keyspace: string;
  readonly #mode: WriteMode;
  readonly #sending: Promise<void>[] = [];
  #queued: (readonly [Unit, (outcome: Outcome) => void])[] = [];
  #bytes = 0;

  constructor(cluster: Pick<RevertTarget, 'write'>, keyspace: string, mode: WriteMode) {
    this.#cluster = cluster;
    this.#keyspace = keyspace;
    this.#mode = mode;
  }

  /** Resolves when further units may be added. Rejects with the error of an earlier request. */
  async add(unit: Unit, onOutcome: (outcome: Outcome) => void): Promise<void> {
    const bytes = bytesOfUnit(unit);
    const unitsMax = this.#mode.rewindId === 0 ? REQUEST.units : REWIND_UNITS_MAX;
    if (this.#bytes + bytes > REQUEST.bytes || this.#queued.length >= unitsMax) this.#send();
    this.#queued.push([unit, onOutcome]);
    this.#bytes += bytes;
    if (this.#sending.length >= REQUESTS_AT_ONCE) await this.#sending.shift();
  }

  #send(): void {
    const queued = this.#queued;
    if (queued.length === 0) return;
    [this.#queued, this.#bytes] = [[], 0];
    const sent = this.#write(queued.map(([unit]) => unit)).then((outcomes) =>
      queued.forEach(([, onOutcome], at) => onOutcome(outcomes[at] as Outcome)),
    );
    sent.catch(() => undefined); // `add` or `finish` reports it.
    this.#sending.push(sent);
  }

  /** Only the leader knows its budget, which depends on its heap and its speed. A refused unit has had no effect. */
  async #write(units: readonly Unit[]): Promise<readonly Outcome[]> {
    const outcomes = [...(await this.#cluster.write(this.#keyspace, units, this.#mode))];
    const refused = outcomes.flatMap((outcome, at) => (outcome === 'too_large' ? at : []));
    if (units.length === 1 && refused.length === 1) return [await this.#writeStaged(units[0] as Unit)];
    for (const half of halvesOf(refused)) {
      const again = await this.#write(half.map((at) => units[at] as Unit));
      half.forEach((at, place) => (outcomes[at] = again[place] as Outcome));
    }
    return outcomes;
  }

  /** Stages all but one element of each last chunk, so that the unit stays one atomic write, and is as small as it can be. */
  async #writeStaged(unit: Unit): Promise<Outcome> {
    const items: BackupItem[] = [];
    for (const item of unit.items) {
      const { chunk } = item;
      const elements = chunk === undefined ? [] : elementsOf(chunk);
      if (chunk === undefined || elements.length < 2) items.push(item);
      else {
        const index = await this.#stageChunk(item, { ...chunk, elements: encoded(elements.slice(0, -1)) });
        if (typeof index === 'string') return index;
        items.push({ ...item, chunk: { ...chunk, index, elements: encoded(elements.slice(-1)) } });
      }
    }
    return items.every((item, at) => item === unit.items[at]) ? 'too_large' : await this.#sendNow({ ...unit, items });
  }

  async #sendNow(unit: Unit): Promise<Outcome> {
    return (await this.#cluster.write(this.#keyspace, [unit], this.#mode))[0] as Outcome;
  }

  /** Stages a chunk, if need be as several. Resolves to the index of the next one. */
  async #stageChunk(item: BackupItem, chunk: CollectionChunk): Promise<number | Outcome> {
    const outcome = await this.#sendNow(unitOf({ items: [{ ...item, chunk: { ...chunk, isLast: false } }] }));
    if (outcome === 'done') return chunk.index + 1;
    const halves = outcome === 'too_large' ? halvesOf(elementsOf(chunk)) : [];
    if (halves.length < 2) return outcome;
    let index: number | Outcome = chunk.index;
    for (const half of halves)
      if (typeof index === 'number') index = await this.#stageChunk(item, { ...chunk, index, elements: encoded(half) });
    return index;
  }

  /** Sends all but the last item of a key, which leaves the key as it is. Resolves to the last one; null if the staging has failed. */
  async stage(items: Iterable<BackupItem>): Promise<BackupItem | null> {
    let index: number | Outcome = 0;
    for (const item of items) {
      if (item.chunk === undefined) return item;
      const chunk: CollectionChunk = { ...item.chunk, index };
      if (chunk.isLast) return { ...item, chunk };
      index = await this.#stageChunk(item, chunk);
      if (typeof index === 'string') break;
    }
    return null;
  }

  async finish(): Promise<void> {
    this.#send();
    await Promise.all(this.#sending.splice(0));
  }
}
