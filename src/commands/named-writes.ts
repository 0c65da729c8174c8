/** The increments and field assignments of a call. The resulting values show an undo neither an increment nor a repeated value. */
import type { CallRequest, KeyString } from '../kv/types.js';
import { stringOf } from './arguments.js';

export interface NamedWrite {
  readonly key: KeyString;
  /** The field or member; null for a string. */
  readonly member: Uint8Array | null;
  /** Null for an assignment. */
  readonly increment: number | null;
}

type Reader = (
  args: readonly Uint8Array[],
) => readonly (readonly [member: Uint8Array | null, increment: number | null])[];

function numberAt(args: readonly Uint8Array[], at: number): number {
  return Number(stringOf(args.at(at)));
}

function assignedFrom(args: readonly Uint8Array[], first: number): ReturnType<Reader> {
  return args.slice(first).flatMap((field, at) => (at % 2 === 0 ? [[field, null] as const] : []));
}

/** The position of an option among the first arguments, none of which is long; -1 if it is absent. */
function optionAt(args: readonly Uint8Array[], option: string, end: number): number {
  const isOption = (arg: Uint8Array): boolean => arg.length === option.length && stringOf(arg).toLowerCase() === option;
  return args.slice(0, end).findIndex((arg, at) => at > 0 && isOption(arg));
}

const addsToString: Reader = (args) => [[null, numberAt(args, 1)]];
const addsToField: Reader = (args) => [[args[1] ?? null, numberAt(args, 2)]];
const assignsFields: Reader = (args) => assignedFrom(args, 1);

const READERS = new Map<string, Reader>([
  ['incr', () => [[null, 1]]],
  ['decr', () => [[null, -1]]],
  ['incrby', addsToString],
  ['incrbyfloat', addsToString],
  ['decrby', (args) => [[null, -numberAt(args, 1)]]],
  ['hincrby', addsToField],
  ['hincrbyfloat', addsToField],
  ['zincrby', (args) => [[args[2] ?? null, numberAt(args, 1)]]],
  // A member may be called "incr", but with that option the command has only one, which is last.
  ['zadd', (args) => (hasIncrOption(args) ? [[args.at(-1) ?? null, numberAt(args, -2)]] : [])],
  ['hset', assignsFields],
  ['hmset', assignsFields],
  ['hsetex', (args) => assignedFrom(args, optionAt(args, 'fields', 8) + 2)],
]);

function hasIncrOption(args: readonly Uint8Array[]): boolean {
  const at = args.length <= 9 ? optionAt(args, 'incr', -2) : -1;
  return (
    at > 0 && args.slice(1, at).every(({ length }, before) => length === 2 && Number.isNaN(numberAt(args, before + 1)))
  );
}

export function namedWritesOf({ args, name }: CallRequest): readonly NamedWrite[] {
  const read = READERS.get(name)?.(args) ?? [];
  return read.map(([member, increment]) => ({ key: stringOf(args[0]), member, increment }));
}

/** True if an undo needs the call itself, so that the log of an archived cluster must not replace it with a change set. */
export function isNeededByUndo({ args, name }: CallRequest): boolean {
  return name === 'zadd' ? hasIncrOption(args) : READERS.has(name);
}
