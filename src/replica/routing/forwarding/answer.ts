import { unreachable } from '../../../base/assert.js';
import type { Revision, Term } from '../../../base/brand.js';
import { ERRORS, type ErrorCode } from '../../../base/errors/catalogue.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Dot } from '../../../base/dot.js';
import { encodeReplies } from '../../../commands/reply-codec.js';
import { ReportingWriter } from '../../../kv/byte-writer.js';
import { STATUSES } from '../../../state-machine/result-codec.js';
import { COLLECTION_TYPES } from '../../../kv/types.js';
import type { CommandResult, Item, OperationResult, OperationStatus, ValueRef } from '../../../kv/types.js';
import { decodeChecked } from '../../../wire/checked.js';
import { isGiven, messageType, type Fields, type Messages } from '../../../wire/protobuf.js';
import { WireError } from '../../../wire/wire-error.js';
import type { Acknowledged, ApiResponse } from '../../router.js';
import { decodePlainPutAnswer } from './plain-write.js';
import { bytesOfKey, keyOfBytes, readDot, readHeaders, readReplies } from './request.js';
import type { ChangedKeys } from './key-logs.js';

/** The outcome of a forwarded request (ClientAnswerBody in peer.proto). */
export type ForwardedAnswer =
  | { readonly kind: 'put'; readonly created: boolean; readonly revision: Revision; readonly dot?: Dot }
  | { readonly kind: 'result'; readonly result: CommandResult }
  /** The part of the partition's state that a read asked for (partial-state.ts). */
  | { readonly kind: 'state'; readonly state: Messages['peer.ClientState'] }
  | { readonly kind: 'api'; readonly response: ApiResponse }
  | { readonly kind: 'keys'; readonly changed: ChangedKeys }
  | { readonly kind: 'error'; readonly error: KvorumError };

export interface AnswerContext {
  /** The answering member's semisync epoch, for session tokens. */
  readonly epoch?: Term;
  readonly acknowledged?: Acknowledged;
}

export type Answered = ForwardedAnswer & AnswerContext;

const AnswerType = messageType('peer.ClientAnswerBody');

const KNOWN_STATUSES: ReadonlySet<string> = new Set(STATUSES);
const RESULT_ERRORS = ['stale_seq', 'session_evicted', 'session_conflict', 'session_rewound'] as const;
const INTEGER = /^-?\d{1,19}$/;

export function encodeAnswer(
  answer: EncodableAnswer,
  { acknowledged, epoch }: AnswerContext = {},
  onProgress?: () => void,
): Uint8Array {
  const context = {
    ...(epoch !== undefined && { epoch }),
    ...(acknowledged !== undefined && { members: membersFields(acknowledged) }),
  };
  return AnswerType.encode({ ...answerFields(answer, onProgress), ...context }).finish();
}

/** An answer ready for encoding, whose state is given as the protobuf fields that partial-state.ts builds. */
export type EncodableAnswer =
  | Exclude<ForwardedAnswer, { kind: 'state' }>
  | { readonly kind: 'state'; readonly state: Fields<'peer.ClientState'> };

function answerFields(answer: EncodableAnswer, onProgress?: () => void): Fields<'peer.ClientAnswerBody'> {
  switch (answer.kind) {
    case 'put': {
      const { created, dot, revision } = answer;
      return { put: { created, revision, ...(dot !== undefined && { dot }) } };
    }
    case 'result':
      return { result: resultFields(answer.result, onProgress) };
    case 'state':
      return { state: answer.state };
    case 'api':
      return { api: { ...answer.response, headers: Object.entries(answer.response.headers).flat() } };
    case 'keys': {
      const keys = answer.changed.keys.map(({ key, origin, revision }) => ({ key: bytesOfKey(key), revision, origin }));
      return { keys: { ...answer.changed, keys } };
    }
    case 'error': {
      const { code, extra, message } = answer.error;
      return { error: { code, detail: message, ...(extra !== undefined && { extra: JSON.stringify(extra) }) } };
    }
    default:
      return unreachable(answer);
  }
}

function resultFields(result: CommandResult, onProgress?: () => void): Fields<'peer.ClientResult'> {
  const { dot, duplicate, error, executedMs, held, operations, replies, revision } = result;
  return {
    revision,
    operations: operations.map(operationFields),
    ...(error !== null && { error }),
    ...(duplicate && { duplicate }),
    ...(dot !== undefined && { dot }),
    ...(held !== undefined && { held }),
    ...(executedMs !== undefined && { executedUs: Math.round(executedMs * 1000) }),
    ...(replies !== undefined && { replies: encodeReplies(replies, new ReportingWriter(onProgress)) }),
  };
}

function operationFields({ integer, previous, revision, status }: OperationResult): Fields<'peer.ClientOperation'> {
  return {
    status,
    ...(previous !== null && { previous: itemFields(previous) }),
    ...(typeof integer === 'bigint' && { sum: String(integer) }),
    ...(typeof integer === 'number' && { length: integer }),
    ...(revision > 0 && { revision }),
  };
}

export function itemFields(item: Item): Fields<'peer.ClientItem'> {
  const { createRevision, dot, downtimeMs, expiresAtMs, isLock, modRevision, siblings, type, version } = item;
  return {
    value: bytesOf(item),
    createRevision,
    modRevision,
    version,
    ...(dot !== undefined && { dot }),
    ...(siblings !== undefined && { siblings: siblings.map((each) => ({ value: bytesOf(each), dot: each.dot })) }),
    ...(expiresAtMs !== undefined && { expiresAtMs }),
    ...(type !== undefined && { type }),
    ...(isLock === true && { isLock }),
    ...(downtimeMs !== undefined && { isRegistration: true }),
  };
}

function bytesOf({ end, source, start }: ValueRef): Uint8Array {
  return source.subarray(start, end);
}

function membersFields({ regions, required }: Acknowledged): Fields<'peer.ClientMembers'> {
  return { required, regions: [...(regions ?? [])].map(([name, count]) => ({ name: name ?? '', count })) };
}

/** Decodes an answer; values are views of `bytes`. Throws WireError. */
export function decodeAnswer(bytes: Uint8Array, onProgress?: () => void): Answered {
  const plain = decodePlainPutAnswer(bytes);
  if (plain !== null) return plain;
  const { api, epoch, error, keys, members, put, result, state } = decodeChecked(AnswerType, bytes);
  const context = {
    ...(epoch > 0 && { epoch: epoch as Term }),
    ...(isGiven(members) && { acknowledged: readMembers(members) }),
  };
  if (isGiven(put)) {
    const { created, dot, revision } = put;
    return { kind: 'put', created, revision: revision as Revision, ...dotMember(dot), ...context };
  }
  if (isGiven(result)) return { kind: 'result', result: readResult(result, onProgress), ...context };
  if (isGiven(state)) return { kind: 'state', state, ...context };
  if (isGiven(api)) return { kind: 'api', response: { ...api, headers: readHeaders(api.headers) } };
  if (isGiven(keys)) return { kind: 'keys', changed: readChangedKeys(keys) };
  if (isGiven(error)) return { kind: 'error', error: readError(error), ...context };
  throw new WireError('unknown_message', 'unknown kind of answer');
}

function readChangedKeys({ isGap, keys, log, next }: Messages['peer.ChangedKeys']): ChangedKeys {
  return {
    log,
    next,
    isGap,
    keys: keys.map(({ key, origin, revision }) => ({ key: keyOfBytes(key), revision, origin })),
  };
}

function dotMember(dot: Messages['peer.Dot'] | null): { readonly dot?: Dot } {
  return dot === null ? {} : { dot: readDot(dot) };
}

function readMembers({ regions, required }: Messages['peer.ClientMembers']): Acknowledged {
  const counts = regions.map(({ count, name }) => [name === '' ? null : name, count] as const);
  return { required, regions: counts.length === 0 ? null : new Map(counts) };
}

function readResult(result: Messages['peer.ClientResult'], onProgress?: () => void): CommandResult {
  const { dot, duplicate, error, executedUs, held, operations, replies, revision } = result;
  const refused = RESULT_ERRORS.find((name) => name === error) ?? null;
  if (refused === null && error !== '') throw new WireError('unknown_message', 'unknown result error');
  return {
    revision: revision as Revision,
    operations: operations.map(readOperation),
    error: refused,
    duplicate,
    ...dotMember(dot),
    ...(isGiven(held) && { held }),
    ...(executedUs > 0 && { executedMs: executedUs / 1000 }),
    ...(isGiven(replies) && { replies: readReplies(replies, onProgress) }),
  };
}

function readOperation({ length, previous, revision, status, sum }: Messages['peer.ClientOperation']): OperationResult {
  if (!KNOWN_STATUSES.has(status)) throw new WireError('unknown_message', 'unknown operation status');
  if (sum !== '' && !INTEGER.test(sum)) throw new WireError('out_of_range', 'a sum is not a 64-bit integer');
  return {
    status: status as OperationStatus,
    previous: previous === null ? null : readItem(previous),
    integer: sum === '' ? (length ?? null) : BigInt(sum),
    revision: revision as Revision,
  };
}

/** Converts a wire item to an Item. Throws WireError. */
export function readItem(item: Messages['peer.ClientItem']): Item {
  const { createRevision, dot, expiresAtMs, modRevision, siblings, value, version } = item;
  const type = COLLECTION_TYPES.find((name) => name === item.type);
  if (type === undefined && item.type !== '') throw new WireError('unknown_message', 'unknown type of an item');
  return {
    ...refOf(value),
    createRevision: createRevision as Revision,
    modRevision: modRevision as Revision,
    version,
    ...dotMember(dot),
    ...(siblings.length > 0 && { siblings: siblings.map(readSibling) }),
    ...(expiresAtMs > 0 && { expiresAtMs }),
    ...(type !== undefined && { type }),
    ...(item.isLock && { isLock: true }),
    // The holder has added the downtime to the expiry, so here the field is only the mark.
    ...(item.isRegistration && { downtimeMs: 0 }),
  };
}

function readSibling({ dot, value }: Messages['peer.ClientSibling']): ValueRef & { readonly dot: Dot } {
  if (dot === null) throw new WireError('protocol_violation', 'a sibling without a dot');
  return { ...refOf(value), dot: readDot(dot) };
}

function refOf(source: Uint8Array): ValueRef {
  return { source, start: 0, end: source.length };
}

/** Converts a wire error. A code unknown to this version becomes `internal`, and keeps its text. */
function readError({ code, detail, extra }: Messages['peer.ClientError']): KvorumError {
  const known = Object.hasOwn(ERRORS, code) ? (code as ErrorCode) : 'internal';
  return new KvorumError(known, detail, extra === '' ? undefined : { extra: readExtra(extra) });
}

function readExtra(text: string): Readonly<Record<string, unknown>> {
  try {
    const extra: unknown = JSON.parse(text);
    if (typeof extra === 'object' && extra !== null && !Array.isArray(extra)) return extra as Record<string, unknown>;
  } catch {
    // Invalid JSON is reported below, like any other non-object.
  }
  throw new WireError('malformed', 'the extra fields of an error are not a JSON object');
}

/** The total size of an item's values including siblings, used to bound an answer before it is encoded. */
export function valueBytes(item: Item): number {
  const { siblings } = item;
  if (siblings === undefined) return item.end - item.start;
  return siblings.reduce((sum, { end, start }) => sum + end - start, item.end - item.start);
}
