/**
 * Turns merge batches that can no longer join their group into new writes. The effects on a key are applied to a copy of it,
 * as if they had arrived late, and the difference that this makes is expressed as ordinary calls.
 */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { OriginId } from '../../base/brand.js';
import { covers, type Dot, type Vector } from '../../base/dot.js';
import type { AppliedBatch } from '../../kv/dotted/types.js';
import { amountOf, subtract, valueOfAmount } from '../../kv/merged/amount.js';
import type { MergedCollection } from '../../kv/merged/collection.js';
import { effectsOf, type KeyEffect } from '../../kv/merged/effects.js';
import { deadlineOf, NO_KEY, shownItem, type ElementType, type MergedKey } from '../../kv/merged/key.js';
import type { GroupReader } from '../../kv/merged/reader.js';
import { scratchState } from '../../kv/merged/scratch.js';
import type { Stamp } from '../../kv/merged/stamp.js';
import type { MergedState } from '../../kv/merged/state.js';
import type { CallRequest, KeyString } from '../../kv/types.js';
import { stringOf, valueOf } from '../arguments.js';

export interface LateKey {
  readonly key: KeyString;
  readonly effects: (readonly [KeyEffect, Stamp])[];
  /** All dependencies of the batches. A write counts as having seen those with lower Lamport counters. */
  readonly seen: Vector;
}

const REMOVAL = { hash: 'hdel', set: 'srem', zset: 'zrem' } as const;

/** Groups the effects of one data directory's batches by key. */
export function lateKeysOf(batches: readonly AppliedBatch[]): LateKey[] {
  const seen = new Map<OriginId, number>();
  const keys = new Map<KeyString, LateKey>();
  for (const { counter, dependencies, origin, payload, seq, wallMs } of batches.toSorted(
    (a, b) => a.counter - b.counter,
  )) {
    for (const dot of [...dependencies, { origin, seq }]) if (!covers(seen, dot)) seen.set(dot.origin, dot.seq);
    for (const [position, effects] of effectsOf(payload).entries()) {
      const stamp = { origin, seq, counter: counter + position, wallMs };
      for (const effect of effects) {
        if (effect.kind === 'settle' || effect.kind === 'event' || effect.kind === 'dropItem') continue;
        const late = keys.get(effect.key) ?? { key: effect.key, effects: [], seen };
        late.effects.push([effect, stamp]);
        keys.set(effect.key, late);
      }
    }
  }
  return [...keys.values()];
}

/** The calls that make the change which the effects would have made. They must run once. Throws `checkpoint_corrupt`. */
export function compensatingCommands(state: MergedState, reader: GroupReader, late: LateKey): readonly CallRequest[] {
  const { key } = late;
  const before = reader.get(key) ?? null;
  const stored = reader.stored(key) ?? NO_KEY;
  const collections = stored.collections.map((each) => state.open(key, each));
  const touched = before?.type === undefined || collections.length > 1 ? null : touchedMembers(late, before.type);
  const copy = lateCopy(stored, collections, touched, late);
  const outcome = copy.keys.peek(key) ?? NO_KEY;
  const deadlineMs = deadlineOf(outcome);
  const after = shownItem(outcome, 0);
  const calls = new KeyCalls(key);
  const type = (touched === null ? after : before)?.type as ElementType | undefined;
  const isGone = (after === null && touched === null) || (deadlineMs > 0 && deadlineMs <= reader.nowMs);
  const kept = !isGone && before?.type === type ? before : null;
  if (kept !== before) calls.add('del');
  if (isGone) return calls.list;
  if (type === undefined) calls.changeString(kept && valueOf(kept), valueOf(after), outcome.shares.length > 0);
  else calls.changeElements(kept && (collections[0] ?? null), copy.draft(key).collection(type), touched);
  if (deadlineMs === (kept?.expiresAtMs ?? 0)) return calls.list;
  if (deadlineMs === 0) calls.add('persist');
  else calls.add('pexpireat', latin1ToBytes(String(deadlineMs)));
  return calls.list;
}

/** The members that the effects write in a collection of `type`; null if they may change anything else but its deadline. */
function touchedMembers({ effects }: LateKey, type: string): readonly Uint8Array[] | null {
  const members = new Map<string, Uint8Array>();
  for (const [effect] of effects) {
    if (effect.kind === 'cut' || effect.kind === 'expire') continue;
    if (!('member' in effect) || effect.part !== type) return null;
    members.set(stringOf(effect.member), effect.member);
  }
  return [...members.values()];
}

function* membersOf(collection: MergedCollection): Generator<Uint8Array> {
  for (const [member] of collection.entries()) yield member;
}

/** Copies a key with its `touched` members, or with all, and applies the effects. */
function lateCopy(
  stored: MergedKey,
  collections: readonly MergedCollection[],
  touched: readonly Uint8Array[] | null,
  { effects, key, seen }: LateKey,
): MergedState {
  const copy = scratchState();
  const draft = copy.draft(key);
  draft.join(stored, { mine: new Map(), theirs: new Map() });
  for (const from of collections) {
    const to = draft.collection(from.type);
    for (const member of touched ?? membersOf(from))
      to.replace(member, to.registerOf(member), from.resolved(member, from.registerOf(member)));
  }
  for (const [effect, stamp] of effects) {
    const hasSeen = (dot: Dot & { readonly counter?: number }): boolean =>
      dot.origin === stamp.origin || (covers(seen, dot) && (dot.counter ?? 0) < stamp.counter);
    draft.apply(effect, stamp, hasSeen);
  }
  copy.commit();
  return copy;
}

/** The increment that leads from one value to another; null unless both are numbers. */
function stepOf(
  before: Uint8Array | null,
  after: Uint8Array,
): { readonly by: Uint8Array; readonly suffix: string } | null {
  const [from, to] = [before === null ? 0 : amountOf(before), amountOf(after)];
  if (from === null || to === null) return null;
  const areIntegers = [before ?? after, after].every((value) => /^(?:0|-?[1-9]\d{0,18})$/.test(stringOf(value)));
  return { by: valueOfAmount(subtract(to, from)), suffix: areIntegers ? '' : 'float' };
}

function isSame(before: Uint8Array | null, after: Uint8Array): boolean {
  return before?.length === after.length && before.every((byte, at) => byte === after[at]);
}

/** The calls for one key. A counter changes by an increment, so that those of other clients meanwhile are kept. */
class KeyCalls {
  readonly list: CallRequest[] = [];
  readonly #key: Uint8Array;

  constructor(key: KeyString) {
    this.#key = latin1ToBytes(key);
  }

  add(name: string, ...args: readonly Uint8Array[]): void {
    this.list.push({ name, args: [this.#key, ...args.map((each) => new Uint8Array(each))] });
  }

  changeString(before: Uint8Array | null, after: Uint8Array, isCounter: boolean): void {
    if (isSame(before, after)) return;
    const step = isCounter ? stepOf(before, after) : null;
    if (step === null) this.add('set', after, latin1ToBytes('keepttl'));
    else this.add(`incrby${step.suffix}`, step.by);
  }

  /** Removals come last, since an emptied key loses its deadline. */
  changeElements(
    before: MergedCollection | null,
    after: MergedCollection,
    touched: readonly Uint8Array[] | null,
  ): void {
    const { type } = after;
    for (const [member, { shares }] of after.entries()) {
      const [old, value] = [before?.find(member) ?? null, after.valueOf(member)];
      if (isSame(old, value)) continue;
      const step = shares.length > 0 ? stepOf(old, value) : null;
      if (type === 'set') this.add('sadd', member);
      else if (type === 'zset') this.add(step === null ? 'zadd' : 'zincrby', step?.by ?? value, member);
      else this.add(step === null ? 'hset' : `hincrby${step.suffix}`, member, step?.by ?? value);
    }
    if (before === null) return;
    for (const member of touched ?? membersOf(before)) {
      if (before.find(member) !== null && after.find(member) === null) this.add(REMOVAL[type], member);
    }
  }
}
