import { keysOfCommand } from '../../../commands/command-keys.js';
import { areRenewals } from '../../../kv/locks.js';
import type { Command, KeyString, Operation } from '../../../kv/types.js';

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
 * Assigns a command with calls or guards, unsplit, to the partitions of its keys; one without keys (FLUSHDB) goes to
 * all.
 */
export function partsOfTransaction(
  command: Command,
  partitions: number,
  partitionOf: (key: KeyString) => number,
  onProgress?: () => void,
): readonly CommandPart[] {
  const named = new Set(keysOfCommand(command, onProgress).map(partitionOf));
  const all = named.size > 0 ? [...named] : Array.from({ length: partitions }, (_, partition) => partition);
  return all.map((partition) => ({ partition, command, positions: [] }));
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
