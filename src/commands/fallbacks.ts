/**
 * The writes that predate calls, as operations. A group at feature level 0 logs this form, since a member may be unable
 * to decode calls, and a leaderless keyspace derives its refusal from it. New commands need no fallback.
 */
import type { OperationResult } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Arguments, OperationForm, ToOperations } from './definition.js';
import { isError, NOT_AN_INTEGER, OK, SYNTAX_ERROR, TOO_LONG, WRONG_TYPE, wrongArity } from './replies.js';
import {
  DELTAS,
  expiring,
  OVERFLOW,
  parseSetOptions,
  put,
  putsOf,
  valueOrNil,
  type DeltaOf,
  type Put,
} from './strings.js';
import type { Reply } from './types.js';

const replyOldValue = ([result]: readonly OperationResult[]): Reply =>
  result?.status === 'wrong_type' ? WRONG_TYPE : valueOrNil(result?.previous);
const replyAllMet = (results: readonly OperationResult[]): Reply =>
  results.some(({ status }) => status === 'unmet') ? 0 : 1;

/** The reply to an `increment` or `append` operation. */
function replyInteger([result]: readonly OperationResult[]): Reply {
  if (result?.status === 'wrong_type') return WRONG_TYPE;
  if (result?.status === 'not_an_integer') return NOT_AN_INTEGER;
  if (result?.status === 'integer_overflow') return OVERFLOW;
  return result?.status === 'value_would_be_too_large' ? TOO_LONG : (result?.integer ?? null);
}

const conditionalSet: ToOperations = (args, context) => {
  const options = parseSetOptions(args, 'set');
  if (options === null) return SYNTAX_ERROR;
  // Level 0 has no comparisons. Without a leader, the missing form makes the keyspace refuse the call.
  if (options.comparison !== null) return context.hasLeader ? SYNTAX_ERROR : null;
  const { condition, expiry, get, ttl } = options;
  const plain = expiry === null ? put(args[0], args[1]) : expiring(put(args[0], args[1]), context, expiry, 'set');
  if (isError(plain)) return plain;
  const operation: Put = {
    ...plain,
    returnPrevious: get,
    ...(condition !== null && { condition: { kind: condition === 'nx' ? 'absent' : 'present' } }),
    ...(ttl !== null && { keepsExpiry: true }),
  };
  return {
    operations: [operation],
    reply: get ? replyOldValue : ([result]) => (result?.status === 'unmet' ? null : OK),
    ...(ttl !== null && { needsLeader: 'SET with KEEPTTL reads the expiry and writes' }),
    ...(expiry !== null && {
      needsLeader: `A write with a condition and an expiry (${expiry.option.toUpperCase()}) reads and writes`,
    }),
  };
};

/** Puts that require their keys to be absent. A repeated key keeps its last value, or its second put would fail. */
function putsIfAbsent(args: Arguments): OperationForm {
  const byKey = new Map(putsOf(args).map((operation) => [operation.key, operation]));
  const operations = Array.from(byKey.values(), (operation): Put => ({ ...operation, condition: { kind: 'absent' } }));
  return { operations, reply: replyAllMet };
}

const getdel: ToOperations = (args, { keyBytes }) => {
  const name = stringOf(args[0]);
  const canExist = name !== '' && name.length <= keyBytes;
  return { operations: canExist ? [{ op: 'delete', key: name, returnPrevious: true }] : [], reply: replyOldValue };
};

const append: ToOperations = ([name, value], { valueBytes }) => ({
  operations: [{ op: 'append', key: stringOf(name), value: value as Uint8Array, maxBytes: valueBytes }],
  reply: replyInteger,
});

function increment(deltaOf: DeltaOf): ToOperations {
  return (args) => {
    const delta = deltaOf(args);
    if (typeof delta !== 'bigint') return delta;
    return { operations: [{ op: 'increment', key: stringOf(args[0]), delta }], reply: replyInteger };
  };
}

/** The fallbacks by command name. A blind write (`Definition.toOperations`) takes precedence. */
export const FALLBACKS: ReadonlyMap<string, ToOperations> = new Map<string, ToOperations>([
  ['set', conditionalSet],
  ['setnx', putsIfAbsent],
  ['msetnx', (args) => (args.length % 2 === 1 ? wrongArity('msetnx') : putsIfAbsent(args))],
  [
    'getset',
    ([name, value]) => ({ operations: [{ ...put(name, value), returnPrevious: true }], reply: replyOldValue }),
  ],
  ['getdel', getdel],
  ['append', append],
  ...Object.entries(DELTAS).map(([name, deltaOf]) => [name, increment(deltaOf)] as const),
]);
