import { varintSize } from '../../native-like/bytes/index.js';
import { assert, unreachable } from '../base/assert.js';
import { isOrigin } from '../base/brand.js';
import type { Dot } from '../base/dot.js';
import { KvorumError } from '../base/errors/error.js';
import { LIMITS } from '../base/limits.js';
import type { ByteWriter } from './byte-writer.js';
import {
  BATCH,
  CALL,
  COMMAND,
  CONDITION,
  DOT,
  EXPIRING_PUT,
  GUARD,
  LEASE_KINDS,
  LEVEL_PREFIX,
  OPERATION,
  OPERATION_KINDS,
  SESSION,
  PROGRESS_ARGUMENTS,
  PROGRESS_BYTES,
} from './command-fields.js';
import { callsMax, levelOf } from './feature-level.js';
import { hasValidLeases } from './locks.js';
import { encodeScriptCaller } from './script-caller.js';
import type { CallRequest, Command, Condition, Guard, Operation, Session } from './types.js';

const utf8 = new TextEncoder();
// Matching the control characters is the point: a byte string has chars U+0000 to U+00FF only.
// eslint-disable-next-line no-control-regex
const BYTE_STRING = /^[\u0000-\u00ff]*$/;

type Put = Extract<Operation, { readonly op: 'put' }>;

/** The encoded size of a length-delimited field, including its tag. */
function fieldSize(length: number): number {
  return 1 + varintSize(length) + length;
}

function conditionSize(condition: Condition): number {
  switch (condition.kind) {
    case 'absent':
    case 'present':
      return 2;
    case 'revision':
      return 1 + varintSize(condition.revision);
    case 'value':
      return fieldSize(condition.value.length);
    default:
      return unreachable(condition);
  }
}

/**
 * With `hasLeader`, an expiring put has a kind of its own (command.proto).
 */
function kindOf(operation: Operation, hasLeader: boolean): number {
  if (operation.op !== 'put') return OPERATION_KINDS.indexOf(operation.op);
  const { expiresAtMs, keepsExpiry, ttlMs } = operation;
  const isNew = ttlMs !== undefined || keepsExpiry === true || (hasLeader && expiresAtMs !== undefined);
  return isNew ? EXPIRING_PUT : 0;
}

function operationSize(operation: Operation, hasLeader: boolean): number {
  const size = (kindOf(operation, hasLeader) === 0 ? 0 : 2) + fieldSize(operation.key.length);
  switch (operation.op) {
    case 'put':
      return size + fieldSize(operation.value.length) + optionsSize(operation);
    case 'delete':
      return size + optionsSize(operation);
    case 'increment':
      return size + 9;
    case 'append':
      return size + fieldSize(operation.value.length) + 1 + varintSize(operation.maxBytes);
    case 'get':
      return size;
    case 'renew':
      return size + fieldSize(1 + varintSize(operation.revision)) + 1 + varintSize(operation.ttlMs);
    default:
      return unreachable(operation);
  }
}

function optionsSize(operation: Operation & { readonly op: 'put' | 'delete' }): number {
  const condition = operation.condition === undefined ? 0 : fieldSize(conditionSize(operation.condition));
  let size = condition + (operation.returnPrevious === true ? 2 : 0);
  if (operation.op === 'put') size += expirySize(operation) + (operation.isLock === true ? 2 : 0);
  if (operation.op === 'put' && operation.lease !== undefined) size += 2;
  for (const dot of operation.context ?? []) size += fieldSize(dotSize(dot));
  return size;
}

function expirySize({ expiresAtMs, keepsExpiry, ttlMs }: Put): number {
  let size = keepsExpiry === true ? 2 : 0;
  if (expiresAtMs !== undefined) size += 1 + varintSize(expiresAtMs);
  if (ttlMs !== undefined) size += 1 + varintSize(ttlMs);
  return size;
}

function writeRelativeExpiry(writer: ByteWriter, { keepsExpiry, ttlMs }: Put): void {
  if (ttlMs !== undefined) writer.head(OPERATION.ttlMs, ttlMs);
  if (keepsExpiry === true) writer.head(OPERATION.keepsExpiry, 1);
}

function dotSize({ origin, seq }: Dot): number {
  return fieldSize(origin.length) + 1 + varintSize(seq);
}

function writeContext(writer: ByteWriter, context: readonly Dot[]): void {
  for (const dot of context) {
    writer.head(OPERATION.context, dotSize(dot));
    writer.head(DOT.origin, dot.origin.length);
    writer.text(dot.origin);
    writer.head(DOT.seq, dot.seq);
  }
}

function writeBytes(writer: ByteWriter, tag: number, bytes: Uint8Array): void {
  writer.head(tag, bytes.length);
  writer.bytes(bytes, 0, bytes.length);
}

function writeText(writer: ByteWriter, tag: number, text: string): void {
  writer.head(tag, text.length);
  writer.text(text);
}

function writeCondition(writer: ByteWriter, condition: Condition, tag: number): void {
  writer.head(tag, conditionSize(condition));
  switch (condition.kind) {
    case 'absent':
      writer.head(CONDITION.absent, 1);
      return;
    case 'present':
      writer.head(CONDITION.present, 1);
      return;
    case 'revision':
      writer.head(CONDITION.revision, condition.revision);
      return;
    case 'value':
      writeBytes(writer, CONDITION.value, condition.value);
  }
}

function writeOperation(writer: ByteWriter, operation: Operation, tag: number, hasLeader: boolean): void {
  const kind = kindOf(operation, hasLeader);
  writer.head(tag, operationSize(operation, hasLeader));
  if (kind !== 0) writer.head(OPERATION.kind, kind);
  writer.head(OPERATION.key, operation.key.length);
  writer.text(operation.key);
  if (operation.op === 'put' || operation.op === 'append') writeBytes(writer, OPERATION.value, operation.value);
  switch (operation.op) {
    case 'put':
    case 'delete':
      if (operation.condition !== undefined) writeCondition(writer, operation.condition, OPERATION.condition);
      if (operation.returnPrevious === true) writer.head(OPERATION.returnPrevious, 1);
      if (operation.op === 'put' && operation.expiresAtMs !== undefined) {
        writer.head(OPERATION.expiresAtMs, operation.expiresAtMs);
      }
      if (operation.context !== undefined) writeContext(writer, operation.context);
      if (operation.op === 'put') writeRelativeExpiry(writer, operation);
      if (operation.op === 'put' && operation.isLock === true) writer.head(OPERATION.isLock, 1);
      if (operation.op === 'put' && operation.lease !== undefined) {
        writer.head(OPERATION.lease, LEASE_KINDS.indexOf(operation.lease));
      }
      return;
    case 'increment':
      writer.byte(OPERATION.delta);
      writer.int64(operation.delta);
      return;
    case 'append':
      writer.head(OPERATION.maxBytes, operation.maxBytes);
      return;
    case 'renew':
      writeCondition(writer, { kind: 'revision', revision: operation.revision }, OPERATION.condition);
      writer.head(OPERATION.ttlMs, operation.ttlMs);
      return;
    case 'get': // Its key says all.
  }
}

function checkExpiry({ expiresAtMs, keepsExpiry, ttlMs }: Pick<Put, 'expiresAtMs' | 'keepsExpiry' | 'ttlMs'>): void {
  const isTime = (given: number | undefined): boolean =>
    given === undefined || (Number.isSafeInteger(given) && given > 0);
  assert(isTime(expiresAtMs), 'a value expires at a time after 1970');
  assert(isTime(ttlMs), 'a value has a time to live');
  const given = Number(expiresAtMs !== undefined) + Number(ttlMs !== undefined) + Number(keepsExpiry === true);
  assert(given <= 1, 'a value has one expiry');
}

function checkContext(context: readonly Dot[]): void {
  assert(context.length <= LIMITS.contextDots, 'a context has at most limits.contextDots dots');
  for (const { origin, seq } of context) {
    assert(origin.length <= LIMITS.originBytes && BYTE_STRING.test(origin), 'an origin is a short byte string');
    assert(isOrigin(origin), 'a dot names an origin');
    assert(Number.isSafeInteger(seq) && seq >= 1, 'a dot is a position from 1');
  }
}

function checkKey(key: string): void {
  assert(key.length >= 1 && key.length <= LIMITS.keyBytesCeiling, 'a key has 1 to limits.keyBytesCeiling bytes');
  assert(BYTE_STRING.test(key), 'a key is a byte string');
}

function checkCondition(condition: Condition | undefined): void {
  if (condition?.kind === 'revision') {
    assert(Number.isSafeInteger(condition.revision) && condition.revision >= 0, 'a revision is a safe integer from 0');
  } else if (condition?.kind === 'value' && condition.value.length > LIMITS.valueBytesCeiling) {
    const detail = `The value to compare with has ${condition.value.length} bytes; no value has more than ${LIMITS.valueBytesCeiling}`;
    throw new KvorumError('value_too_large', detail);
  }
}

/**
 * Asserts that `command` is within the bounds of command.proto. Callers have already checked requests against the
 * configured limits.
 */
function checkCommand(command: Command): void {
  const { calls, guards = [], operations, otherwise = [], session } = command;
  const isTransaction = calls !== undefined || guards.length > 0;
  assert(operations.length >= 1 || isTransaction || levelOf(command) > 0, 'a command has an operation');
  assert(calls === undefined || operations.length === 0, 'a command has calls or operations');
  assert(calls === undefined || session === undefined, 'a command with calls has no session');
  assert(otherwise.length === 0 || guards.length > 0, 'without guards there is nothing else to do');
  const longest = Math.max(operations.length, guards.length, otherwise.length);
  assert(longest <= LIMITS.batchOperations, 'a command has at most limits.batchOperations operations');
  if (calls !== undefined && calls.isEffects !== true) {
    assert(calls.list.length <= callsMax(calls.level ?? 0), 'a command has no more calls than its level allows');
    for (const { name } of calls.list) checkKey(name);
  }
  for (const { condition, key } of guards) {
    checkKey(key);
    checkCondition(condition);
  }
  checkOperations(operations, session !== undefined && !isTransaction);
  checkOperations(otherwise, false);
  assert(hasValidLeases(command), 'leases have their feature level, and renewals stand alone');
}

function checkOperations(operations: readonly Operation[], keepsOneValue: boolean): void {
  for (const operation of operations) {
    checkKey(operation.key);
    if (operation.op === 'put' || operation.op === 'append') {
      assert(operation.value.length <= LIMITS.valueBytesCeiling, 'a value is within limits.valueBytesCeiling');
    }
    if (operation.op === 'put' || operation.op === 'renew') checkExpiry(operation);
    if (operation.op === 'renew') checkCondition({ kind: 'revision', revision: operation.revision });
    if (operation.op === 'put' || operation.op === 'delete') {
      checkContext(operation.context ?? []);
      checkCondition(operation.condition);
    }
    const returnsPrevious = (operation.op === 'put' || operation.op === 'delete') && operation.returnPrevious === true;
    const isWithin = operations.length === 1 || !keepsOneValue || !returnsPrevious;
    assert(isWithin, 'a command with a session asks for the previous value of one operation only');
  }
}

function writeMinRevision(writer: ByteWriter, revision: number): void {
  assert(Number.isSafeInteger(revision) && revision >= 1, 'a revision is a safe integer from 1');
  writer.head(BATCH.commands, 1 + varintSize(revision));
  writer.head(COMMAND.minRevision, revision);
}

function writeLevel(writer: ByteWriter, level: number): void {
  for (const byte of LEVEL_PREFIX) writer.byte(byte);
  writer.byte(level);
}

function writeSession(writer: ByteWriter, clientId: Uint8Array, session: Session): void {
  writer.head(COMMAND.session, fieldSize(clientId.length) + 1 + varintSize(session.seq));
  writeBytes(writer, SESSION.clientId, clientId);
  writer.head(SESSION.seq, session.seq);
}

function callSize({ args, name, noTouch, script, wantsFootprint }: CallRequest): number {
  let size = fieldSize(name.length) + (noTouch ? 2 : 0) + (wantsFootprint ? 2 : 0);
  for (const { length } of args) size += fieldSize(length);
  if (script === undefined) return size;
  if (script.caller.uses17Digits) size += 2;
  if (script.caller.toldUs !== undefined) size += 1 + varintSize(script.caller.toldUs);
  const { target } = script;
  if (target !== undefined) size += fieldSize(target.name.length) + 1 + varintSize(target.revision);
  return size + fieldSize(script.sha.length) + fieldSize(encodeScriptCaller(script.caller).length);
}

function guardSize({ condition, key, unwrittenFrom }: Guard): number {
  const size = fieldSize(key.length) + fieldSize(conditionSize(condition));
  return unwrittenFrom === undefined ? size : size + 1 + varintSize(unwrittenFrom);
}

function writeCall(writer: ByteWriter, call: CallRequest, onProgress?: () => void): void {
  const { args, name, script } = call;
  writer.head(COMMAND.calls, callSize(call));
  writeText(writer, CALL.name, name);
  let count = 0;
  for (const argument of args) {
    writeBytes(writer, CALL.arguments, argument);
    if (++count % PROGRESS_ARGUMENTS === 0) onProgress?.();
  }
  if (call.noTouch) writer.head(CALL.noTouch, 1);
  if (call.wantsFootprint) writer.head(CALL.wantsFootprint, 1);
  if (script === undefined) return;
  writeText(writer, CALL.sha, script.sha);
  writeText(writer, CALL.caller, encodeScriptCaller(script.caller));
  if (script.caller.uses17Digits) writer.head(CALL.longDigits, 1);
  if (script.caller.toldUs !== undefined) writer.head(CALL.toldUs, script.caller.toldUs);
  if (script.target === undefined) return;
  writeText(writer, CALL.function, script.target.name);
  writer.head(CALL.revision, script.target.revision);
}

function writeGuard(writer: ByteWriter, guard: Guard): void {
  const { condition, key } = guard;
  writer.head(COMMAND.guards, guardSize(guard));
  writer.head(GUARD.key, key.length);
  writer.text(key);
  writeCondition(writer, condition, GUARD.condition);
  if (guard.unwrittenFrom !== undefined) writer.head(GUARD.unwrittenFrom, guard.unwrittenFrom);
}

function transactionSize({ calls, guards = [], otherwise = [] }: Command, hasLeader: boolean): number {
  let size = 0;
  for (const guard of guards) size += fieldSize(guardSize(guard));
  for (const operation of otherwise) size += fieldSize(operationSize(operation, hasLeader));
  if (calls === undefined) return size;
  for (const call of calls.list) size += fieldSize(callSize(call));
  if (calls.isPartition === true) size += 2;
  if (calls.isEffects === true) size += 2;
  if (calls.isForwarded === true) size += 2;
  return size + 2 + varintSize(calls.keyBytes) + varintSize(calls.valueBytes);
}

function writeTransaction(
  writer: ByteWriter,
  { calls, guards = [], otherwise = [] }: Command,
  hasLeader: boolean,
  onProgress?: () => void,
): void {
  let progressAt = writer.at + PROGRESS_BYTES;
  for (const call of calls?.list ?? []) {
    writeCall(writer, call, onProgress);
    if (writer.at < progressAt) continue;
    progressAt = writer.at + PROGRESS_BYTES;
    onProgress?.();
  }
  for (const guard of guards) writeGuard(writer, guard);
  for (const operation of otherwise) writeOperation(writer, operation, COMMAND.otherwise, hasLeader);
  if (calls === undefined) return;
  writer.head(COMMAND.keyBytes, calls.keyBytes);
  writer.head(COMMAND.valueBytes, calls.valueBytes);
  if (calls.isPartition === true) writer.head(COMMAND.isPartition, 1);
  if (calls.isEffects === true) writer.head(COMMAND.isEffects, 1);
  if (calls.isForwarded === true) writer.head(COMMAND.isForwarded, 1);
}

/**
 * Appends `command` to a Batch. Every replica can decode a command that this accepts. Throws KvorumError if the command
 * is too large, and InvariantViolation if it breaks another bound of command.proto.
 */
export function writeCommand(writer: ByteWriter, command: Command, hasLeader: boolean, onProgress?: () => void): void {
  if (command.minRevision !== undefined) return writeMinRevision(writer, command.minRevision);
  checkCommand(command);
  const { session } = command;
  let clientId: Uint8Array | null = null;
  const level = levelOf(command);
  let size = level === 0 ? 0 : LEVEL_PREFIX.length + 1;
  for (const operation of command.operations) size += fieldSize(operationSize(operation, hasLeader));
  if (session !== undefined) {
    clientId = utf8.encode(session.clientId);
    assert(clientId.length >= 1 && clientId.length <= LIMITS.clientIdBytes, 'a client id has 1 to 128 bytes');
    assert(Number.isSafeInteger(session.seq) && session.seq >= 0, 'a sequence number is a safe integer from 0');
    size += fieldSize(fieldSize(clientId.length) + 1 + varintSize(session.seq));
  }
  if (command.closes !== undefined) size += 1 + varintSize(command.closes);
  if (command.downtimeMs !== undefined) size += 1 + varintSize(command.downtimeMs);
  size += transactionSize(command, hasLeader);
  if (size > LIMITS.commandBytes) {
    const detail = `The command takes ${size} bytes in the log, scripts with their source; the limit is ${LIMITS.commandBytes}`;
    throw new KvorumError('request_too_large', detail);
  }
  writer.reserve(fieldSize(size));
  writer.head(BATCH.commands, size);
  const start = writer.at;
  if (level > 0) writeLevel(writer, level);
  for (const operation of command.operations) writeOperation(writer, operation, COMMAND.operations, hasLeader);
  if (session !== undefined && clientId !== null) writeSession(writer, clientId, session);
  if (command.closes !== undefined) writer.head(COMMAND.closes, command.closes);
  if (command.downtimeMs !== undefined) writer.head(COMMAND.downtimeMs, command.downtimeMs);
  writeTransaction(writer, command, hasLeader, onProgress);
  assert(writer.at - start === size, 'a command is as long as its head states');
}
