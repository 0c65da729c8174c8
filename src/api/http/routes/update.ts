// Changes to a key that do not send its value: counters and times to live.

import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import { integerBytes, parseInt64 } from '../../../kv/integer.js';
import type { CallRequest, Command, KeyString, Operation } from '../../../kv/types.js';
import { merges } from '../../../replica/capabilities.js';
import type { Keyspace } from '../../../replica/router.js';
import { checkEngine, needsOrder } from '../../leaderless.js';
import type { Exchange } from '../exchange.js';
import { keyMembers } from '../format/bytes.js';
import { acknowledgedMembers } from '../operations/acknowledged.js';
import { expiringIncrement, incrementOf } from '../operations/expiring-increment.js';
import { onlyOperation, submitCommand } from '../operations/write.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import { given, inQueryToo, needed, type Field } from '../schema/fields.js';
import { KEY_IN_PATH, NO_SESSION, SESSION, TTL, WRITE } from '../schema/item-fields.js';
import * as part from '../schema/json-schema.js';

/** The increment. JSON numbers are exact only up to 2^53, so a larger one comes as a string. */
const BY: Field<bigint> = inQueryToo({
  body: {
    by: { type: ['integer', 'string'], default: 1, description: 'A signed 64-bit integer; beyond 2^53 as text' },
  },
  read: (exchange, body) => {
    const sent = given(exchange, body, 'by') ?? 1;
    if (Number.isSafeInteger(sent)) return BigInt(sent as number);
    const digits = Buffer.from(typeof sent === 'string' ? sent : '');
    const by = parseInt64(digits, 0, digits.length);
    if (by !== null) return by;
    throw new KvorumError('bad_request', '"by" must be a signed 64-bit integer, written as a string beyond 2^53');
  },
});

/** Names that other stores give the increment. Ignoring one would add 1 instead. */
const OTHER_NAMES_OF_BY: readonly string[] = ['delta', 'amount', 'value', 'step', 'count', 'n'];

const INCREMENT_FIELDS = {
  shared: WRITE,
  key: KEY_IN_PATH,
  by: {
    ...BY,
    read: (exchange, body, keyspace) => {
      const other = OTHER_NAMES_OF_BY.find((name) => given(exchange, body, name) !== undefined);
      if (other === undefined) return BY.read(exchange, body, keyspace);
      throw new KvorumError('bad_request', `There is no field "${other}" here: did you mean by?`);
    },
  } satisfies Field<bigint>,
  session: SESSION,
  expiry: TTL,
} as const;

/** Builds the command of an increment. A time to live applies only if the increment creates the key. */
function incrementCommand({ by, expiry: ttlMs, key }: ValuesOf<typeof INCREMENT_FIELDS>, keyspace: Keyspace): Command {
  const add: Operation = { op: 'increment', key, delta: by };
  if (ttlMs === undefined) return { operations: [add] };
  if (merges(keyspace)) return expiringIncrement(keyspace, key, by, ttlMs);
  const create: Operation = { op: 'put', key, value: integerBytes(by), ttlMs };
  return { guards: [{ key, condition: { kind: 'absent' } }], operations: [create], otherwise: [add] };
}

function increment(exchange: Exchange, values: ValuesOf<typeof INCREMENT_FIELDS>, keyspace: Keyspace): void {
  const { by, key, session } = values;
  if (session !== null) checkEngine(exchange.router, keyspace, needsOrder('A client id makes a write compare its seq'));
  const command = { ...incrementCommand(values, keyspace), ...(session !== null && { session }) };
  submitCommand(exchange, keyspace, command, (result, headers) => {
    const { integer, revision, status } = command.calls === undefined ? onlyOperation(result) : incrementOf(result);
    if (status === 'not_an_integer' || status === 'integer_overflow') throw new KvorumError(status);
    const members = `${keyMembers(key)},"value":"${integer ?? by}","revision":${revision}`;
    const body = `{"result":"${status}",${members}${acknowledgedMembers(exchange)}}`;
    exchange.json(status === 'created' ? 201 : 200, body, headers);
  });
}

/** Runs PEXPIRE or PERSIST on a key that exists. The log entry does not carry the value. */
function changeExpiry(exchange: Exchange, keyspace: Keyspace, key: KeyString, ttlMs: number | null): void {
  const name = Buffer.from(key, 'latin1');
  const call: CallRequest =
    ttlMs === null ? { name: 'persist', args: [name] } : { name: 'pexpire', args: [name, Buffer.from(String(ttlMs))] };
  const { keyBytes, valueBytes } = keyspace.limits;
  // A merging keyspace has no guards.
  const command: Command = merges(keyspace)
    ? { operations: [], calls: { list: [{ name: 'exists', args: [name] }, call], keyBytes, valueBytes } }
    : {
        operations: [],
        guards: [{ key, condition: { kind: 'present' } }],
        calls: { list: [call], keyBytes, valueBytes },
      };
  submitCommand(exchange, keyspace, command, ({ held, replies, revision }, headers) => {
    if (command.guards === undefined ? replies?.[0] === 0 : held === false) throw new KvorumError('key_not_found');
    const reply = assertDefined(replies, 'a command whose guards held has replies').at(-1);
    if (typeof reply !== 'number') throw new KvorumError('internal', `${call.name} failed: ${JSON.stringify(reply)}`);
    const result = reply === 1 ? 'updated' : 'unchanged';
    const body = `{"result":"${result}",${keyMembers(key)},"revision":${revision}${acknowledgedMembers(exchange)}}`;
    exchange.json(200, body, headers);
  });
}

const NEW_TTL = needed(TTL, '"ttl_ms" is missing; POST /kv/{key}/persist removes a time to live');

const COUNTER = {
  result: part.oneOf('created', 'replaced'),
  ...part.KEY_FIELDS,
  value: { ...part.TEXT, description: 'The sum, in decimal' },
  revision: part.COUNT,
  ...part.ACKNOWLEDGED,
} as const;

const EXPIRY_CHANGED = part.writeResponses([], {
  200: part.json('The key exists', {
    result: part.oneOf('updated', 'unchanged'),
    ...part.KEY_FIELDS,
    revision: { ...part.COUNT, description: 'The revision of the partition, and of the key if it was updated' },
    ...part.ACKNOWLEDGED,
  }),
});

const SHARED = { needs: 'write', tag: 'kv', perKeyspace: true, bodyIs: 'optional' } as const;

export const UPDATE_ROUTES: readonly RouteSpec[] = [
  route('POST', '/kv/:key/incr', {
    ...SHARED,
    id: 'incr',
    uses: ({ key }) => ({ commands: ['incrby'], access: 'both', keys: [key] }),
    operation: 'incr',
    summary: 'Add to a counter',
    description:
      'Atomic. An absent key counts as 0, and only then does ttl_ms apply; an existing key keeps its expiry. ' +
      'In a merging keyspace the sum is that of the increments which this replica has, and a retry may count twice.',
    needsCalls: 'An increment reads and writes',
    fields: INCREMENT_FIELDS,
    response: part.writeResponses([], { 200: part.json('The sum', COUNTER), 201: part.json('Created', COUNTER) }),
    handle: increment,
  }),
  route('POST', '/kv/:key/expire', {
    ...SHARED,
    id: 'expire',
    addsKeys: () => false,
    uses: ({ key }) => ({ commands: ['pexpire'], access: 'write', keys: [key] }),
    operation: 'expire',
    summary: 'Set or renew the time to live of a key',
    description: 'Atomic. The value stays; the key gets a new revision, and watches see a put.',
    needsCalls: 'A new time to live keeps the value, so it reads and writes',
    fields: { shared: WRITE, key: KEY_IN_PATH, session: NO_SESSION, expiry: NEW_TTL },
    response: EXPIRY_CHANGED,
    handle: (exchange, { expiry, key }, keyspace) => changeExpiry(exchange, keyspace, key, expiry),
  }),
  route('POST', '/kv/:key/persist', {
    ...SHARED,
    id: 'persist',
    addsKeys: () => false,
    uses: ({ key }) => ({ commands: ['persist'], access: 'write', keys: [key] }),
    operation: 'expire',
    summary: 'Remove the time to live of a key',
    needsCalls: 'Removing a time to live keeps the value, so it reads and writes',
    fields: { shared: WRITE, key: KEY_IN_PATH, session: NO_SESSION },
    response: EXPIRY_CHANGED,
    handle: (exchange, { key }, keyspace) => changeExpiry(exchange, keyspace, key, null),
  }),
];
