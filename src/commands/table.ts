/** The table of all data commands, and the checks that precede each of them. */
import { assert, assertDefined } from '../base/assert.js';
import { KvorumError } from '../base/errors/error.js';
import { PROGRESS_ARGUMENTS } from '../kv/command-fields.js';
import type { KeyString } from '../kv/types.js';
import { stringOf, withMeteredParsers } from './arguments.js';
import { BITMAP_COMMANDS } from './bitmaps.js';
import { BLOCKING_COMMANDS } from './blocking.js';
import { CHUNK_COMMANDS } from './chunks.js';
import { CONSUMER_GROUP_COMMANDS } from './consumer-groups.js';
import type { Arguments, CallSpec } from './definition.js';
import { DUMP_COMMANDS } from './dump.js';
import { EXPIRY_COMMANDS } from './expiry.js';
import { HASH_EXPIRY_COMMANDS } from './hash-expiry.js';
import { RECLAIM_COMMANDS } from './hash-reclaim.js';
import { argumentsAt, arityMatches, admitsLastWord, keyArguments, type ArgumentList, type KeySpec } from './facts.js';
import { GEO_COMMANDS } from './geo.js';
import { HASH_COMMANDS } from './hashes.js';
import { HYPERLOGLOG_COMMANDS } from './hyperloglog.js';
import { KEY_COMMANDS } from './keys.js';
import { LIST_COMMANDS } from './lists.js';
import { PRIVATE_COMMANDS } from './private-calls.js';
import { WRONG_TYPE, wrongArity, WrongType, type ErrorReply } from './replies.js';
import { REVERT_COMMANDS } from './revert-calls.js';
import { SET_COMMANDS } from './sets.js';
import { SORT_COMMANDS } from './sort.js';
import { SORTED_SET_COMMANDS } from './sorted-sets.js';
import { STREAM_COMMANDS } from './streams.js';
import { STRING_COMMANDS } from './strings.js';
import { UNDO_COMMANDS } from './undo-calls.js';
import type { Transaction, Reply } from './types.js';
import { LIMITS } from '../base/limits.js';
import { EVICT_COMMANDS } from './evict.js';
import { countsUses, withoutUses } from '../kv/eviction/no-touch.js';

export { keyArguments };

const SPECS = [
  ...STRING_COMMANDS,
  ...BITMAP_COMMANDS,
  ...KEY_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...HASH_COMMANDS,
  ...HASH_EXPIRY_COMMANDS,
  ...SET_COMMANDS,
  ...HYPERLOGLOG_COMMANDS,
  ...LIST_COMMANDS,
  ...SORTED_SET_COMMANDS,
  ...GEO_COMMANDS,
  ...STREAM_COMMANDS,
  ...CONSUMER_GROUP_COMMANDS,
  ...BLOCKING_COMMANDS,
  ...DUMP_COMMANDS,
  ...SORT_COMMANDS,
];

type CallTable = Pick<ReadonlyMap<string, CallSpec>, 'get'>;

/** The data commands of all feature levels, by lower-case name. */
export const CALLS: ReadonlyMap<string, CallSpec> = new Map(SPECS.map((spec) => [spec.name, spec]));
assert(CALLS.size === SPECS.length, 'command names are unique');

const INTERNAL_CALLS: ReadonlyMap<string, CallSpec> = new Map(
  [
    ...CHUNK_COMMANDS,
    ...RECLAIM_COMMANDS,
    ...EVICT_COMMANDS,
    ...PRIVATE_COMMANDS,
    ...REVERT_COMMANDS,
    ...UNDO_COMMANDS,
  ].map((spec) => [spec.name, spec]),
);

/** CALLS, and the internal calls that only a replica issues: neither clients nor scripts can name those. */
export const ALL_CALLS: CallTable = { get: (name) => CALLS.get(name) ?? INTERNAL_CALLS.get(name) };

/** The highest feature level that a command requires. */
export const COMMANDS_LEVEL = Math.max(...SPECS.map(({ level }) => level));

/** The feature level that introduced collections, and the replies with doubles and sets. */
export const COLLECTIONS_LEVEL = 2;

/** Looks up a command for an entry of feature level `level`. Commands of higher levels are unknown to that entry. */
export function findCall(name: string, level = 0, calls: CallTable = CALLS): CallSpec | undefined {
  const spec = calls.get(name);
  return spec !== undefined && spec.level <= level ? spec : undefined;
}

/** The error for a command above the cluster's feature level. `waitsFor` names the replicas that delay the level. */
export function levelRefusal(
  spec: Pick<CallSpec, 'level' | 'name'>,
  level: number,
  waitsFor: readonly string[] = [],
): ErrorReply {
  const needs = `${spec.name.toUpperCase()} needs feature level ${spec.level}, and the cluster is at level ${level}`;
  const waits = waitsFor.length === 0 ? '' : ` (waiting for ${waitsFor.join(', ')})`;
  return { error: `ERR ${needs}: it rises once every replica is connected and runs this version${waits}` };
}

/** The error for a command above feature level `level`; null for any other name. */
export function refusalOfUnknown(name: string, level: number): ErrorReply | null {
  const spec = CALLS.get(name);
  return spec === undefined ? null : levelRefusal(spec, level);
}

/** Looks up a command that is known to exist. */
export function callNamed(name: string): CallSpec {
  return assertDefined(CALLS.get(name), `the command ${name} is defined`);
}

export function hasArity(spec: Pick<CallSpec, 'arity' | 'lastWord'>, args: Arguments, level?: number): boolean {
  return arityMatches(spec.arity, args.length + 1) || admitsLastWord(spec, args, level);
}

/** The keys of a call as byte strings, in their order, with repetitions. */
export function keysOf(spec: KeySpec, args: ArgumentList, onProgress?: () => void): KeyString[] {
  return keyStrings(keyArguments(spec, args), onProgress);
}

/** Converts keys to byte strings, and calls `onProgress` about every millisecond. */
export function keyStrings(keys: readonly Uint8Array[], onProgress?: () => void): KeyString[] {
  return keys.map((key, at) => {
    if ((at + 1) % PROGRESS_ARGUMENTS === 0) onProgress?.();
    return stringOf(key);
  });
}

/** The arguments that a call parses in well under a millisecond. */
const UNMETERED_ARGUMENTS_MAX = 1000;

/** Checks the arity and runs the command. */
export function runCall(tx: Transaction, spec: CallSpec, args: Arguments): Reply {
  return runForm(tx, spec, args, spec.run);
}

/** Like `runCall`, with one of the command's functions. */
export function runForm<Result>(
  tx: Transaction,
  spec: CallSpec,
  args: Arguments,
  run: (tx: Transaction, args: Arguments) => Result,
): Result | Reply {
  if (spec.lookup !== undefined && countsUses()) return withoutUses(() => runForm(tx, spec, args, run));
  if (!hasArity(spec, args, tx.level)) return wrongArity(spec.name);
  try {
    if (args.length <= UNMETERED_ARGUMENTS_MAX) return run(tx, args);
    return withMeteredParsers(tx.budget, () => run(tx, args));
  } catch (error) {
    if (error instanceof WrongType) return WRONG_TYPE;
    throw error;
  } finally {
    tx.budget.endCall();
  }
}

export interface SizeLimits {
  readonly keyBytes: number;
  readonly valueBytes: number;
}

/** The error for a key of `bytes` bytes that cannot be stored, or null. */
export function keySizeError(bytes: number, { keyBytes }: SizeLimits): KvorumError | null {
  if (bytes === 0) return new KvorumError('empty_key');
  if (bytes <= keyBytes) return null;
  return new KvorumError('key_too_large', `The key has ${bytes} bytes, the limit is ${keyBytes} (limits.keyBytes)`);
}

/** The error for a value of `bytes` bytes that cannot be stored, or null. */
export function valueSizeError(bytes: number, { valueBytes }: SizeLimits): KvorumError | null {
  if (bytes <= valueBytes) return null;
  const detail = `The value has ${bytes} bytes, the limit is ${valueBytes} (limits.valueBytes)`;
  return new KvorumError('value_too_large', detail);
}

/** The error for the first key or value of a call that cannot be stored, or null. */
export function sizeError(spec: CallSpec, args: Arguments, limits: SizeLimits, level = 0): KvorumError | null {
  if (!spec.creates) return null;
  const keys = keyArguments(spec, args);
  for (const { length } of keys) if (length === 0 || length > limits.keyBytes) return keySizeError(length, limits);
  if (args.every(({ length }) => length <= limits.valueBytes)) return null;
  const isKey = (argument: Uint8Array): boolean =>
    keys.some((key) => key.length === argument.length && stringOf(key) === stringOf(argument));
  // Level 0 applied the value limit to options and DUMP payloads as well, and its entries must replay unchanged.
  const value =
    level === 0
      ? args.find((argument) => argument.length > limits.valueBytes && !isKey(argument))
      : argumentsAt(spec.values, args).find(({ length }) => length > limits.valueBytes);
  return value === undefined ? null : valueSizeError(value.length, limits);
}

/** The keys that may exist. No peer decodes a request for any other. */
export function storableKeys(keys: readonly string[]): readonly string[] {
  const isStorable = (key: string): boolean => key.length <= LIMITS.keyBytesCeiling;
  return keys.every(isStorable) ? keys : keys.filter(isStorable);
}
