/** The updates that each command of the simulated clients makes, given the values at its replica. */
import { assertDefined } from '../../../../base/assert.js';
import type { Comparison } from '../../../../kv/merged/register.js';
import type { Operation } from '../../../../kv/types.js';
import type { MergeCommand } from '../../../../replica/groups/leaderless/merge-executor.js';
import { textOf, type Words } from '../../clients/collection-calls.js';
import type { BatchKey } from './batch-key.js';
import { numberIn, type Value } from './specification.js';
import { NEVER, WHOLE, type Change, type Type } from './updates.js';

/** The clients' script, which runs each of its arguments as a command. */
export const SCRIPT = `for _, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  redis.pcall(unpack(words))
end`;

/** The keyspace as one command sees it. */
export interface View {
  readonly nowMs: number;
  /** The time from which a new time to live counts. */
  readonly ttlStartMs: number;
  readonly isLegacy: boolean;
  key(name: string): BatchKey;
}

/** Begins a string that is a copy of a HyperLogLog. Its elements follow, each after a space. */
const COPIED_SKETCH = 'HYLL';

type Rule = (view: View, key: string, args: Words) => void;

const RULES: Readonly<Record<string, Rule>> = {
  // A transaction that only reads can share its batch with writes.
  get: () => undefined,
  exists: () => undefined,
  set: (view, key, [value = '', option, time]) => set(view, key, value, deadlineIn(view, option, time)),
  del: (view, key, others) => [key, ...others].forEach((each) => del(view, each)),
  incrby: (view, key, [amount = '']) => increment(view, key, ['string', WHOLE], amount, Number.isInteger),
  incrbyfloat: (view, key, [amount = '']) => increment(view, key, ['string', WHOLE], amount),
  hincrby: (view, key, [field = '', amount = '']) => increment(view, key, ['hash', field], amount, Number.isInteger),
  hincrbyfloat: (view, key, [field = '', amount = '']) => increment(view, key, ['hash', field], amount),
  zincrby: (view, key, [amount = '', member = '']) => increment(view, key, ['zset', member], amount),
  hset: (view, key, [field = '', value = '']) => assign(view, key, 'hash', field, value),
  sadd: (view, key, members) => members.forEach((member) => assign(view, key, 'set', member, '')),
  zadd: (view, key, [first = '', ...rest]) =>
    first === 'gt' || first === 'lt' || first === 'nx'
      ? assignIf(view, key, first, rest)
      : assign(view, key, 'zset', rest[0] ?? '', first),
  hdel: (view, key, fields) => remove(view, key, 'hash', fields),
  srem: (view, key, members) => remove(view, key, 'set', members),
  zrem: (view, key, members) => remove(view, key, 'zset', members),
  pfadd: count,
  pexpire: (view, key, [ttlMs]) =>
    Number(ttlMs) > 0 ? renew(view, key, view.ttlStartMs + Number(ttlMs)) : del(view, key),
  pexpireat: (view, key, [atMs]) => renew(view, key, Number(atMs)),
  persist: (view, key) => {
    if (view.key(key).value?.deadline !== NEVER) renew(view, key, NEVER);
  },
  getex: (view, key, [, ttlMs]) => {
    if (admits(view, key, 'string') || admits(view, key, 'hyperloglog'))
      renew(view, key, view.ttlStartMs + Number(ttlMs));
  },
  copy: (view, key, [to = '']) => copy(view, key, to),
  rename: (view, key, [to = '']) => {
    copy(view, key, to);
    del(view, key);
  },
};

export function run(view: View, [name = '', key = '', ...args]: Words): void {
  assertDefined(RULES[name], `the specification knows ${name}`)(view, key, args);
}

/** A command as Redis calls. The settler's removal of a key is the call `expired`. */
export function callsIn({ calls, operations, upkeep }: MergeCommand): readonly Words[] {
  if (upkeep !== undefined) return upkeep.expired.map((key) => ['expired', key]);
  if (calls === undefined) return operations.map(callOf);
  return calls.list.flatMap(({ args, name }) => {
    const words = args.map(textOf);
    return name === 'eval' ? words.slice(2 + Number(words[1])).map((line) => line.split(' ')) : [[name, ...words]];
  });
}

function callOf(operation: Operation): Words {
  const { key } = operation;
  if (operation.op === 'increment') return ['incrby', key, String(operation.delta)];
  if (operation.op !== 'put') return [operation.op === 'delete' ? 'del' : operation.op, key];
  const { expiresAtMs, keepsExpiry, ttlMs, value } = operation;
  const words = ['set', key, textOf(value)];
  if (expiresAtMs !== undefined) return [...words, 'pxat', String(expiresAtMs)];
  if (ttlMs !== undefined) return [...words, 'px', String(ttlMs)];
  return keepsExpiry === true ? [...words, 'keepttl'] : words;
}

function deadlineIn({ ttlStartMs }: View, option?: string, time?: string): number | 'kept' {
  if (option === undefined) return NEVER;
  return option === 'keepttl' ? 'kept' : Number(time) + (option === 'px' ? ttlStartMs : 0);
}

function admits(view: View, key: string, type: Type): boolean {
  return (view.key(key).value?.type ?? type) === type;
}

function set(view: View, key: string, value: string, deadline: number | 'kept'): void {
  if (deadline === 'kept') view.key(key).overwrite({ kind: 'set', type: 'string', value });
  else if (deletes(view, deadline)) del(view, key);
  else view.key(key).create([{ kind: 'set', type: 'string', value, deadline }]);
}

/** At feature level 4, a deadline that has passed is a DEL. */
function deletes({ isLegacy, nowMs }: View, deadline: number): boolean {
  return isLegacy && deadline <= nowMs;
}

function del(view: View, key: string): void {
  const type = view.key(key).value?.type;
  if (type !== undefined) view.key(key).clear();
  if (type === 'string' || type === 'hyperloglog') view.key(key).unset();
}

function increment(
  view: View,
  key: string,
  [type, element]: readonly [Type, string],
  amount: string,
  accepts: (value: unknown) => boolean = Number.isFinite,
): void {
  if (!admits(view, key, type) || !accepts(numberIn(view.key(key).value?.elements.get(element) ?? '0'))) return;
  view.key(key).write({ kind: 'increment', type, element, amount: Number(amount) });
}

function assignIf(view: View, key: string, comparison: Comparison, [value = '', element = '']: Words): void {
  const shown = view.key(key).value?.elements.get(element);
  const passes =
    shown === undefined ||
    { gt: Number(value) > Number(shown), lt: Number(value) < Number(shown), nx: false }[comparison];
  if (admits(view, key, 'zset') && passes)
    view.key(key).write({ kind: 'assign', type: 'zset', element, value, comparison });
}

function assign(view: View, key: string, type: Type, element: string, value: string): void {
  if (admits(view, key, type)) view.key(key).write({ kind: 'assign', type, element, value });
}

function remove(view: View, key: string, type: Type, elements: Words): void {
  for (const element of elements) {
    const value = view.key(key).value;
    if (value?.type !== type || !value.elements.has(element)) continue;
    if (value.elements.size === 1) view.key(key).clear();
    else view.key(key).write({ kind: 'remove', type, element });
  }
}

/** The elements of a HyperLogLog, or of a string that is a copy of one; null for any other value. */
export function countedIn({ elements, type }: Value): Words | null {
  if (type === 'hyperloglog') return [...elements.keys()];
  const [first, ...others] = elements.get(WHOLE)?.split(' ') ?? [];
  return first === COPIED_SKETCH ? others : null;
}

function count(view: View, key: string, asked: Words): void {
  const value = view.key(key).value;
  const known = value === null ? [] : countedIn(value);
  const elements = asked.filter((element) => known?.includes(element) === false);
  if (known === null || elements.length === 0) return;
  if (value?.type === 'hyperloglog') view.key(key).raise(elements);
  else view.key(key).overwrite({ kind: 'count', type: 'hyperloglog', elements: [...known, ...elements], sketches: [] });
}

function renew(view: View, key: string, deadline: number): void {
  if (deletes(view, deadline)) del(view, key);
  else if (view.key(key).value !== null) view.key(key).write({ kind: 'deadline', deadline });
}

function copy(view: View, from: string, to: string): void {
  const value = view.key(from).value;
  if (value === null) return;
  const { deadline, elements, type } = value;
  if (type === 'string') return set(view, to, elements.get(WHOLE) ?? '', deadline);
  if (type === 'hyperloglog') return set(view, to, [COPIED_SKETCH, ...elements.keys()].join(' '), deadline);
  const assignments = [...elements].map(([element, text]): Change => ({ kind: 'assign', type, element, value: text }));
  view.key(to).create(assignments, deadline);
  if (deadline !== NEVER) renew(view, to, deadline);
}
