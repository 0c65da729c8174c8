import { KvorumError } from '../../../base/errors/error.js';
import type { Condition, Item } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { bytesMember } from '../schema/body.js';
import { valueMembers } from '../format/bytes.js';
import { read } from '../operations/read.js';
import type { Exchange } from '../exchange.js';
import { CONTEXT, EXPIRY, KEY, KEY_IN_PATH, SESSION, VALUE, WRITE } from '../schema/item-fields.js';
import { isJsonObject, member, type JsonObject } from '../format/json.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { onlyOperation, submit, writeOptions, type AnswerWrite } from '../operations/write.js';
import { wrongType } from '../views/item.js';
import { answerPut } from './item.js';

const CAS_FIELDS = {
  shared: WRITE,
  key: KEY_IN_PATH,
  condition: {
    body: { expected: part.MAYBE_TEXT, expected_base64: part.TEXT },
    isNeeded: true,
    read: (_exchange: Exchange, body: JsonObject | null) => expectation(body ?? {}),
  },
  value: VALUE,
  session: SESSION,
  expiry: EXPIRY,
} as const;

function compareAndSet(
  exchange: Exchange,
  { condition, expiry, key, session, value }: ValuesOf<typeof CAS_FIELDS>,
  keyspace: Keyspace,
): void {
  submit(exchange, keyspace, [{ op: 'put', key, value, condition, ...expiry }], session, (result, headers) => {
    const { status, revision, previous } = onlyOperation(result);
    if (status === 'unmet') throw casMismatch(previous);
    answerPut(exchange, key, status === 'created', revision, result.dot, headers);
  });
}

/** Parses the condition of a compare-and-set. `"expected": null` means that the key must be absent. */
function expectation(object: JsonObject): Condition {
  const base64 = member(object, 'expected_base64') ?? null;
  if (member(object, 'expected') === null && base64 === null) return { kind: 'absent' };
  const value = bytesMember(object, 'expected');
  if (value !== undefined) return { kind: 'value', value };
  throw new KvorumError('bad_request', '"expected" is missing; null means that the key must be absent');
}

function casMismatch(previous: Item | null): KvorumError {
  if (previous === null) {
    return new KvorumError('cas_mismatch', 'The key does not exist', {
      extra: { current: null, current_revision: null },
    });
  }
  if (previous.type !== undefined) return wrongType(previous.type);
  const held: unknown = JSON.parse(`{${valueMembers(previous)}}`);
  const { value, value_base64 } = isJsonObject(held) ? held : {};
  const base64 = value_base64 === undefined ? {} : { current_base64: value_base64 };
  return new KvorumError('cas_mismatch', undefined, {
    extra: { current: value, ...base64, current_revision: previous.modRevision },
  });
}

const CREATE_FIELDS = {
  shared: WRITE,
  key: KEY,
  value: VALUE,
  session: SESSION,
  expiry: EXPIRY,
  context: CONTEXT,
} as const;

function create(exchange: Exchange, values: ValuesOf<typeof CREATE_FIELDS>, keyspace: Keyspace): void {
  const { context, expiry, key, session, value } = values;
  const put = { op: 'put', key, value, ...expiry } as const;
  if (!keyspace.can.order) {
    const options = writeOptions(exchange, keyspace, context === null ? undefined : { context });
    read(exchange, keyspace, [key], (reader) => {
      if (reader.has(key)) throw new KvorumError('key_exists');
      const answer: AnswerWrite = (result, headers) =>
        answerPut(exchange, key, true, onlyOperation(result).revision, result.dot, headers);
      submit(exchange, keyspace, [put], session, answer, options);
    });
    return;
  }
  submit(exchange, keyspace, [{ ...put, condition: { kind: 'absent' } }], session, (result, headers) => {
    const { status, revision } = onlyOperation(result);
    if (status === 'unmet') throw new KvorumError('key_exists');
    answerPut(exchange, key, true, revision, result.dot, headers);
  });
}

export const CONDITIONAL_ROUTES: readonly RouteSpec[] = [
  route('POST', '/kv/:key/cas', {
    id: 'cas',
    needs: 'write',
    uses: ({ key }) => ({ commands: ['get', 'set'], access: 'both', keys: [key] }),
    tag: 'kv',
    operation: 'cas',
    summary: 'Set a key if it holds the expected value',
    description: 'expected null: only if the key is absent. The 409 carries what the key holds as current.',
    perKeyspace: true,
    needsOrder: 'A compare-and-set compares and writes',
    fields: CAS_FIELDS,
    bodyBytes: 'batch',
    response: part.writeResponses([], part.WRITTEN_ITEM),
    handle: compareAndSet,
  }),
  ...['/kv', '/kv/'].map((path) =>
    route('POST', path, {
      id: 'create',
      needs: 'write',
      uses: ({ key }) => ({ commands: ['set'], access: 'write', keys: [key] }),
      tag: 'kv',
      operation: 'create',
      summary: 'Create a key that does not exist',
      description:
        'Without a leader: that is not known to exist. Of two that are created at the same time the last one wins, as with PUT.',
      perKeyspace: true,
      fields: CREATE_FIELDS,
      bodyBytes: 'batch',
      response: part.writeResponses([], part.CREATED),
      handle: create,
    }),
  ),
];
