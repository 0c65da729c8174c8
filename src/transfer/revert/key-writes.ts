/** Reads from a replayed write how it has changed each key: as a whole, by elements, or by increments. */
import { stringOf } from '../../commands/arguments.js';
import { namedWritesOf } from '../../commands/named-writes.js';
import { ADD, additionOf, type Addition } from '../../commands/undo-calls.js';
import { nameOf, type ElementName } from '../../kv/collections/named-elements.js';
import type { Cause } from '../../kv/history.js';
import { PRIVATE } from '../../kv/private-records.js';
import type { CallRequest, KeyEvent, KeyString } from '../../kv/types.js';
import type { OrderedReplay, ReplayedWrite } from '../archive/replayed-partition.js';

/** The increments or the assignment of one string or element in one command. */
export interface Named {
  /** The sum of its increments; null if a call has assigned it. */
  readonly increment: number | null;
  /** The increment of an earlier undo. */
  readonly addition?: Addition;
}

/** The name under which `namedIn` lists a string. */
export const STRING: ElementName = '';

/** The events after which Redis deletes a collection that they have emptied. */
const REMOVES = /del$|rem|pop|expired$/;

function isOfElements({ name, type }: KeyEvent): boolean {
  return 'hszt'.includes(type) && !name.endsWith('store');
}

/** The keys that a write has deleted or replaced, rather than changed some elements or the expiry; null for all its keys. */
export function replacedBy({ cause, isFlush }: ReplayedWrite): ReadonlySet<KeyString> | null {
  if (isFlush || cause === undefined || cause === null || !('events' in cause)) return null;
  const [replaced, last] = [new Set<KeyString>(), new Map<KeyString, KeyEvent>()];
  for (const [event, key] of cause.events) {
    const before = last.get(key);
    const empties = event.name === 'del' && before !== undefined && isOfElements(before) && REMOVES.test(before.name);
    if (!isOfElements(event) && !empties && !['new', 'expire', 'persist'].includes(event.name)) replaced.add(key);
    last.set(key, event);
  }
  return replaced;
}

/** True for a write to several keys, and for several commands on one key. The elements of a single command are independent. */
export function isTransaction({ cause, changes }: ReplayedWrite): boolean {
  if (changes.length !== 1) return changes.length > 1;
  const events = cause && 'events' in cause ? cause.events.map(([event]) => event) : [];
  // An element event is followed by `del` if it has emptied the key, and XADD by the trim that it asks for.
  const isCommand = (event: KeyEvent, at: number): boolean =>
    isOfElements(event) ? event.name !== 'xtrim' : event.name === 'del' && at < events.length - 1;
  return events.filter(isCommand).length > 1;
}

/** By key, the strings and elements that the calls or operations of one command name. */
export function namedIn(
  calls: readonly CallRequest[],
  cause: Cause | null | undefined,
): ReadonlyMap<KeyString, ReadonlyMap<ElementName, Named>> {
  const byKey = new Map<KeyString, Map<ElementName, Named>>();
  const note = (key: KeyString, name: ElementName, { increment, ...rest }: Named): void => {
    const names = byKey.get(key) ?? new Map<ElementName, Named>();
    const { increment: sum = 0 } = names.get(name) ?? {};
    byKey.set(
      key,
      names.set(name, { ...rest, increment: sum === null || increment === null ? null : sum + increment }),
    );
  };
  for (const call of calls) {
    const addition = call.name === ADD ? additionOf(call.args) : null;
    if (addition !== null) note(addition.key, addition.name, { addition, increment: Number(stringOf(call.args[3])) });
    for (const { increment, key, member } of namedWritesOf(call))
      note(key, member === null ? STRING : nameOf('member', member), { increment });
  }
  for (const operation of cause && 'operations' in cause ? cause.operations : [])
    if (operation.op === 'increment') note(operation.key, STRING, { increment: Number(operation.delta) });
  return byKey;
}

/** The id of the MOVE whose key the write takes from its source or gives to its destination; null for any other write. */
export function moveIn({ cause }: ReplayedWrite, partition: Pick<OrderedReplay, 'calls'>): string | null {
  if (!cause || !('events' in cause) || !cause.events.some(([{ name }]) => name.startsWith('move_'))) return null;
  const step = partition.calls().find(({ name }) => name === 'private.take' || name === 'private.give');
  const name = step === undefined ? '' : stringOf(step.args[0]);
  return name.startsWith(PRIVATE.value) ? name.slice(PRIVATE.value.length, name.indexOf('{')) : null;
}
