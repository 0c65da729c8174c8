import { Hasher } from '../kv/hasher.js';
import { OPERATION_KINDS } from '../kv/command-fields.js';
import type { Command, Condition, Operation } from '../kv/types.js';

const CONDITION_KINDS = ['absent', 'present', 'revision', 'value'] as const;

/**
 * Distinguishes a retry from another request with the same sequence number. It hashes the decoded command, because a
 * retry may be encoded by another version or under another `valueBytes` limit.
 */
export function digestCommand({
  guards = [],
  operations,
  otherwise = [],
}: Pick<Command, 'guards' | 'operations' | 'otherwise'>): number {
  const hasher = new Hasher();
  hasher.number(operations.length);
  for (const operation of operations) addOperation(hasher, operation);
  for (const { condition, key } of guards) {
    hasher.text(key);
    addCondition(hasher, condition);
  }
  for (const operation of otherwise) addOperation(hasher, operation);
  return hasher.uint53();
}

function addOperation(hasher: Hasher, operation: Operation): void {
  hasher.number(OPERATION_KINDS.indexOf(operation.op));
  hasher.text(operation.key);
  switch (operation.op) {
    case 'put':
      hasher.bytes(operation.value);
      addOptions(hasher, operation);
      return;
    case 'delete':
      addOptions(hasher, operation);
      return;
    case 'increment':
      hasher.text(operation.delta.toString());
      return;
    case 'append':
      hasher.bytes(operation.value);
      return;
    case 'renew':
      hasher.text(`${operation.revision} ${operation.ttlMs}`);
      return;
    case 'get': // A get has no further fields.
  }
}

function addOptions(hasher: Hasher, operation: Operation & { readonly op: 'put' | 'delete' }): void {
  hasher.number(operation.returnPrevious === true ? 1 : 0);
  if (operation.condition === undefined) hasher.number(0);
  else addCondition(hasher, operation.condition);
  if (operation.op === 'put') addExpiry(hasher, operation);
  for (const { origin, seq } of operation.context ?? []) {
    hasher.text(origin);
    hasher.number(seq);
  }
}

function addExpiry(
  hasher: Hasher,
  { expiresAtMs, keepsExpiry, lease, ttlMs }: Extract<Operation, { op: 'put' }>,
): void {
  if (expiresAtMs !== undefined) hasher.number(expiresAtMs);
  if (ttlMs !== undefined) hasher.text(`ttl ${ttlMs}`);
  if (keepsExpiry === true) hasher.text('keeps');
  if (lease !== undefined) hasher.text(lease);
}

function addCondition(hasher: Hasher, condition: Condition): void {
  hasher.number(CONDITION_KINDS.indexOf(condition.kind) + 1);
  if (condition.kind === 'revision') hasher.number(condition.revision);
  else if (condition.kind === 'value') hasher.bytes(condition.value);
}
