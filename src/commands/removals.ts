// Tells from a request alone whether it can free space, for a disk that refuses other writes.

import type { CallRequest, Command, Operation } from '../kv/types.js';
import { ALL_CALLS } from './table.js';
import { BatchReader } from '../kv/batch-reader.js';

/** The framing of an operation, a call or an argument in the log, and of its record in a table. */
const FIELD_BYTES = 16;

/** True if a command only removes keys or elements. */
export function onlyRemoves({
  calls,
  operations,
  otherwise = [],
}: Pick<Command, 'calls' | 'operations' | 'otherwise'>): boolean {
  const all = [...operations, ...otherwise];
  const list = calls?.list ?? [];
  if (all.length + list.length === 0) return false;
  return all.every(({ op }) => op === 'delete') && list.every(isRemoval);
}

/** True if all commands of a well-formed batch only remove keys or elements. */
export function isBatchOfRemovals(payload: Uint8Array): boolean {
  const reader = new BatchReader(payload);
  for (let form = reader.next(); form !== 'end'; form = reader.next()) {
    if (form === 'put' || !onlyRemoves(reader.decode())) return false;
  }
  return true;
}

/** True for a call that removes keys or elements, and adds nothing. */
export function isRemoval({ name }: CallRequest): boolean {
  return ALL_CALLS.get(name)?.removes === 'only';
}

/** True for a call that takes a key or an element out of its place, whether or not it puts it elsewhere. */
export function takesOut({ name }: CallRequest): boolean {
  return ALL_CALLS.get(name)?.removes !== undefined;
}

/** True for a call that takes something out, or a script, which may. */
export function mayTakeOut(call: CallRequest): boolean {
  return call.script !== undefined || takesOut(call);
}

/** Estimates the bytes of a command in the log. */
export function loggedBytesOf({
  calls,
  operations,
  otherwise = [],
}: Pick<Command, 'calls' | 'operations' | 'otherwise'>): number {
  let bytes = 0;
  for (const operation of operations) bytes += bytesOfOperation(operation);
  for (const operation of otherwise) bytes += bytesOfOperation(operation);
  return bytes + bytesOfCalls(calls?.list ?? []);
}

export function bytesOfCalls(list: readonly CallRequest[]): number {
  let bytes = 0;
  for (const { args } of list) for (const { length } of args) bytes += FIELD_BYTES + length;
  return bytes;
}

function bytesOfOperation(operation: Operation): number {
  const value = 'value' in operation ? operation.value : null;
  return FIELD_BYTES + operation.key.length + (value instanceof Uint8Array ? value.length : 0);
}
