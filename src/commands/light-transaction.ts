import { assert, InvariantViolation } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { pinHiddenClass } from '../base/hidden-class.js';
import { LIMITS } from '../base/limits.js';
import { SmallMap } from '../base/small-map.js';
import type { SoleCall } from '../kv/batch-reader.js';
import { DirectWrites } from '../kv/collections/direct-writes.js';
import { encodeNextId, NEXT_ID_KEY, nextIdOf } from '../kv/collections/elements.js';
import type { ElementAccess } from '../kv/collections/open-collection.js';
import { failureOf } from '../kv/containment.js';
import type { CommandChanges, KvState } from '../kv/state.js';
import type { Item, KeyString } from '../kv/types.js';
import { Budget, UNLIMITED, WORK } from './budget.js';
import { admitArguments } from './execute.js';
import { MeteredElements } from './metered-elements.js';
import { runCall } from './table.js';
import { KeyWrites, type Transaction } from './transaction.js';
import type { CallSpec, Reply } from './types.js';
import { expiryTimeOf } from './values.js';

/** The element map of a light call, whose writes go straight to the memtable. */
class DirectElements extends MeteredElements {
  /** The record of the next id. The commit writes it, and so learns of the ids that the call has taken. */
  readonly changes = new SmallMap<string, Uint8Array | null>();
  readonly direct: DirectWrites;

  constructor(state: KvState, tx: LightTransaction) {
    super(state.elements, tx, () => expiryTimeOf(tx));
    this.direct = new DirectWrites(state.elements);
  }

  override set(key: string, value: Uint8Array | null): void {
    this.chargeWrite(value);
    this.direct.set(key, value);
  }

  override allocate(): number {
    const id = nextIdOf({ get: (key) => this.changes.get(key) ?? this.below.get(key) });
    const record = encodeNextId(id + 1);
    this.chargeRead(record);
    this.chargeWrite(record);
    this.changes.set(NEXT_ID_KEY, record);
    return id;
  }
}

/**
 * Applies the light calls (light.ts) of one entry and one feature level, each as a command of its own. A light call has
 * one key, whose item is committed when the call returns. Its records are written at once, and an undo log restores them
 * if the call throws.
 */
export class LightTransaction extends KeyWrites implements Transaction, CommandChanges {
  readonly level: number;
  readonly isPartition = false;
  readonly replyBytes = LIMITS.replyBytes;
  readonly clears = false;
  readonly changes = new SmallMap<KeyString, Item | null>();
  keyBytes = 0;
  valueBytes = 0;
  sizeDelta = 0;
  readonly #state: KvState;
  readonly #elements: DirectElements;
  /** The call's key and its current item; the key is null until the first lookup. */
  #key: KeyString | null = null;
  #item: Item | null = null;

  constructor(state: KvState, level: number) {
    super(new Budget(UNLIMITED, state.onProgress));
    this.level = level;
    this.#state = state;
    this.#elements = new DirectElements(state, this);
    pinHiddenClass(this);
  }

  /** Runs and commits a call. A call that fails (containment.ts) changes nothing. */
  apply(spec: CallSpec, { args, keyBytes, valueBytes }: SoleCall): Reply {
    const state = this.#state;
    const { changes, direct } = this.#elements;
    this.keyBytes = keyBytes;
    this.valueBytes = valueBytes;
    this.sizeDelta = this.expiredFields = 0;
    this.#key = null;
    this.changes.clear();
    changes.clear();
    const events = (this.events = state.history?.keepsCauses === true ? [] : null);
    let reply: Reply;
    try {
      reply = admitArguments(this, spec, args) ?? runCall(this, spec, args);
    } catch (error) {
      direct.rollBack();
      return { error: failureOf(error).error };
    }
    if (this.changes.size === 0) direct.rollBack();
    else {
      direct.commit();
      state.commit(this);
      if (events !== null) state.history?.explain({ events });
    }
    return reply;
  }

  get elementChanges(): CommandChanges['elementChanges'] {
    return this.#elements.changes;
  }

  protected get revision(): Revision {
    return (this.#state.revision + 1) as Revision;
  }

  get isImporting(): boolean {
    return this.#state.isImporting;
  }

  get nowMs(): number {
    return this.#state.useTime();
  }

  get leadMs(): number {
    return this.#state.leadMs;
  }

  protected find(key: KeyString): Item | null {
    return this.#state.find(key);
  }

  protected elementsOf(): ElementAccess {
    return this.#elements;
  }

  protected current(key: KeyString): Item | null {
    if (key === this.#key) return this.#item;
    assert(this.#key === null, 'a light call has one key');
    const item = this.find(key);
    if (item !== null) this.budget.chargeBytes(item.end - item.start);
    this.#key = key;
    return (this.#item = item);
  }

  protected stage(key: KeyString, before: Item | null, item: Item | null): void {
    this.budget.charge(WORK.write);
    this.sizeDelta += Number(item !== null) - Number(before !== null);
    this.changes.set(key, (this.#item = item));
  }

  get size(): never {
    return refuse();
  }

  get random(): never {
    return refuse();
  }

  readonly scan = refuse;
  readonly clear = refuse;
  readonly edit = refuse;
  readonly setExpiry = refuse;
  readonly rename = refuse;
  readonly copy = refuse;
}

function refuse(): never {
  throw new InvariantViolation('a light call only reads and replaces its key');
}
