import type { Command, Operation } from '../../../kv/types.js';
import type { LeaderlessWrites } from '../../group-admin.js';

function hasTtl(operation: Operation): boolean {
  return operation.op === 'put' && operation.ttlMs !== undefined;
}

/** Converts the times to live of puts to deadlines. Peers reject a batch with the former, and all behind it. */
export function withDeadlines(command: Command, time: Pick<LeaderlessWrites, 'expiryMs'>): Command {
  if (!command.operations.some(hasTtl)) return command;
  const operations = command.operations.map((operation) => {
    if (operation.op !== 'put' || operation.ttlMs === undefined) return operation;
    const { ttlMs, ...put } = operation;
    return { ...put, expiresAtMs: Math.min(time.expiryMs(ttlMs), Number.MAX_SAFE_INTEGER) };
  });
  return { ...command, operations };
}
