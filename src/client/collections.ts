/** The types and codecs of the calls on hashes, lists, sets, sorted sets and streams. */
import { Buffer, isUtf8 } from 'node:buffer';
import { types } from 'node:util';
import { KvorumError } from '../base/errors/error.js';
import { memberBytes, toListedKey, toValue, type Body, type CollectionType, type ListedKey } from './answers.js';
import { nameOf, toBytes, type Bytes } from './bytes.js';

/** A field of a hash, or of a stream entry. Texts are null if their bytes are not UTF-8. */
export interface HashElement {
  readonly field: string | null;
  readonly fieldBytes: Uint8Array;
  readonly value: string | null;
  readonly valueBytes: Uint8Array;
  /** The expiry of a hash field in milliseconds since 1970; absent if it has none. */
  readonly expiresAtMs?: number;
}

export interface ListElement {
  readonly index: number;
  readonly value: string | null;
  readonly valueBytes: Uint8Array;
}

export interface SetElement {
  readonly member: string | null;
  readonly memberBytes: Uint8Array;
}

export interface SortedSetElement extends SetElement {
  readonly score: number;
}

export interface StreamElement {
  readonly id: string;
  readonly fields: readonly HashElement[];
}

/** The element of each type of collection. */
export interface Elements {
  readonly hash: HashElement;
  readonly list: ListElement;
  readonly set: SetElement;
  readonly zset: SortedSetElement;
  readonly stream: StreamElement;
}

/** A page of a collection, from one state. `type` tells the type of the elements. */
export type ElementPage = {
  readonly [Type in CollectionType]: ListedKey & {
    readonly type: Type;
    readonly length: number;
    readonly elements: readonly Elements[Type][];
    /** The `cursor` for the next page; null after the last one. */
    readonly cursor: string | null;
  };
}[CollectionType];

/** Parses a double, which is the string `inf` or `-inf` if it is infinite. */
function toDouble(json: unknown): number {
  return json === 'inf' ? Infinity : json === '-inf' ? -Infinity : Number(json);
}

function toField(body: Body): HashElement {
  const { bytes, text } = memberBytes(body, 'field');
  const { expires_at_ms: expiresAtMs } = body;
  return { field: text, fieldBytes: bytes, ...toValue(body), ...(typeof expiresAtMs === 'number' && { expiresAtMs }) };
}

function toMember(body: Body): SetElement {
  const { bytes, text } = memberBytes(body, 'member');
  return { member: text, memberBytes: bytes };
}

const TO_ELEMENT: { readonly [Type in CollectionType]: (body: Body) => Elements[Type] } = {
  hash: toField,
  list: (body) => ({ index: Number(body['index']), ...toValue(body) }),
  set: toMember,
  zset: (body) => ({ ...toMember(body), score: toDouble(body['score']) }),
  stream: ({ fields, id }) => ({ id: String(id), fields: (fields as readonly Body[]).map(toField) }),
};

export function toElementPage(body: Body): ElementPage {
  const { elements, next_cursor: next, type } = body;
  const toElement: (element: Body) => Elements[CollectionType] = TO_ELEMENT[type as CollectionType];
  const cursor = typeof next === 'string' ? next : null;
  return { ...toListedKey(body), elements: (elements as readonly Body[]).map(toElement), cursor } as ElementPage;
}

/** A Redis data command: its name and its arguments. */
export type Command = readonly [name: string, ...args: (Bytes | number | bigint)[]];

/**
 * The reply of a command. A string that is not UTF-8 is a Uint8Array, an integer beyond 2^53 is a bigint, and a map is
 * a list of pairs.
 */
export type Reply = null | number | bigint | string | Uint8Array | readonly Reply[];

/** The bytes of `{"base64":""}`. */
const BASE64_FRAME_BYTES = 13;

/** True for UTF-8 whose JSON escapes cost less than base64. A sparse bitmap is UTF-8, and would grow sixfold. */
function isCompactText(bytes: Uint8Array): boolean {
  if (!isUtf8(bytes)) return false;
  let escapes = 0;
  for (const byte of bytes) escapes += byte < 0x20 ? 5 : Number(byte === 0x22 || byte === 0x5c);
  return escapes <= bytes.length / 3 + BASE64_FRAME_BYTES;
}

/** Converts a command to JSON. Throws `usage` for a wrong type. */
export function commandJson(command: Command): readonly unknown[] {
  if (!Array.isArray(command)) {
    throw new KvorumError('usage', `A command is a list such as ['HSET', key, field, value], not ${nameOf(command)}`);
  }
  return command.map((word: unknown) => {
    if (typeof word === 'bigint' || (typeof word === 'number' && !Number.isNaN(word))) return String(word);
    if (typeof word !== 'string' && !types.isUint8Array(word)) {
      throw new KvorumError('usage', `An argument is ${nameOf(word)}: give a string, a Uint8Array or a number`);
    }
    const bytes = toBytes(word);
    return isCompactText(bytes) ? bytes.toString('utf8') : { base64: bytes.toString('base64') };
  });
}

export function toReply(json: unknown): Reply {
  if (Array.isArray(json)) return json.map(toReply);
  if (typeof json !== 'object' || json === null) return json as Reply;
  const { base64, double, integer } = json as Body;
  if (typeof base64 === 'string') return Buffer.from(base64, 'base64');
  return typeof integer === 'string' ? BigInt(integer) : toDouble(double);
}

/** Converts the reply of one of several commands, which may have failed on its own. */
export function toReplyOrError(json: unknown): Reply | KvorumError {
  const error = (json as Body | null)?.['error'];
  if (typeof error !== 'string') return toReply(json);
  return new KvorumError(error.startsWith('WRONGTYPE ') ? 'wrong_type' : 'command_failed', error);
}
