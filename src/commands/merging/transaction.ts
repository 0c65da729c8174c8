import { assertDefined } from '../../base/assert.js';
import { LIMITS } from '../../base/limits.js';
import type { Collection, ElementJournal } from '../../kv/collections/collection.js';
import { storesExpiringFields } from '../../kv/collections/field-expiry.js';
import { Hash } from '../../kv/collections/hash.js';
import { MemberSet } from '../../kv/collections/set.js';
import { SortedSet } from '../../kv/collections/sorted-set.js';
import { CommandAborted } from '../../kv/containment.js';
import { FIRST_WRITER_LEVEL } from '../../kv/feature-level.js';
import type { Sketch } from '../../kv/hyperloglog.js';
import { elementValue } from '../../kv/merged/collection.js';
import { NO_BYTES, valueOfScore } from '../../kv/merged/fields.js';
import type { ElementType } from '../../kv/merged/generation.js';
import { COMPARISONS, type Comparison } from '../../kv/merged/register.js';
import type { CollectionType, Item, KeyEvent, KeyString } from '../../kv/types.js';
import type { Arguments, CallSpec } from '../definition.js';
import { levelRefusal } from '../table.js';
import { StagedTransaction, type KeysBelow, type StagingOptions, type Transaction } from '../transaction.js';
import type { EffectRecorder, Target } from './recorder.js';
import { intentOf, needsOrder, orderedPartOf, type Intent } from './rules.js';

const FLUSHED_PAGE = { end: null, limit: 1000, maxBytes: LIMITS.scanBytes } as const;

/** A transaction that also records its writes as the effects of a merging keyspace. */
export class RecordingTransaction extends StagedTransaction {
  /** Set if a call needs one order. The whole request then fails: Redis would have run the call, so no script expects it. */
  refusal: string | null = null;
  hasFlushed = false;
  readonly #recorder: EffectRecorder;
  /** The feature level that all members of the group can apply. */
  readonly #batchLevel: number;
  #intent: Intent = 'assign';
  #savepoint: number;

  constructor(below: KeysBelow, options: StagingOptions, recorder: EffectRecorder, batchLevel: number) {
    super(below, options);
    this.#batchLevel = batchLevel;
    this.#recorder = recorder;
    this.#savepoint = recorder.effects.savepoint;
    recorder.effects.budget = this.budget;
  }

  get loadMarks(): Transaction['loadMarks'] {
    return this.#recorder.hasGenerations ? this.#recorder : undefined;
  }

  #refuse(reason: string): never {
    this.refusal ??= reason;
    throw new CommandAborted(`ERR ${this.refusal}`);
  }

  override beginCall({ name, writes }: CallSpec, args: Arguments): void {
    if (!writes) return;
    const what = orderedPartOf(name, args);
    if (what !== null) this.#refuse(needsOrder(what));
    this.#intent = intentOf(name, args);
    if (this.#intent !== 'nx' || this.#batchLevel >= FIRST_WRITER_LEVEL) return;
    const { error } = levelRefusal({ name: `${name} NX`, level: FIRST_WRITER_LEVEL }, this.#batchLevel);
    this.#refuse(error.slice('ERR '.length));
  }

  override notify(event: KeyEvent, key: KeyString): void {
    this.#recorder.notify(event, key);
  }

  override put(key: KeyString, value: Uint8Array, expiresAtMs: number | null, isRaw?: boolean): void {
    const recorder = this.#recorder;
    if (this.#intent === 'assign') recorder.set(key, value, expiresAtMs ?? 0);
    else if (this.#intent === 'increment') recorder.incrementString(key, this.get(key), value);
    else if (this.#intent === 'update') recorder.update(key, this.get(key), value);
    else if (this.#intent === 'expire') recorder.expire(key, this.get(key), expiresAtMs ?? 0);
    super.put(key, value, expiresAtMs, isRaw);
  }

  beforeSketch(key: KeyString, sketch: Sketch): void {
    this.#recorder.sketch(key, this.get(key), sketch);
  }

  /** The effects of strings are recorded in `put`, which pages would bypass. */
  protected override isPaged(): boolean {
    return false;
  }

  /** A string takes the way through `put`. */
  override setExpiry(key: KeyString, expiresAtMs: number | null): void {
    const before = this.get(key);
    if (before?.type !== undefined) this.#recorder.expire(key, before, expiresAtMs ?? 0);
    super.setExpiry(key, expiresAtMs);
  }

  deleteExpired(key: KeyString, expiresAtMs: number, value?: Uint8Array): boolean {
    const recorder = this.#recorder;
    if (!recorder.hasGenerations) return this.delete(key);
    const deadlineMs = Math.max(1, expiresAtMs);
    if (value === undefined || this.#intent === 'expire') recorder.expire(key, this.get(key), deadlineMs);
    else recorder.set(key, value, deadlineMs);
    recorder.close(key, deadlineMs);
    return super.delete(key);
  }

  override delete(key: KeyString): boolean {
    const before = this.get(key);
    if (before === null) return false;
    this.#recorder.delete(key, before);
    return super.delete(key);
  }

  override clear(): void {
    for (let start: KeyString | null = ''; start !== null;) {
      const { items, next } = this.scan({ ...FLUSHED_PAGE, start });
      for (const [key, item] of items) this.#recorder.delete(key, item);
      start = next;
    }
    super.clear();
    this.hasFlushed = true;
  }

  override collection(key: KeyString, type: CollectionType): Collection | null {
    const collection = super.collection(key, type);
    if (collection !== null) collection.journal = new Journal(this.#recorder, collection, this.get(key), this.#intent);
    return collection;
  }

  override create(key: KeyString, type: CollectionType): Collection {
    if (type === 'list' || type === 'stream') this.#refuse(needsOrder(`A ${type}`));
    const collection = super.create(key, type);
    collection.journal = new Journal(this.#recorder, collection, null, this.#intent);
    return collection;
  }

  override store(collection: Collection, event?: string, expiredFields?: number): void {
    super.store(collection, event, expiredFields);
    const item = collection.type === 'hash' ? this.get(collection.key) : null;
    if (item !== null && storesExpiringFields(item)) this.#refuse(needsOrder('The expiry of a hash field'));
  }

  override rename(from: KeyString, to: KeyString): void {
    this.#recordCopy(from, to);
    super.rename(from, to);
  }

  override copy(from: KeyString, to: KeyString): void {
    this.#recordCopy(from, to);
    super.copy(from, to);
  }

  /** The other members may hold other elements under `from`, so each is written anew. A string takes the way through `put`. */
  #recordCopy(from: KeyString, to: KeyString): void {
    const item = assertDefined(this.get(from), 'the command has checked that the key exists');
    if (item.type === undefined) return;
    const target: Target = { key: to, part: item.type as ElementType, deadlineMs: item.expiresAtMs ?? 0 };
    this.#recorder.clear(to);
    for (const [member, value] of elementsOf(super.collection(from, item.type) as Collection))
      this.#recorder.assign(target, member, value);
    if (item.expiresAtMs !== undefined) this.#recorder.expirePrepared(to, item.expiresAtMs);
  }

  override save(isScript: boolean): void {
    this.#savepoint = this.#recorder.effects.savepoint;
    super.save(isScript);
  }

  override rollBack(): void {
    this.#recorder.effects.rollBack(this.#savepoint);
    super.rollBack();
  }

  override discard(): void {
    this.#recorder.effects.rollBack();
    super.discard();
  }
}

function comparisonOf(intent: Intent): Comparison | undefined {
  return COMPARISONS.find((each) => each === intent);
}

function* elementsOf(collection: Collection): Generator<readonly [member: Uint8Array, value: Uint8Array]> {
  if (collection.type === 'zset') {
    for (const { member, score } of new SortedSet(collection).entries()) yield [member, valueOfScore(score)];
  } else if (collection.type === 'hash') {
    for (const page of new Hash(collection).pages()) for (const { member, value } of page) yield [member, value];
  } else for (const page of new MemberSet(collection).pages()) for (const member of page) yield [member, NO_BYTES];
}

/** Records the writes of one call to one collection. */
class Journal implements ElementJournal {
  readonly #recorder: EffectRecorder;
  readonly #collection: Collection;
  /** Null for a new collection, which replaces what the key holds. */
  readonly #before: Item | null;
  readonly #intent: Intent;
  #target: Target | null = null;

  constructor(recorder: EffectRecorder, collection: Collection, before: Item | null, intent: Intent) {
    this.#recorder = recorder;
    this.#collection = collection;
    this.#before = before;
    this.#intent = intent;
  }

  #prepared(): Target {
    if (this.#target !== null) return this.#target;
    const { key, type } = this.#collection;
    this.#recorder.prepare(key, this.#before);
    return (this.#target = { key, part: type as ElementType, deadlineMs: this.#before?.expiresAtMs ?? 0 });
  }

  beforeSet(member: Uint8Array, given: Uint8Array | number): void {
    const target = this.#prepared();
    const value = typeof given === 'number' ? valueOfScore(given) : given;
    const isAdded =
      this.#intent === 'increment' &&
      this.#recorder.increment(target, member, elementValue(this.#collection, member), value);
    if (!isAdded) this.#recorder.assign(target, member, value, comparisonOf(this.#intent));
  }

  onRemoved(member: Uint8Array): void {
    this.#recorder.assign(this.#prepared(), member, null);
  }
}
