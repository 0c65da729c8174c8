import { Buffer } from 'node:buffer';
import { isKvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import type { CollectionType, CommandResult, Condition } from '../../../../kv/types.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick, weighted } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import {
  checkElements,
  checkSucceeded,
  COLLECTION_CALLS,
  COLLECTION_TYPES,
  consumeStream,
  elementsIn,
  padded,
  type Words,
} from '../collection-calls.js';
import { commandOf, TAGS, type ClientParts, type MixedClient } from './client.js';

/** Element sizes in bytes. One of 800 fills more than half of a leaf. */
const ELEMENT_BYTES = [0, 100, 800, 800, 1700];
/** Elements of 800 bytes that give a sorted set or a stream a tree of three levels. */
const BULK_ELEMENTS = 60;
const ELEMENTS_MAX = 100;
const TTL_MS = '50';

/** Runs all calls in ARGV, each preceded by its number of words. */
const RUN_ALL = `
local at = 1
while at <= #ARGV do
  redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end`;

/** Returns the step that a step key shows, after raising it to ARGV[1] + 1 if it is below ARGV[1]. */
const FENCE = `
local step = tonumber(redis.call('GET', KEYS[1]) or 0)
if step < tonumber(ARGV[1]) then step = ARGV[1] + 1 end
redis.call('SET', KEYS[1], step)
return step`;

/** The expected state of one collection. */
interface Slot {
  readonly type: CollectionType;
  tag: string;
  elements: Words;
  /** True once the key has a TTL: it is then whole or absent. */
  expires: boolean;
  /** The tag of the key that the collection last moved from, which must be absent. */
  formerTag: string | null;
}

interface Change {
  readonly calls: readonly Words[];
  readonly after: Partial<Slot>;
}

/**
 * Owns one collection of each type, which it grows, shrinks, renames or copies to other hash slots, deletes and lets expire, and
 * compares with a model at any replica.
 *
 * Each change is guarded by a step key with the collection's hash tag, and sets it to a new even number. After an unknown
 * outcome, a fence either finds that number or sets the next one, which voids the change. So the model is always exact.
 */
export class CollectionsClient implements MixedClient {
  readonly #parts: ClientParts;
  #history: HistoryId | null = null;
  /** Part of all key names, so that late requests for a dropped keyspace touch no current key. */
  #generation = 0;
  #slots: readonly Slot[] = [];
  /** The value of each tag's step key. */
  #steps = new Map<string, number>();
  #step = 0;
  #elements = 0;
  /** The change whose outcome is unknown. */
  #pending: { readonly slot: Slot; readonly after: Partial<Slot> } | null = null;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#restart(null);
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    await this.#settle();
    // The first round fills all collections, since a split may come early.
    for (const slot of this.#step === 0 ? this.#slots : []) await this.#change(slot, this.#drawChange(slot));
    // During a split the changes follow each other without a pause, so that some fall between its passes.
    do {
      const filled = this.#slots.filter(({ elements }) => elements.length > 0);
      const slot = pick(prng, filled.length > 0 && (cluster.isSplitting() || chance(prng, 0.5)) ? filled : this.#slots);
      await (chance(prng, 0.2) ? this.#audit(slot) : this.#change(slot, this.#drawChange(slot)));
    } while (cluster.isSplitting() && !cluster.isDraining && chance(prng, 0.8));
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    await connection.retryUntilDone(() => this.#settle());
    for (const at of cluster.replicas) {
      // An audit replaces all slots if it meets another creation of the keyspace.
      for (const index of this.#slots.keys()) {
        await connection.retryUntilDone(() => this.#audit(this.#slots[index] as Slot, at));
      }
    }
  }

  #restart(history: HistoryId | null): void {
    const { prng } = this.#parts;
    this.#history = history;
    this.#generation++;
    this.#steps = new Map();
    this.#pending = null;
    this.#slots = COLLECTION_TYPES.map((type) => ({
      type,
      tag: pick(prng, TAGS),
      elements: [],
      expires: false,
      formerTag: null,
    }));
  }

  /** Returns false, and starts anew, if a response comes from another creation of the keyspace than the model. */
  #isCurrent(history: HistoryId): boolean {
    const isCurrent = (this.#history ??= history) === history;
    if (!isCurrent) this.#restart(history);
    return isCurrent;
  }

  #keyOf(tag: string, name: string): string {
    const key = `${tag}${this.#parts.connection.name}.${this.#generation}:${name}`;
    if (name !== 'step') this.#parts.cluster.ledger.mayVanish(key);
    return key;
  }

  #drawChange({ elements, expires, tag, type }: Slot): Change {
    const { cluster, prng } = this.#parts;
    const key = this.#keyOf(tag, type);
    // Plans aim faults at the first key with a TTL, which is therefore left to other clients.
    const mayExpire = elements.length > 0 && cluster.statistics.mixed.keysExpired > 0;
    const kind = weighted(prng, [
      ['add', elements.length >= ELEMENTS_MAX ? 0 : cluster.isSplitting() ? 3 : 10],
      ['shrink', elements.length > 0 ? 3 : 0],
      ['rename', elements.length > 0 ? 8 : 0],
      ['expire', mayExpire ? 1 : 0],
      ['delete', 0.7],
    ] as const);
    if (expires || kind === 'delete') return { calls: [['del', key]], after: { elements: [], expires: false } };
    if (kind === 'expire') return { calls: [['pexpire', key, TTL_MS]], after: { expires: true } };
    const others = TAGS.filter((other) => other !== tag);
    const to = pick(prng, others);
    const target = this.#keyOf(to, type);
    // Every other move is a copy, which loads the records of an unpacked collection in blocks.
    const moving =
      this.#step % 4 === 0
        ? [['rename', key, target]]
        : [
            ['copy', key, target],
            ['del', key],
          ];
    const renaming: Change = { calls: moving, after: { tag: to, formerTag: tag } };
    if (kind === 'rename') return renaming;
    if (kind === 'shrink') {
      const count = prng.between(1, elements.length);
      const remaining = elements.length - count;
      const call = COLLECTION_CALLS[type].shrink(key, elements.slice(0, count), remaining);
      const isConsumed = type === 'stream' && count % 3 > 0;
      return {
        calls: isConsumed
          ? consumeStream(key, { count, remaining, step: this.#step, heapBytes: cluster.heapBytes })
          : [call],
        after: { elements: elements.slice(count) },
      };
    }
    const isBulk = chance(prng, 0.04);
    const added = Array.from({ length: isBulk ? BULK_ELEMENTS : prng.between(4, 12) }, () =>
      padded(`e${++this.#elements}`, isBulk ? 800 : pick(prng, ELEMENT_BYTES)),
    );
    const calls = COLLECTION_CALLS[type].add(key, added);
    const after = { elements: [...elements, ...added] };
    // A key that one transaction creates and renames would show in watches as the deletion of an absent key.
    if (elements.length === 0 || chance(prng, 0.6)) return { calls, after };
    return { calls: [...calls, ...renaming.calls], after: { ...after, ...renaming.after } };
  }

  async #change(slot: Slot, { after, calls }: Change): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const [stepKey, known] = [this.#keyOf(slot.tag, 'step'), this.#steps.get(slot.tag)];
    const condition: Condition =
      known === undefined ? { kind: 'absent' } : { kind: 'value', value: Buffer.from(String(known)) };
    const all = [...calls, ['set', stepKey, String((this.#step += 2))]];
    const keys = [
      stepKey,
      ...[...new Set([slot.tag, after.tag ?? slot.tag])].map((tag) => this.#keyOf(tag, slot.type)),
    ];
    const script = [
      'eval',
      RUN_ALL,
      String(keys.length),
      ...keys,
      ...all.flatMap((call) => [`${call.length}`, ...call]),
    ];
    const command = { ...commandOf(chance(prng, 0.4) ? [script] : all), guards: [{ key: stepKey, condition }] };
    try {
      const changes = ({ replies = [] }: CommandResult, history: HistoryId): Words => {
        // Only the step key is certain to change if the collection may be absent, as it is in a recreated keyspace.
        if (history === (this.#history ?? history)) return calls[0]?.[0] === 'del' ? [stepKey] : keys;
        // A script that fails on the absent collection does not reach its last call, which sets the step key.
        return isError(replies.at(-1)) ? [] : [stepKey];
      };
      const { history, result } = await connection.write(command, { changes });
      if (!this.#isCurrent(history)) return;
      if (result.held === false) throw new Violation('acknowledged-present', `${stepKey} is no longer ${known}`);
      checkSucceeded(result.replies);
      this.#steps.set(slot.tag, this.#step);
      Object.assign(slot, after);
      if (after.tag !== undefined) cluster.statistics.mixed.collectionsRenamed++;
    } catch (error) {
      if (isKvorumError(error) && error.code === 'outcome_unknown') this.#pending = { slot, after };
      throw error;
    }
  }

  /** Decides the outcome of the pending change. */
  async #settle(): Promise<void> {
    if (this.#pending === null) return;
    const { after, slot } = this.#pending;
    const fence = ['eval', FENCE, '1', this.#keyOf(slot.tag, 'step'), String(this.#step)];
    const { history, result } = await this.#parts.connection.write(commandOf([fence]));
    if (!this.#isCurrent(history)) return;
    checkSucceeded(result.replies);
    const step = Number(result.replies?.[0]);
    this.#pending = null;
    this.#steps.set(slot.tag, step);
    if (step === this.#step) Object.assign(slot, after);
  }

  /** Reads a collection and its former key from a replica's own state, which the session token keeps current. */
  async #audit({ elements, expires, formerTag, tag, type }: Slot, at?: SimProcess): Promise<void> {
    const { cluster, connection } = this.#parts;
    for (const each of formerTag === null ? [tag] : [tag, formerTag]) {
      const key = this.#keyOf(each, type);
      const { history, reply } = await connection.query(COLLECTION_CALLS[type].read(key), at && { at });
      // A replica may still serve a dropped keyspace, whose writes the session has forgotten.
      if (!this.#isCurrent(history) || cluster.isDropped(history)) return;
      const found = elementsIn(type, reply);
      checkElements(key, type, found, each !== tag || (expires && found.length === 0) ? [] : elements);
    }
    cluster.statistics.mixed.collectionsCompared++;
  }
}
