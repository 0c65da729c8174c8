import { isUtf8 } from 'node:buffer';
import { decodeBatch as decodeOriginBatch } from '../../engines/leaderless/batch-codec.js';
import { decodeBatch } from '../../kv/batch-reader.js';
import { levelOf } from '../../kv/feature-level.js';
import type { CallRequest, Command, KeyString, Operation } from '../../kv/types.js';
import { visibleJson } from '../output/visible.js';

type Put = Extract<Operation, { readonly op: 'put' }>;

/** Renders stored keys, values and commands as text and JSON. Bytes that are not UTF-8 become base64. */

/** Encodes bytes as the HTTP API does: `{ "key": "a" }` or `{ "key_base64": "/w==" }`. */
export function bytesDocument(name: 'key' | 'value', source: Uint8Array): Record<string, string> {
  const bytes = Buffer.from(source.buffer, source.byteOffset, source.byteLength);
  return isUtf8(bytes) ? { [name]: bytes.toString('utf8') } : { [`${name}_base64`]: bytes.toString('base64') };
}

/** Decodes a log entry's commands. Returns null if the payload is not a valid batch. */
export function commandsOf(payload: Uint8Array, ofOrigin: boolean): readonly Command[] | null {
  const batch = ofOrigin ? decodeOriginBatch(payload)?.payload : payload;
  const decoded = batch === undefined ? null : decodeBatch(batch);
  return decoded?.ok === true ? decoded.commands : null;
}

export function commandDocument(command: Command): Record<string, unknown> {
  const { calls, guards, operations, otherwise } = command;
  return {
    ...(levelOf(command) > 0 && { feature_level: levelOf(command) }),
    operations: operations.map(operationDocument),
    ...(calls !== undefined && { calls: calls.list.map(callDocument) }),
    ...(guards !== undefined && {
      guards: guards.map(({ condition, key }) => ({ if: condition.kind, ...keyDocument(key) })),
    }),
    ...(otherwise !== undefined && { otherwise: otherwise.map(operationDocument) }),
  };
}

function callDocument({ args, name }: CallRequest): Record<string, unknown> {
  return { name, arguments: args.map((argument) => bytesDocument('value', argument)) };
}

function keyDocument(key: KeyString): Record<string, string> {
  return bytesDocument('key', Buffer.from(key, 'latin1'));
}

function operationDocument(operation: Operation): Record<string, unknown> {
  const head = { op: operation.op, ...keyDocument(operation.key) };
  if (operation.op === 'increment') return { ...head, by: String(operation.delta) };
  if (operation.op === 'delete' || operation.op === 'get') return head;
  const value = bytesDocument('value', operation.value);
  return { ...head, ...value, ...(operation.op === 'put' && expiryDocument(operation)) };
}

function expiryDocument({ expiresAtMs, keepsExpiry, ttlMs }: Put): Record<string, unknown> {
  return {
    ...(expiresAtMs !== undefined && { expires_at_ms: expiresAtMs }),
    ...(ttlMs !== undefined && { ttl_ms: ttlMs }),
    ...(keepsExpiry === true && { keeps_expiry: true }),
  };
}

const SHOWN_CHARS = 40;

/** Formats a command, such as `put "a"="1"`. Long values are truncated; the JSON form has them whole. */
export function commandText(command: Command): string {
  const { calls, operations, otherwise = [] } = command;
  const level = levelOf(command) > 0 ? [`feature level ${levelOf(command)}`] : [];
  const called = (calls?.list ?? []).map(({ args, name }) => [name, ...args.map(quoted)].join(' '));
  return [...level, ...[...operations, ...otherwise].map(operationText), ...called].join(', ');
}

function operationText(operation: Operation): string {
  const key = quoted(Buffer.from(operation.key, 'latin1'));
  if (operation.op === 'increment') return `increment ${key} by ${operation.delta}`;
  if (operation.op === 'delete' || operation.op === 'get') return `${operation.op} ${key}`;
  return `${operation.op} ${key}=${quoted(operation.value)}${operation.op === 'put' ? expiryText(operation) : ''}`;
}

function expiryText({ expiresAtMs, keepsExpiry, ttlMs }: Put): string {
  if (ttlMs !== undefined) return ` for ${ttlMs} ms`;
  if (expiresAtMs !== undefined) return ` until ${instantText(expiresAtMs)}`;
  return keepsExpiry === true ? ' until the same time' : '';
}

/** Formats a time in ISO 8601, or as milliseconds beyond the year 275760, where Date ends. */
export function instantText(ms: number): string {
  return ms <= 8.64e15 ? new Date(ms).toISOString() : `${ms} ms`;
}

function quoted(source: Uint8Array): string {
  const bytes = Buffer.from(source.buffer, source.byteOffset, source.byteLength);
  const text = isUtf8(bytes) ? visibleJson(bytes.toString('utf8')) : `base64:${bytes.toString('base64')}`;
  return text.length <= SHOWN_CHARS ? text : `${text.slice(0, SHOWN_CHARS)}… (${bytes.length} bytes)`;
}
