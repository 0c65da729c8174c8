import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { CommandResult, KeyString, Operation, KvReader } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { acknowledgedMembers } from '../operations/acknowledged.js';
import { bytesOfText, keyMembers } from '../format/bytes.js';
import { read } from '../operations/read.js';
import type { Exchange } from '../exchange.js';
import type { Field } from '../schema/fields.js';
import { checkedKey, EXPIRY, KEY, READ, SESSION, VALUE, WRITE } from '../schema/item-fields.js';
import { itemMembers } from '../views/item.js';
import { isJsonObject, jsonList, member, type JsonObject } from '../format/json.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { observeReading } from '../operations/session.js';
import { revisionHeader, submit } from '../operations/write.js';

const IS_ATOMIC = 'A batch changes all of its keys at once or none';

/** Declares a required list of 1 to LIMITS.batchOperations elements. */
export function listOf<Element>(
  name: string,
  items: part.JsonSchema,
  read: (element: unknown, exchange: Exchange, keyspace: Keyspace) => Element,
): Field<readonly Element[]> {
  return {
    body: { [name]: part.list(items) },
    isNeeded: true,
    read: (exchange, body, keyspace) => {
      const list = body === null ? undefined : member(body, name);
      if (!Array.isArray(list)) throw new KvorumError('bad_request', `"${name}" must be a list`);
      if (list.length === 0) throw new KvorumError('bad_request', `"${name}" is empty`);
      if (list.length <= LIMITS.batchOperations) return list.map((element) => read(element, exchange, keyspace));
      const detail = `"${name}" has ${list.length} elements, the limit is ${LIMITS.batchOperations}`;
      throw new KvorumError('too_many_operations', detail);
    },
  };
}

export function objectIn(list: string, element: unknown): JsonObject {
  if (isJsonObject(element)) return element;
  throw new KvorumError('bad_request', `"${list}" holds something that is not an object`);
}

export const ENTRIES = listOf(
  'entries',
  part.objectOf(KEY, VALUE, EXPIRY),
  (element, exchange, keyspace): Operation => {
    const entry = objectIn('entries', element);
    const expiry = EXPIRY.read(exchange, entry, keyspace);
    return {
      op: 'put',
      key: KEY.read(exchange, entry, keyspace),
      value: VALUE.read(exchange, entry, keyspace),
      ...expiry,
    };
  },
);

const KEYS = listOf('keys', { anyOf: [part.TEXT, part.objectOf(KEY)] }, (element, exchange, keyspace) => {
  if (typeof element === 'string') return checkedKey(keyspace, bytesOfText(element));
  return KEY.read(exchange, objectIn('keys', element), keyspace);
});

/**
 * Submits a batch as one command, which is atomic within a partition. `head` formats the first members of the response.
 */
function change(
  exchange: Exchange,
  keyspace: Keyspace,
  operations: readonly Operation[],
  session: ValuesOf<{ session: typeof SESSION }>['session'],
  head: (result: CommandResult) => string,
): void {
  submit(exchange, keyspace, operations, session, (result, headers) => {
    const results = operations.map(
      ({ key }, at) => `{${keyMembers(key)},"result":"${result.operations[at]?.status ?? 'absent'}"}`,
    );
    const atomic = result.parts === undefined ? '' : ',"atomic":false';
    const end = `"results":[${results.join(',')}]${acknowledgedMembers(exchange)}`;
    const body = `{${head(result)}${atomic},"revision":${result.revision},${end}}`;
    exchange.json(200, body, headers);
  });
}

function lookUp(reader: KvReader, keys: readonly KeyString[]): string | Buffer {
  let bytes = 0;
  const entry = (key: KeyString): string => {
    const item = reader.get(key);
    if (item === undefined) return `{${keyMembers(key)},"found":false}`;
    bytes += item.end - item.start;
    if (bytes > LIMITS.requestBytes) {
      const detail = `The values have more than ${LIMITS.requestBytes} bytes together: ask for fewer keys at once`;
      throw new KvorumError('request_too_large', detail);
    }
    return `{${keyMembers(key)},"found":true,${itemMembers(item)}}`;
  };
  return jsonList(`{"revision":${reader.revision},"entries":[`, keys, entry, ']}');
}

const ATOMIC = part.maybe({
  const: false,
  description: 'The keys are in several partitions, each of which did its part',
});

function results(...statuses: readonly string[]): part.JsonSchema {
  return part.list(part.record({ ...part.KEY_FIELDS, result: part.oneOf(...statuses) }));
}

export const BATCH_ROUTES: readonly RouteSpec[] = [
  route('POST', '/kv/mput', {
    id: 'mput',
    needs: 'write',
    uses: ({ entries }) => ({ commands: ['mset'], access: 'write', keys: entries.map(({ key }) => key) }),
    tag: 'kv',
    operation: 'mput',
    summary: 'Set many keys at once',
    description: 'One atomic batch with one revision. Keys in several partitions get `crosses_partitions`.',
    perKeyspace: true,
    needsCalls: IS_ATOMIC,
    fields: { shared: WRITE, entries: ENTRIES, session: SESSION },
    bodyBytes: 'batch',
    response: part.writeResponses([], {
      200: part.json('All are set', {
        result: { const: 'ok' },
        revision: part.COUNT,
        results: results('created', 'replaced'),
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: (exchange, { entries, session }, keyspace) =>
      change(exchange, keyspace, entries, session, () => '"result":"ok"'),
  }),
  route('POST', '/kv/mget', {
    id: 'mget',
    needs: 'read',
    uses: ({ keys }) => ({ commands: ['mget'], access: 'read', keys }),
    tag: 'kv',
    operation: 'mget',
    summary: 'Read many keys at once',
    description: 'All as of one state.',
    perKeyspace: true,
    fields: { shared: READ, keys: KEYS },
    bodyBytes: 'batch',
    response: part.readResponses([413, 415], {
      200: part.json('One entry per key, in the order asked', {
        revision: part.COUNT,
        entries: part.list(part.object({ ...part.ANY_ITEM_FIELDS, found: part.FLAG }, ['key', 'found'])),
      }),
    }),
    handle: (exchange, { keys }, keyspace) =>
      read(exchange, keyspace, keys, (reader) => {
        observeReading(exchange, keyspace, reader, keys);
        exchange.json(200, lookUp(reader, keys), revisionHeader(reader.revision));
      }),
  }),
  route('POST', '/kv/mdelete', {
    id: 'mdelete',
    needs: 'write',
    uses: ({ keys }) => ({ commands: ['del'], access: 'write', keys }),
    addsKeys: () => false,
    tag: 'kv',
    operation: 'mdelete',
    summary: 'Delete many keys at once',
    description: 'One atomic batch, or one for each partition. Absent keys are reported, and are no error.',
    perKeyspace: true,
    needsCalls: IS_ATOMIC,
    fields: { shared: WRITE, keys: KEYS, session: SESSION },
    bodyBytes: 'batch',
    response: part.writeResponses([], {
      200: part.json('Which keys existed', {
        deleted: part.COUNT,
        atomic: ATOMIC,
        revision: part.COUNT,
        results: results('deleted', 'absent'),
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: (exchange, { keys, session }, keyspace) => {
      const operations = keys.map((key): Operation => ({ op: 'delete', key }));
      change(exchange, keyspace, operations, session, (result) => {
        return `"deleted":${result.operations.filter(({ status }) => status === 'deleted').length}`;
      });
    },
  }),
];
