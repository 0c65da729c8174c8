// Tells from a request alone whether it can free space, for a disk that refuses other writes.

import type { CallRequest, Calls, Command, Operation } from '../kv/types.js';
import { isLight } from './light.js';
import { ALL_CALLS } from './table.js';
import { BatchReader } from '../kv/batch-reader.js';

/** The framing of an operation, a call or an argument in the log, and of its record in a table. */
const FIELD_BYTES = 16;

/** The longest value of a key whose revision guards other changes. */
const GUARD_BYTES_MAX = 64;
/** The size from which a request that looks like a plain write is not sent to the leader to be judged. */
const JUDGED_BYTES_MAX = 64 * 1024;

/** True if a command only reads, renews leases, or removes keys or elements. */
export function onlyRemoves({
  calls,
  operations,
  otherwise = [],
}: Pick<Command, 'calls' | 'operations' | 'otherwise'>): boolean {
  const all = [...operations, ...otherwise];
  const list = calls?.list ?? [];
  if (all.length + list.length === 0) return false;
  const guarded = isGuard(all[0]) && all[1]?.op === 'delete' ? all.slice(1) : all;
  return guarded.every(({ op }) => op === 'delete' || op === 'get' || op === 'renew') && list.every(isRemoval);
}

/** True for the conditional or empty put with which the cluster metadata orders the deletion of users, libraries or scripts. */
function isGuard(operation: Operation | undefined): boolean {
  return operation?.op === 'put' && operation.value.length <= (operation.condition === undefined ? 0 : GUARD_BYTES_MAX);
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

/** True for calls that plainly add data. Only a run shows what others do: `EXPIRE` and `SINTERSTORE` may delete a key. */
export function plainlyAdds(calls: Calls): boolean {
  const adds = (call: CallRequest): boolean => ALL_CALLS.get(call.name)?.creates === true;
  if (calls.list.some((call) => call.script !== undefined || takesOut(call)) || !calls.list.every(adds)) return false;
  return calls.list.every((call) => isLight({ ...calls, list: [call] })) || bytesOfCalls(calls.list) > JUDGED_BYTES_MAX;
}

/** True for a command that Redis refuses beyond `maxmemory`. The leader judges scripts as it runs them (script-bound.ts). */
export function mayGrow({ calls, operations, otherwise = [] }: Command): boolean {
  if ([...operations, ...otherwise].some(addsData)) return true;
  return calls?.list.some(({ name }) => ALL_CALLS.get(name)?.flags.includes('denyoom') === true) === true;
}

/** The renewal of a lock only replaces its lease, like the PEXPIRE of a Redis lock. A refusal would end a held lock. */
function addsData(operation: Operation): boolean {
  if (operation.op === 'put' && operation.condition?.kind === 'revision') return operation.isLock !== true;
  return operation.op !== 'get' && operation.op !== 'delete' && operation.op !== 'renew';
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
