/** Follows one key of an undo through a step of the replay: what the selected writes change, and what others write since. */
import { EVICTION, EXPIRY, partsOf, type Author } from '../../base/author.js';
import { valueOf } from '../../commands/arguments.js';
import { expiryValue, isSameValue } from '../../commands/undo-calls.js';
import type { Collection } from '../../kv/collections/collection.js';
import { isExpired } from '../../kv/collections/field-expiry.js';
import {
  expiryOfElement,
  EXPIRY_NAME,
  numberIn,
  numberOfElement,
  readElement,
  type ElementName,
  type NamedType,
} from '../../kv/collections/named-elements.js';
import { DECIMAL_CHARACTERS_MAX, decimalText, type Decimal } from '../../kv/decimal.js';
import { lengthOf } from '../../kv/paged-string.js';
import type { OrderedReplay, StoredKey } from '../archive/replayed-partition.js';
import { changedElements } from './changed-elements.js';
import { STRING, type Named } from './key-writes.js';
import type { ElementEntry, Entry, Obstacle, Trace, UndoLedger } from './undo-ledger.js';
import { isSame, liveAt } from './values.js';

/** The names of the clients of both commands. */
export const CLIENTS = { undo: 'kvorum-undo', rewind: 'kvorum-rewind' } as const;

/** The change of one key in one step. */
export interface KeyStep {
  readonly partition: OrderedReplay;
  /** The partition before the step. */
  readonly twin: OrderedReplay;
  readonly author: Author | null;
  readonly timeMs: number;
  /** The revision of the step's last write to the key. */
  readonly position: number;
  /** The group of the step's transactions; 0 if it has none, or is not selected. */
  readonly group: number;
  /** True if the key was deleted or replaced. */
  readonly isWhole: boolean;
  readonly named: () => ReadonlyMap<ElementName, Named> | undefined;
}

/** The change of a string or an element, as far as it can be a counter. */
interface Counted {
  /** 0 for an absent value, and null for one that is no number. */
  readonly before: Decimal | null;
  readonly after: Decimal | null;
  readonly exists: boolean;
  /** False if the expiry has changed, which no inverse would take back. */
  readonly keepsExpiry: boolean;
}

const NO_COUNTER: Counted = { before: null, after: null, exists: false, keepsExpiry: false };

export function newTrace(first: number): Trace {
  return { first, last: first, group: 0, obstacle: null, amount: 0n, isSettled: false };
}

function numberOfString(stored: StoredKey | null): Decimal | null {
  if (stored === null) return 0n;
  const { item } = stored;
  return item.type !== undefined || lengthOf(item) > DECIMAL_CHARACTERS_MAX ? null : numberIn(valueOf(item));
}

function expiryOf(stored: StoredKey | null): number {
  return stored?.item.expiresAtMs ?? 0;
}

/** Whether the increments explain the change. A transaction may also have deleted the counter before it added to it. */
function isIncrement({ after, before, exists }: Counted, increment: number | null | undefined): boolean {
  if (before === null || after === null || !exists || increment === null || increment === undefined) return false;
  const [change, size] = [after - before, before].map((each) => Number(decimalText(each))) as [number, number];
  return Math.abs(change - increment) <= 4 * Number.EPSILON * (1 + Math.abs(size) + Math.abs(increment));
}

export class KeyTracer {
  readonly #ledger: UndoLedger;
  readonly #entry: Entry;
  readonly #step: KeyStep;
  /** The time by which keys and fields have expired. */
  readonly #nowMs: number;
  #before: StoredKey | null;
  #after: StoredKey | null;

  /** The caller stores the entry afterwards. */
  constructor(ledger: UndoLedger, entry: Entry, step: KeyStep) {
    this.#ledger = ledger;
    this.#entry = entry;
    this.#step = step;
    this.#nowMs = step.partition.expiryMs;
    this.#before = step.twin.stored(entry.key);
    this.#after = step.partition.stored(entry.key);
  }

  get #obstacle(): Obstacle {
    return { reason: 'written', timeMs: this.#step.timeMs, author: this.#step.author };
  }

  /** Precedes each step. An expired key may be overwritten before an entry removes it, so its expiry is noted here. */
  async begin(): Promise<void> {
    const [entry, before] = [this.#entry, this.#before];
    // A flush, or a write in a gap of the archive, shows only in the revision.
    if ((before?.item.modRevision ?? 0) !== entry.revision && !entry.isSettled)
      this.#giveUpElements({ reason: 'written' });
    entry.revision = this.#after?.item.modRevision ?? 0;
    if (before === null || !isExpired(before.item, this.#nowMs)) return;
    const after = this.#after;
    this.#after = null;
    await this.#lapse(expiryOf(before) > 0 && expiryOf(before) <= this.#nowMs);
    [this.#before, this.#after] = [null, after];
  }

  /** For a key whose first selected write is this step. */
  beginAnew(): void {
    this.#entry.revision = this.#after?.item.modRevision ?? 0;
    if (this.#entry.isCreated) this.#before = null;
  }

  /** The key has expired or was evicted. That is in nobody's way, and a selected write may well have caused it. */
  async #lapse(hasExpired: boolean): Promise<void> {
    const [entry, ledger] = [this.#entry, this.#ledger];
    entry.amount = null;
    if (entry.isSettled) return;
    if (entry.type === null) entry.isSettled = liveAt(ledger.saved(entry), this.#nowMs) === null;
    else if (hasExpired && !isInForce(ledger.element(entry, EXPIRY_NAME))) entry.isSettled = true;
    else {
      entry.isReplaced = true;
      await this.#selectElements(entry.type, 0);
    }
  }

  #giveUpElements(obstacle: Obstacle): void {
    const entry = this.#entry;
    // The first write of somebody else to a collection may have been to another element.
    if (entry.type !== null || entry.obstacle === null) entry.obstacle = obstacle;
    entry.type = entry.amount = null;
  }

  /** True if the key has, or has had, another type than that of its traced elements. */
  #hasOtherType(): boolean {
    return [this.#before, this.#after].some((stored) => stored !== null && stored.item.type !== this.#entry.type);
  }

  #countedString(): Counted {
    const [before, after] = [this.#before, this.#after];
    const keepsExpiry = expiryOf(before) === expiryOf(after);
    return { before: numberOfString(before), after: numberOfString(after), exists: after !== null, keepsExpiry };
  }

  /** Notes a selected write. */
  async select(): Promise<void> {
    const [entry, { group, isWhole }] = [this.#entry, this.#step];
    if (this.#hasOtherType()) entry.type = null;
    if (entry.type === null) return this.#noteSelected(entry, this.#countedString(), group);
    entry.amount = null;
    entry.group = group || entry.group;
    entry.isReplaced ||= isWhole;
    await this.#selectElements(entry.type, group);
  }

  #noteSelected(trace: Trace, { after, before, exists, keepsExpiry }: Counted, group: number): void {
    const isCounter = before !== null && after !== null && keepsExpiry && (exists || trace.obstacle === null);
    trace.amount = isCounter && trace.amount !== null ? trace.amount + after - before : null;
    trace.last = this.#step.position;
    trace.group = this.#ledger.join(trace.group, group);
  }

  async #selectElements(type: NamedType, group: number): Promise<void> {
    const [entry, ledger, { partition, position }] = [this.#entry, this.#ledger, this.#step];
    const [old, now] = [this.#before?.open() ?? null, this.#after?.open() ?? null];
    const note = (name: ElementName, known: ElementEntry | null, former: Uint8Array | null, counted: Counted): void => {
      const element = known === null || known.isSettled ? { ...newTrace(position), name, former } : known;
      this.#noteSelected(element, counted, group);
      ledger.setElement(entry, element);
    };
    for (const name of changedElements(this.#before, this.#after, partition.written)) {
      const known = this.#element(type, name, old);
      const [before, after] = [readElement(old, name, this.#nowMs), readElement(now, name, this.#nowMs)];
      if (!isSameValue(before, after)) note(name, known, before, countedElement(type, before, after));
      const flushed = ledger.flushIfFull();
      if (flushed !== undefined) await flushed;
    }
    if (now === null && old !== null) entry.leftMs = expiryOf(this.#before);
    if (expiryOf(this.#before) === expiryOf(this.#after)) return;
    entry.isReplaced = true;
    note(EXPIRY_NAME, ledger.element(entry, EXPIRY_NAME), expiryValue(expiryOf(this.#before)), NO_COUNTER);
  }

  /** The entry of an element, in which an expiry of the field before this step is noted. */
  #element(type: NamedType, name: ElementName, old: Collection | null): ElementEntry | null {
    const element = this.#ledger.element(this.#entry, name);
    const hasExpired = (value: Uint8Array | null): boolean => expiryOfElement(type, value) <= this.#nowMs;
    if (element === null || type !== 'hash' || !hasExpired(readElement(old, name, 0))) return element;
    element.amount = null;
    element.isSettled ||= element.former === null || hasExpired(element.former);
    this.#ledger.setElement(this.#entry, element);
    return element;
  }

  /** Notes a write that stays. */
  async pass(): Promise<void> {
    const [entry, { author, isWhole, named, partition }] = [this.#entry, this.#step];
    if (author === EXPIRY || author === EVICTION) {
      if (this.#before !== null && this.#after === null) await this.#lapse(false);
      else if (entry.type !== null && !entry.isSettled) await this.#passElements(entry.type);
      return;
    }
    if (entry.type !== null && !entry.isSettled && !isWhole && !this.#hasOtherType()) {
      entry.obstacle ??= this.#obstacle;
      return await this.#passElements(entry.type);
    }
    const isFormer = (): boolean =>
      isSame(liveAt(this.#ledger.saved(entry), this.#nowMs), liveAt(partition.read(entry.key), this.#nowMs), true);
    // A change of the expiry alone is an increment by 0.
    const said = entry.amount === null ? undefined : (named()?.get(STRING) ?? (isWhole ? undefined : { increment: 0 }));
    this.#noteOther(entry, said === undefined ? NO_COUNTER : this.#countedString(), said, isFormer);
    if (!entry.isSettled && entry.type !== null) this.#giveUpElements(this.#obstacle);
  }

  #noteOther(trace: Trace, counted: Counted, named: Named | undefined, isFormer: () => boolean): void {
    const { addition, increment } = named ?? {};
    const isAdded = isIncrement(counted, increment);
    const settle = (): void => void Object.assign(trace, { isSettled: true, last: this.#step.position });
    const giveUp = (): void => void Object.assign(trace, { isSettled: false, obstacle: this.#obstacle, amount: null });
    if (trace.isSettled) {
      // An undo or a rewind may take back the write that has settled the trace, which the application does not.
      const isReverted = !isAdded && Object.values<string | null>(CLIENTS).includes(partsOf(this.#step.author).client);
      const isSubtracted = addition !== undefined && addition.first <= trace.last && trace.last <= addition.last;
      if (isSubtracted || (isReverted && !isFormer())) giveUp();
    } else if (addition !== undefined && addition.first <= trace.last && trace.first <= addition.last) {
      // An earlier undo has taken back these increments, or an unknown part of them.
      if (addition.first === trace.first && addition.last === trace.last && -addition.amount === trace.amount) settle();
      else giveUp();
    } else if (!isAdded && trace.obstacle === null && isFormer()) settle();
    else {
      if (trace.obstacle === null || (!isAdded && trace.amount !== null)) trace.obstacle = this.#obstacle;
      if (!isAdded) trace.amount = null;
    }
  }

  async #passElements(type: NamedType): Promise<void> {
    const [entry, ledger, { partition, position }] = [this.#entry, this.#ledger, this.#step];
    const [old, now, named] = [this.#before?.open() ?? null, this.#after?.open() ?? null, this.#step.named()];
    const pass = (name: ElementName): void => {
      const element = this.#element(type, name, old);
      // A consumer group may be large, and is written all the time.
      if (element === null || (element.obstacle !== null && element.amount === null && !element.isSettled)) return;
      const [before, after] = [readElement(old, name, this.#nowMs), readElement(now, name, this.#nowMs)];
      const said = named?.get(name);
      if (isSameValue(before, after) && said?.increment !== null) return;
      this.#noteOther(element, countedElement(type, before, after), said, () => isSameValue(element.former, after));
      ledger.setElement(entry, element);
    };
    for (const name of named?.keys() ?? []) if (name !== STRING) pass(name);
    for (const name of changedElements(this.#before, this.#after, partition.written)) {
      if (named?.has(name) !== true) pass(name);
      const flushed = ledger.flushIfFull();
      if (flushed !== undefined) await flushed;
    }
    const [beforeMs, afterMs] = [expiryOf(this.#before), expiryOf(this.#after)];
    if (now === null && old !== null) entry.leftMs = beforeMs;
    const expiry = now !== null && (old === null || beforeMs !== afterMs) ? ledger.element(entry, EXPIRY_NAME) : null;
    if (expiry === null) return;
    // A key that somebody else has created keeps its own expiry. The former one would delete that author's elements.
    if (old === null) Object.assign(expiry, expiry.isSettled ? {} : { isSettled: true, last: position });
    else this.#noteOther(expiry, NO_COUNTER, undefined, () => isSameValue(expiry.former, expiryValue(afterMs)));
    ledger.setElement(entry, expiry);
  }
}

/** Whether a selected write has changed the key's expiry, and nobody else since. */
export function isInForce(expiry: ElementEntry | null): expiry is ElementEntry {
  return expiry !== null && expiry.obstacle === null && !expiry.isSettled;
}

function countedElement(type: NamedType, before: Uint8Array | null, after: Uint8Array | null): Counted {
  if (type !== 'hash' && type !== 'zset') return NO_COUNTER;
  const keepsExpiry = expiryOfElement(type, before) === expiryOfElement(type, after);
  return {
    before: numberOfElement(type, before),
    after: numberOfElement(type, after),
    exists: after !== null,
    keepsExpiry,
  };
}
