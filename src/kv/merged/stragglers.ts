import { covers, type Dot, type Vector } from '../../base/dot.js';
import { LIMITS } from '../../base/limits.js';
import { copyOfValue } from '../byte-writer.js';
import { isTombstone, versionsOf, type DottedItem, type Version } from '../dotted/item.js';
import type { DottedState } from '../dotted/state.js';
import { Layers } from '../layers.js';
import { markKey, parseMark } from '../marks.js';
import { ObjectMemtable } from '../memtable.js';
import type { KvBase } from '../records.js';
import type { KeyString } from '../types.js';
import { partsOf, rankOf } from './generation.js';
import { valueBytesOf, type MergedKey } from './key.js';
import { recordsOf } from './pinned-keys.js';
import { STRAGGLERS, type Straggler } from './records.js';
import type { HasSeen } from './stamp.js';

/** The number of all marks of the index. */
const STRAGGLER = 1;
/** The bounds of one page. Its visits begin with the previous page, whose entries are obsolete by then. */
const PAGE = { writes: 500, visits: 1000, bytes: LIMITS.entryPayloadBytes } as const;

export type StragglerEntry = readonly [KeyString, Straggler];

/**
 * Keeps the latest plain write of each key that also has merged state, until a merge batch restates it (DESIGN.md).
 * The tombstone of a `dropItem` must never enter: it would delete the value that its command has adopted.
 */
export class Stragglers {
  readonly index: Layers<Straggler>;
  /** False once the index is known to be empty. */
  mayExist = true;
  readonly #keys: Layers<MergedKey>;
  readonly #plain: DottedState | undefined;

  constructor(base: KvBase, keys: Layers<MergedKey>, plain: DottedState | undefined) {
    this.index = new Layers(base, STRAGGLERS, ObjectMemtable<Straggler>);
    this.#keys = keys;
    this.#plain = plain;
  }

  /** Takes a put or delete of a plain batch. */
  onWrite(key: KeyString, version: Version): void {
    if (this.#keys.peek(key) !== null) this.#add(key, version);
  }

  /** Takes an item of a full sync, after the sender's merged keys were joined. `mine` is the vector from before the join. */
  onReceived(key: KeyString, item: DottedItem, mine: Vector): void {
    const stored = this.#keys.peek(key);
    if (stored === null) return;
    const mayBeDrop = (version: Version): boolean =>
      isTombstone(version) &&
      stored.writes.some(({ stamp }) => stamp.counter >= version.counter && !covers(mine, stamp));
    this.#addLatest(key, item, (version) => !covers(mine, version.write) && !mayBeDrop(version));
  }

  /** Precedes a `dropItem` or a received key, which may overwrite the item. `isNew`: the key has no merged state, and so no earlier drop. */
  beforeDrop(key: KeyString, hasSeen: HasSeen, isNew: boolean): void {
    this.#addLatest(key, this.#itemOf(key), (version) => !hasSeen(version.write) && (isNew || !isTombstone(version)));
  }

  /** Precedes the first effect on a key, after which its tombstone cannot be told from that of a drop. */
  beforeCreate(key: KeyString, { origin, seq }: Dot): void {
    this.#addLatest(key, this.#itemOf(key), ({ write }) => write.origin !== origin || write.seq !== seq);
  }

  #itemOf(key: KeyString): DottedItem | null {
    const plain = this.#plain;
    return plain === undefined || plain.size + plain.tombstones === 0 ? null : plain.items.peek(key);
  }

  #addLatest(key: KeyString, item: DottedItem | null, selects: (version: Version) => boolean): void {
    const version = item === null ? undefined : versionsOf(item).find(selects);
    if (version !== undefined) this.#add(key, version);
  }

  #add(key: KeyString, version: Version): void {
    const mark = markKey(STRAGGLER, key);
    const { counter, expiresAtMs: deadlineMs } = version;
    if (counter <= (this.index.peek(mark)?.counter ?? 0)) return;
    const value = isTombstone(version) ? null : copyOfValue(version);
    this.index.set(mark, { counter, deadlineMs, value });
    this.index.active.writtenBytes += value?.length ?? 0;
    this.mayExist = true;
  }

  /** The next writes to restate. Drops the obsolete entries before them, so an empty page need not be the last. Throws `checkpoint_corrupt`. */
  nextPage(): StragglerEntry[] {
    this.#plain?.checkComplete();
    const page: StragglerEntry[] = [];
    let [visits, bytes] = [0, 0];
    for (const [mark, straggler] of recordsOf(this.index, ({ value }) => value?.length ?? 0)) {
      const { key } = parseMark(mark);
      const stored = this.#keys.peek(key);
      if (stored !== null && isDue(straggler, stored)) page.push([key, straggler]);
      else this.index.set(mark, null);
      bytes += key.length + (straggler.value?.length ?? 0) + (stored === null ? 0 : valueBytesOf(stored));
      if (page.length >= PAGE.writes || ++visits >= PAGE.visits || bytes >= PAGE.bytes) return page;
    }
    this.mayExist = page.length > 0;
    return page;
  }
}

/** A delete replaces any earlier SET. A put replaces only an earlier plain write, and must not hide a type that is shown. */
function isDue({ counter, value }: Straggler, { generations, string }: MergedKey): boolean {
  if (string !== null && rankOf(string) >= counter) return false;
  if (value === null) return true;
  if (string?.ranksAfter === undefined) return false;
  return (partsOf(generations)[0] ?? 'string') === 'string';
}
