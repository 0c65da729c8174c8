/**
 * An increment with a time to live in a merging keyspace. It runs as a script, because such a keyspace has no guards,
 * and because two puts that create the counter concurrently would not add up.
 */
import { Buffer } from 'node:buffer';
import { stringOf } from '../../../commands/arguments.js';
import { isError, NOT_AN_INTEGER } from '../../../commands/replies.js';
import { OVERFLOW } from '../../../commands/strings.js';
import { DEFAULT_CALLER } from '../../../kv/script-caller.js';
import {
  COLLECTION_TYPES,
  type Command,
  type CommandResult,
  type KeyString,
  type OperationResult,
} from '../../../kv/types.js';
import { sha1 } from '../../../lua/redis-helpers.js';
import type { Keyspace } from '../../../replica/router.js';
import { wrongType } from '../views/item.js';
import { problemOf } from '../views/reply.js';

/** Returns the former type of the key and the sum, which is read as text because Lua's numbers are doubles. */
const SOURCE = Buffer.from(`local former = redis.call('TYPE', KEYS[1]).ok
if former ~= 'none' and former ~= 'string' then return {former} end
local sum = redis.pcall('INCRBY', KEYS[1], ARGV[1])
if type(sum) == 'table' then return sum end
if former == 'none' then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return {former, redis.call('GET', KEYS[1])}`);
const SCRIPT = { sha: sha1(SOURCE), caller: DEFAULT_CALLER } as const;

export function expiringIncrement({ limits }: Keyspace, key: KeyString, by: bigint, ttlMs: number): Command {
  const { keyBytes, valueBytes } = limits;
  const args = [SOURCE, ...[1, key, by, ttlMs].map((word) => Buffer.from(String(word), 'latin1'))];
  return { operations: [], calls: { list: [{ name: 'eval', args, script: SCRIPT }], keyBytes, valueBytes } };
}

/** Converts the result of `expiringIncrement` to that of an increment operation. Throws other errors of the script. */
export function incrementOf({ replies, revision }: CommandResult): OperationResult {
  const [reply] = replies ?? [];
  const result = { previous: null, integer: null, revision };
  if (isError(reply)) {
    if (reply.error === NOT_AN_INTEGER.error) return { ...result, status: 'not_an_integer' };
    if (reply.error === OVERFLOW.error) return { ...result, status: 'integer_overflow' };
    throw problemOf(reply);
  }
  const [former, sum = ''] = (reply as readonly Uint8Array[]).map((word) => stringOf(word));
  const type = COLLECTION_TYPES.find((name) => name === former);
  if (type !== undefined) throw wrongType(type);
  return { ...result, status: former === 'none' ? 'created' : 'replaced', integer: BigInt(sum) };
}
