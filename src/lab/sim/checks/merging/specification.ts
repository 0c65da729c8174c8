/**
 * The specification of a merging keyspace: a key's value as a function of the updates that a member has, and of which
 * had seen which (Burckhardt et al., "Replicated Data Types", 2014). It keeps every update, and shares no code with kv/merged.
 */
import { compareTimestamps } from '../../../../base/dot.js';
import { generationOf, type Datum, type Generation } from './generation.js';
import { latest, only, rankOf, TYPES, unseen, WHOLE, type Type, type Update } from './updates.js';

export interface Value {
  readonly type: Type;
  /** The fields with their values, or the members with their scores or ''. */
  readonly elements: ReadonlyMap<string, string>;
  readonly deadline: number;
  /** The other types that are not empty. */
  readonly hidden: readonly Type[];
  /** Only for an item: the rank of a SET that adopts it, just after the item and the key's SETs. */
  readonly rank?: number;
}

interface Item extends Value {
  /** True if the item is later than all merged updates. */
  readonly isLater: boolean;
}

/** A key at one version vector, at any time. */
export interface KeyState {
  /** Ordered by ID. */
  readonly generations: readonly Generation[];
  /** The item from before a switch, or its siblings, the latest first. */
  readonly items: readonly Item[];
}

export function stateOf(updates: readonly Update[], hadSiblings: boolean): KeyState {
  const byId = new Map<string, Update[]>();
  for (const update of updates) {
    if (update.generation === null) continue;
    const own = byId.get(update.generation) ?? [];
    byId.set(update.generation, own);
    own.push(update);
  }
  const lastSet = latest(only(updates, 'set'));
  const generations = [...byId]
    .flatMap(([id, own]) => generationOf(id, own, lastSet) ?? [])
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  return { generations, items: itemsOf(updates, hadSiblings) };
}

export function isLive({ deadline, types }: Generation, nowMs: number): boolean {
  return types.length > 0 && deadline > nowMs;
}

export function isExpired({ deadline, types }: Generation, nowMs: number): boolean {
  return types.length > 0 && deadline <= nowMs;
}

/** The later of the merged value and the item, of those that have not expired. */
export function valueOf({ generations, items }: KeyState, nowMs: number): Value | null {
  const merged = merge(generations.filter((each) => isLive(each, nowMs)));
  const item = items.find(({ deadline }) => deadline > nowMs);
  return item !== undefined && (item.isLater || merged === null) ? item : merged;
}

/** Rules 6 and 7 of kv/merged/EXPIRY.md. */
export function merge(generations: readonly Generation[]): Value | null {
  const [type, ...hidden] = TYPES.filter((each) => generations.some(({ types }) => types.includes(each)));
  if (type === undefined) return null;
  const shown = generations.filter(({ types }) => types.includes(type));
  const elements = elementsOf(shown.flatMap(({ data }) => data).filter(({ change }) => change.type === type));
  return { type, elements, hidden, deadline: Math.max(...shown.map(({ deadline }) => deadline)) };
}

/** The number that a value stands for; null if it is none. Clients use quarters, whose sums are exact. */
export function numberIn(value: string): number | null {
  return /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : null;
}

/** Sketches unite. Any other element is its latest assignment plus its increments. */
function elementsOf(data: readonly Datum[]): ReadonlyMap<string, string> {
  const elements = new Map(only(data, 'count').flatMap(({ change }) => change.elements.map((each) => [each, ''])));
  const writes = only(data, 'set', 'assign', 'increment');
  for (const element of new Set(writes.map(elementOf))) {
    const own = writes.filter((each) => elementOf(each) === element);
    const assigned = assignedBy(own) ?? '0';
    const sum = only(own, 'increment').reduce((total, { change }) => total + change.amount, 0);
    const base = numberIn(assigned);
    elements.set(element, base === null ? assigned : String(base + sum));
  }
  return elements;
}

/** The latest plain assignment or else the first ZADD NX, raised by each ZADD GT, and then lowered by each ZADD LT. */
function assignedBy(writes: readonly Datum[]): string | undefined {
  const compared = only(writes, 'assign').filter(({ change }) => change.comparison !== undefined);
  const plain = latest(only(writes, 'set', 'assign').filter((each) => !compared.some((other) => other === each)))
    ?.change.value;
  if (compared.length === 0) return plain ?? undefined;
  const scores = (comparison: string): number[] =>
    compared.filter(({ change }) => change.comparison === comparison).map(({ change }) => Number(change.value));
  const [first] = compared
    .filter(({ change }) => change.comparison === 'nx')
    .toSorted((a, b) => compareTimestamps(a.stamp, b.stamp) || (a.change.value < b.change.value ? -1 : 1));
  const base = plain ?? first?.change.value;
  const raised = [...(base === undefined ? [] : [Number(base)]), ...scores('gt')];
  return String(Math.min(...(raised.length === 0 ? [] : [Math.max(...raised)]), ...scores('lt')));
}

function elementOf({ change }: Datum): string {
  return 'element' in change ? change.element : WHOLE;
}

function itemsOf(updates: readonly Update[], hadSiblings: boolean): readonly Item[] {
  const writes = only(updates, 'item').toSorted((a, b) => compareTimestamps(b.stamp, a.stamp));
  const deletes = writes.filter(({ change }) => change.value === null);
  return (hadSiblings ? unseen(writes, deletes) : writes.slice(0, 1)).flatMap((item): Item[] => {
    const { deadline, value } = item.change;
    if (value === null) return [];
    const rank = Math.floor(Math.max(...[item, ...only(updates, 'set')].map(rankOf))) + 0.5;
    const isLater = updates.every(({ change, stamp }) => change.kind === 'item' || stamp.counter < item.stamp.counter);
    return [{ type: 'string', elements: new Map([[WHOLE, value]]), deadline, hidden: [], rank, isLater }];
  });
}
