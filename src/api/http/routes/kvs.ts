import { replicaOf, type OriginId } from '../../../base/brand.js';
import type { ErrorCode } from '../../../base/errors/catalogue.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace, Router, WriteOptions } from '../../../replica/router.js';
import { keyMembers, textOfBytes, valueMembers } from '../format/bytes.js';
import { read } from '../operations/read.js';
import type { Exchange } from '../exchange.js';
import { limit, queryText, type Field } from '../schema/fields.js';
import { forward } from '../peers/forward.js';
import { checkedKey, EXPIRY, SESSION, VALUE } from '../schema/item-fields.js';
import { itemMembers } from '../views/item.js';
import { isJsonObject, member, parseJsonObject, type JsonObject } from '../format/json.js';
import { leaderlessView } from '../views/leaderless.js';
import { listing } from '../middleware/authorize.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { observeReading } from '../operations/session.js';
import { onlyOperation, submit, writeOptions } from '../operations/write.js';
import { answerAbsent } from './item.js';

/** The key limit and error texts of the `/kvs` API. Its clients compare the texts, so they must not change. */
const KEY_CHARACTERS_MAX = 50;
const TEXTS: ReadonlyMap<ErrorCode, string> = new Map([
  ['missing_value', 'PUT request does not specify a value'],
  ['key_too_large', 'Key is too long'],
  ['key_not_found', 'Key does not exist'],
  ['dependencies_not_satisfied', 'Causal dependencies not satisfied; try again later'],
]);
/** `/kvs/sync` is a route, which shadows the key of that name. */
const SYNC = 'sync';

/** Returns the default keyspace if it is causal, else the first causal one. */
function causalKeyspaceOf(router: Router): Keyspace | undefined {
  const isCausal = ({ engine }: Keyspace): boolean => engine === 'causal';
  return [router.defaultKeyspace, ...router.keyspaces].find(isCausal);
}

/**
 * Prepares a `/kvs` request: errors get that API's format, and every response carries causal metadata. Returns null
 * after forwarding the request to the `forwardTo` replica.
 */
function open(exchange: Exchange): { readonly keyspace: Keyspace; readonly body: JsonObject } | null {
  let sent: unknown = exchange.sessionHeader;
  exchange.errorDocument = (shown) => errorDocument(exchange, shown, sent);
  const bytes = exchange.body;
  const body = bytes === null || bytes.length === 0 ? {} : parseJsonObject(bytes);
  exchange.openSession(causalMetadata(exchange, body, (found) => (sent = found)));
  const { router } = exchange;
  const keyspace = causalKeyspaceOf(router);
  if (keyspace === undefined) {
    const detail = 'No keyspace of this cluster is causal: add one with the engine causal to the topology';
    throw new KvorumError('unknown_keyspace', detail);
  }
  const target = keyspace.leaderless?.forwardTo ?? router.self;
  if (target === router.self) return { keyspace, body };
  forward(exchange, target);
  return null;
}

/**
 * Formats a `/kvs` error. A missing key is an observation and advances the metadata; other errors echo it unchanged.
 */
function errorDocument(exchange: Exchange, shown: KvorumError, sent: unknown): string {
  const text = TEXTS.get(shown.code);
  const { missing } = shown.extra ?? {};
  const keyspace = causalKeyspaceOf(exchange.router);
  const seen = shown.code === 'key_not_found' && keyspace !== undefined;
  return JSON.stringify({
    error: text ?? shown.message,
    ...(text === undefined && { code: shown.code, retry: shown.spec.retry }),
    ...(missing !== undefined && { missing }),
    'causal-metadata': seen ? shownMetadata(exchange, keyspace.name) : sent,
  });
}

/** Sends a `/kvs` response. `members` is the text of a JSON object without its braces. */
function answer(exchange: Exchange, keyspace: Keyspace, status: number, members: string): void {
  const metadata = JSON.stringify(shownMetadata(exchange, keyspace.name));
  exchange.json(status, `{${members},"causal-metadata":${metadata}}`);
}

function keyOf(exchange: Exchange, keyspace: Keyspace): KeyString {
  const key = exchange.parameter('key') ?? '';
  if (key === SYNC) {
    const path = `/keyspaces/${encodeURIComponent(keyspace.name)}/kv/${SYNC}`;
    throw new KvorumError('bad_request', `GET /kvs/${SYNC} lists what the replica holds: use this key at ${path}`);
  }
  const characters = Array.from(textOfBytes(key) ?? key).length;
  if (characters <= KEY_CHARACTERS_MAX) return checkedKey(keyspace, key);
  throw new KvorumError('key_too_large', `The key has ${characters} characters, the limit is ${KEY_CHARACTERS_MAX}`);
}

const KEY: Field<KeyString> = {
  path: { key: { ...part.TEXT, description: `At most ${KEY_CHARACTERS_MAX} characters` } },
  read: (exchange, _body, keyspace) => keyOf(exchange, keyspace),
};

const SENT = {
  'causal-metadata': {
    description:
      'The causal context of the client, to be sent unchanged with its next request to any replica. null for a new session; a ' +
      'string, or an object with the token',
  },
} as const;

const PUT_FIELDS = {
  metadata: { query: SENT, body: SENT },
  value: VALUE,
  key: KEY,
  expiry: EXPIRY,
  session: SESSION,
} as const;
const DELETE_FIELDS = { metadata: { query: SENT, body: SENT }, key: KEY, session: SESSION } as const;
const SYNC_FIELDS = {
  after: queryText('after', { description: 'Key of next of the page before, percent-encoded' }),
  size: limit(100),
} as const;

/** Returns the write options. In a keyspace with siblings, the write replaces the values that the client has seen. */
function optionsOf(exchange: Exchange, keyspace: Keyspace, key: KeyString): WriteOptions | undefined {
  const dots = exchange.session?.seenAt(keyspace, key)?.dots;
  const siblings = keyspace.leaderless?.conflicts === 'siblings';
  return writeOptions(exchange, keyspace, siblings && dots !== undefined ? { context: dots } : undefined);
}

function put(
  exchange: Exchange,
  { expiry, key, session, value }: ValuesOf<typeof PUT_FIELDS>,
  keyspace: Keyspace,
): void {
  submit(
    exchange,
    keyspace,
    [{ op: 'put', key, value, ...expiry }],
    session,
    (result) => {
      const created = onlyOperation(result).status === 'created';
      answer(exchange, keyspace, created ? 201 : 200, `"result":"${created ? 'created' : 'replaced'}"`);
    },
    optionsOf(exchange, keyspace, key),
  );
}

function get(exchange: Exchange, { key }: { readonly key: KeyString }, keyspace: Keyspace): void {
  read(exchange, keyspace, [key], (reader) => {
    observeReading(exchange, keyspace, reader, [key]);
    const item = reader.get(key);
    if (item === undefined) throw new KvorumError('key_not_found');
    const others = item.siblings?.map((sibling) => `{${valueMembers(sibling)}}`).join(',');
    const siblings = others === undefined ? '' : `,"siblings":[${others}]`;
    answer(exchange, keyspace, 200, `"result":"found",${valueMembers(item)}${siblings}`);
  });
}

function remove(exchange: Exchange, { key, session }: ValuesOf<typeof DELETE_FIELDS>, keyspace: Keyspace): void {
  submit(
    exchange,
    keyspace,
    [{ op: 'delete', key }],
    session,
    (result) => {
      if (onlyOperation(result).status !== 'absent') answer(exchange, keyspace, 200, '"result":"deleted"');
      else answerAbsent(exchange, keyspace, key, () => exchange.fail(new KvorumError('key_not_found')));
    },
    optionsOf(exchange, keyspace, key),
  );
}

/**
 * Lists a page of this replica's items with its vector clock, for inspection. Replication itself uses the peer link.
 */
function sync(exchange: Exchange, { after, size }: ValuesOf<typeof SYNC_FIELDS>, keyspace: Keyspace): void {
  const start = after === undefined ? '' : `${after}\0`;
  const range = { start, end: null, limit: size, maxBytes: LIMITS.scanBytes, expiredMax: LIMITS.scanKeys };
  const use = (reader: KvReader): void => {
    const { items, next } = reader.scan(range);
    const shown = items.map(([key, item]) => `{${keyMembers(key)},${itemMembers(item)}}`).join(',');
    // An empty page continues after the expired or deleted key at which its scan stopped.
    const last = next === null ? undefined : (items.at(-1)?.[0] ?? next);
    const nextAfter = last === undefined ? 'null' : `{${keyMembers(last)}}`;
    const clock = JSON.stringify(clockOf(leaderlessView(keyspace)?.engine.vector ?? []));
    const head = `"replica":${JSON.stringify(exchange.router.self)},"vector-clock":${clock}`;
    const complete = `"complete":${next === null},"limit":${size}`;
    answer(exchange, keyspace, 200, `${head},"items":[${shown}],"next":${nextAfter},${complete}`);
  };
  const waiter = {
    onReadable: (_token: number, reader: KvReader): void => exchange.runRead(() => use(reader)),
    onError: (_token: number, error: KvorumError): void => exchange.run(() => exchange.fail(error)),
  };
  keyspace.read('one', waiter, 0, { range });
}

const RETURNED = {
  type: ['object', 'null', 'string'],
  properties: {
    token: part.TEXT,
    clock: {
      type: 'object',
      additionalProperties: part.COUNT,
      description: 'The version vector: batches delivered, per replica',
    },
  },
} as const;

function described(description: string, properties: Readonly<Record<string, part.JsonSchema>>): part.JsonSchema {
  return part.json(description, { ...properties, 'causal-metadata': RETURNED });
}

const ERROR = { error: part.TEXT } as const;
const REFUSED = { 400: described('The request is invalid', ERROR) } as const;
const UNMET = 'Causal dependencies not satisfied: this replica lacks what the client has seen';
const OF_KEY = { 404: described('Key does not exist', ERROR), 503: described(UNMET, ERROR) } as const;
const UNKNOWN = { 504: described('The write may or may not have taken effect', ERROR) } as const;

/** Common parts of the `/kvs` routes, whose clients may send undeclared members. */
const SHARED = {
  tag: 'causal',
  open,
  takesUnknownNames: true,
} as const;

const NAME = 'causal-metadata';

/**
 * Returns the session token in a request's `causal-metadata`; null for a new session. The JSON body, the query and
 * X-Kvorum-Session are tried in that order. `found` gets the raw metadata before validation, for errors to echo. Throws
 * session_token_invalid.
 */
function causalMetadata(exchange: Exchange, body: JsonObject, found: (sent: unknown) => void): string | null {
  const places = [member(body, NAME) ?? null, inQuery(exchange), exchange.sessionHeader].map(unpacked);
  const sent = places.find((place) => place !== null && place !== '') ?? null;
  found(sent);
  return sent === null ? null : tokenOf(sent);
}

function inQuery(exchange: Exchange): string | null {
  const bytes = exchange.query.get(NAME);
  return bytes === undefined ? null : textOfBytes(bytes);
}

/** Extracts the token from metadata, which is a string or an object. An empty object starts a new session. */
function tokenOf(sent: unknown): string | null {
  if (typeof sent === 'string') return sent;
  if (isJsonObject(sent)) {
    const token = member(sent, 'token') ?? null;
    if (typeof token === 'string') return token;
    if (token === null && Object.keys(sent).length === 0) return null;
  }
  throw new KvorumError('session_token_invalid', 'The causal-metadata holds no token');
}

/** Parses metadata that a client has serialized as a JSON string, as it must in a query. */
function unpacked(text: unknown): unknown {
  if (typeof text !== 'string') return text;
  const trimmed = text.trim();
  if (trimmed !== 'null' && !trimmed.startsWith('{') && !trimmed.startsWith('"')) return text;
  try {
    return JSON.parse(trimmed);
  } catch {
    return text;
  }
}

/**
 * Builds the `causal-metadata` of a response. Only its token is read back; the clock tells people how many write
 * batches of each replica the client has seen.
 */
function shownMetadata(exchange: Exchange, keyspace: string): Record<string, unknown> | null {
  const token = exchange.session?.token() ?? null;
  if (token === null) return null;
  const dots = exchange.session?.seen(keyspace)?.dots ?? [];
  return { token, clock: clockOf(dots.map(({ origin, seq }) => [origin, seq])) };
}

function clockOf(vector: Iterable<readonly [origin: OriginId, seq: number]>): Record<string, number> {
  const clock = new Map<string, number>();
  for (const [origin, seq] of vector) {
    const replica = replicaOf(origin);
    clock.set(replica, (clock.get(replica) ?? 0) + seq);
  }
  return Object.fromEntries(clock);
}

export const KVS_ROUTES: readonly RouteSpec[] = [
  route('GET', '/kvs/sync', {
    ...SHARED,
    id: 'kvsSync',
    needs: 'read',
    uses: () => listing(),
    operation: 'scan',
    summary: 'The keys and the version vector of this replica, a page at a time',
    description: 'For inspection: replication uses the peer link.',
    fields: SYNC_FIELDS,
    response: {
      ...REFUSED,
      200: described('A page', {
        replica: part.TEXT,
        'vector-clock': { type: 'object', additionalProperties: part.COUNT },
        items: part.list(part.ITEM),
        next: { type: ['object', 'null'], properties: part.KEY_FIELDS },
        complete: part.FLAG,
        limit: part.COUNT,
      }),
    },
    handle: sync,
  }),
  route('GET', '/kvs/:key', {
    ...SHARED,
    id: 'kvsGet',
    needs: 'read',
    uses: ({ key }) => ({ commands: ['get'], access: 'read', keys: [key] }),
    operation: 'get',
    summary: 'Read a key, never older than what the client has seen',
    description:
      'causal-metadata may also stand in a JSON body. The key named sync is at /keyspaces/{keyspace}/kv/sync.',
    fields: { metadata: { query: SENT }, key: KEY },
    response: { ...REFUSED, ...OF_KEY, 200: described('Found', { result: { const: 'found' }, ...part.VALUE_FIELDS }) },
    handle: get,
  }),
  route('PUT', '/kvs/:key', {
    ...SHARED,
    id: 'kvsPut',
    needs: 'write',
    uses: ({ key }) => ({ commands: ['set'], access: 'write', keys: [key] }),
    operation: 'put',
    summary: 'Set a key after everything that the client has seen',
    fields: PUT_FIELDS,
    bodyBytes: 'value',
    response: {
      ...REFUSED,
      ...OF_KEY,
      ...UNKNOWN,
      200: described('Replaced', { result: { const: 'replaced' } }),
      201: described('Created', { result: { const: 'created' } }),
      404: described('There is no causal keyspace', ERROR),
    },
    handle: put,
  }),
  route('DELETE', '/kvs/:key', {
    ...SHARED,
    id: 'kvsDelete',
    needs: 'write',
    uses: ({ key }) => ({ commands: ['del'], access: 'write', keys: [key] }),
    operation: 'delete',
    summary: 'Delete a key after everything that the client has seen',
    fields: DELETE_FIELDS,
    bodyIs: 'optional',
    response: {
      ...REFUSED,
      ...OF_KEY,
      ...UNKNOWN,
      200: described('Deleted', { result: { const: 'deleted' } }),
    },
    handle: remove,
  }),
];
