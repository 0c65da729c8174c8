/**
 * The internal calls on private records (kv/private-records.ts) and on a group's import mode. Their key arguments are the
 * names of records, which are routed like keys.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { PRIVATE_RECORDS_LEVEL } from '../kv/feature-level.js';
import { isExpired } from '../kv/collections/field-expiry.js';
import { IMPORT_MODE, PRIVATE, privateKey, rangeOfKind } from '../kv/private-records.js';
import type { KeyString } from '../kv/types.js';
import { stringOf, valueOf } from './arguments.js';
import { defineCommands, type Definition, type Run } from './definition.js';
import { dumpOf } from './dump.js';
import { isError, NO_SUCH_KEY, OK } from './replies.js';
import type { Reply, Transaction } from './types.js';
import { EVENT, expiryTimeOf, genericEvent } from './values.js';

/** A request that begins with this call is all or nothing: its first error undoes it, and later calls reply null. */
export const PRIVATE_CHECK = 'private.check';
export const UNMET = { error: 'UNMET A condition of the request does not hold' } as const;
export const NOT_EMPTY = { error: 'NOTEMPTY The partition has keys' } as const;
const MODE = privateKey(IMPORT_MODE);

export function isUnmet(reply: Reply | undefined): boolean {
  return isError(reply) && reply.error === UNMET.error;
}

function keyAt(name: Uint8Array | undefined): KeyString {
  return privateKey(stringOf(name));
}

function textOf(tx: Transaction, key: KeyString): string | null {
  const item = tx.string(key);
  return item === null ? null : stringOf(valueOf(item));
}

/** Whether a private value exists and, unless the group is in import mode, has not expired. */
function isLive(tx: Transaction, key: KeyString): boolean {
  const item = tx.get(key);
  return item !== null && !isExpired(item, expiryTimeOf(tx));
}

const set: Run = (tx, [name, value, expiresAtMs]) => {
  tx.put(keyAt(name), value as Uint8Array, expiresAtMs === undefined ? null : Number(stringOf(expiresAtMs)));
  return OK;
};

const get: Run = (tx, [name]) => {
  const item = tx.string(keyAt(name));
  return item === null ? null : valueOf(item);
};

const take: Run = (tx, [name, key]) => {
  if (!tx.has(stringOf(key))) return NO_SUCH_KEY;
  tx.rename(stringOf(key), keyAt(name));
  tx.notify(stringOf(name).startsWith(PRIVATE.value) ? genericEvent('move_from') : EVENT.del, stringOf(key));
  return OK;
};

const copy: Run = (tx, [name, key]) => {
  if (!tx.has(stringOf(key))) return NO_SUCH_KEY;
  tx.copy(stringOf(key), keyAt(name));
  return OK;
};

const give: Run = (tx, args) => {
  const [from, key] = [keyAt(args[0]), stringOf(args[1])];
  if (!isLive(tx, from) || tx.has(key)) return UNMET;
  tx.rename(from, key);
  tx.get(key); // Logged entries were charged for this lookup, and must replay with the same work.
  tx.notify(genericEvent('move_to'), key);
  return OK;
};

const dump: Run = (tx, [name]) => {
  const payload = dumpOf(tx, keyAt(name));
  return payload instanceof Uint8Array ? [payload, tx.get(keyAt(name))?.expiresAtMs ?? 0] : payload;
};

/** Deletes an expired private value. The group's time decides even in import mode, where a load can be abandoned too. */
const reclaim: Run = (tx, [name]) => {
  const item = tx.get(keyAt(name));
  return item === null || isExpired(item, tx.nowMs) ? Number(tx.delete(keyAt(name))) : UNMET;
};

/** The flush also removes the keys that have expired and await removal, which import mode would revive. */
const begin: Run = (tx, [, overwrites]) => {
  if (stringOf(overwrites) !== '1' && tx.scan({ start: '', end: null, limit: 1, maxBytes: 1 }).items.length > 0)
    return NOT_EMPTY;
  tx.clear();
  tx.put(MODE, latin1ToBytes('0'), null);
  return OK;
};

const count: Run = (tx) => {
  const before = textOf(tx, MODE);
  if (before === null) return null;
  if (tx.changesKeys !== true) return Number(before);
  tx.put(MODE, latin1ToBytes(String(Number(before) + 1)), null);
  return Number(before) + 1;
};

const end: Run = (tx) => {
  tx.deletePrivate?.(rangeOfKind(PRIVATE.transit));
  return Number(tx.delete(MODE));
};

function internal(name: string, arity: number, summary: string, run: Run, more: Partial<Definition> = {}): Definition {
  const common = { level: PRIVATE_RECORDS_LEVEL, since: '7.4.0', arguments: [], creates: false } as const;
  return { ...common, name, arity, summary, run, flags: ['write'], keys: [1, 1, 1], ...more };
}

const READS = { flags: ['readonly'] } as const;
const REMOVES = { removes: 'only' } as const;
const RENAMES = { keys: [1, 2, 1], removes: 'moves' } as const;

export const PRIVATE_COMMANDS = defineCommands('generic', [
  internal(
    PRIVATE_CHECK,
    3,
    'Require a record to have a value, or for an empty one to be absent',
    (tx, [name, value]) => ((textOf(tx, keyAt(name)) ?? '') === stringOf(value) ? OK : UNMET),
    READS,
  ),
  internal('private.live', 2, 'Require a live value', (tx, [name]) => (isLive(tx, keyAt(name)) ? OK : UNMET), READS),
  internal('private.get', 2, 'Read a record', get, READS),
  internal('private.dump', 2, 'Read the DUMP and the expiry of a value', dump, { ...READS, work: 'unbounded' }),
  internal('private.set', 3, 'Write a record', set),
  internal('private.store', -3, 'Write a string value, with its expiry if any', set, { flags: ['write', 'denyoom'] }),
  internal('private.del', 2, 'Delete a record', (tx, [name]) => Number(tx.delete(keyAt(name))), REMOVES),
  internal('private.reclaim', 2, 'Delete a value, which must be absent or expired', reclaim, REMOVES),
  internal('private.take', 3, 'Turn a key into a value', take, RENAMES),
  internal('private.copy', 3, 'Copy a key to a value', copy, { keys: [1, 2, 1], work: 'unbounded' }),
  internal('private.give', 3, 'Turn a live value into a key, which must be absent', give, RENAMES),
  internal('import.begin', 3, 'Empty the group, and enter import mode', begin),
  internal('import.count', 2, "Count the request's revision as the importer's; null outside import mode", count),
  internal('import.end', 2, 'Leave import mode', end, REMOVES),
]);
