import { KvorumError } from '../../../base/errors/error.js';
import { stringOf } from '../../../commands/arguments.js';
import {
  elementPageCall,
  elementPageOf,
  INVALID_CURSOR,
  readElementPage,
  type Rows,
} from '../../../commands/element-page.js';
import { isError, WRONG_TYPE, type ErrorReply } from '../../../commands/replies.js';
import type { CollectionType, KvReader } from '../../../kv/types.js';
import type { Reply } from '../../../lua/reply.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { bytesMembers, keyMembers } from '../format/bytes.js';
import { jsonList } from '../format/json.js';
import { readByCall } from '../operations/read.js';
import { revisionHeader } from '../operations/write.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import { limit, queryText } from '../schema/fields.js';
import { KEY_IN_PATH, READ } from '../schema/item-fields.js';
import * as part from '../schema/json-schema.js';
import { revisionMembers } from '../views/item.js';
import { doubleJson, problemOf } from '../views/reply.js';

const FIELDS = {
  key: KEY_IN_PATH,
  cursor: queryText('cursor', { description: 'next_cursor of the page before' }),
  limit: limit(1000),
  shared: READ,
} as const;

/** Longer than any cursor that a replica issues. */
const CURSOR_BYTES_MAX = 64;

function fieldJson([field, value, expiresAtMs]: Rows['hash']): string {
  const expiry = expiresAtMs === undefined ? '' : `,"expires_at_ms":${expiresAtMs}`;
  return `{${bytesMembers('field', field)},${bytesMembers('value', value)}${expiry}}`;
}

const ELEMENT_JSON: { readonly [Type in CollectionType]: (row: Rows[Type]) => string } = {
  hash: fieldJson,
  set: ([member]) => `{${bytesMembers('member', member)}}`,
  zset: ([member, { double }]) => `{${bytesMembers('member', member)},"score":${doubleJson(double)}}`,
  list: ([index, value]) => `{"index":${index},${bytesMembers('value', value)}}`,
  stream([id, fields]) {
    const pairs = Array.from({ length: fields.length / 2 }, (_, at) =>
      fieldJson([fields[2 * at] as Uint8Array, fields[2 * at + 1] as Uint8Array]),
    );
    return `{"id":"${stringOf(id)}","fields":[${pairs.join(',')}]}`;
  },
};

function invalidCursor(): KvorumError {
  return new KvorumError('bad_request', 'The cursor is not one of this route, or the key holds another type by now');
}

function refusalOf(reply: ErrorReply): KvorumError {
  if (reply.error === INVALID_CURSOR.error) return invalidCursor();
  if (reply.error === WRONG_TYPE.error) {
    const extra = { value_type: 'string' };
    return new KvorumError('wrong_type', 'The key holds a string, which has no elements', { extra });
  }
  return problemOf(reply);
}

function listElements(exchange: Exchange, values: ValuesOf<typeof FIELDS>, keyspace: Keyspace): void {
  const { cursor = '', key } = values;
  if (cursor.length > CURSOR_BYTES_MAX) throw invalidCursor();
  const call = elementPageCall(key, cursor, values.limit);
  const run = (reader: KvReader): Reply => readElementPage(reader, call.args);
  readByCall(exchange, keyspace, { keys: [key], call, run }, (reply, revision) => {
    const page = elementPageOf(reply);
    const headers = revisionHeader(revision);
    if (page === null) return exchange.fail(new KvorumError('key_not_found'), headers);
    if (isError(page)) throw refusalOf(page);
    const head = `{${keyMembers(key)},"type":"${page.type}","length":${page.length},${revisionMembers(page)}`;
    const tail = `],"next_cursor":${JSON.stringify(page.cursor)},"complete":${page.cursor === null}}`;
    const toJson = ELEMENT_JSON[page.type] as (row: Rows[CollectionType]) => string;
    exchange.json(200, jsonList(`${head},"elements":[`, page.rows, toJson, tail), headers);
  });
}

function bytesFields(name: string, description: string): part.Properties {
  return {
    [name]: { ...part.MAYBE_TEXT, description: `${description}; null when it is not UTF-8` },
    [`${name}_base64`]: part.TEXT,
  };
}

const FIELD_AND_VALUE = { ...bytesFields('field', 'Of a hash'), ...bytesFields('value', 'Of a hash or list') } as const;

const ELEMENT = part.object({
  ...FIELD_AND_VALUE,
  expires_at_ms: { ...part.COUNT, description: 'Of a hash field that expires: milliseconds since 1970' },
  ...bytesFields('member', 'Of a set or sorted set'),
  score: { type: ['number', 'string'], description: 'Of a sorted set; the string inf or -inf if it is infinite' },
  index: { ...part.COUNT, description: 'Of a list' },
  id: { ...part.TEXT, description: 'Of a stream' },
  fields: { ...part.list(part.record(FIELD_AND_VALUE)), description: 'Of a stream' },
});

export const ELEMENT_ROUTES: readonly RouteSpec[] = [
  route('GET', '/kv/:key/elements', {
    id: 'elements',
    needs: 'read',
    uses: ({ key }) => ({ commands: ['hscan', 'sscan', 'lrange', 'zrange', 'xrange'], access: 'read', keys: [key] }),
    tag: 'kv',
    operation: 'elements',
    summary: 'Read the elements of a hash, list, set, sorted set or stream',
    description:
      'Each page is one consistent state, and the revision of the key shows a change between pages. ' +
      'For a hash or set, limit is a hint, as COUNT of HSCAN is.',
    perKeyspace: true,
    needsCalls: 'A write to a collection reads the stored value',
    fields: FIELDS,
    response: part.readResponses([409, 413], {
      200: part.json('A page', {
        ...part.KEY_FIELDS,
        ...part.COLLECTION_FIELDS,
        revision: part.ITEM_FIELDS.revision,
        create_revision: part.COUNT,
        version: part.COUNT,
        expires_at_ms: part.ITEM_FIELDS.expires_at_ms,
        elements: part.list(ELEMENT),
        next_cursor: part.MAYBE_TEXT,
        complete: { ...part.FLAG, description: 'false: next_cursor leads to more elements' },
      }),
    }),
    handle: listElements,
  }),
];
