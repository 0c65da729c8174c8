import { keysOfCommand } from '../../../commands/command-keys.js';
import { isScript } from '../../../commands/scripts.js';
import { ALL_CALLS, CALLS } from '../../../commands/table.js';
import { RUNS_ONCE_LEVEL } from '../../../kv/feature-level.js';
import { areRenewals } from '../../../kv/locks.js';
import type { CallRequest, Calls, Command, KeyString, Operation } from '../../../kv/types.js';

/** The part of a command that one partition executes. */
export interface CommandPart {
  readonly partition: number;
  readonly command: Command;
  /** `positions[i]` is the index of this part's operation i in the whole command. */
  readonly positions: readonly number[];
}

/** Splits a command by partition, in order of first mention. The operations of each partition keep their order. */
export function splitCommand(command: Command, partitionOf: (key: KeyString) => number): readonly CommandPart[] {
  const parts = new Map<number, { operations: Operation[]; positions: number[] }>();
  for (const [position, operation] of command.operations.entries()) {
    const partition = partitionOf(operation.key);
    let part = parts.get(partition);
    if (part === undefined) {
      part = { operations: [], positions: [] };
      parts.set(partition, part);
    }
    part.operations.push(operation);
    part.positions.push(position);
  }
  return [...parts].map(([partition, { operations, positions }]) => ({
    partition,
    positions,
    command: { ...command, operations },
  }));
}

/**
 * Assigns a command with calls or guards, unsplit, to the partitions of its keys. Without keys, a script or transaction
 * goes to the first partition, and a single other call, such as FLUSHDB, to all.
 */
export function partsOfTransaction(
  given: Command,
  { level, partitionOf, partitions }: Layout,
  onProgress?: () => void,
): readonly CommandPart[] {
  const { calls } = given;
  const command =
    partitions > 1 && calls?.list.some(mayLeavePartition) === true ? { ...given, calls: marked(calls, level) } : given;
  const named = new Set(keysOfCommand(command, onProgress).map(partitionOf));
  if (named.size === 0 && calls !== undefined && level >= RUNS_ONCE_LEVEL && runsOnce(calls)) named.add(0);
  const all = named.size > 0 ? [...named] : Array.from({ length: partitions }, (_, partition) => partition);
  return all.map((partition) => ({ partition, command, positions: [] }));
}

export interface Layout {
  readonly partitions: number;
  readonly partitionOf: (key: KeyString) => number;
  /** The cluster's feature level. */
  readonly level: number;
}

function runsLua({ name }: CallRequest): boolean {
  return isScript(name) && name !== 'script';
}

function runsOnce({ list }: Calls): boolean {
  return list.length > 1 || list.some(runsLua);
}

/** True for a call whose keys are known only when it runs. */
function mayLeavePartition(call: CallRequest): boolean {
  return runsLua(call) || CALLS.get(call.name)?.readsUndeclaredKeys === true;
}

/** The calls carry the level by which they were routed, because their leader may not have seen that level yet. */
function marked({ keyBytes, level: needed = 0, list, valueBytes }: Calls, level: number): Calls {
  return { list, keyBytes, valueBytes, isPartition: true, level: Math.max(needed, level) };
}

/**
 * The name of a call about all keys that would see only one partition; null if there is none. A flush by itself goes to
 * all partitions. An import, which is known by its internal calls, flushes each partition in a command of its own.
 */
export function callAboutAllKeys({ calls, guards }: Command): string | null {
  const list = calls?.list ?? [];
  const found = list.find(({ name }) => CALLS.get(name)?.coversShard === true);
  if (found === undefined || list.some(({ name }) => !CALLS.has(name) && ALL_CALLS.get(name) !== undefined))
    return null;
  return list.length === 1 && guards === undefined && CALLS.get(found.name)?.writes === true ? null : found.name;
}

/**
 * Whether a command may take effect in only some of its partitions, temporarily or permanently. That holds for
 * idempotent ones (unconditional puts and deletes, renewals, a call for all keys), but not for those that depend on a key's
 * state.
 */
export function maySplit(command: Command, onProgress?: () => void): boolean {
  const { calls, guards, operations } = command;
  if (calls !== undefined) return calls.list.length === 1 && keysOfCommand(command, onProgress).length === 0;
  if (guards !== undefined) return false;
  if (areRenewals(operations)) return true;
  return operations.every(
    (operation) => (operation.op === 'put' || operation.op === 'delete') && operation.condition === undefined,
  );
}

/** Whether a command sets keys. Split among logs, two concurrent ones could each win some of the keys for good. */
export function hasPuts({ operations }: Command): boolean {
  return operations.some(({ op }) => op === 'put');
}
