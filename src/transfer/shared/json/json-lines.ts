import { Buffer } from 'node:buffer';
import { decodeBase64, textOfBytes, viewOf } from '../../../api/http/format/bytes.js';
import { isJsonObject } from '../../../api/http/format/json.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { TextLine } from '../../../base/text-lines.js';
import { nameOf } from '../../../client/bytes.js';
import { elementsOf, StreamOrder, type CollectionChunk, type Element } from '../../../kv/collections/chunk.js';
import { COLLECTION_TYPES, type CollectionType, type KeyString } from '../../../kv/types.js';
import { ChunkCutter } from '../../backup/format/chunks.js';
import type { BackupItem, BackupValue } from '../../backup/format/items.js';
import { shownKey } from '../key-limits.js';
import { elementJson, ElementParser } from './json-elements.js';

/** One line of an export: a key with its values, or with some of its elements. */
export interface ExportedItem {
  /** The keyspace; null for the default one. */
  readonly keyspace: string | null;
  readonly item: BackupItem;
  readonly collection?: CollectionLine;
}

/** A line of a collection. Unlike a chunk, it may have any number of elements. */
interface CollectionLine extends Omit<CollectionChunk, 'elements'> {
  readonly elements: readonly Element[];
}

function collectionDocument(chunk: CollectionChunk): object {
  const { index, isLast, type } = chunk;
  const place = index === 0 && isLast ? {} : { chunk: index, more: !isLast };
  return { type, ...place, elements: elementsOf(chunk).map(elementJson) };
}

/** Formats a byte string as a JSON member: as text, or under the name with `_base64` if it is not UTF-8. */
function memberOf(name: 'key' | 'value', bytes: string): string {
  const text = textOfBytes(bytes);
  return text === null ? `"${name}_base64":"${btoa(bytes)}"` : `"${name}":${JSON.stringify(text)}`;
}

export function lineOf(keyspace: string, { chunk, key, revision, values }: BackupItem): string {
  const shown = values.map((value) => memberOf('value', viewOf(value).toString('latin1')));
  const content = chunk === undefined ? shown[0] : JSON.stringify(collectionDocument(chunk)).slice(1, -1);
  const expiresAtMs = (chunk ?? values[0])?.expiresAtMs ?? null;
  const expiry = expiresAtMs === null ? '' : `,"expires_at_ms":${expiresAtMs}`;
  const siblings = shown.length > 1 ? `,"siblings":[{${shown.join('},{')}}]` : '';
  const name = `"keyspace":${JSON.stringify(keyspace)},${memberOf('key', key)}`;
  return `{${name},${content},"revision":${revision}${expiry}${siblings}}\n`;
}

type Fields = Readonly<Record<string, unknown>>;

/** The fields allowed in a line. The last ones come from other Kvorum output and are ignored. */
const KEY_NAMES = 'keyspace key key_base64 type expires_at_ms revision create_revision version context session';
const STRING_NAMES: ReadonlySet<string> = new Set(`${KEY_NAMES} value value_base64 siblings`.split(' '));
const COLLECTION_NAMES: ReadonlySet<string> = new Set(`${KEY_NAMES} elements chunk more`.split(' '));

/** Parses one line of an export; null if it is blank. Throws `usage` with the line number and the problem. */
export function readLine({ number, text }: TextLine, file: string): ExportedItem | null {
  if (text.trim() === '') return null;
  const fail = (why: string): never => {
    throw new KvorumError('usage', `${file}:${number} ${why}`);
  };
  const line = parsed(text, fail);
  const type = typeOf(line, fail);
  const unknown = Object.keys(line).find((name) => !(type === null ? STRING_NAMES : COLLECTION_NAMES).has(name));
  if (unknown !== undefined) {
    const hint = /ttl|expir/i.test(unknown) ? ': a time of expiry is "expires_at_ms", in milliseconds since 1970' : '';
    fail(`has ${JSON.stringify(unknown)}, which is no part of a ${type ?? 'key'}${hint}`);
  }
  const { expires_at_ms: expires = null, keyspace = null, siblings } = line;
  if (keyspace !== null && typeof keyspace !== 'string') fail(`has ${nameOf(keyspace)} as "keyspace"`);
  if (expires !== null && !(Number.isSafeInteger(expires) && Number(expires) > 0)) {
    fail(`has ${nameOf(expires)} as "expires_at_ms", which is milliseconds since 1970`);
  }
  const key = bytesOf(line, 'key', fail);
  if (key.length === 0) fail('has an empty key');
  const expiresAtMs = expires as number | null;
  if (type !== null) {
    const item = { key: key.toString('latin1'), revision: 0, values: [] };
    return {
      keyspace: keyspace as string | null,
      item,
      collection: { ...collectionOf(line, type, fail), expiresAtMs },
    };
  }
  const values = Array.isArray(siblings) && siblings.length > 0 ? siblings : [line];
  return {
    keyspace: keyspace as string | null,
    item: {
      key: key.toString('latin1'),
      revision: 0,
      values: values.map((value: unknown): BackupValue => {
        const source = bytesOf(isJsonObject(value) ? value : fail('has siblings that are no objects'), 'value', fail);
        return { source, start: 0, end: source.length, expiresAtMs };
      }),
    },
  };
}

/** Returns the type of a collection, or null for a string. */
function typeOf({ type = 'string' }: Fields, fail: (why: string) => never): CollectionType | null {
  if (type === 'string') return null;
  const known = COLLECTION_TYPES.find((each) => each === type);
  return known ?? fail(`has ${nameOf(type)} as "type", which is one of string, ${COLLECTION_TYPES.join(', ')}`);
}

function collectionOf(
  { chunk = 0, elements, more = false }: Fields,
  type: CollectionType,
  fail: (why: string) => never,
): Omit<CollectionLine, 'expiresAtMs'> {
  if (!Number.isSafeInteger(chunk)) fail(`has ${nameOf(chunk)} as "chunk", which counts the lines of a key from 0`);
  if (typeof more !== 'boolean') fail(`has ${nameOf(more)} as "more", which is true or false`);
  if (!Array.isArray(elements) || (elements.length === 0 && type !== 'stream'))
    fail(`has a ${type} without "elements"`);
  const parser = new ElementParser(type, fail);
  const parsedElements = (elements as unknown[]).map((element) => parser.parse(element));
  return { type, index: chunk as number, isLast: !more, elements: parsedElements };
}

/** Turns the lines of a file into items, and checks that the lines of each collection are complete and in order. */
export class LineJoiner {
  /** The collection that has further lines to come. */
  #open: {
    readonly keyspace: string | null;
    readonly cutter: ChunkCutter;
    readonly order: StreamOrder;
    next: number;
  } | null = null;

  /** Takes the next line, which `place` names in an error. Throws `usage`. */
  *itemsOf({ collection, item, keyspace }: ExportedItem, place: string): Generator<BackupItem, void, undefined> {
    const { key } = item;
    if (!this.#continues(keyspace, key, collection?.type)) this.checkEnd(`${place} begins another key`);
    if (collection === undefined) {
      yield item;
      return;
    }
    const { elements, expiresAtMs, index, isLast, type } = collection;
    const open = this.#open ?? { keyspace, cutter: new ChunkCutter(key, type), order: new StreamOrder(), next: 0 };
    if (index !== open.next) {
      throw new KvorumError(
        'usage',
        `${place} is chunk ${index} of ${shownKey(key)}, where chunk ${open.next} belongs`,
      );
    }
    open.next++;
    this.#open = isLast ? null : open;
    for (const element of elements) {
      const problem = open.order.problemOf(element);
      if (problem !== null) throw new KvorumError('usage', `${place} has ${problem}`);
    }
    yield* open.cutter.add(elements);
    if (isLast) yield open.cutter.end(expiresAtMs);
  }

  #continues(keyspace: string | null, key: KeyString, type: CollectionType | undefined): boolean {
    const open = this.#open;
    return open !== null && open.keyspace === keyspace && open.cutter.key === key && open.cutter.type === type;
  }

  /** Throws `usage` if a collection lacks lines. `what` begins the message. */
  checkEnd(what: string): void {
    if (this.#open === null) return;
    const { cutter, next } = this.#open;
    throw new KvorumError('usage', `${what}, and the ${cutter.type} ${shownKey(cutter.key)} lacks chunk ${next}`);
  }
}

function parsed(text: string, fail: (why: string) => never): Fields {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    if (/^\s*\[/.test(text)) fail('begins a JSON array: write one object a line, for example with jq -c ".[]"');
    if (/\}\s*,\s*$/.test(text)) fail('ends with a comma: each line is an object of its own');
    fail(`is not JSON: ${error instanceof Error ? error.message : String(error)}`);
  }
  if (isJsonObject(value)) return value;
  return fail(`is ${nameOf(value)}, and not an object with "key" and "value"`);
}

function bytesOf(line: Fields, name: 'key' | 'value', fail: (why: string) => never): Buffer {
  const { [name]: text = null, [`${name}_base64`]: base64 = null } = line;
  if (text !== null && base64 !== null) fail(`has both "${name}" and "${name}_base64"`);
  if (typeof base64 === 'string') return decodeBase64(base64) ?? fail(`has a "${name}_base64" that is not base64`);
  if (typeof text === 'string') {
    if (/\p{Surrogate}/u.test(text)) fail(`has half of a surrogate pair in "${name}"`);
    return Buffer.from(text, 'utf8');
  }
  if (text === null && base64 === null) fail(`has no "${name}", nor "${name}_base64"`);
  return fail(`has ${nameOf(text ?? base64)} as "${name}": write it as a string`);
}
