import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type {
  CommandResult,
  Condition,
  Guard,
  Item,
  KeyString,
  KvReader,
  Operation,
  OperationResult,
} from '../../../kv/types.js';
import type { Keyspace, ReadWaiter } from '../../../replica/router.js';
import { acknowledgedMembers } from '../operations/acknowledged.js';
import { bytesMember } from '../schema/body.js';
import { keyMembers } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import type { Field } from '../schema/fields.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { KEY, SESSION, VALUE, WRITE } from '../schema/item-fields.js';
import { itemMembers } from '../views/item.js';
import { isJsonObject, jsonList, member, type JsonObject } from '../format/json.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { submitCommand, type AnswerWrite } from '../operations/write.js';

type Read<T> = (element: JsonObject, exchange: Exchange, keyspace: Keyspace) => T;

/** Declares a list of up to LIMITS.batchOperations objects. An optional list defaults to empty. */
function listOf<T>(name: string, items: part.JsonSchema, read: Read<T>, isNeeded = false): Field<readonly T[]> {
  return {
    ...(isNeeded && { isNeeded }),
    body: { [name]: part.list(items) },
    read: (exchange, body, keyspace) => {
      const list = body === null ? undefined : member(body, name);
      if (isNeeded && list === undefined) throw new KvorumError('bad_request', `"${name}" is missing`);
      if (list === undefined || list === null) return [];
      if (!Array.isArray(list)) throw new KvorumError('bad_request', `"${name}" must be a list`);
      if (list.length > LIMITS.batchOperations) {
        const detail = `"${name}" has ${list.length} elements, the limit is ${LIMITS.batchOperations}`;
        throw new KvorumError('too_many_operations', detail);
      }
      return list.map((element: unknown) => {
        if (isJsonObject(element)) return read(element, exchange, keyspace);
        throw new KvorumError('bad_request', `"${name}" holds something that is not an object`);
      });
    },
  };
}

/** Parses one condition of a transaction: `exists`, `revision` or `value`. */
function conditionOf(element: JsonObject): Condition {
  const exists = member(element, 'exists');
  const revision = member(element, 'revision');
  const value = bytesMember(element, 'value');
  const given = [exists, revision, value].filter((each) => each !== undefined && each !== null).length;
  if (given !== 1) throw new KvorumError('bad_request', 'A condition in "if" has one of exists, revision and value');
  if (typeof exists === 'boolean') return { kind: exists ? 'present' : 'absent' };
  if (value !== undefined) return { kind: 'value', value };
  if (Number.isSafeInteger(revision) && Number(revision) >= 0) {
    return revision === 0 ? { kind: 'absent' } : { kind: 'revision', revision: revision as Revision };
  }
  throw new KvorumError('bad_request', 'exists is true or false, and revision a whole number from 0');
}

const OF_PUT = ['value', 'value_base64', 'ttl_ms'];

const readOperation: Read<Operation> = (element, exchange, keyspace) => {
  const op = member(element, 'op');
  const key = KEY.read(exchange, element, keyspace);
  if (op === 'get' || op === 'delete') {
    const unused = OF_PUT.find((name) => (member(element, name) ?? null) !== null);
    if (unused === undefined) return { op, key };
    throw new KvorumError(
      'bad_request',
      `There is no member "${unused}" here: only a put has it. A comparison goes into "if"`,
    );
  }
  if (op !== 'put') throw new KvorumError('bad_request', '"op" is put, get or delete');
  const value = VALUE.read(exchange, element, keyspace);
  const ttlMs = member(element, 'ttl_ms') ?? null;
  if (ttlMs === null) return { op, key, value };
  if (Number.isSafeInteger(ttlMs) && Number(ttlMs) >= 1) return { op, key, value, ttlMs: Number(ttlMs) };
  throw new KvorumError('bad_request', '"ttl_ms" is a whole number from 1');
};

const CONDITION = part.objectOf(KEY, {
  body: {
    exists: { ...part.FLAG, description: 'Whether the key exists' },
    revision: { ...part.COUNT, description: 'Revision of the last change of the key; 0: the key does not exist' },
    value: part.TEXT,
    value_base64: part.TEXT,
  },
});
const OPERATION = part.objectOf(KEY, {
  body: {
    op: part.oneOf('put', 'get', 'delete'),
    value: part.TEXT,
    value_base64: part.TEXT,
    ttl_ms: { ...part.COUNT, description: 'Time to live of a put' },
  },
});

export const CONDITIONS: Field<readonly Guard[]> = listOf('if', CONDITION, (element, exchange, keyspace): Guard => {
  return { key: KEY.read(exchange, element, keyspace), condition: conditionOf(element) };
});

const FIELDS = {
  shared: WRITE,
  conditions: CONDITIONS,
  operations: listOf('then', OPERATION, readOperation, true),
  otherwise: listOf('else', OPERATION, readOperation),
  session: SESSION,
} as const;

function resultJson(operation: Operation | undefined, { previous, status }: OperationResult): string {
  const head = `${keyMembers(operation?.key ?? '')},"result":"${status}"`;
  return previous === null ? `{${head}}` : `{${head},${itemMembers(previous)}}`;
}

/** The most value bytes that the gets of one branch may return, as for `mget`. */
const READ_BYTES_MAX = LIMITS.requestBytes;

function readsTooMuch(): KvorumError {
  const detail = `The gets of "then" or "else" return more than ${READ_BYTES_MAX} bytes: read fewer keys at once. Nothing was changed`;
  return new KvorumError('request_too_large', detail);
}

/** Returns the bytes that the gets of `operations` would return in the reader's state. */
function readBytes(operations: readonly Operation[], reader: KvReader): number {
  const sizes = new Map<KeyString, number>();
  let bytes = 0;
  for (const operation of operations) {
    const { key } = operation;
    if (operation.op !== 'get') {
      sizes.set(key, operation.op === 'put' ? operation.value.length : 0);
      continue;
    }
    const size = sizes.get(key) ?? sizeOf(reader.get(key) ?? null);
    sizes.set(key, size);
    bytes += size;
    if (bytes > READ_BYTES_MAX) break;
  }
  return bytes;
}

function sizeOf(item: Item | null): number {
  return item === null ? 0 : item.end - item.start;
}

/**
 * Calls `submit` unless a branch would read too much. The sizes are read before the transaction is proposed, so that a refused one has no
 * effect, and replicas of every version apply an accepted one alike.
 */
function whenAnswerFits(
  exchange: Exchange,
  keyspace: Keyspace,
  branches: readonly (readonly Operation[])[],
  submit: () => void,
): void {
  const gets = (branch: readonly Operation[]): KeyString[] =>
    branch.filter(({ op }) => op === 'get').map(({ key }) => key);
  const large = branches.filter((branch) => gets(branch).length * keyspace.limits.valueBytes > READ_BYTES_MAX);
  if (large.length === 0) return submit();
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const waiter: ReadWaiter = {
    onReadable: (_token, reader) =>
      exchange.runRead(() => {
        if (large.some((branch) => readBytes(branch, reader) > READ_BYTES_MAX)) throw readsTooMuch();
        exchange.checkRights();
        submit();
      }),
    onError: (_token, error) => exchange.run(() => failOrForward(exchange, keyspace, 'write', error)),
  };
  const keys = [...new Set(large.flatMap(gets))];
  keyspace.read(keyspace.can.reads.has('leader') ? 'leader' : 'linearizable', waiter, 0, { keys });
}

/** Throws if the results of a transaction exceed the response limit. */
function checkResults({ held, operations, revision }: CommandResult): void {
  if (operations.some(({ status }) => status === 'value_would_be_too_large')) {
    const detail = `With client_id and seq, what is read has at most ${LIMITS.sessionResultBytes} bytes`;
    throw new KvorumError('request_too_large', detail);
  }
  if (operations.reduce((sum, { previous }) => sum + sizeOf(previous), 0) <= READ_BYTES_MAX) return;
  // The values have grown between the size check and the transaction.
  if (operations.every((each) => each.revision === 0)) throw readsTooMuch();
  const detail = `The transaction has taken effect, but its gets return more than ${READ_BYTES_MAX} bytes: read the keys again`;
  throw new KvorumError('outcome_unknown', detail, { extra: { succeeded: held !== false, revision } });
}

function run(exchange: Exchange, values: ValuesOf<typeof FIELDS>, keyspace: Keyspace): void {
  const { conditions, operations, otherwise, session } = values;
  if (operations.length + otherwise.length === 0) throw new KvorumError('bad_request', '"then" and "else" are empty');
  if (operations.length + conditions.length === 0)
    throw new KvorumError('bad_request', '"else" needs a condition in "if"');
  const command = {
    operations,
    ...(conditions.length > 0 && { guards: conditions, otherwise }),
    ...(session !== null && { session }),
  };
  const answer: AnswerWrite = (result, headers) => {
    checkResults(result);
    const done = result.held === false ? otherwise : operations;
    const head = `{"succeeded":${String(result.held !== false)},"revision":${result.revision},"results":[`;
    const tail = `]${acknowledgedMembers(exchange)}}`;
    exchange.json(
      200,
      jsonList(head, result.operations, (each, at) => resultJson(done[at], each), tail),
      headers,
    );
  };
  // The state machine itself bounds the reads of a command with a client session.
  const branches = session === null ? [operations, command.otherwise ?? []] : [];
  whenAnswerFits(exchange, keyspace, branches, () => submitCommand(exchange, keyspace, command, answer));
}

export const TXN_ROUTES: readonly RouteSpec[] = [
  route('POST', '/txn', {
    id: 'txn',
    needs: 'write',
    uses: ({ conditions, operations, otherwise }) => {
      const all = [...operations, ...otherwise];
      const commands = new Set(['get', ...all.map(({ op }) => (op === 'get' ? op : op === 'delete' ? 'del' : 'set'))]);
      return { commands: [...commands], access: 'both', keys: [...conditions, ...all].map(({ key }) => key) };
    },
    addsKeys: ({ operations, otherwise }) =>
      [...operations, ...otherwise].some(({ op }) => op !== 'get' && op !== 'delete'),
    tag: 'kv',
    operation: 'txn',
    summary: 'Compare keys, and change or read others, at once',
    description: 'Runs "then" if all conditions of "if" hold, otherwise "else": atomically, and at one revision.',
    perKeyspace: true,
    needsOrder: 'A transaction compares and writes',
    fields: FIELDS,
    bodyBytes: 'batch',
    response: part.writeResponses([], {
      200: part.json('The results of the branch that ran', {
        succeeded: { ...part.FLAG, description: 'Whether all conditions held' },
        revision: part.COUNT,
        results: part.list(
          part.object(
            { ...part.ITEM_FIELDS, result: part.oneOf('created', 'replaced', 'deleted', 'found', 'absent') },
            ['key', 'result'],
          ),
        ),
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: run,
  }),
];
