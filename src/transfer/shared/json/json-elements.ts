/** The elements of a collection in JSON lines (docs/export.md). */
import { Buffer, isUtf8 } from 'node:buffer';
import { decodeBase64 } from '../../../api/http/format/bytes.js';
import { isJsonObject } from '../../../api/http/format/json.js';
import { unreachable } from '../../../base/assert.js';
import { nameOf } from '../../../client/bytes.js';
import type { Element } from '../../../kv/collections/chunk.js';
import { UINT64_MAX, uint64, type StreamId, type Uint64 } from '../../../kv/collections/stream-id.js';
import type { CollectionType } from '../../../kv/types.js';

type Fields = Readonly<Record<string, unknown>>;

/** The scores that JSON has no number for. */
const NAMED_SCORES: ReadonlyMap<unknown, number> = new Map([
  ['inf', Number.POSITIVE_INFINITY],
  ['-inf', Number.NEGATIVE_INFINITY],
  ['-0', -0],
]);

function bytesJson(source: Uint8Array): unknown {
  const bytes = Buffer.from(source.buffer, source.byteOffset, source.byteLength);
  return isUtf8(bytes) ? bytes.toString('utf8') : { base64: bytes.toString('base64') };
}

function scoreJson(score: number): unknown {
  for (const [name, named] of NAMED_SCORES) if (Object.is(score, named)) return name;
  return score;
}

function countJson(count: Uint64 | null): unknown {
  return typeof count === 'bigint' ? String(count) : count;
}

function idJson({ ms, seq }: StreamId): string {
  return `${ms}-${seq}`;
}

export function elementJson(element: Element): unknown {
  const { kind } = element;
  switch (kind) {
    case 'field':
      return [
        bytesJson(element.field),
        bytesJson(element.value),
        ...(element.expiresAtMs === undefined ? [] : [element.expiresAtMs]),
      ];
    case 'value':
      return bytesJson(element.value);
    case 'scored':
      return [bytesJson(element.member), scoreJson(element.score)];
    case 'entry':
      return { kind, id: idJson(element.id), fields: element.fields.map(bytesJson) };
    case 'counters':
      return {
        kind,
        last_id: idJson(element.lastId),
        entries_added: countJson(element.entriesAdded),
        max_deleted_id: idJson(element.maxDeletedId),
      };
    case 'group':
      return {
        kind,
        group: bytesJson(element.group),
        last_delivered_id: idJson(element.lastDeliveredId),
        entries_read: countJson(element.entriesRead),
      };
    case 'consumer':
      return {
        kind,
        group: bytesJson(element.group),
        consumer: bytesJson(element.consumer),
        seen_ms: element.seenMs,
        ...(element.activeMs !== undefined && { active_ms: element.activeMs }),
      };
    case 'pending':
      return {
        kind,
        group: bytesJson(element.group),
        consumer: bytesJson(element.consumer),
        id: idJson(element.id),
        delivered_ms: element.deliveredMs,
        deliveries: countJson(element.deliveries),
      };
    default:
      return unreachable(kind);
  }
}

/** Parses `<ms>-<seq>`; null if the text is no stream id. */
export function parseStreamId(text: unknown): StreamId | null {
  const [ms = null, seq = null, ...rest] = typeof text === 'string' ? text.split('-').map(parseUint64) : [];
  return ms === null || seq === null || rest.length > 0 ? null : { ms, seq };
}

/** Parses decimal digits; null if they are no unsigned 64-bit integer. */
export function parseUint64(text: string): Uint64 | null {
  return /^\d{1,20}$/.test(text) && BigInt(text) <= UINT64_MAX ? uint64(BigInt(text)) : null;
}

/** Parses the elements of a line. `fail` continues the sentence "The line …", and throws. */
export class ElementParser {
  readonly #type: CollectionType;
  readonly #fail: (why: string) => never;

  constructor(type: CollectionType, fail: (why: string) => never) {
    this.#type = type;
    this.#fail = fail;
  }

  parse(json: unknown): Element {
    if (this.#type === 'stream')
      return this.#ofStream(isJsonObject(json) ? json : this.#wrong(json, 'an object with "kind"'));
    if (this.#type === 'list' || this.#type === 'set') return { kind: 'value', value: this.#bytes(json) };
    if (this.#type === 'hash') return this.#field(json);
    const [first, second] =
      Array.isArray(json) && json.length === 2 ? (json as unknown[]) : this.#wrong(json, '[member, score]');
    const score = typeof second === 'number' ? second : NAMED_SCORES.get(second);
    return {
      kind: 'scored',
      member: this.#bytes(first),
      score: score ?? this.#wrong(second, 'a number, "inf" or "-inf"'),
    };
  }

  #field(json: unknown): Element {
    const isField = Array.isArray(json) && (json.length === 2 || json.length === 3);
    const [field, value, atMs = null] = isField ? (json as unknown[]) : this.#wrong(json, '[field, value]');
    const element = { kind: 'field', field: this.#bytes(field), value: this.#bytes(value) } as const;
    if (atMs === null) return element;
    if (Number.isSafeInteger(atMs) && Number(atMs) > 0) return { ...element, expiresAtMs: Number(atMs) };
    return this.#wrong(atMs, "a field's expiry in milliseconds since 1970");
  }

  #ofStream(json: Fields): Element {
    const { kind } = json;
    if (kind === 'entry') return { kind, id: this.#id(json, 'id'), fields: this.#fields(json['fields']) };
    if (kind === 'counters') {
      const [lastId, maxDeletedId] = [this.#id(json, 'last_id'), this.#id(json, 'max_deleted_id')];
      return { kind, lastId, entriesAdded: this.#count(json, 'entries_added'), maxDeletedId };
    }
    if (kind !== 'group' && kind !== 'consumer' && kind !== 'pending') {
      return this.#wrong(kind, '"kind": entry, counters, group, consumer or pending');
    }
    const group = this.#bytes(json['group']);
    if (kind === 'group') {
      const entriesRead = (json['entries_read'] ?? null) === null ? null : this.#count(json, 'entries_read');
      return { kind, group, lastDeliveredId: this.#id(json, 'last_delivered_id'), entriesRead };
    }
    const consumer = this.#bytes(json['consumer']);
    if (kind === 'consumer') {
      const active = json['active_ms'] === undefined ? {} : { activeMs: this.#time(json, 'active_ms') };
      return { kind, group, consumer, seenMs: this.#time(json, 'seen_ms'), ...active };
    }
    const [id, deliveredMs] = [this.#id(json, 'id'), this.#time(json, 'delivered_ms')];
    return { kind, group, consumer, id, deliveredMs, deliveries: this.#count(json, 'deliveries') };
  }

  #fields(json: unknown): Uint8Array[] {
    const isPairs = Array.isArray(json) && json.length > 0 && json.length % 2 === 0;
    if (!isPairs) this.#wrong(json, '"fields": [field, value, …]');
    return (json as unknown[]).map((each) => this.#bytes(each));
  }

  #bytes(json: unknown): Uint8Array {
    if (typeof json === 'string') {
      return /\p{Surrogate}/u.test(json) ? this.#fail('has half of a surrogate pair in "elements"') : Buffer.from(json);
    }
    const base64 = isJsonObject(json) && Object.keys(json).length === 1 ? json['base64'] : null;
    return (typeof base64 === 'string' ? decodeBase64(base64) : null) ?? this.#wrong(json, 'a string or {"base64": …}');
  }

  #id(json: Fields, name: string): StreamId {
    return parseStreamId(json[name]) ?? this.#wrong(json[name], `"${name}": a stream id such as "1700000000000-0"`);
  }

  #count(json: Fields, name: string): Uint64 {
    const value = json[name];
    const digits = typeof value === 'string' || Number.isSafeInteger(value) ? String(value) : '';
    return parseUint64(digits) ?? this.#wrong(value, `"${name}": a whole number`);
  }

  #time(json: Fields, name: string): number {
    const value = json[name];
    if (Number.isSafeInteger(value) && Number(value) >= 0) return Number(value);
    return this.#wrong(value, `"${name}": milliseconds since 1970`);
  }

  #wrong(found: unknown, wanted: string): never {
    return this.#fail(`has ${nameOf(found)} in "elements" where a ${this.#type} needs ${wanted}`);
  }
}
