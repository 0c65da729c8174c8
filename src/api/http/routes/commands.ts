// Runs the data commands of src/commands over HTTP. A single read runs on a reader, at the requested consistency. Any
// other request is one log entry, as a MULTI is.

import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { wordOf } from '../../../commands/arguments.js';
import { budgetRefusal } from '../../../commands/budget.js';
import { CallAccess, wordsOf } from '../../../commands/call-access.js';
import { calledCommand } from '../../../commands/container.js';
import type { CallSpec } from '../../../commands/definition.js';
import { keyArguments } from '../../../commands/facts.js';
import { readCall } from '../../../commands/read.js';
import { isError, wrongArity } from '../../../commands/replies.js';
import { encodedSizeOf } from '../../../commands/reply-limit.js';
import { CALLS, hasArity, keysOf, sizeError } from '../../../commands/table.js';
import type { CallRequest, Guard, KeyString, KvReader } from '../../../kv/types.js';
import type { Reply } from '../../../lua/reply.js';
import { hasPartitions, merges } from '../../../replica/capabilities.js';
import type { Keyspace, WriteOptions } from '../../../replica/router.js';
import { SUPPORTED_LEVEL } from '../../../state-machine/supported-level.js';
import { admitCall, collectionPartitions } from '../../call-checks.js';
import { callsAddKeys } from '../../databases.js';
import { checkEngine, orderNeededBy } from '../../leaderless.js';
import type { Exchange } from '../exchange.js';
import { decodeBase64 } from '../format/bytes.js';
import { isJsonObject, member, type JsonObject } from '../format/json.js';
import { printable } from '../format/query.js';
import type { Used } from '../middleware/authorize.js';
import { acknowledgedMembers } from '../operations/acknowledged.js';
import { read, readByCall } from '../operations/read.js';
import { observeReading, requestOptions } from '../operations/session.js';
import { revisionHeader, submitCommand, type AnswerWrite } from '../operations/write.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import { bytesMember } from '../schema/body.js';
import { flag } from '../schema/fields.js';
import { checkedKey, NO_SESSION, READ } from '../schema/item-fields.js';
import * as part from '../schema/json-schema.js';
import { problemOf, replyDocument } from '../views/reply.js';
import { CONDITIONS } from './txn.js';

export interface ParsedCall extends CallRequest {
  readonly spec: CallSpec;
  readonly keys: readonly KeyString[];
}

interface ParsedCalls {
  readonly list: readonly ParsedCall[];
  /** True for `command`, whose reply stands alone, and whose error is a problem. */
  readonly isSingle: boolean;
  readonly guards?: readonly Guard[];
  /** The lowest feature level at which the holder of the partition may log the calls. */
  readonly level?: number;
}

export function argumentOf(sent: unknown): Buffer {
  if (typeof sent === 'string') return Buffer.from(sent, 'utf8');
  // JSON.parse has rounded a larger integer already.
  if (typeof sent === 'number' && Math.abs(sent) <= Number.MAX_SAFE_INTEGER) return Buffer.from(String(sent));
  const base64 = isJsonObject(sent) ? member(sent, 'base64') : undefined;
  const bytes = typeof base64 === 'string' ? decodeBase64(base64) : null;
  if (bytes !== null) return bytes;
  throw new KvorumError('bad_request', 'An argument is a string, a number up to 2^53, or {"base64": "…"}');
}

function unsupported(name: string): KvorumError {
  const offered = 'This route runs the data commands that name keys; the Redis port has scripts and server commands';
  return new KvorumError('bad_request', `There is no command ${printable(name)} here. ${offered}`);
}

type Prefixer = (key: Buffer) => Buffer;

/** Puts `prefix` before keys, and bounds the bytes that this adds to a request. */
function prefixerOf(prefix: Buffer | undefined): Prefixer {
  if (prefix === undefined) return (key) => key;
  let bytes = 0;
  return (key) => {
    bytes += prefix.length;
    if (bytes > LIMITS.requestBytes) throw tooLarge('arguments');
    return Buffer.concat([prefix, key]);
  };
}

export function parseCall(words: unknown, keyspace: Keyspace, prefixer: Prefixer): ParsedCall {
  if (!Array.isArray(words) || words.length === 0) {
    throw new KvorumError('bad_request', 'A command is a list of its name and its arguments');
  }
  const [first, ...given] = words.map(argumentOf);
  const name = wordOf(first);
  const spec = CALLS.get(name);
  if (spec === undefined || spec.flags.includes('admin')) throw unsupported(name);
  if (!hasArity(spec, given)) throw problemOf(wrongArity(name));
  const keyed = new Set(keyArguments(spec, given));
  if (keyed.size === 0) throw spec.movableKeys === undefined ? unsupported(name) : noKeys(name);
  const args = given.map((argument) => (keyed.has(argument) ? prefixer(argument) : argument));
  const keys = keysOf(spec, args).map((key) => checkedKey(keyspace, key));
  const oversized = sizeError(spec, args, keyspace.limits, SUPPORTED_LEVEL);
  if (oversized !== null) throw oversized;
  return { name, args, spec, keys };
}

function noKeys(name: string): KvorumError {
  return new KvorumError('command_failed', `ERR The arguments of '${name}' do not say where its keys are`);
}

export function parseCalls(body: JsonObject, keyspace: Keyspace, parse = parseCall): ParsedCalls {
  const single = member(body, 'command') ?? null;
  const several = member(body, 'commands') ?? null;
  const sent: unknown = single === null ? several : [single];
  if ((single !== null && several !== null) || !Array.isArray(sent) || sent.length === 0) {
    throw new KvorumError('bad_request', 'Send either "command", or "commands" as a list that is not empty');
  }
  if (sent.length > LIMITS.batchOperations) {
    const detail = `"commands" has ${sent.length} elements, the limit is ${LIMITS.batchOperations}`;
    throw new KvorumError('too_many_operations', detail);
  }
  const prefixer = prefixerOf(bytesMember(body, 'key_prefix'));
  const list = sent.map((words: unknown) => parse(words, keyspace, prefixer));
  const bytes = list.flatMap(({ args }) => args).reduce((sum, { length }) => sum + length, 0);
  if (bytes > LIMITS.requestBytes) throw tooLarge('arguments');
  return { list, isSingle: single !== null };
}

function tooLarge(what: 'arguments' | 'reply'): KvorumError {
  return new KvorumError('request_too_large', `The ${what} would exceed ${LIMITS.requestBytes} bytes: ask for less`);
}

const ARGUMENT = { anyOf: [part.TEXT, { type: 'number' }, part.object({ base64: part.TEXT }, ['base64'])] } as const;
export const COMMAND = part.list(ARGUMENT);

const FIELDS = {
  shared: READ,
  calls: {
    body: {
      command: { ...COMMAND, description: 'One command: its name and its arguments' },
      commands: { ...part.list(COMMAND), description: 'Instead of command: several, which run atomically' },
    },
    isNeeded: true,
    read: (_exchange: Exchange, body: JsonObject | null, keyspace: Keyspace) => parseCalls(body ?? {}, keyspace),
  },
  guards: CONDITIONS,
  keyPrefix: {
    body: { key_prefix: { ...part.TEXT, description: 'Put before each key argument' }, key_prefix_base64: part.TEXT },
  },
  readOnly: flag('read_only', { description: 'Refuse a command that writes, so that a retry is always safe' }),
  session: NO_SESSION,
} as const;

function usedBy({ args, keys, spec }: ParsedCall): Used {
  const call = new CallAccess(calledCommand(spec, args) ?? spec, wordsOf(args));
  return { commands: [call.name], access: spec.writes ? 'write' : 'read', keys, call };
}

/** Throws unless every replica can apply the calls. */
function checkLevel({ router }: Exchange, list: readonly ParsedCall[]): void {
  for (const { spec } of list) {
    const refusal = admitCall(router, spec);
    if (refusal !== null) throw new KvorumError(refusal.code, refusal.detail);
  }
}

function keepAliveOf({ router }: Exchange): () => void {
  return () => router.keepAlive();
}

function runRead(exchange: Exchange, keyspace: Keyspace, { args, keys, name, spec }: ParsedCall): void {
  if (collectionPartitions(spec, args, keyspace, keepAliveOf(exchange)) > 1) {
    throw new KvorumError('crosses_partitions', `The keys of ${name} must be in one partition: give them a {tag}`);
  }
  exchange.onlyReads = true;
  const runHere = (reader: KvReader): Reply => readCall(reader, spec, args, hasPartitions(keyspace));
  readByCall(exchange, keyspace, { keys, call: { name, args }, run: runHere }, (reply, revision) => {
    if (isError(reply)) throw problemOf(reply);
    if (encodedSizeOf(reply, keepAliveOf(exchange)) > LIMITS.requestBytes) throw tooLarge('reply');
    exchange.json(
      200,
      replyDocument('{"reply":', reply, `,"revision":${revision}}`, keepAliveOf(exchange)),
      revisionHeader(revision),
    );
  });
}

export function runLogged(
  exchange: Exchange,
  keyspace: Keyspace,
  { guards, isSingle, level = 0, list }: ParsedCalls,
  options?: WriteOptions,
): void {
  const { keyBytes, valueBytes } = keyspace.limits;
  const calls = { list: list.map(({ args, name }) => ({ name, args })), keyBytes, valueBytes, level };
  // Only an import can flush here.
  const audit = list.some(({ name }) => name === 'flushdb') ? exchange.flushAuditor() : null;
  const answer: AnswerWrite = (result, headers) => {
    if (result.held === false) return exchange.json(200, `{"succeeded":false,"revision":${result.revision}}`, headers);
    const replies = assertDefined(result.replies, 'a command with calls has replies');
    const [first = null] = replies;
    if (!isError(first)) audit?.({ action: 'flushdb', keyspace: keyspace.name, result: 'ok', written: result });
    if (isError(first) && (isSingle || budgetRefusal(replies) !== null)) throw problemOf(first);
    const tail = `${guards === undefined ? '' : ',"succeeded":true'},"revision":${result.revision}${acknowledgedMembers(exchange)}}`;
    const body = isSingle
      ? replyDocument('{"reply":', first, tail, keepAliveOf(exchange))
      : replyDocument('{"replies":', replies, tail, keepAliveOf(exchange));
    exchange.json(200, body, headers);
  };
  submitCommand(
    exchange,
    keyspace,
    { operations: [], calls, ...(guards !== undefined && { guards }) },
    answer,
    options,
  );
}

/** A transaction of a merging keyspace sees the local state, so a read of its keys first establishes the consistency. */
function runAfterRead(exchange: Exchange, keyspace: Keyspace, calls: ParsedCalls): void {
  const keys = calls.list.flatMap((call) => call.keys);
  read(exchange, keyspace, keys, (reader) => {
    observeReading(exchange, keyspace, reader, keys);
    runLogged(exchange, keyspace, calls, { ...requestOptions(exchange, keyspace), level: 'one' });
  });
}

function run(exchange: Exchange, { calls, guards, readOnly }: ValuesOf<typeof FIELDS>, keyspace: Keyspace): void {
  const { isSingle, list } = calls;
  const writer = list.find(({ spec }) => spec.writes);
  if (readOnly && writer !== undefined)
    throw new KvorumError('bad_request', `${writer.name} writes, despite read_only`);
  if (merges(keyspace)) {
    if (guards.length > 0) throw new KvorumError('unsupported_operation', '"if" needs a raft or semisync keyspace');
    for (const { args, spec } of list) checkEngine(exchange.router, keyspace, orderNeededBy(spec, args));
  }
  const start = (): void => {
    checkLevel(exchange, list);
    if (guards.length > 0) runLogged(exchange, keyspace, { ...calls, guards });
    else if (isSingle && writer === undefined) runRead(exchange, keyspace, list[0] as ParsedCall);
    else if (writer === undefined && merges(keyspace)) runAfterRead(exchange, keyspace, calls);
    else runLogged(exchange, keyspace, calls);
  };
  const settling = exchange.router.featureLevel?.settling ?? null;
  if (settling === null) return start();
  exchange.later(settling, () => {
    exchange.checkRights();
    start();
  });
}

const REPLY =
  'null, a number, a string or a list; a map is a list of pairs. What JSON cannot hold is {"base64"}, {"integer"} or {"double"}';

export const COMMAND_ROUTES: readonly RouteSpec[] = [
  route('POST', '/commands', {
    id: 'commands',
    needs: 'write',
    uses: ({ calls, guards }) => [
      ...calls.list.map(usedBy),
      ...guards.map(({ key }): Used => ({ commands: ['get'], access: 'read', keys: [key] })),
    ],
    addsKeys: ({ calls }, unwritten) => callsAddKeys(unwritten, calls.list),
    tag: 'kv',
    operation: 'commands',
    summary: 'Run Redis data commands',
    description:
      'One command, or a list that runs atomically like MULTI: a command that fails does not undo the others. ' +
      'Commands that only read need the role read. Blocking commands do not wait. ' +
      'A merging keyspace refuses the whole request if a command needs one order of all writes.',
    perKeyspace: true,
    needsCalls: 'A data command may read and write',
    fields: FIELDS,
    bodyBytes: 'batch',
    response: part.writeResponses([], {
      200: part.json('The reply of command, or the replies of commands', {
        reply: part.maybe({ description: REPLY }),
        replies: part.maybe(part.list({ description: 'As reply, or {"error"}' })),
        succeeded: part.maybe({
          ...part.FLAG,
          description: 'With if: whether all conditions held, and the commands ran',
        }),
        revision: part.COUNT,
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: run,
  }),
];
