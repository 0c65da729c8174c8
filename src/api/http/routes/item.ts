import { Buffer } from 'node:buffer';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Revision } from '../../../base/brand.js';
import type { Item, KeyString, PutValue, KvReader } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import type { Keyspace, WriteOptions, WriteWaiter } from '../../../replica/router.js';
import { checkLeaseHistories } from '../../../replica/routing/position/lease-history.js';
import { acknowledgedMembers } from '../operations/acknowledged.js';
import { mediaType } from '../schema/body.js';
import { keyMembers } from '../format/bytes.js';
import { CONDITION, matchesWeakly, tagOfForm } from '../schema/conditions.js';
import { read } from '../operations/read.js';
import type { Exchange } from '../exchange.js';
import { given, type Field } from '../schema/fields.js';
import {
  checkedValue,
  CONTEXT,
  EXPIRY,
  HISTORY,
  KEY_IN_PATH,
  READ,
  SESSION,
  VALUE,
  WRITE,
} from '../schema/item-fields.js';
import { answerItem, stateName, versionName, writtenMembers } from '../views/item.js';
import type { JsonObject } from '../format/json.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { observeReading, observeWrite } from '../operations/session.js';
import { onlyOperation, revisionHeader, submitWhen, writeOptions, type AnswerWrite } from '../operations/write.js';

function answerGet(exchange: Exchange, keyspace: Keyspace, reader: KvReader, key: KeyString): void {
  observeReading(exchange, keyspace, reader, [key]);
  const headers = revisionHeader(reader.revision);
  const item = reader.get(key);
  if (item === undefined) exchange.fail(new KvorumError('key_not_found'), headers);
  else answerItem(exchange, keyspace, key, item, headers);
}

/** The value of a PUT: a member of a JSON body, or the raw body of any other content type. */
const PUT_VALUE = {
  ...VALUE,
  read: (exchange: Exchange, body: JsonObject | null, keyspace: Keyspace): { value: Buffer; isWhole: boolean } => {
    if (body !== null) return { value: VALUE.read(exchange, body, keyspace), isWhole: false };
    if (mediaType(exchange)?.startsWith('multipart/') === true) {
      throw new KvorumError('unsupported_media_type', 'Send the bytes of the value themselves, not a form');
    }
    const declared =
      exchange.header('content-length') !== undefined || exchange.header('transfer-encoding') !== undefined;
    if (exchange.body === null && !declared) throw new KvorumError('missing_value');
    return { value: checkedValue(keyspace, exchange.body ?? Buffer.alloc(0)), isWhole: true };
  },
} as const;

/** A header, because a body field `lock` would turn ignored names such as `clock` into refused misspellings. */
const LOCK: Field<boolean> = {
  header: {
    'X-Kvorum-Lock': {
      ...part.oneOf('true'),
      description: 'Marks the lease of a lock, which no cache evicts. Needs ttl_ms and a condition',
    },
  },
  read: (exchange) => {
    const sent = exchange.header('x-kvorum-lock');
    if (sent !== undefined && sent !== 'true') throw new KvorumError('bad_request', 'X-Kvorum-Lock must be true');
    return sent !== undefined;
  },
};

const PUT_FIELDS = {
  shared: WRITE,
  key: KEY_IN_PATH,
  sent: PUT_VALUE,
  session: SESSION,
  condition: CONDITION,
  expiry: EXPIRY,
  isLock: LOCK,
  history: HISTORY,
  context: CONTEXT,
} as const;

function put(exchange: Exchange, values: ValuesOf<typeof PUT_FIELDS>, keyspace: Keyspace): void {
  const { condition, context, expiry, history, isLock, key, sent, session } = values;
  checkLeaseHistories(history, keyspace);
  if (isLock && (condition === null || (expiry.ttlMs ?? expiry.expiresAtMs) === undefined)) {
    throw new KvorumError('bad_request', 'X-Kvorum-Lock needs ttl_ms, and If-Match or If-None-Match');
  }
  const { isWhole, value } = sent;
  const options = writeOptions(exchange, keyspace, context === null ? undefined : { context });
  const hasDeadline = keyspace.leaderless !== null && (expiry.ttlMs ?? expiry.expiresAtMs) !== undefined;
  if (condition === null && session === null && !hasDeadline) {
    const plain = { source: value, start: 0, end: value.length, ttlMs: expiry.ttlMs };
    if (!forwardedToLeader(exchange, keyspace, 'write')) putPlain(exchange, keyspace, key, plain, options, isWhole);
    return;
  }
  const answer: AnswerWrite = (result, headers) => {
    const { status, revision, previous } = onlyOperation(result);
    if (status === 'unmet') throw preconditionFailed(exchange, previous);
    const tag = isWhole && !result.duplicate ? writtenTag(keyspace, revision, result.dot) : [];
    answerPut(exchange, key, status === 'created', revision, result.dot, [...headers, ...tag]);
  };
  submitWhen(exchange, keyspace, {
    operation: { op: 'put', key, value, ...expiry, ...(isLock && { isLock }) },
    condition,
    session,
    options,
    answer,
  });
}

/**
 * Returns the ETag header for a value stored verbatim from the body (RFC 9110 §9.3.4). Keyspaces with siblings and
 * merging ones get none, as concurrent writes may be part of the key's state.
 */
function writtenTag(keyspace: Keyspace, revision: Revision, dot: Dot | undefined): readonly string[] {
  if (keyspace.leaderless?.conflicts === 'siblings' || merges(keyspace)) return [];
  const state = dot === undefined ? String(revision) : versionName(revision, dot.origin);
  return ['etag', tagOfForm(state, 'bytes')];
}

function putPlain(
  exchange: Exchange,
  keyspace: Keyspace,
  key: KeyString,
  value: PutValue,
  options: WriteOptions | undefined,
  isWhole: boolean,
): void {
  const keyBytes = Buffer.from(key, 'latin1');
  const done = (created: boolean, revision: Revision, dot: Dot | undefined): void => {
    observeWrite(exchange, keyspace, key, dot === undefined ? { revision } : { revision, dot });
    const tag = isWhole ? writtenTag(keyspace, revision, dot) : [];
    answerPut(exchange, key, created, revision, dot, [...revisionHeader(revision), ...tag]);
  };
  const waiter: WriteWaiter = {
    author: exchange.author,
    onPut: (_token, created, revision, dot) => exchange.run(() => done(created, revision, dot)),
    onResult: (_token, result) =>
      exchange.run(() => {
        if (result.error !== null) throw new KvorumError(result.error);
        const { status, revision } = onlyOperation(result);
        done(status === 'created', revision, result.dot);
      }),
    onError: (_token, error) => exchange.run(() => failOrForward(exchange, keyspace, 'write', error)),
  };
  const asked: WriteOptions | undefined = keyspace.can.order ? options : { ...options, reportsCreation: true };
  keyspace.put({ source: keyBytes, start: 0, end: keyBytes.length }, value, waiter, 0, asked);
}

/** The members of the answer to a put, as JSON without the braces. */
export function putMembers(
  exchange: Exchange,
  key: KeyString,
  created: boolean,
  revision: Revision,
  dot?: Dot,
): string {
  return `"result":"${created ? 'created' : 'replaced'}",${keyMembers(key)},${writtenMembers(revision, dot)}${acknowledgedMembers(exchange)}`;
}

export function answerPut(
  exchange: Exchange,
  key: KeyString,
  created: boolean,
  revision: Revision,
  dot: Dot | undefined,
  headers: readonly string[],
): void {
  exchange.json(created ? 201 : 200, `{${putMembers(exchange, key, created, revision, dot)}}`, headers);
}

/** Builds the 412 error, whose `etag` member is the key's current tag, or null if the key is absent. */
function preconditionFailed(exchange: Exchange, previous: Item | null): KvorumError {
  const state = previous === null ? 'The key does not exist' : `The key is at revision ${previous.modRevision}`;
  const detail = matchesWeakly(exchange) ? `${state}. If-Match never holds for a weak ETag: leave out W/` : state;
  const current = previous === null ? null : tagOfForm(stateName(previous), 'json');
  return new KvorumError('precondition_failed', detail, { extra: { etag: current } });
}

const DELETE_FIELDS = {
  shared: WRITE,
  key: KEY_IN_PATH,
  session: SESSION,
  condition: CONDITION,
  history: HISTORY,
  expiry: {
    read: (exchange: Exchange, body: JsonObject | null): void => {
      if (given(exchange, body, 'ttl_ms') === undefined) return;
      throw new KvorumError('bad_request', 'A delete takes no ttl_ms: it happens now');
    },
  },
  context: CONTEXT,
} as const;

function remove(
  exchange: Exchange,
  { condition, context, history, key, session }: ValuesOf<typeof DELETE_FIELDS>,
  keyspace: Keyspace,
): void {
  checkLeaseHistories(history, keyspace);
  const answer: AnswerWrite = (result, headers) => {
    const { status, revision, previous } = onlyOperation(result);
    if (status === 'unmet') throw preconditionFailed(exchange, previous);
    if (status === 'absent') {
      answerAbsent(exchange, keyspace, key, () => exchange.fail(new KvorumError('key_not_found'), headers));
      return;
    }
    const written = `${writtenMembers(revision, result.dot)}${acknowledgedMembers(exchange)}`;
    const body = `{"result":"deleted",${keyMembers(key)},${written}}`;
    exchange.json(200, body, headers);
  };
  const options = writeOptions(exchange, keyspace, context === null ? undefined : { context });
  submitWhen(exchange, keyspace, { operation: { op: 'delete', key }, condition, session, options, answer });
}

/**
 * Responds that a key is absent, after adding its tombstone to the session, so that no other replica shows the client
 * the deleted value.
 */
export function answerAbsent(exchange: Exchange, keyspace: Keyspace, key: KeyString, answer: () => void): void {
  if (keyspace.can.order || exchange.session === null) {
    answer();
    return;
  }
  const waiter = {
    onReadable: (_token: number, reader: KvReader): void =>
      exchange.runRead(() => {
        observeReading(exchange, keyspace, reader, [key]);
        answer();
      }),
    onError: (): void => exchange.run(answer),
  };
  keyspace.read('one', waiter, 0, { keys: [key] });
}

export const ITEM_ROUTES: readonly RouteSpec[] = [
  route('GET', '/kv/:key', {
    id: 'get',
    needs: 'read',
    uses: ({ key }) => ({ commands: ['get'], access: 'read', keys: [key] }),
    tag: 'kv',
    operation: 'get',
    summary: 'Read a key',
    description:
      'With Accept: application/octet-stream or text/plain the answer is the value itself. If-None-Match answers 304. ' +
      'A collection has no value, and answers 409 wrong_type.',
    perKeyspace: true,
    fields: { key: KEY_IN_PATH, shared: READ },
    response: part.readResponses([406, 409, 412], {
      200: { description: 'The key', content: { 'application/json': { schema: part.ITEM }, ...part.RAW_VALUE } },
      304: { description: 'Not modified: no body' },
    }),
    handle: (exchange, { key }, keyspace) =>
      read(exchange, keyspace, [key], (reader) => answerGet(exchange, keyspace, reader, key)),
  }),
  route('PUT', '/kv/:key', {
    id: 'put',
    needs: 'write',
    uses: ({ key }) => ({ commands: ['set'], access: 'write', keys: [key] }),
    tag: 'kv',
    operation: 'put',
    summary: 'Set a key',
    description:
      'A JSON object with the value, or with any other Content-Type the value itself. ' +
      'If-Match: "revision" and If-None-Match: * make it conditional.',
    perKeyspace: true,
    conditional: true,
    fields: PUT_FIELDS,
    bodyIs: 'value',
    bodyBytes: 'value',
    response: part.writeResponses([412], part.WRITTEN_ITEM),
    handle: put,
  }),
  route('DELETE', '/kv/:key', {
    id: 'delete',
    needs: 'write',
    uses: ({ key }) => ({ commands: ['del'], access: 'write', keys: [key] }),
    tag: 'kv',
    operation: 'delete',
    summary: 'Delete a key',
    perKeyspace: true,
    conditional: true,
    fields: DELETE_FIELDS,
    bodyIs: 'optional',
    response: part.writeResponses([412], {
      200: part.json('Deleted', {
        result: { const: 'deleted' },
        ...part.KEY_FIELDS,
        revision: part.COUNT,
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: remove,
  }),
];
