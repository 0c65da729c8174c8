/**
 * Turns merge batches that can no longer join their group into new writes. The effects on a key are applied to a copy of it,
 * as if they had arrived late, and the difference that this makes is expressed as ordinary calls.
 */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { OriginId } from '../../base/brand.js';
import { covers, type Dot, type Vector } from '../../base/dot.js';
import type { AppliedBatch } from '../../kv/dotted/types.js';
import { amountOf, subtract, valueOfAmount } from '../../kv/merged/amount.js';
import { Archive } from '../../kv/merged/archive.js';
import type { MergedCollection } from '../../kv/merged/collection.js';
import { effectsOf, type KeyEffect } from '../../kv/merged/effects.js';
import { deadlineOf, hasPassed, type ElementType, type Generation } from '../../kv/merged/generation.js';
import { isSameId } from '../../kv/merged/generation-id.js';
import { NO_KEY, shownOf, type MergedKey } from '../../kv/merged/key.js';
import type { GroupReader } from '../../kv/merged/reader.js';
import { combined, isEmptyRegister, shownValue, type Register } from '../../kv/merged/register.js';
import { scratchState } from '../../kv/merged/scratch.js';
import type { Stamp } from '../../kv/merged/stamp.js';
import type { MergedState } from '../../kv/merged/state.js';
import type { CallRequest, KeyString } from '../../kv/types.js';
import { stringOf, valueOf } from '../arguments.js';

export interface LateKey {
  readonly key: KeyString;
  readonly effects: (readonly [KeyEffect, Stamp])[];
  /** All dependencies of the batches. A write counts as having seen the dependencies with lower Lamport counters. */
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
    for (const [position, effects] of effectsOf(payload, { origin, seq }).entries()) {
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

/**
 * Returns calls that change the key as the effects would have. The calls are not idempotent, so they must run only
 * once. Throws `checkpoint_corrupt`.
 */
export function compensatingCommands(state: MergedState, reader: GroupReader, late: LateKey): readonly CallRequest[] {
  const { key } = late;
  const before = reader.get(key) ?? null;
  const stored = reader.stored(key) ?? NO_KEY;
  const shown = shownOf(stored.generations, reader.nowMs);
  const touched = before?.type === undefined ? null : touchedMembers(late, stored);
  const copy = lateCopy(state, stored, touched, late);
  const after = copy.itemAt(key, reader.nowMs);
  const { generations } = copy.keys.peek(key) ?? NO_KEY;
  const outcome = shownOf(generations, reader.nowMs);
  // A copy of only the touched members may be empty, although the key is not.
  const deadlineMs = (touched === null ? after?.expiresAtMs : generations[0] && deadlineOf(generations[0])) ?? 0;
  const calls = new KeyCalls(key);
  const type = (touched === null ? after : before)?.type as ElementType | undefined;
  const isGone = (after === null && touched === null) || hasPassed(deadlineMs, reader.nowMs);
  const kept = !isGone && before?.type === type ? before : null;
  if (kept !== before) calls.add('del');
  if (isGone) return calls.list;
  if (type === undefined)
    calls.changeString(
      kept && valueOf(kept),
      valueOf(after),
      outcome.some(({ shares }) => shares.length > 0),
    );
  else
    calls.changeElements(
      type,
      collectionsOf(state, key, kept === null ? [] : shown),
      collectionsOf(copy, key, outcome),
      touched,
    );
  if (deadlineMs === (kept?.expiresAtMs ?? 0)) return calls.list;
  if (deadlineMs === 0) calls.add('persist');
  else calls.add('pexpireat', latin1ToBytes(String(deadlineMs)));
  return calls.list;
}

/**
 * The members that the effects write in the key's only collection. Null if the effects may change more than members and
 * the key's deadline.
 */
function touchedMembers({ effects }: LateKey, { generations }: MergedKey): readonly Uint8Array[] | null {
  const [only, other] = generations;
  if (only?.collections.length !== 1 || other !== undefined) return null;
  const members = new Map<string, Uint8Array>();
  for (const [effect] of effects) {
    if ('generation' in effect && !isSameId(effect.generation, only.id)) return null;
    if (effect.kind === 'cut' || effect.kind === 'expire' || effect.kind === 'load') continue;
    if (!('member' in effect) || effect.part !== only.collections[0]?.type) return null;
    members.set(stringOf(effect.member), effect.member);
  }
  return [...members.values()];
}

function collectionsOf(state: MergedState, key: KeyString, shown: readonly Generation[]): MergedCollection[] {
  return shown.flatMap(({ collections: [first] }) => (first === undefined ? [] : state.open(key, first)));
}

function registerIn(collections: readonly MergedCollection[], member: Uint8Array): Register {
  return combined(collections.map((each) => each.resolved(member, each.registerOf(member))));
}

/** Yields each member of the collections once. */
function* membersOf(collections: readonly MergedCollection[]): Generator<Uint8Array> {
  for (const [at, collection] of collections.entries()) {
    const earlier = collections.slice(0, at);
    for (const [member] of collection.entries()) if (isEmptyRegister(registerIn(earlier, member))) yield member;
  }
}

/**
 * Copies a key with its `touched` members, or with all, and applies the effects to the copy. Copies only the archived
 * generations that the effects refer to.
 */
function lateCopy(
  state: MergedState,
  stored: MergedKey,
  touched: readonly Uint8Array[] | null,
  { effects, key, seen }: LateKey,
): MergedState {
  const copy = scratchState();
  const draft = copy.draft(key);
  const sides = { mine: new Map(), theirs: new Map() };
  const archive = new Archive(state.elements, key, stored.archive);
  const named = new Map(
    effects.flatMap(([each]) => ('generation' in each ? [[JSON.stringify(each.generation), each.generation]] : [])),
  );
  draft.join(stored, sides);
  for (const generation of [...stored.generations, ...[...named.values()].flatMap((id) => archive.get(id) ?? [])]) {
    draft.generation(generation.id).join(generation, sides);
    for (const from of generation.collections.map((each) => state.open(key, each))) {
      const to = draft.generation(generation.id).collection(from.type);
      for (const member of touched ?? membersOf([from]))
        to.replace(member, to.registerOf(member), from.resolved(member, from.registerOf(member)));
    }
  }
  for (const [effect, stamp] of effects) {
    const hasSeen = (dot: Dot & { readonly counter?: number }): boolean =>
      dot.origin === stamp.origin || (covers(seen, dot) && (dot.counter ?? 0) < stamp.counter);
    copy.draft(key).apply(effect, stamp, hasSeen);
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

/**
 * The calls for one key. A counter is changed by an increment, which keeps the concurrent increments of other clients.
 */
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
    type: ElementType,
    before: readonly MergedCollection[],
    after: readonly MergedCollection[],
    touched: readonly Uint8Array[] | null,
  ): void {
    for (const member of membersOf(after)) {
      const [was, register] = [registerIn(before, member), registerIn(after, member)];
      const [old, value] = [isEmptyRegister(was) ? null : shownValue(was), shownValue(register)];
      if (isSame(old, value)) continue;
      const step = register.shares.length > 0 ? stepOf(old, value) : null;
      if (type === 'set') this.add('sadd', member);
      else if (type === 'zset') this.add(step === null ? 'zadd' : 'zincrby', step?.by ?? value, member);
      else this.add(step === null ? 'hset' : `hincrby${step.suffix}`, member, step?.by ?? value);
    }
    for (const member of touched ?? membersOf(before)) {
      if (!isEmptyRegister(registerIn(before, member)) && isEmptyRegister(registerIn(after, member)))
        this.add(REMOVAL[type], member);
    }
  }
}
