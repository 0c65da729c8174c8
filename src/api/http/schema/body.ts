import { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { decodeBase64 } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { member, parseJsonObject, type JsonObject } from '../format/json.js';
import { printable } from '../format/query.js';

/** Returns the body's media type in lower case and without parameters; null if none is given. */
export function mediaType(exchange: Exchange): string | null {
  const header = exchange.header('content-type');
  if (header === undefined) return null;
  return (header.split(';', 1)[0] ?? '').trim().toLowerCase();
}

function isJsonType(type: string | null): boolean {
  return type === 'application/json' || (type?.startsWith('application/') === true && type.endsWith('+json'));
}

/**
 * Parses a JSON body. Other content types are refused even if the bytes are JSON, since a web page can send those
 * across sites without a CORS preflight.
 */
function jsonBody(exchange: Exchange): JsonObject {
  const type = mediaType(exchange);
  if (isJsonType(type)) return parseJsonObject(exchange.body);
  const sent = type === null ? 'none is given' : `not ${printable(type)}`;
  throw new KvorumError('unsupported_media_type', `The Content-Type must be application/json, ${sent}`);
}

/** Body parsers by kind of route. They return null for a raw value, and for a request without a body. */
export const BODIES = {
  json: jsonBody,
  optional: (exchange: Exchange): JsonObject =>
    exchange.body === null || exchange.body.length === 0 ? {} : jsonBody(exchange),
  value: (exchange: Exchange): JsonObject | null =>
    isJsonType(mediaType(exchange)) ? parseJsonObject(exchange.body) : null,
  /** A route without members reads a JSON body only to refuse what it has. */
  none: (exchange: Exchange): JsonObject | null =>
    (exchange.body?.length ?? 0) > 0 && isJsonType(mediaType(exchange)) ? parseJsonObject(exchange.body) : null,
} as const;

/** Returns the bytes of a text member or of its `_base64` counterpart; undefined if neither is given. */
export function bytesMember(object: JsonObject | null, name: string): Buffer | undefined {
  if (object === null) return undefined;
  const text = member(object, name);
  const base64 = member(object, `${name}_base64`);
  if (base64 !== undefined && base64 !== null) {
    if (text !== undefined && text !== null) throw new KvorumError('bad_request', `Both ${name} and ${name}_base64`);
    const decoded = typeof base64 === 'string' ? decodeBase64(base64) : null;
    if (decoded === null) throw new KvorumError('bad_request', `"${name}_base64" is not base64`);
    return decoded;
  }
  if (text === undefined) return undefined;
  if (typeof text === 'string') return Buffer.from(text, 'utf8');
  const kind =
    text === null
      ? 'null'
      : Array.isArray(text)
        ? 'an array'
        : `${typeof text === 'object' ? 'an' : 'a'} ${typeof text}`;
  throw new KvorumError(
    'bad_request',
    `"${name}" is ${kind}, but values are strings of bytes: send a string, or base64 as "${name}_base64"`,
  );
}
