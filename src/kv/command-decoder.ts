import { latin1Slice, varintSize } from '../../native-like/bytes/index.js';
import { assert, unreachable } from '../base/assert.js';
import { isOrigin, type Revision } from '../base/brand.js';
import type { Dot } from '../base/dot.js';
import { LIMITS } from '../base/limits.js';
import { ByteReader } from './byte-reader.js';
import {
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
import { DecodeError } from './decode-error.js';
import { callsMax, LEASES_LEVEL } from './feature-level.js';
import { hasValidLeases } from './locks.js';
import { recentString } from './recent-strings.js';
import { decodeScriptCaller } from './script-caller.js';
import type { CallRequest, Calls, Command, Condition, Guard, KeyString, Operation } from './types.js';

/**
 * A command as the state machine takes it. The client id stays a byte string, because nothing there needs it as text.
 */
export interface DecodedCommand extends Pick<
  Command,
  'calls' | 'guards' | 'otherwise' | 'minRevision' | 'level' | 'downtimeMs'
> {
  readonly operations: readonly Operation[];
  readonly session: { readonly client: KeyString; readonly seq: number } | null;
  readonly closes?: number;
}

const EMPTY = new Uint8Array(0);
/** The length of a SHA-1 in hexadecimal digits. */
const SHA_BYTES = 40;

/** Reads the length of a length-delimited field, and checks it against `bytesMax` and the end of the message. */
function fieldLength(reader: ByteReader, bytesMax: number): number {
  const length = reader.varint();
  if (length > bytesMax) throw new DecodeError(`a field of ${length} bytes, at most ${bytesMax} are allowed`);
  if (length > reader.end - reader.at) throw new DecodeError('the bytes end inside a field');
  return length;
}

function byteString(reader: ByteReader, bytesMax: number): string {
  const length = fieldLength(reader, bytesMax);
  const start = reader.take(length);
  return latin1Slice(reader.source, start, start + length);
}

function recurringString(reader: ByteReader, bytesMax: number): string {
  const length = fieldLength(reader, bytesMax);
  const start = reader.take(length);
  return recentString(reader.source, start, start + length);
}

function valueBytes(reader: ByteReader, bytesMax: number = LIMITS.valueBytesCeiling): Uint8Array {
  const length = fieldLength(reader, bytesMax);
  const start = reader.take(length);
  return length === 0 ? EMPTY : reader.source.subarray(start, start + length);
}

/** Returns a reader for the nested message at `reader.at`, and advances `reader` past it. */
function nested(reader: ByteReader): ByteReader {
  const length = fieldLength(reader, LIMITS.frameBytes);
  const start = reader.take(length);
  return new ByteReader(reader.source, start, start + length);
}

function always(reader: ByteReader): void {
  if (reader.varint() !== 1) throw new DecodeError('a condition that is not true');
}

function decodeCondition(reader: ByteReader): Condition {
  let condition: Condition | null = null;
  while (!reader.done) {
    const tag = reader.varint();
    switch (tag) {
      case CONDITION.absent:
        always(reader);
        condition = { kind: 'absent' };
        break;
      case CONDITION.present:
        always(reader);
        condition = { kind: 'present' };
        break;
      case CONDITION.revision:
        condition = { kind: 'revision', revision: reader.varint() as Revision };
        break;
      case CONDITION.value:
        // Logs of earlier releases may compare with a value above the size limit. Such a condition is simply not met.
        condition = { kind: 'value', value: valueBytes(reader, LIMITS.frameBytes) };
        break;
      default:
        // Skipping an unknown condition would make the operation unconditional.
        throw new DecodeError('an unknown condition');
    }
  }
  if (condition === null) throw new DecodeError('an empty condition');
  return condition;
}

/** The raw fields of an Operation message, before its kind selects among them. */
interface OperationFields {
  kind: number;
  key: KeyString;
  value: Uint8Array;
  condition: Condition | null;
  returnPrevious: boolean;
  delta: bigint;
  maxBytes: number;
  expiresAtMs: number;
  ttlMs: number;
  keepsExpiry: boolean;
  isLock: boolean;
  lease: number;
  context: Dot[];
}

function decodeDot(reader: ByteReader): Dot {
  let origin = '';
  let seq = 0;
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === DOT.origin) origin = byteString(reader, LIMITS.originBytes);
    else if (tag === DOT.seq) seq = reader.varint();
    else reader.skip(tag);
  }
  if (!isOrigin(origin) || seq === 0) throw new DecodeError('a dot without origin or position');
  return { origin, seq };
}

function readOperation(reader: ByteReader): OperationFields {
  const fields: OperationFields = {
    kind: 0,
    key: '',
    value: EMPTY,
    condition: null,
    returnPrevious: false,
    delta: 0n,
    maxBytes: 0,
    expiresAtMs: 0,
    ttlMs: 0,
    keepsExpiry: false,
    isLock: false,
    lease: 0,
    context: [],
  };
  while (!reader.done) {
    const tag = reader.varint();
    switch (tag) {
      case OPERATION.kind:
        fields.kind = reader.varint();
        break;
      case OPERATION.key:
        fields.key = byteString(reader, LIMITS.keyBytesCeiling);
        break;
      case OPERATION.value:
        fields.value = valueBytes(reader);
        break;
      case OPERATION.condition:
        fields.condition = decodeCondition(nested(reader));
        break;
      case OPERATION.returnPrevious:
        fields.returnPrevious = reader.varint() !== 0;
        break;
      case OPERATION.delta:
        fields.delta = reader.int64();
        break;
      case OPERATION.maxBytes:
        fields.maxBytes = reader.varint();
        break;
      case OPERATION.expiresAtMs:
        fields.expiresAtMs = reader.varint();
        break;
      case OPERATION.ttlMs:
        fields.ttlMs = reader.varint();
        break;
      case OPERATION.keepsExpiry:
        fields.keepsExpiry = reader.varint() !== 0;
        break;
      case OPERATION.isLock:
        fields.isLock = reader.varint() !== 0;
        break;
      case OPERATION.lease:
        fields.lease = reader.varint();
        break;
      case OPERATION.context:
        if (fields.context.length >= LIMITS.contextDots) throw new DecodeError('too many dots in a context');
        fields.context.push(decodeDot(nested(reader)));
        break;
      default:
        reader.skip(tag);
    }
  }
  return fields;
}

function decodeOperation(reader: ByteReader): Operation {
  const fields = readOperation(reader);
  const { kind, key, value, condition, returnPrevious, delta, maxBytes, context } = fields;
  if (key === '') throw new DecodeError('an operation without a key');
  const op = kind === EXPIRING_PUT ? 'put' : OPERATION_KINDS[kind];
  if (op === undefined || op === null) throw new DecodeError(`operation kind ${kind}`);
  if (op === 'renew') {
    if (condition?.kind !== 'revision' || fields.ttlMs === 0)
      throw new DecodeError('a renewal without a revision or a time to live');
    return { op, key, revision: condition.revision, ttlMs: fields.ttlMs };
  }
  const expiry = expiryOf(fields);
  const isPlain = condition === null && !returnPrevious && context.length === 0 && expiry === null;
  const options = {
    ...(condition === null ? {} : { condition }),
    ...(returnPrevious ? { returnPrevious } : {}),
    ...(context.length === 0 ? {} : { context }),
  };
  if (expiry !== null && op !== 'put') throw new DecodeError(`${op} does not expire`);
  switch (op) {
    case 'put':
      if (isPlain) return { op, key, value };
      return { op, key, value, ...options, ...expiry, ...lockOf(fields) };
    case 'delete':
      return isPlain ? { op, key } : { op, key, ...options };
    case 'increment':
    case 'append':
      if (!isPlain) throw new DecodeError(`${op} takes no condition`);
      return op === 'append' ? { op, key, value, maxBytes } : { op, key, delta };
    case 'get':
      if (!isPlain) throw new DecodeError('get takes no condition');
      return { op, key };
    default:
      return unreachable(op);
  }
}

function lockOf({
  isLock,
  lease,
}: OperationFields): Pick<Extract<Operation, { op: 'put' }>, 'isLock' | 'lease'> | null {
  if (lease === 0) return isLock ? { isLock } : null;
  const kind = LEASE_KINDS[lease];
  if (kind === undefined) throw new DecodeError(`lease kind ${lease}`);
  return { isLock, lease: kind };
}

type Expiry = Pick<Extract<Operation, { readonly op: 'put' }>, 'expiresAtMs' | 'ttlMs' | 'keepsExpiry'>;

function expiryOf({ expiresAtMs, keepsExpiry, ttlMs }: OperationFields): Expiry | null {
  const given = Number(expiresAtMs > 0) + Number(ttlMs > 0) + Number(keepsExpiry);
  if (given > 1) throw new DecodeError('a value has one expiry');
  if (given === 0) return null;
  if (keepsExpiry) return { keepsExpiry };
  return ttlMs > 0 ? { ttlMs } : { expiresAtMs };
}

function decodeSession(reader: ByteReader): { client: KeyString; seq: number } {
  let client = '';
  let seq = 0;
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === SESSION.clientId) client = byteString(reader, LIMITS.clientIdBytes);
    else if (tag === SESSION.seq) seq = reader.varint();
    else reader.skip(tag);
  }
  if (client === '') throw new DecodeError('a session without a client id');
  return { client, seq };
}

function decodeCall(reader: ByteReader, onProgress?: () => void): CallRequest {
  let name = '';
  const args: Uint8Array[] = [];
  let sha = '';
  let callerText = '';
  let uses17Digits = false;
  let toldUs: number | undefined;
  let marks: { noTouch?: true; wantsFootprint?: true } | undefined;
  let called = '';
  let revision = 0;
  const { buffer, byteOffset } = reader.source;
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === CALL.name) name = recurringString(reader, LIMITS.keyBytesCeiling);
    else if (tag === CALL.arguments) {
      const length = fieldLength(reader, LIMITS.commandBytes);
      // The source may be a Buffer, whose `subarray` is several times slower.
      args.push(new Uint8Array(buffer, byteOffset + reader.take(length), length));
      if (args.length % PROGRESS_ARGUMENTS === 0) onProgress?.();
    } else if (tag === CALL.sha) sha = recurringString(reader, SHA_BYTES);
    else if (tag === CALL.caller) callerText = byteString(reader, LIMITS.commandBytes);
    else if (tag === CALL.function) called = recurringString(reader, LIMITS.functionNameBytes);
    else if (tag === CALL.toldUs) toldUs = reader.varint();
    else if (tag === CALL.longDigits) uses17Digits = reader.varint() !== 0;
    else if (tag === CALL.noTouch || tag === CALL.wantsFootprint) {
      if (reader.varint() !== 0) (marks ??= {})[tag === CALL.noTouch ? 'noTouch' : 'wantsFootprint'] = true;
    } else if (tag === CALL.revision) revision = reader.varint();
    else reader.skip(tag);
  }
  if (name === '') throw new DecodeError('a call without a name');
  if (sha === '') return marks ? { name, args, ...marks } : { name, args };
  const caller = decodeScriptCaller(callerText, uses17Digits, toldUs);
  if (caller === null) throw new DecodeError('a script with a malformed caller');
  const script = called === '' ? { sha, caller } : { sha, caller, target: { name: called, revision } };
  return marks ? { name, args, script, ...marks } : { name, args, script };
}

function decodeGuard(reader: ByteReader): Guard {
  let key = '';
  let condition: Condition | null = null;
  let unwrittenFrom = 0 as Revision;
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === GUARD.key) key = byteString(reader, LIMITS.keyBytesCeiling);
    else if (tag === GUARD.condition) condition = decodeCondition(nested(reader));
    else if (tag === GUARD.unwrittenFrom) unwrittenFrom = reader.varint() as Revision;
    else reader.skip(tag);
  }
  if (key === '' || condition === null) throw new DecodeError('a guard without a key or a condition');
  return unwrittenFrom === 0 ? { key, condition } : { key, condition, unwrittenFrom };
}

function add<T>(list: T[], item: T): void {
  if (list.length >= LIMITS.batchOperations) throw new DecodeError('too many operations');
  list.push(item);
}

export function asksForPrevious(operation: Operation): boolean {
  return (operation.op === 'put' || operation.op === 'delete') && operation.returnPrevious === true;
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

function withGuards(
  command: Mutable<DecodedCommand>,
  guards: readonly Guard[],
  otherwise: readonly Operation[],
): DecodedCommand {
  if (guards.length > 0) command.guards = guards;
  if (otherwise.length > 0) command.otherwise = otherwise;
  return command;
}

/** Decodes the Command at [start, end). Values are views of `source`. Throws DecodeError. */
export function decodeCommand(source: Uint8Array, start: number, end: number, onProgress?: () => void): DecodedCommand {
  assert(start <= end && end <= source.length, 'a command lies within its batch');
  const reader = new ByteReader(source, start, end);
  const level = readLevel(reader);
  if (level > 0 && reader.done) return { operations: [], session: null, level };
  if (level >= LEASES_LEVEL && source[reader.at] === COMMAND.downtimeMs) return decodeDowntime(reader, level);
  const fields = decodeFields(reader, level, onProgress);
  const command = level > 0 && fields.calls === undefined ? { ...fields, level } : fields;
  if (hasValidLeases(command)) return command;
  throw new DecodeError('a malformed lease, or one below its feature level');
}

function decodeDowntime(reader: ByteReader, level: number): DecodedCommand {
  reader.take(1);
  const downtimeMs = reader.varint();
  if (!reader.done) throw new DecodeError('a downtime stands alone');
  return { operations: [], session: null, level, downtimeMs };
}

/** Counts the calls of the Command at [start, end) and their fields, without allocating them. Throws DecodeError. */
export function countCalls(source: Uint8Array, start: number, end: number): { calls: number; fields: number } {
  const counts = { calls: 0, fields: 0 };
  for (const reader = new ByteReader(source, start, end); !reader.done;) {
    const tag = reader.varint();
    if (tag !== COMMAND.calls) {
      reader.skip(tag);
      continue;
    }
    counts.calls++;
    for (const call = nested(reader); !call.done; call.skip(call.varint())) counts.fields++;
  }
  return counts;
}

/** Reads the feature level at the start of a command. The other fields may be of a format that this build lacks. */
export function readLevel(reader: ByteReader): number {
  const { at, end, source } = reader;
  if (end - at <= LEVEL_PREFIX.length) return 0;
  for (let index = 0; index < LEVEL_PREFIX.length; index++) if (source[at + index] !== LEVEL_PREFIX[index]) return 0;
  reader.take(LEVEL_PREFIX.length);
  return reader.varint();
}

function decodeFields(reader: ByteReader, level: number, onProgress?: () => void): DecodedCommand {
  const { at: start, end } = reader;
  let progressAt = start + PROGRESS_BYTES;
  const operations: Operation[] = [];
  let session: DecodedCommand['session'] = null;
  let closes = 0;
  const calls: CallRequest[] = [];
  const guards: Guard[] = [];
  const otherwise: Operation[] = [];
  let keyBytes = 0;
  let valueBytesMax = 0;
  let isPartition = false;
  let isEffects = false;
  let isForwarded = false;
  while (!reader.done) {
    const tag = reader.varint();
    if (tag === COMMAND.operations) {
      add(operations, decodeOperation(nested(reader)));
    } else if (tag === COMMAND.session) {
      session = decodeSession(nested(reader));
    } else if (tag === COMMAND.closes) {
      closes = reader.varint();
      if (closes === 0) throw new DecodeError('an unknown way to close a group');
    } else if (tag === COMMAND.calls) {
      calls.push(decodeCall(nested(reader), onProgress));
      if (reader.at < progressAt) continue;
      progressAt = reader.at + PROGRESS_BYTES;
      onProgress?.();
    } else if (tag === COMMAND.guards) {
      add(guards, decodeGuard(nested(reader)));
    } else if (tag === COMMAND.otherwise) {
      add(otherwise, decodeOperation(nested(reader)));
    } else if (tag === COMMAND.keyBytes) {
      keyBytes = reader.varint();
    } else if (tag === COMMAND.valueBytes) {
      valueBytesMax = reader.varint();
    } else if (tag === COMMAND.minRevision) {
      const minRevision = reader.varint() as Revision;
      if (minRevision > 0 && end - start === 1 + varintSize(minRevision)) return { operations, session, minRevision };
      throw new DecodeError('a minimal revision is above 0, and stands alone');
    } else if (tag === COMMAND.isPartition) {
      isPartition = reader.varint() !== 0;
    } else if (tag === COMMAND.isEffects) {
      isEffects = reader.varint() !== 0;
    } else if (tag === COMMAND.isForwarded) {
      isForwarded = reader.varint() !== 0;
    } else if (tag === COMMAND.changeSet) {
      throw new DecodeError('a change set in place of a command');
    } else {
      reader.skip(tag);
    }
  }
  if (calls.length > callsMax(level) && !isEffects) throw new DecodeError('too many operations');
  if (calls.length > 0) {
    if (session !== null || operations.length > 0) throw new DecodeError('calls beside operations or a session');
    const bounded: Mutable<Calls> = { list: calls, keyBytes, valueBytes: valueBytesMax };
    if (level > 0) bounded.level = level;
    if (isPartition) bounded.isPartition = true;
    if (isEffects) bounded.isEffects = true;
    if (isForwarded) bounded.isForwarded = true;
    return withGuards({ operations, session, calls: bounded }, guards, otherwise);
  }
  if (guards.length > 0) return withGuards({ operations, session }, guards, otherwise);
  if (operations.length === 0) throw new DecodeError('a command without an operation');
  if (session !== null && operations.length > 1 && operations.some(asksForPrevious)) {
    throw new DecodeError('a session keeps the previous value of one operation only');
  }
  return closes === 0 ? { operations, session } : { operations, session, closes };
}
