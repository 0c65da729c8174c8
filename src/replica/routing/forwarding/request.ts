import { Buffer } from 'node:buffer';
import { groupId, type ReplicaId, type Revision, type Term } from '../../../base/brand.js';
import { LIMITS } from '../../../base/limits.js';
import type { Dot } from '../../../base/dot.js';
import { decodeReplies, encodeReplies } from '../../../commands/reply-codec.js';
import type { Reply } from '../../../commands/types.js';
import { DecodeError } from '../../../kv/decode-error.js';
import { decodeScriptCaller, encodeScriptCaller } from '../../../kv/script-caller.js';
import type { CallRequest, KeyString, ScanOptions } from '../../../kv/types.js';
import { decodeChecked } from '../../../wire/checked.js';
import { checkedOrigin } from '../../../wire/gossip-decode.js';
import { isGiven, messageType, type Fields, type Messages } from '../../../wire/protobuf.js';
import { WireError } from '../../../wire/wire-error.js';
import {
  LEVELS,
  type ApiRequest,
  type Consistency,
  type ReadOptions,
  type Seen,
  type WriteOptions,
} from '../../router.js';
import { decodePlainWrite } from './plain-write.js';
import type { KeyPosition } from './key-logs.js';

/** A client request that one replica forwards to another (ClientRequestBody in peer.proto). */
export type ForwardedRequest = ForwardedWrite | ForwardedRead;

export interface ForwardedWrite {
  readonly kind: 'write';
  /** An encoded Batch (command.proto) with exactly one command. */
  readonly batch: Uint8Array;
  /** Whether the answer must report which members have the write. */
  readonly countsMembers: boolean;
  readonly options: Omit<WriteOptions, 'onAcknowledged'>;
}

export interface ForwardedRead {
  readonly kind: 'read';
  readonly consistency: Consistency;
  readonly options: ReadOptions;
}

/** The placeholder group id in the envelopes of API requests, stop notices and probes; no keyspace can have this name. */
export const NO_GROUP = groupId('~api', 0);

const RequestType = messageType('peer.ClientRequestBody');

const CONSISTENCIES: readonly Consistency[] = [
  ...(['linearizable', 'lease', 'stale', 'bounded', 'leader', 'strong', 'follower'] as const),
  ...LEVELS,
];

export interface ForwardedApiRequest extends ApiRequest {
  readonly kind: 'api';
}

export interface KeyPoll extends KeyPosition {
  readonly kind: 'keys';
}

export interface StopNotice {
  readonly kind: 'stopping';
}

export function encodeStopNotice(): Uint8Array {
  return RequestType.encode({ stopping: true }).finish();
}

export function encodeKeyPoll({ log, next }: KeyPosition): Uint8Array {
  return RequestType.encode({ keys: { log, next } }).finish();
}

export function encodeApiRequest({ body, client, headers, method, url }: ApiRequest): Uint8Array {
  const who = client && { client: { user: client.user ?? '', token: client.token ?? '', address: client.address } };
  const api = { method, url, headers: Object.entries(headers).flat(), ...(body !== null && { body }), ...who };
  return RequestType.encode({ api }).finish();
}

function readApiRequest({ body, client, headers, method, url }: Messages['peer.ApiRequest']): ForwardedApiRequest {
  const who = client && { user: client.user || null, token: client.token || null, address: client.address };
  return { kind: 'api', method, url, headers: readHeaders(headers), body: body ?? null, client: who };
}

/** Converts a flat list of alternating header names and values to a record. */
export function readHeaders(list: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(list.flatMap((name, at) => (at % 2 === 0 ? [[name, list[at + 1] ?? '']] : [])));
}

export function encodeRequest(request: ForwardedRequest): Uint8Array {
  const { seen, waitMs } = request.options;
  const both = { ...(seen !== undefined && { seen }), ...(waitMs !== undefined && { waitMs }) };
  if (request.kind === 'read') return RequestType.encode({ ...both, read: readFields(request) }).finish();
  return RequestType.encode({ ...both, write: writeFields(request) }).finish();
}

function writeFields({ batch, countsMembers, options }: ForwardedWrite): Fields<'peer.ClientWrite'> {
  const { askedAt, context, expiresAtMs, ignoresBound, level, replacesAll, rewindId } = options;
  return {
    batch,
    ...(level !== undefined && { level }),
    ...(askedAt !== undefined && { askedAt }),
    ...(countsMembers && { countsMembers }),
    ...(ignoresBound !== undefined && { ignoresBound }),
    ...(replacesAll !== undefined && { replacesAll }),
    ...(rewindId !== undefined && { rewindId }),
    ...(context !== undefined && { context }),
    ...(expiresAtMs !== undefined && { expiresAtMs }),
  };
}

function readFields({ consistency, options }: ForwardedRead): Fields<'peer.ClientRead'> {
  const { call, holds, keys, keysOnly, maxStalenessMs, range } = options;
  return {
    consistency,
    ...(maxStalenessMs !== undefined && { maxStalenessMs }),
    ...(keys !== undefined && { keys: keys.map(bytesOfKey) }),
    ...(range !== undefined && { range: { ...rangeFields(range), ...(keysOnly && { keysOnly }) } }),
    ...(call !== undefined && { call: encodeReplies([bytesOfKey(call.name), ...call.args]) }),
    ...(holds && { holds }),
    ...(options.noTouch && { noTouch: true }),
    ...(call?.wantsFootprint && { wantsFootprint: true }),
    ...(call?.script && { scriptSha: call.script.sha, scriptCaller: encodeScriptCaller(call.script.caller) }),
    ...(call?.script?.caller.uses17Digits && { scriptLongDigits: true }),
    ...(call?.script?.caller.toldUs ? { scriptToldUs: call.script.caller.toldUs } : {}),
    ...(call?.script?.target && { scriptFunction: call.script.target.name }),
  };
}

function rangeFields({ end, limit, maxBytes, reverse, start }: ScanOptions): Fields<'peer.ClientRange'> {
  const bounds = { start: bytesOfKey(start), ...(end !== null && { end: bytesOfKey(end) }) };
  return { ...bounds, limit, maxBytes, ...(reverse === true && { reverse }) };
}

/** Decodes a request, except for the command in `batch`. Throws WireError. */
export function decodeRequest(bytes: Uint8Array): ForwardedRequest | ForwardedApiRequest | KeyPoll | StopNotice {
  const plain = decodePlainWrite(bytes);
  if (plain !== null) return plain;
  const { api, keys, read, seen, stopping, waitMs, write } = decodeChecked(RequestType, bytes);
  if (stopping === true) return { kind: 'stopping' };
  if (isGiven(api)) return readApiRequest(api);
  if (isGiven(keys)) return { kind: 'keys', log: keys.log, next: keys.next };
  const options = {
    ...(isGiven(seen) && { seen: readSeen(seen) }),
    ...(isGiven(waitMs) && { waitMs }),
  };
  if (isGiven(write)) return readWrite(write, options);
  if (isGiven(read)) return readRead(read, options);
  throw new WireError('unknown_message', 'unknown kind of forwarded request');
}

function readWrite(write: Messages['peer.ClientWrite'], options: WriteOptions): ForwardedWrite {
  const { askedAt, batch, context, countsMembers, expiresAtMs, ignoresBound, replacesAll, rewindId } = write;
  if (context.length > LIMITS.contextDots) throw new WireError('too_many_elements', 'a context is too long');
  const level = LEVELS.find((name) => name === write.level);
  if (level === undefined && write.level !== '') throw new WireError('unknown_message', 'unknown write level');
  return {
    kind: 'write',
    batch,
    countsMembers,
    options: {
      ...options,
      ...(level !== undefined && { level }),
      ...(askedAt !== '' && { askedAt: askedAt as ReplicaId }),
      ...(ignoresBound && { ignoresBound }),
      ...(replacesAll && { replacesAll }),
      ...(rewindId > 0 && { rewindId }),
      ...(context.length > 0 && { context: context.map(readDot) }),
      ...(expiresAtMs > 0 && { expiresAtMs }),
    },
  };
}

function readRead(read: Messages['peer.ClientRead'], options: ReadOptions): ForwardedRead {
  const { call, holds, keys, maxStalenessMs, range } = read;
  const consistency = CONSISTENCIES.find((name) => name === read.consistency);
  if (consistency === undefined) throw new WireError('unknown_message', 'unknown read consistency');
  return {
    kind: 'read',
    consistency,
    options: {
      ...options,
      ...(consistency === 'bounded' && { maxStalenessMs }),
      ...(keys.length > 0 && { keys: keys.map(keyOfBytes) }),
      ...(isGiven(range) && { range: readRange(range), ...(range.keysOnly && { keysOnly: true }) }),
      ...(isGiven(call) && {
        call: { ...readCall(call), ...readScript(read), ...(read.wantsFootprint && { wantsFootprint: true }) },
      }),
      ...(holds && { holds }),
      ...(read.noTouch && { noTouch: true }),
    },
  };
}

function readScript(read: Messages['peer.ClientRead']): Pick<CallRequest, 'script'> {
  const { scriptCaller, scriptFunction: name, scriptSha: sha } = read;
  const caller = decodeScriptCaller(scriptCaller, read.scriptLongDigits, read.scriptToldUs || undefined);
  if (caller === null) throw new WireError('malformed', 'the caller of a script cannot be decoded');
  return sha === '' ? {} : { script: { sha, caller, ...(name !== '' && { target: { name, revision: 0 } }) } };
}

function readCall(bytes: Uint8Array): CallRequest {
  const words = readReplies(bytes);
  const [name, ...args] = words.filter((word) => word instanceof Uint8Array);
  if (name === undefined || args.length !== words.length - 1) {
    throw new WireError('malformed', 'a call that is not a list of strings');
  }
  return { name: keyOfBytes(name), args };
}

/** Decodes a list of replies. Throws WireError. */
export function readReplies(bytes: Uint8Array, onProgress?: () => void): readonly Reply[] {
  try {
    return decodeReplies(bytes, onProgress);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new WireError('malformed', `replies that cannot be read: ${error.message}`);
  }
}

function readRange({ end, limit, maxBytes, reverse, start }: Messages['peer.ClientRange']): ScanOptions {
  const bounds = { start: keyOfBytes(start), end: !isGiven(end) ? null : keyOfBytes(end) };
  return { ...bounds, limit, maxBytes, ...(reverse && { reverse }) };
}

function readSeen({ counter, dots, epoch, revision }: Messages['peer.ClientSeen']): Seen {
  return {
    ...(isGiven(revision) && { revision: revision as Revision }),
    ...(isGiven(epoch) && { epoch: epoch as Term }),
    ...(dots.length > 0 && { dots: dots.map(readDot) }),
    ...(isGiven(counter) && { counter }),
  };
}

/** Validates a wire dot. Throws WireError. */
export function readDot({ origin, seq }: Messages['peer.Dot']): Dot {
  if (seq === 0) throw new WireError('protocol_violation', 'a dot without a position');
  return { origin: checkedOrigin(origin), seq };
}

export function bytesOfKey(key: KeyString): Uint8Array {
  return Buffer.from(key, 'latin1');
}

export function keyOfBytes(bytes: Uint8Array): KeyString {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}
