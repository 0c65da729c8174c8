import { Buffer, isUtf8 } from 'node:buffer';
import type { KeyString, ValueRef } from '../../../kv/types.js';

/**
 * Byte strings have one char per byte (kv/types.ts). JSON carries text only, so bytes that are not UTF-8 travel as
 * base64 in a second member: `"value": null, "value_base64": "/w=="`, and the same for keys.
 */
const ASCII = /^[\0-\x7f]*$/;

/** Decodes the `%XX` escapes of raw URL text into a byte string. Null if a `%` lacks its two hex digits. */
export function percentDecode(raw: string): string | null {
  if (!raw.includes('%')) return raw;
  // Unlike decodeURIComponent, unescape takes each escape for one byte.
  return /%(?![0-9a-fA-F]{2})/.test(raw) ? null : unescape(raw);
}

/** The byte string of a text's UTF-8 bytes. */
export function bytesOfText(text: string): KeyString {
  return ASCII.test(text) ? text : Buffer.from(text, 'utf8').toString('latin1');
}

/** The text that a byte string holds, or null when it is not UTF-8. */
export function textOfBytes(bytes: KeyString): string | null {
  if (ASCII.test(bytes)) return bytes;
  const buffer = Buffer.from(bytes, 'latin1');
  return isUtf8(buffer) ? buffer.toString('utf8') : null;
}

export function viewOf(ref: ValueRef): Buffer {
  return Buffer.from(ref.source.buffer, ref.source.byteOffset + ref.start, ref.end - ref.start);
}

/** Formats a key as JSON members: `"key":"a"`, or `"key":null,"key_base64":"/w=="`. */
export function keyMembers(key: KeyString): string {
  const text = textOfBytes(key);
  if (text !== null) return `"key":${JSON.stringify(text)}`;
  return `"key":null,"key_base64":"${Buffer.from(key, 'latin1').toString('base64')}"`;
}

/** Formats a value as JSON members: `"value":"a"`, or `"value":null,"value_base64":"/w=="`. */
export function valueMembers(ref: ValueRef): string {
  return bytesMembers('value', viewOf(ref));
}

/** Formats bytes as the JSON member `name`, or as that member with null and its `_base64` counterpart. */
export function bytesMembers(name: string, bytes: Uint8Array): string {
  const view = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (isUtf8(view)) return `"${name}":${JSON.stringify(view.toString('utf8'))}`;
  return `"${name}":null,"${name}_base64":"${view.toString('base64')}"`;
}

/** Encodes bytes as one member of a document: `{ "key": "a" }` or `{ "key_base64": "/w==" }`. */
export function bytesDocument(name: 'key' | 'member' | 'value', source: Uint8Array): Record<string, string> {
  const bytes = Buffer.from(source.buffer, source.byteOffset, source.byteLength);
  return isUtf8(bytes) ? { [name]: bytes.toString('utf8') } : { [`${name}_base64`]: bytes.toString('base64') };
}

/**
 * Yields the text of `valueMembers` in chunks of at most `chunkBytes` value bytes. That must be a multiple of 3, so
 * that base64 needs no padding between chunks.
 */
export function* valueChunks(ref: ValueRef, chunkBytes: number): Generator<string> {
  const view = viewOf(ref);
  const isText = isUtf8(view);
  yield isText ? '"value":"' : '"value":null,"value_base64":"';
  for (let start = 0; start < view.length;) {
    let end = Math.min(view.length, start + chunkBytes);
    // A chunk of text must not end inside a UTF-8 sequence.
    if (isText) while (((view[end] ?? 0) & 0xc0) === 0x80) end--;
    yield isText ? JSON.stringify(view.toString('utf8', start, end)).slice(1, -1) : view.toString('base64', start, end);
    start = end;
  }
  yield '"';
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** Decodes base64 (RFC 4648 §4) with optional padding. Null if the text is invalid. */
export function decodeBase64(text: string): Buffer | null {
  const unpadded = text.replace(/={1,2}$/, '').length;
  if (!BASE64.test(text) || unpadded % 4 === 1) return null;
  return Buffer.from(text, 'base64');
}
