import { COLLECTION_TYPES } from '../../../kv/types.js';

/** A fragment of the OpenAPI document. Tests validate real responses against these schemas. */
export type JsonSchema = Readonly<Record<string, unknown>>;
export type Properties = Readonly<Record<string, JsonSchema>>;

/** The OpenAPI description of a field, by its location in the request. */
export interface Described {
  readonly path?: Properties;
  readonly query?: Properties;
  readonly header?: Properties;
  /** Body members. Except for keys, values and lists, they are accepted in the query too. */
  readonly body?: Properties;
  /** The body must have this field, as text or as its `_base64` counterpart. */
  readonly isNeeded?: true;
}

const OPTIONAL = Symbol('optional');

/** Marks a response member as optional. */
export function maybe(schema: JsonSchema): JsonSchema {
  return { ...schema, [OPTIONAL]: true };
}

export function object(properties: Properties, required: readonly string[] = []): JsonSchema {
  return { type: 'object', properties, required };
}

/** The schema of an object whose members are required, except for optional and `_base64` ones. */
export function record(properties: Properties): JsonSchema {
  const always = Object.entries(properties).filter(([name, one]) => !(OPTIONAL in one) && !name.endsWith('_base64'));
  return object(
    properties,
    always.map(([name]) => name),
  );
}

/**
 * The schema of a request object with these fields. A required field with a `_base64` counterpart needs one of the two.
 */
export function objectOf(...fields: readonly Described[]): JsonSchema {
  const properties: Properties = Object.assign({}, ...fields.map(({ body }) => body));
  const needed = fields.filter(({ isNeeded }) => isNeeded).map(({ body = {} }) => Object.keys(body));
  const twins = needed.filter(({ length }) => length > 1);
  const allOf = twins.map((names) => ({ anyOf: names.map((name) => ({ required: [name] })) }));
  const required = needed.filter(({ length }) => length === 1).flat();
  return { type: 'object', properties, required, ...(allOf.length > 0 && { allOf }) };
}

export function list(items: JsonSchema): JsonSchema {
  return { type: 'array', items };
}

export function oneOf(...values: readonly string[]): JsonSchema {
  return { type: 'string', enum: values };
}

export const TEXT = { type: 'string' } as const;
export const FLAG = { type: 'boolean' } as const;
export const COUNT = { type: 'integer', minimum: 0 } as const;
export const OFFSET = { ...COUNT, description: 'A position of the log' } as const;
export const MAYBE_TEXT = { type: ['string', 'null'] } as const;
export const MAYBE_COUNT = { type: ['integer', 'null'], minimum: 0 } as const;
export const MAYBE_FLAG = { type: ['boolean', 'null'] } as const;
export const OBJECTS = list({ type: 'object' });

export const KEY_FIELDS = {
  key: { ...MAYBE_TEXT, description: 'null when the key is not UTF-8: see key_base64' },
  key_base64: { ...TEXT, description: 'The bytes of a key that is not UTF-8' },
} as const;

export const VALUE_FIELDS = {
  value: { ...MAYBE_TEXT, description: 'null when the value is not UTF-8: see value_base64' },
  value_base64: { ...TEXT, description: 'The bytes of a value that is not UTF-8' },
} as const;

export const COLLECTION_FIELDS = {
  type: { ...oneOf(...COLLECTION_TYPES), description: 'The type of a collection, which has no value' },
  length: { ...COUNT, description: 'The number of elements of a collection' },
} as const;

export const ITEM_FIELDS = {
  ...KEY_FIELDS,
  ...VALUE_FIELDS,
  revision: { ...COUNT, description: 'Revision of the last change; of a leaderless keyspace its Lamport counter' },
  create_revision: maybe({ ...COUNT, description: 'Keyspaces with a leader only' }),
  version: {
    type: ['integer', 'string'],
    description:
      'Changes since the key was created, 1 for a new key; of a leaderless keyspace counter@origin, with which the ETag begins',
  },
  expires_at_ms: maybe({ ...COUNT, description: 'When the value expires, in milliseconds since 1970' }),
  lease: maybe({
    ...oneOf('lock', 'registration'),
    description: 'Marks a key whose owner moves its expiry by renewals. The key of an election is a lock',
  }),
  siblings: maybe({
    ...list(record({ ...VALUE_FIELDS, origin: TEXT })),
    description: 'Concurrent values, the newest first, where a keyspace keeps them',
  }),
  context: maybe({ ...MAYBE_TEXT, description: 'Sent with a write, it replaces all siblings' }),
} as const;
export const ITEM = record(ITEM_FIELDS);

/** An item of a response that may also show collections. */
export const ANY_ITEM_FIELDS = {
  ...ITEM_FIELDS,
  value: maybe({
    ...VALUE_FIELDS.value,
    description: 'Absent for a collection and with keys_only; null when it is not UTF-8',
  }),
  type: maybe(COLLECTION_FIELDS.type),
  length: maybe(COLLECTION_FIELDS.length),
} as const;

/** The content types of a raw value. */
export const RAW_VALUE = {
  'application/octet-stream': { schema: { type: 'string', format: 'binary' } },
  'text/plain': { schema: TEXT },
} as const;

export const PROBLEM: JsonSchema = {
  $id: 'Problem',
  ...record({
    type: TEXT,
    title: TEXT,
    status: { type: 'integer' },
    detail: TEXT,
    code: { ...TEXT, description: 'See docs/errors.md' },
    retry: oneOf('safe', 'after', 'elsewhere', 'outcome-unknown', 'never'),
    error: { ...TEXT, description: 'The same as code' },
    instance: { ...TEXT, description: 'The request id, also in X-Request-Id' },
  }),
};

const PROBLEMS: Readonly<Record<number, string>> = {
  400: 'The request is invalid',
  401: 'Credentials are missing or wrong',
  403: 'The user lacks the right, or the request needs the leader, which leader and leader_http name',
  404: 'There is no such key, keyspace or replica',
  406: 'The value is not text',
  409: 'The request conflicts with the stored value or its type, the session or the membership, or the engine does not support it',
  410: 'The history of the session token or position no longer exists',
  412: 'The precondition does not hold; the member etag has the current ETag',
  413: 'Too large',
  415: 'The Content-Type is not supported',
  429: 'The client exceeds a limit; see Retry-After',
  503: 'The request had no effect; see retry and Retry-After',
  504: 'The write may or may not have taken effect',
};

type Responses = Readonly<Record<number, JsonSchema>>;

/** Combines the successful responses of a route with its problem statuses. */
export function responses(problems: readonly number[], good: Responses): Responses {
  const content = { 'application/problem+json': { schema: { $ref: 'Problem#' } } };
  const described = problems.map((status) => [status, { description: PROBLEMS[status], content }] as const);
  return { ...good, ...Object.fromEntries(described) };
}

/** The refusals that every authenticated route can return: 401, 403 and 429. */
export const REFUSALS = responses([401, 403, 429], {});

/** Describes a JSON response that is an object with these members. */
export function json(description: string, properties: Properties): JsonSchema {
  return document(description, record(properties));
}

export function document(description: string, schema: JsonSchema): JsonSchema {
  return { description, content: { 'application/json': { schema } } };
}

export function text(description: string): JsonSchema {
  return { description, content: { 'text/plain': { schema: TEXT } } };
}

const REDIRECT = { 307: json('The leader, when forwarding was declined', { leader: TEXT, location: TEXT }) } as const;
/** The acknowledgement members in the response to a write with `?consistency=`. */
export const ACKNOWLEDGED = {
  level: maybe({
    ...TEXT,
    description: 'The requested consistency level. This field and the following ones need ?consistency=',
  }),
  required: maybe({ ...COUNT, description: 'The number of replicas that had to fsync the write' }),
  acks: maybe({ ...COUNT, description: 'The number of replicas known to have fsynced the write' }),
  acks_by_region: maybe({
    type: 'object',
    additionalProperties: COUNT,
    description:
      'Acknowledgements per region, with an empty name for replicas without one. Absent if only the leader knows them and another replica answers',
  }),
} as const;
const WRITTEN = {
  result: oneOf('created', 'replaced'),
  ...KEY_FIELDS,
  revision: COUNT,
  version: maybe({ ...TEXT, description: 'Leaderless keyspaces: counter@origin, with which the ETag begins' }),
  ...ACKNOWLEDGED,
} as const;
export const CREATED = { 201: json('Created', WRITTEN) } as const;
export const WRITTEN_ITEM = { 200: json('Replaced', WRITTEN), ...CREATED } as const;
const LEASED = {
  ...WRITTEN,
  history: { ...TEXT, description: 'For X-Kvorum-History' },
} as const;
export const WRITTEN_LEASE = { 200: json('Replaced', LEASED), 201: json('Created', LEASED) } as const;

export function readResponses(problems: readonly number[], good: Responses): Responses {
  return responses([400, 404, 410, 503, ...problems], { ...good, ...REDIRECT });
}

export function writeResponses(problems: readonly number[], good: Responses): Responses {
  return responses([400, 404, 409, 410, 413, 415, 503, 504, ...problems], { ...good, ...REDIRECT });
}
