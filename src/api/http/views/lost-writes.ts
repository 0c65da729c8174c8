/** Rolled-back commands as JSON text, with all that decides their effect, so that an operator can repeat them. */
import { unreachable } from '../../../base/assert.js';
import type { KeyChange } from '../../../kv/change-set.js';
import { collectionLength } from '../../../kv/collections/header.js';
import type { CallRequest, Condition, Guard, Operation, ValueRef } from '../../../kv/types.js';
import type { LostWrites } from '../../../replica/router.js';
import { givenClientId } from '../../../state-machine/client-ids.js';
import { keyMembers, valueMembers } from '../format/bytes.js';

/** JSON members as text, since keys and values may be any bytes. Members that do not apply are false or undefined. */
type Members = readonly (string | false | undefined)[];

function objectOf(members: Members): string {
  return `{${members.filter((each) => typeof each === 'string').join(',')}}`;
}

function plain(name: string, value: boolean | number | string | undefined): string | undefined {
  return value === undefined ? undefined : `"${name}":${JSON.stringify(value)}`;
}

function list<T>(name: string, items: readonly T[] | undefined, format: (item: T) => string): string | undefined {
  return items && `"${name}":[${items.map(format).join(',')}]`;
}

function whole(source: Uint8Array): ValueRef {
  return { source, start: 0, end: source.length };
}

/** Formats a condition as POST /txn takes it. */
function conditionMembers(condition: Condition): string {
  switch (condition.kind) {
    case 'absent':
    case 'present':
      return `"exists":${condition.kind === 'present'}`;
    case 'revision':
      return `"revision":${condition.revision}`;
    case 'value':
      return valueMembers(whole(condition.value));
    default:
      return unreachable(condition);
  }
}

function argumentMembers(operation: Operation): Members {
  switch (operation.op) {
    case 'put':
      return [
        valueMembers(whole(operation.value)),
        plain('ttl_ms', operation.ttlMs),
        plain('expires_at_ms', operation.expiresAtMs),
        operation.keepsExpiry === true && '"keeps_expiry":true',
        operation.isLock === true && plain('lease', operation.lease === 'registered' ? 'registration' : 'lock'),
        operation.lease === 'queued' && '"queued":true',
      ];
    case 'append':
      return [valueMembers(whole(operation.value))];
    case 'increment':
      return [`"by":"${operation.delta}"`];
    case 'renew':
      return [plain('revision', operation.revision), plain('ttl_ms', operation.ttlMs)];
    case 'delete':
    case 'get':
      return [];
    default:
      return unreachable(operation);
  }
}

function operationJson(operation: Operation): string {
  const condition = 'condition' in operation ? operation.condition : undefined;
  const guarded = condition && `"if":{${conditionMembers(condition)}}`;
  return objectOf([plain('op', operation.op), keyMembers(operation.key), ...argumentMembers(operation), guarded]);
}

function guardJson({ condition, key }: Guard): string {
  return objectOf([keyMembers(key), conditionMembers(condition)]);
}

function callJson({ args, name }: CallRequest): string {
  return objectOf([plain('name', name), list('arguments', args, (each) => objectOf([valueMembers(whole(each))]))]);
}

/** Formats the state in which a script or a transaction has left a key. Of a collection, that is only its length. */
function changeJson({ item, key }: KeyChange): string {
  if (item === null) return objectOf([keyMembers(key), plain('type', 'none')]);
  const content = item.type === undefined ? valueMembers(item) : plain('length', collectionLength(item));
  const type = plain('type', item.type ?? 'string');
  return objectOf([keyMembers(key), type, content, plain('expires_at_ms', item.expiresAtMs)]);
}

export function lostCommandJson({ command, epoch, index, timeMs }: LostWrites['commands'][number]): string {
  const { calls, changes, guards, operations, otherwise, session } = command;
  return objectOf([
    plain('offset', index),
    plain('epoch', epoch),
    plain('time_ms', timeMs),
    plain('client_id', session && givenClientId(session.clientId)),
    plain('seq', session?.seq),
    list('guards', guards, guardJson),
    list('operations', operations, operationJson),
    list('calls', calls?.list, callJson),
    list('changes', changes, changeJson),
    list('otherwise', otherwise, operationJson),
  ]);
}
