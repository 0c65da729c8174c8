import { InvariantViolation, unreachable } from '../base/assert.js';
import type { Revision } from '../base/brand.js';
import { LIMITS } from '../base/limits.js';
import { Budget, UNLIMITED, WORK } from '../commands/budget.js';
import { StagedTransaction, type KeysBelow } from '../commands/transaction.js';
import { asksForPrevious } from '../kv/command-decoder.js';
import { integerBytes, isInt64 } from '../kv/integer.js';
import { resemblesLease } from '../kv/locks.js';
import { integerIn, LARGE_VALUE_BYTES, loaded, pagedItem, PagedString } from '../kv/paged-string.js';
import type { Condition, Item, Operation, OperationResult, OperationStatus, ValueRef } from '../kv/types.js';

export interface StagedOperations {
  /** The transaction with the staged changes, which the caller commits. */
  readonly tx: StagedTransaction;
  readonly results: readonly OperationResult[];
}

/**
 * Stages all operations, or none if one fails (rule X4). Several operations may read up to `readBytesMax`. The limits
 * of a request bound their work, so the budget only meters it.
 */
export function stageOperations(
  below: KeysBelow,
  operations: readonly Operation[],
  readBytesMax: number,
  onProgress?: () => void,
  onChange?: (operation: Operation, before: Item | null, after: Item | null) => void,
): StagedOperations {
  const budget = new Budget(UNLIMITED, onProgress);
  const tx = new StagedTransaction(below, { valueBytes: LIMITS.valueBytesCeiling, budget });
  const revision = (below.revision + 1) as Revision;
  const results: OperationResult[] = [];
  let readBytes = 0;
  for (const operation of operations) {
    budget.charge(WORK.call);
    const current = tx.get(operation.key);
    if (operation.op === 'append' && current !== null) budget.chargeBytes(current.end - current.start);
    const outcome = evaluate(operation, current, revision, below);
    if (operation.op === 'get' && current !== null) readBytes += current.end - current.start;
    // The value of a single operation is kept, whatever its size.
    const isTooLong = readBytes > readBytesMax && operations.length > 1;
    if (isFailure(outcome.status) || isTooLong) {
      const status = isTooLong ? 'value_would_be_too_large' : outcome.status;
      tx.discard();
      return { tx, results: failedBatch(operations.length, results.length, status, current) };
    }
    if (outcome.next !== undefined) {
      onChange?.(operation, current, outcome.next);
      tx.stage(operation.key, current, outcome.next);
    }
    // Values from the checkpoint are copies: keeping them all could exhaust the memory of every replica.
    results.push(succeeded(operation, outcome, readBytes > LIMITS.replyBytes ? null : current, revision));
  }
  return { tx, results };
}

/** The effect that one operation would have on its key. */
interface Outcome {
  readonly status: OperationStatus;
  /** The new item; null for a deletion, undefined for no change. */
  readonly next: Item | null | undefined;
  readonly integer: bigint | number | null;
}

const FAILED: ReadonlySet<OperationStatus> = new Set<OperationStatus>([
  'unmet',
  'not_an_integer',
  'integer_overflow',
  'value_would_be_too_large',
  'wrong_type',
]);

/** True for a status that undoes the whole command. Deleting an absent key is not a failure. */
function isFailure(status: OperationStatus): boolean {
  return FAILED.has(status);
}

type GroupState = Pick<KeysBelow, 'guessesLocks' | 'isImporting' | 'leadMs' | 'marksLocks' | 'useDowntime' | 'useTime'>;

/** Evaluates `operation` on the key's current item. `revision` is the command's revision if it succeeds. */
function evaluate(operation: Operation, current: Item | null, revision: Revision, state: GroupState): Outcome {
  if (current?.type !== undefined && readsValue(operation)) return failure('wrong_type');
  switch (operation.op) {
    case 'put':
      if (!isMet(operation.condition, current)) return failure('unmet');
      return put(operation, current, revision, state);
    case 'delete':
      if (!isMet(operation.condition, current)) return failure('unmet');
      if (current === null) return { status: 'absent', next: undefined, integer: null };
      return { status: 'deleted', next: null, integer: null };
    case 'increment':
      return increment(operation.delta, current, revision);
    case 'append':
      return append(operation.value, operation.maxBytes, current, revision);
    case 'get':
      return { status: current === null ? 'absent' : 'found', next: undefined, integer: null };
    case 'renew':
      throw new InvariantViolation('a renewal is applied without a transaction');
    default:
      return unreachable(operation);
  }
}

/** False for a put or delete that neither compares nor returns the value, and so applies to a key of any type. */
function readsValue(operation: Operation): boolean {
  if (operation.op !== 'put' && operation.op !== 'delete') return true;
  return operation.returnPrevious === true || operation.condition?.kind === 'value';
}

/** The result of an operation that did not fail. */
function succeeded(operation: Operation, outcome: Outcome, before: Item | null, revision: Revision): OperationResult {
  const wantsPrevious = operation.op === 'get' || asksForPrevious(operation);
  return {
    status: outcome.status,
    previous: wantsPrevious ? loaded(before) : null,
    integer: outcome.integer,
    revision: outcome.next === undefined ? (0 as Revision) : revision,
  };
}

const SKIPPED: OperationResult = { status: 'skipped', previous: null, integer: null, revision: 0 as Revision };

/** The results of `count` operations of which the one at `at` failed with `status` (rule X4). */
function failedBatch(count: number, at: number, status: OperationStatus, before: Item | null): OperationResult[] {
  const results = Array.from({ length: count }, () => SKIPPED);
  const shown = before?.type === undefined ? before : { ...before, end: before.start };
  results[at] = { ...SKIPPED, status, previous: status === 'unmet' || status === 'wrong_type' ? loaded(shown) : null };
  return results;
}

function failure(status: OperationStatus): Outcome {
  return { status, next: undefined, integer: null };
}

function whole(value: Uint8Array): ValueRef {
  return { source: value, start: 0, end: value.length };
}

type Put = Extract<Operation, { readonly op: 'put' }>;

/** Evaluates a put. One whose expiry has already passed deletes the key. */
function put(operation: Put, current: Item | null, revision: Revision, state: GroupState): Outcome {
  const expiresAtMs = expiryOf(operation, current, state);
  const outcome = write(current, whole(operation.value), revision, null, expiresAtMs);
  const isOver = expiresAtMs !== undefined && expiresAtMs <= state.useTime() && state.isImporting !== true;
  if (isOver) return { ...outcome, next: null };
  const isLock = operation.isLock === true || (state.guessesLocks === true && resemblesLease(operation));
  if (!isLock || expiresAtMs === undefined || state.marksLocks !== true) return outcome;
  const downtimeMs = operation.lease === 'registered' ? state.useDowntime?.() : undefined;
  return { ...outcome, next: { ...(outcome.next as Item), isLock, ...(downtimeMs !== undefined && { downtimeMs }) } };
}

function expiryOf(
  { expiresAtMs, keepsExpiry, ttlMs }: Put,
  current: Item | null,
  state: GroupState,
): number | undefined {
  if (ttlMs !== undefined) return Math.min(state.useTime() + (state.leadMs ?? 0) + ttlMs, Number.MAX_SAFE_INTEGER);
  return keepsExpiry === true ? current?.expiresAtMs : expiresAtMs;
}

function write(
  current: Item | null,
  value: ValueRef,
  revision: Revision,
  integer: bigint | number | null,
  expiresAtMs: number | undefined,
): Outcome {
  const { source, start, end } = value;
  const createRevision = current?.createRevision ?? revision;
  const version = (current?.version ?? 0) + 1;
  const modRevision = revision;
  const next: Item =
    expiresAtMs === undefined
      ? { source, start, end, createRevision, modRevision, version }
      : { source, start, end, createRevision, modRevision, version, expiresAtMs };
  return { status: current === null ? 'created' : 'replaced', next, integer };
}

export function isMet(condition: Condition | undefined, current: Item | null): boolean {
  if (condition === undefined) return true;
  switch (condition.kind) {
    case 'absent':
      return current === null;
    case 'present':
      return current !== null;
    case 'revision':
      return current !== null && current.modRevision === condition.revision;
    case 'value':
      return current !== null && current.type === undefined && hasValue(current, condition.value);
    default:
      return unreachable(condition);
  }
}

function hasValue(item: Item, value: Uint8Array): boolean {
  if (item.end - item.start !== value.length) return false;
  const { source, start } = item;
  for (let at = 0; at < value.length; at++) if (source[start + at] !== value[at]) return false;
  return true;
}

function increment(delta: bigint, current: Item | null, revision: Revision): Outcome {
  const before = current === null ? 0n : integerIn(current);
  if (before === null) return failure('not_an_integer');
  const sum = before + delta;
  if (!isInt64(sum)) return failure('integer_overflow');
  return write(current, whole(integerBytes(sum)), revision, sum, current?.expiresAtMs);
}

function append(value: Uint8Array, maxBytes: number, current: Item | null, revision: Revision): Outcome {
  const kept = current === null ? 0 : current.end - current.start;
  const length = kept + value.length;
  if (length > maxBytes) return failure('value_would_be_too_large');
  if (current !== null && length > LARGE_VALUE_BYTES) {
    const pages = PagedString.of(current, revision).patched(length, [[kept, value]], revision);
    const next = pagedItem(pages, current.createRevision, revision, current.version + 1, current.expiresAtMs ?? 0);
    return { status: 'replaced', next: Object.assign(next, { isRaw: true }), integer: length };
  }
  const joined = new Uint8Array(length);
  if (current !== null) joined.set(current.source.subarray(current.start, current.end));
  joined.set(value, kept);
  const outcome = write(current, whole(joined), revision, length, current?.expiresAtMs);
  return current === null ? outcome : { ...outcome, next: { ...(outcome.next as Item), isRaw: true } };
}
