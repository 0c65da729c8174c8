/** Turns the ledger of an undo into groups of differences, each of which is undone whole or kept whole. */
import { stringOf } from '../../commands/arguments.js';
import { expiryValue, isSameValue } from '../../commands/undo-calls.js';
import type { Collection } from '../../kv/collections/collection.js';
import {
  expiryOfElement,
  EXPIRY_NAME,
  readElement,
  type ElementName,
  type NamedType,
} from '../../kv/collections/named-elements.js';
import { isExpired } from '../../kv/collections/field-expiry.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { OrderedReplay, type ReplayedPartition } from '../archive/replayed-partition.js';
import type { ElementEntry, Entry, Member, Obstacle, Trace, UndoLedger } from './undo-ledger.js';
import type { UndoReplay } from './undo-replay.js';
import { isInForce } from './undo-traces.js';
import { isLock, isSame, liveAt } from './values.js';

/** A key or an element that the selected writes have left other than it should be. */
export type Difference = {
  readonly entry: Entry;
  readonly partition: ReplayedPartition | undefined;
  /** Null if it can be undone. */
  readonly obstacle: Obstacle | null;
  /** Set if others have only added to it, so that the inverse of the trace's amount would undo it. */
  readonly counter: Trace | null;
} & (
  | {
      readonly name: null;
      readonly former: CopiedKey | null;
      /** The revision that the key has, as a client sees it. */
      readonly revision: number;
      /** Reads the key again. Thousands of differences wait for their answers, and a value may have megabytes. */
      readonly present: () => CopiedKey | null;
    }
  | {
      readonly name: ElementName;
      readonly type: NamedType;
      readonly former: Uint8Array | null;
      readonly present: Uint8Array | null;
      /** See `Patch`. */
      readonly createdUntilMs: number | null;
    }
);

export interface Group {
  /** Names the group in the next plan too, unless it has changed. */
  readonly id: string;
  /** May be iterated several times, and need not fit in memory. An obstacle among them is one for all. */
  readonly parts: () => Iterable<Difference | Obstacle>;
}

export interface PlanOptions {
  readonly ledger: UndoLedger;
  readonly replay: UndoReplay;
  /** The cluster time by which keys and fields have expired. */
  readonly nowMs: number;
  readonly invertsIncrements: boolean;
}

/** The bounds of the independent elements of one key that share a write. */
const BATCH = { elements: 256, bytes: 64 * 1024 } as const;

/** A key at the end of the archive. */
class PresentKey {
  readonly entry: Entry;
  /** Null if the key is undone as a whole. */
  readonly type: NamedType | null;
  readonly #options: PlanOptions;
  readonly #partition: ReplayedPartition | undefined;
  /** A write that replaces the trace's own obstacle. */
  readonly #unseen: Obstacle | null;
  readonly #expiry: ElementEntry | null;
  readonly #collection: Collection | null = null;
  /** The key's expiry, or the one that it had last; 0 for none. */
  readonly #expiresAtMs: number;

  constructor(entry: Entry, options: PlanOptions) {
    const { ledger, nowMs, replay } = options;
    const partition = replay.partitionOf(entry);
    const stored = partition instanceof OrderedReplay ? partition.stored(entry.key) : null;
    const isUnseen = partition instanceof OrderedReplay && (stored?.item.modRevision ?? 0) !== entry.revision;
    this.entry = entry;
    this.#options = options;
    this.#partition = partition;
    this.#unseen = replay.unseenWrite(entry) ?? (isUnseen ? { reason: 'written' } : null);
    const isWhole = entry.obstacle === null && (entry.isReplaced || entry.type === 'stream');
    const type = this.#unseen !== null || isWhole ? null : entry.type;
    this.#expiry = type === null ? null : ledger.element(entry, EXPIRY_NAME);
    this.#expiresAtMs = stored === null ? entry.leftMs : (stored.item.expiresAtMs ?? 0);
    // The elements that a selected expiry has just taken are traced only once an entry has removed the key.
    const hasJustExpired = stored !== null && hasPassed(this.#expiresAtMs, nowMs) && isInForce(this.#expiry);
    this.type = hasJustExpired ? null : type;
    if (this.type !== null && stored !== null && !isExpired(stored.item, nowMs)) this.#collection = stored.open();
  }

  #judged(trace: Trace, obstacle: Obstacle | null, exists: boolean): Pick<Difference, 'counter' | 'obstacle'> {
    if (obstacle === null || obstacle !== trace.obstacle || trace.amount === null || !exists)
      return { obstacle, counter: null };
    return { obstacle: this.#options.invertsIncrements ? null : { ...obstacle, reason: 'counter' }, counter: trace };
  }

  whole(): Difference | null {
    const [{ entry }, { ledger, nowMs }, partition] = [this, this.#options, this.#partition];
    const stored = partition?.read(entry.key) ?? null;
    const [former, present] = [liveAt(ledger.saved(entry), nowMs), liveAt(stored, nowMs)];
    const isLeaderless = entry.obstacle?.reason === 'no_leader';
    const found =
      (isLeaderless ? null : this.#unseen) ?? entry.obstacle ?? (isLock(stored) ? { reason: 'lock' } : null);
    const { counter, obstacle } = this.#judged(entry, found, present !== null);
    // A counter may have its former value again by chance. Without a leader, the former value is unknown.
    const isUnchanged =
      counter === null ? !isLeaderless && isSame(former, present, found !== null) : counter.amount === 0n;
    if (isUnchanged) return null;
    return {
      entry,
      partition,
      obstacle,
      counter,
      name: null,
      former,
      revision: present?.revision ?? 0,
      present: reader(partition, entry, nowMs),
    };
  }

  element(element: ElementEntry): Difference | null {
    const [{ entry, type }, { nowMs }, expiry, collection] = [this, this.#options, this.#expiry, this.#collection];
    const { name } = element;
    const formerMs = Number(stringOf(expiry?.former ?? new Uint8Array(0)));
    const untilMs = isInForce(expiry) ? formerMs : this.#expiresAtMs;
    if (type === null || element.isSettled) return null;
    // An absent key gets its expiry with its first element, and none if that has passed.
    if (collection === null && (name === EXPIRY_NAME || hasPassed(untilMs, nowMs))) return null;
    const common = {
      entry,
      partition: this.#partition,
      name,
      type,
      createdUntilMs: collection === null ? untilMs : null,
    };
    if (name === EXPIRY_NAME) {
      const present = expiryValue(this.#expiresAtMs);
      // The former expiry would delete the elements of others at once.
      const obstacle = element.obstacle ?? (hasPassed(formerMs, nowMs) ? entry.obstacle : null);
      return isSameValue(element.former, present)
        ? null
        : { ...common, obstacle, counter: null, former: element.former, present };
    }
    // Somebody else has created the key anew, and the former one would have expired by now.
    const hasEnded = expiry?.isSettled === true && element.first < expiry.last && hasPassed(formerMs, nowMs);
    if (hasEnded) return null;
    const former = expiryOfElement(type, element.former) <= nowMs ? null : element.former;
    const present = readElement(collection, name, nowMs);
    const judged = this.#judged(element, element.obstacle, present !== null);
    const isUnchanged = judged.counter === null ? isSameValue(former, present) : judged.counter.amount === 0n;
    return isUnchanged ? null : { ...common, ...judged, former, present };
  }
}

function reader(partition: ReplayedPartition | undefined, { key }: Entry, nowMs: number): () => CopiedKey | null {
  return () => liveAt(partition?.read(key) ?? null, nowMs);
}

function hasPassed(expiresAtMs: number, nowMs: number): boolean {
  return expiresAtMs > 0 && expiresAtMs <= nowMs;
}

export function bytesOfElement({ former, name, present }: Difference & { readonly name: ElementName }): number {
  return name.length + (former?.length ?? 0) + (present?.length ?? 0);
}

export class UndoPlan {
  readonly #options: PlanOptions;

  private constructor(options: PlanOptions) {
    this.#options = options;
  }

  /** The plan is valid until the replay advances. */
  static async of(options: PlanOptions): Promise<UndoPlan> {
    const { ledger } = options;
    const grouped = function* (): Generator<PresentKey> {
      for (const entry of ledger.entries())
        if (entry.group !== 0 && !entry.isSettled) yield new PresentKey(entry, options);
    };
    // A key that is written whole undoes the transactions of all its elements.
    for (const { entry, type } of grouped()) {
      if (type === null && entry.hasElements)
        for (const { group } of ledger.elementsOf(entry)) ledger.join(entry.group, group);
    }
    await ledger.beginListing();
    for (const { entry, type } of grouped()) {
      for (const element of type === null ? [null] : ledger.elementsOf(entry)) {
        if (element?.group !== 0) ledger.list(entry, element);
        await ledger.flushIfFull();
      }
    }
    await ledger.flush();
    return new UndoPlan(options);
  }

  *groups(): Generator<Group, void, undefined> {
    const { ledger } = this.#options;
    for (const entry of ledger.entries()) {
      if (entry.isSettled) continue;
      const key = new PresentKey(entry, this.#options);
      if (key.type !== null) yield* this.#independent(key);
      const difference = key.type === null && entry.group === 0 ? key.whole() : null;
      if (difference !== null) yield { id: String(entry.id), parts: () => [difference] };
    }
    for (const [root, members] of ledger.groups()) yield { id: `group ${root}`, parts: () => this.#partsOf(members()) };
  }

  /** Yields the elements that are in no transaction: each conflict alone, and the others in batches. */
  *#independent(key: PresentKey): Generator<Group, void, undefined> {
    const groupOf = (parts: readonly Difference[]): Group => ({
      id: `${key.entry.id} ${parts[0]?.name}`,
      parts: () => parts,
    });
    let [batch, bytes] = [[] as Difference[], 0];
    for (const element of this.#options.ledger.elementsOf(key.entry)) {
      const difference = element.group === 0 ? key.element(element) : null;
      if (difference === null || difference.name === null) continue;
      if (difference.obstacle !== null) yield groupOf([difference]);
      else if (batch.push(difference) === BATCH.elements || (bytes += bytesOfElement(difference)) >= BATCH.bytes) {
        yield groupOf(batch);
        [batch, bytes] = [[], 0];
      }
    }
    if (batch.length > 0) yield groupOf(batch);
  }

  *#partsOf(members: Iterable<Member>): Generator<Difference | Obstacle, void, undefined> {
    let key: PresentKey | null = null;
    for (const member of members) {
      if ('reason' in member) yield member;
      else {
        if (key?.entry !== member.entry) key = new PresentKey(member.entry, this.#options);
        const difference = member.element === null ? key.whole() : key.element(member.element);
        if (difference !== null) yield difference;
      }
    }
  }
}
