import { KvorumError } from '../base/errors/error.js';
import { toItem, type Body, type GetResult } from './answers.js';
import { bytesMember, keyBytes, nameOf, valueBytes, type Bytes, type Value } from './bytes.js';
import { ttlOf } from './options.js';
import { defined } from './query.js';

/** What a key must be: whether it `exists`, its `revision` (0: it does not exist), or its `value`. One of them. */
export type TxnCondition = { readonly key: Bytes } & (
  | { readonly exists: boolean }
  | { readonly revision: number }
  | { readonly value: Value }
);

export type TxnOperation =
  | { readonly op: 'put'; readonly key: Bytes; readonly value: Value; readonly ttlMs?: number }
  | { readonly op: 'get' | 'delete'; readonly key: Bytes };

/** When all of `if` holds, `then` is done, else `else`. */
export interface Txn {
  readonly if?: readonly TxnCondition[];
  readonly then?: readonly TxnOperation[];
  readonly else?: readonly TxnOperation[];
}

export interface TxnResult {
  /** Whether all of `if` held. */
  readonly succeeded: boolean;
  /** Of the keyspace afterwards; of all keys that were written. */
  readonly revision: number;
  /** Of the operations that were done, in their order. `item`: what `get` has found. */
  readonly results: readonly {
    readonly result: 'created' | 'replaced' | 'deleted' | 'found' | 'absent';
    readonly item: GetResult | null;
  }[];
}

const PARTS = ['if', 'then', 'else'] as const;

/** Throws `usage` for what is no transaction. */
export function txnBody(txn: Txn): Body {
  if (typeof txn !== 'object' || txn === null)
    throw new KvorumError('usage', `txn takes an object, not ${nameOf(txn)}`);
  const unknown = Object.keys(txn).find((name) => !PARTS.some((part) => part === name));
  if (unknown !== undefined) throw new KvorumError('usage', `txn takes if, then and else, not ${unknown}`);
  // Its members are named as in other stores; a list is nothing that could be waited for.
  return {
    if: (txn.if ?? []).map(conditionBody),
    // oxlint-disable-next-line unicorn/no-thenable
    then: (txn.then ?? []).map(operationBody),
    else: (txn.else ?? []).map(operationBody),
  };
}

function conditionBody(condition: TxnCondition): Body {
  const key = bytesMember('key', keyBytes(condition.key));
  if ('value' in condition) return { ...key, ...bytesMember('value', valueBytes(condition.value)) };
  return 'exists' in condition ? { ...key, exists: condition.exists } : { ...key, revision: condition.revision };
}

function operationBody(operation: TxnOperation): Body {
  const { op } = operation;
  const head = { op, ...bytesMember('key', keyBytes(operation.key)) };
  if (operation.op !== 'put') return head;
  return {
    ...head,
    ...bytesMember('value', valueBytes(operation.value)),
    ...defined({ ttl_ms: ttlOf('A put of txn', operation) }),
  };
}

export function toTxnResult({ results, revision, succeeded }: Body): TxnResult {
  const each = Array.isArray(results) ? (results as readonly Body[]) : [];
  return {
    succeeded: succeeded === true,
    revision: Number(revision),
    results: each.map((body) => {
      const result = body['result'] as TxnResult['results'][number]['result'];
      return { result, item: result === 'found' ? toItem(body) : null };
    }),
  };
}
