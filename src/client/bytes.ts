import { Buffer, isUtf8 } from 'node:buffer';
import { inspect, types } from 'node:util';
import { KvorumError } from '../base/errors/error.js';
import { isError } from '../base/errors/is-error.js';
import { LIMITS } from '../base/limits.js';

/** Keys and values are bytes; a string is sent as UTF-8. */
export type Bytes = string | Uint8Array;
/** A value: text, bytes, or an object or array, which is kept as its JSON text. */
export type Value = Bytes | object;

/** Objects that JSON.stringify would write as `{}`, whatever is in them, and what to write instead. */
const NOT_JSON: Readonly<Record<string, string>> = {
  Map: 'Object.fromEntries(map)',
  Set: '[...set]',
  Promise: 'await it first',
  ArrayBuffer: 'new Uint8Array(buffer)',
  SharedArrayBuffer: 'new Uint8Array(buffer)',
  Blob: 'await blob.bytes()',
  RegExp: 'String(expression)',
  Error: 'error.message',
};

const ESCAPES = Array.from({ length: 256 }, (_, byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`);

/** Percent-encodes bytes for a URL path or query. */
export function percentEncode(bytes: Buffer): string {
  return bytes.toString('latin1').replaceAll(/[^\w.~-]/g, (char) => ESCAPES[char.charCodeAt(0)] ?? char);
}

/** Bytes of a text (UTF-8), or a view of the given ones. A lone surrogate has no UTF-8: replacing it would be silent. */
export function toBytes(value: Bytes): Buffer {
  if (typeof value !== 'string') return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  if (/\p{Surrogate}/u.test(value)) throw new KvorumError('bad_request', 'The text contains a lone surrogate');
  return Buffer.from(value, 'utf8');
}

/** Converts a key to bytes. Throws `usage` for a wrong type, and `empty_key`. */
export function keyBytes(key: Bytes): Buffer {
  const bytes = toBytes(checkedBytes('key', key));
  if (bytes.length === 0) throw new KvorumError('empty_key');
  return bytes;
}

/** Checks that a value is a string or Uint8Array. Throws `usage` otherwise. */
function checkedBytes(what: string, value: unknown): Bytes {
  if (typeof value === 'string' || types.isUint8Array(value)) return value;
  throw new KvorumError('usage', `The ${what} is ${nameOf(value)}: give a string or a Uint8Array${asText(value)}`);
}

/**
 * Converts a value to bytes. Throws `usage` if JSON cannot represent it, and `value_too_large` above the hard ceiling.
 */
export function valueBytes(value: Value): Buffer {
  const bytes = toBytes(types.isUint8Array(value) || typeof value === 'string' ? value : jsonText(value));
  if (bytes.length <= LIMITS.valueBytesCeiling) return bytes;
  const detail = `The value has ${bytes.length} bytes, and no replica takes more than ${LIMITS.valueBytesCeiling}`;
  throw new KvorumError('value_too_large', `${detail} (the limit is its option limits.valueBytes)`);
}

function jsonText(value: unknown): string {
  if (typeof value !== 'object' || value === null) {
    const wanted = `give a string, a Uint8Array, an object or an array${asText(value)}`;
    throw new KvorumError('usage', `The value is ${nameOf(value)}: ${wanted}`);
  }
  const tag = tagOf(value);
  const instead = ArrayBuffer.isView(value) ? 'new Uint8Array(view.buffer, …)' : NOT_JSON[tag];
  if (instead !== undefined) throw new KvorumError('usage', `JSON does not keep a ${tag}: write ${instead}`);
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    const reason = isError(error) ? error.message.split('\n', 1)[0] : String(error);
    throw new KvorumError('usage', `The value cannot be written as JSON: ${reason}`, { cause: error });
  }
  if (text === undefined) throw new KvorumError('usage', 'The value has no JSON: its toJSON returns nothing');
  return text;
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/** Describes a value for an error message. */
export function nameOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'object') return tagOf(value) === 'Object' ? 'an object' : `a ${tagOf(value)}`;
  if (typeof value === 'function') return 'a function';
  return `the ${typeof value} ${inspect(value, { maxStringLength: 50 })}`;
}

/** A hint that shows a number or boolean as a string; empty for other types. */
function asText(value: unknown): string {
  const plain = typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean';
  return plain ? `, for example '${String(value)}'` : '';
}

/** JSON escapes may take six times the bytes, so a longer text might not fit a request. */
const TEXT_BYTES_MAX = LIMITS.requestBytes / 8;

/** A member of a JSON body: text where the bytes are UTF-8 and not very long, base64 otherwise. */
export function bytesMember(name: string, bytes: Buffer): Record<string, string> {
  const isText = bytes.length <= TEXT_BYTES_MAX && isUtf8(bytes);
  return isText ? { [name]: bytes.toString('utf8') } : { [`${name}_base64`]: bytes.toString('base64') };
}
