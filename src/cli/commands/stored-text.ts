import { isUtf8 } from 'node:buffer';
import { bytesDocument } from '../../api/http/format/bytes.js';
import { decodeBatch as decodeOriginBatch } from '../../engines/leaderless/batch-codec.js';
import { decodeBatch, type LoggedCommand } from '../../kv/batch-reader.js';
import type { KeyChange } from '../../kv/change-set.js';
import { collectionLength } from '../../kv/collections/header.js';
import { levelOf } from '../../kv/feature-level.js';
import type { CallRequest, Condition, KeyString, Operation } from '../../kv/types.js';
import { visibleJson } from '../output/visible.js';

type Put = Extract<Operation, { readonly op: 'put' }>;

/** Renders stored keys, values and commands as text and JSON. Bytes that are not UTF-8 become base64. */

/** Decodes a log entry's commands. Returns null if the payload is not a valid batch. */
export function commandsOf(payload: Uint8Array, ofOrigin: boolean): readonly LoggedCommand[] | null {
  const batch = ofOrigin ? decodeOriginBatch(payload)?.payload : payload;
  const decoded = batch === undefined ? null : decodeBatch(batch);
  return decoded?.ok === true ? decoded.commands : null;
}

export function commandDocument(command: LoggedCommand): Record<string, unknown> {
  const { calls, changes, guards, operations, otherwise } = command;
  return {
    ...(levelOf(command) > 0 && { feature_level: levelOf(command) }),
    operations: operations.map(operationDocument),
    ...(calls !== undefined && { calls: calls.list.map(callDocument) }),
    ...(changes !== undefined && { changes: changes.map(changeDocument) }),
    ...(guards !== undefined && {
      guards: guards.map(({ condition, key }) => ({
        if: condition.kind,
        ...keyDocument(key),
        ...comparedDocument(condition),
      })),
    }),
    ...(otherwise !== undefined && { otherwise: otherwise.map(operationDocument) }),
  };
}

function callDocument({ args, name }: CallRequest): Record<string, unknown> {
  return { name, arguments: args.map((argument) => bytesDocument('value', argument)) };
}

function changeDocument({ item, key }: KeyChange): Record<string, unknown> {
  if (item === null) return { ...keyDocument(key), type: 'none' };
  const { end, expiresAtMs, source, start, type } = item;
  return {
    ...keyDocument(key),
    type: type ?? 'string',
    ...(type === undefined ? bytesDocument('value', source.subarray(start, end)) : { length: collectionLength(item) }),
    ...(expiresAtMs !== undefined && { expires_at_ms: expiresAtMs }),
  };
}

function keyDocument(key: KeyString): Record<string, string> {
  return bytesDocument('key', Buffer.from(key, 'latin1'));
}

function operationDocument(operation: Operation): Record<string, unknown> {
  const condition = 'condition' in operation ? operation.condition : undefined;
  const guarded = condition && { condition: { if: condition.kind, ...comparedDocument(condition) } };
  const head = { op: operation.op, ...keyDocument(operation.key), ...guarded };
  if (operation.op === 'renew') return { ...head, revision: operation.revision, ttl_ms: operation.ttlMs };
  if (operation.op === 'increment') return { ...head, by: String(operation.delta) };
  if (!('value' in operation)) return head;
  const value = bytesDocument('value', operation.value);
  return { ...head, ...value, ...(operation.op === 'put' && expiryDocument(operation)) };
}

/** The operand with which a condition compares the key. */
function comparedDocument(condition: Condition): Record<string, unknown> {
  if (condition.kind === 'revision') return { revision: condition.revision };
  return condition.kind === 'value' ? bytesDocument('value', condition.value) : {};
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
export function commandText(command: LoggedCommand): string {
  const { calls, changes = [], operations, otherwise = [] } = command;
  const level = levelOf(command) > 0 ? [`feature level ${levelOf(command)}`] : [];
  const called = (calls?.list ?? []).map(({ args, name }) => [name, ...args.map(quoted)].join(' '));
  return [...level, ...[...operations, ...otherwise].map(operationText), ...called, ...changes.map(changeText)].join(
    ', ',
  );
}

function changeText({ item, key }: KeyChange): string {
  const name = quoted(Buffer.from(key, 'latin1'));
  if (item === null) return `deleted ${name}`;
  const { end, expiresAtMs, source, start, type } = item;
  const content = type === undefined ? quoted(source.subarray(start, end)) : `${type} of ${collectionLength(item)}`;
  return `wrote ${name}=${content}${expiresAtMs === undefined ? '' : ` until ${instantText(expiresAtMs)}`}`;
}

function operationText(operation: Operation): string {
  const key = quoted(Buffer.from(operation.key, 'latin1'));
  if (operation.op === 'increment') return `increment ${key} by ${operation.delta}`;
  if (!('value' in operation)) return `${operation.op} ${key}`;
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

export function quoted(source: Uint8Array): string {
  const bytes = Buffer.from(source.buffer, source.byteOffset, source.byteLength);
  const text = isUtf8(bytes) ? visibleJson(bytes.toString('utf8')) : `base64:${bytes.toString('base64')}`;
  return text.length <= SHOWN_CHARS ? text : `${text.slice(0, SHOWN_CHARS)}… (${bytes.length} bytes)`;
}
