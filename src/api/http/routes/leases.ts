// Leases: keys that expire unless their owner renews them (kv/LEASES.md).

import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { queuedKey } from '../../../base/queued-key.js';
import { clearTimeout, setTimeout } from '../../../base/timers.js';
import { LEASES_LEVEL } from '../../../kv/feature-level.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { Command, CommandResult, KeyString, Operation, Renewal } from '../../../kv/types.js';
import type { Keyspace, WriteWaiter } from '../../../replica/router.js';
import { checkLeaseHistories, withLeaseHistory } from '../../../replica/routing/position/lease-history.js';
import type { Exchange } from '../exchange.js';
import { member } from '../format/json.js';
import { onlyOperation, submitCommand } from '../operations/write.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import { flag, needed, type Field } from '../schema/fields.js';
import { checkedKey, HISTORY, KEY, KEY_IN_PATH, SESSION, TTL, VALUE, WRITE } from '../schema/item-fields.js';
import * as part from '../schema/json-schema.js';
import { listOf, objectIn } from './batch.js';
import { putMembers } from './item.js';

/** How long the answer of one partition waits for the others, as a share of the shortest time to live and at most. */
const OTHERS_SHARE = 0.1;
const OTHERS_MS_MAX = 500;
const HASH_TAG = /^[^{]*\{[^}]+\}/;

const LEASE_TTL = needed(TTL, '"ttl_ms" is missing');

const LEASE_FIELDS = {
  shared: WRITE,
  key: KEY_IN_PATH,
  value: VALUE,
  expiry: LEASE_TTL,
  isQueued: flag('queued', { description: 'Appends the revision to the key, in 16 digits. The key needs a {tag}' }),
  session: SESSION,
} as const;

function create(exchange: Exchange, values: ValuesOf<typeof LEASE_FIELDS>, keyspace: Keyspace): void {
  const { expiry: ttlMs, isQueued, key, session, value } = values;
  if (isQueued && !HASH_TAG.test(key)) {
    throw new KvorumError(
      'bad_request',
      'The key of a queued lease needs a {tag}, which keeps the queue in one partition',
    );
  }
  if (value.length > LIMITS.leaseValueBytes) {
    const detail = `The value has ${value.length} bytes, the limit of a lease is ${LIMITS.leaseValueBytes}`;
    throw new KvorumError('value_too_large', detail);
  }
  const keyAt = (revision: number): KeyString => (isQueued ? queuedKey(key, revision) : key);
  const lease = isQueued ? 'queued' : 'registered';
  const put: Operation = { op: 'put', key: checkedKey(keyspace, keyAt(0)), value, ttlMs, isLock: true, lease };
  const command = { operations: [put], level: LEASES_LEVEL, ...(session !== null && { session }) };
  const submit = (history: string): void =>
    submitCommand(exchange, keyspace, command, (result, headers) => {
      const { revision, status } = onlyOperation(result);
      const isNew = status === 'created';
      const body = `{${putMembers(exchange, keyAt(revision), isNew, revision)},"history":"${history}"}`;
      exchange.json(isNew ? 201 : 200, body, headers);
    });
  withLeaseHistory(keyspace, (history) => exchange.run(() => submit(history)));
}

const REVISION: Field<Revision> = {
  body: { revision: { ...part.COUNT, description: 'The revision at which the lease was written' } },
  isNeeded: true,
  read: (_exchange, entry) => {
    const revision = entry && member(entry, 'revision');
    if (Number.isSafeInteger(revision) && Number(revision) >= 1) return revision as Revision;
    throw new KvorumError('bad_request', '"revision" is a whole number from 1');
  },
};

const RENEWALS = listOf('entries', part.objectOf(KEY, REVISION, LEASE_TTL), (element, exchange, keyspace): Renewal => {
  const entry = objectIn('entries', element);
  return {
    op: 'renew',
    key: KEY.read(exchange, entry, keyspace),
    revision: REVISION.read(exchange, entry, keyspace),
    ttlMs: LEASE_TTL.read(exchange, entry, keyspace),
  };
});

type Outcome = 'renewed' | 'gone' | 'unknown';

function outcomesOf({ operations }: CommandResult): Outcome[] {
  return operations.map(({ status }) => (status === 'found' ? 'renewed' : 'gone'));
}

/** Renews with one command for each partition. A partition that is down fails only its own leases, and delays no other. */
function renew(exchange: Exchange, renewals: readonly Renewal[], keyspace: Keyspace): void {
  const answer = (results: readonly Outcome[]): void => exchange.json(200, JSON.stringify({ results }));
  const parts = new Map<number, number[]>();
  for (const [at, { key }] of renewals.entries()) {
    const partition = keyspace.partitions?.of(key) ?? 0;
    parts
      .set(partition, parts.get(partition) ?? [])
      .get(partition)
      ?.push(at);
  }
  const commandOf = (operations: readonly Operation[]): Command => ({ operations, level: LEASES_LEVEL });
  if (parts.size === 1) {
    return submitCommand(exchange, keyspace, commandOf(renewals), (result) => answer(outcomesOf(result)));
  }
  const results = renewals.map((): Outcome => 'unknown');
  const othersMs = renewals.reduce((ms, { ttlMs }) => Math.min(ms, ttlMs * OTHERS_SHARE), OTHERS_MS_MAX);
  let left = parts.size;
  let timer: NodeJS.Timeout | undefined;
  const finish = (): void => {
    left = 0;
    clearTimeout(timer);
    exchange.run(() => answer(results));
  };
  for (const positions of parts.values()) {
    const waiter: WriteWaiter = {
      onPut: () => undefined, // Not called: a renewal is no put.
      onResult: (_token, result) => {
        for (const [at, outcome] of outcomesOf(result).entries()) results[positions[at] as number] = outcome;
        if (--left === 0) finish();
        else if (left > 0) timer ??= setTimeout(finish, othersMs);
      },
      onError: (_token, error) => {
        if (--left !== 0) return;
        if (timer === undefined) exchange.fail(error);
        else finish();
      },
    };
    keyspace.submit(commandOf(positions.map((at) => renewals[at] as Renewal)), waiter, 0);
  }
}

const SHARED = {
  needs: 'write',
  tag: 'kv',
  perKeyspace: true,
  needsOrder: 'A lease gives a key to one owner',
} as const;

export const LEASE_ROUTES: readonly RouteSpec[] = [
  route('POST', '/kv/:key/lease', {
    ...SHARED,
    id: 'lease',
    uses: ({ isQueued, key }) => ({
      commands: ['get', 'set'],
      access: 'both',
      ...(isQueued ? { range: { start: key, end: afterPrefix(key) } } : { keys: [key] }),
    }),
    operation: 'put',
    summary: 'Set a key that lives while it is renewed',
    description:
      'No cache evicts the key. Unless it is queued, as the key of a lock is, the time in which its partition can take ' +
      'no renewal does not count against ttl_ms.',
    fields: LEASE_FIELDS,
    bodyBytes: 'value',
    response: part.writeResponses([], part.WRITTEN_LEASE),
    handle: create,
  }),
  route('POST', '/kv/renew', {
    ...SHARED,
    id: 'renew',
    addsKeys: () => false,
    uses: ({ entries }) => ({ commands: ['pexpire'], access: 'write', keys: entries.map(({ key }) => key) }),
    operation: 'renew',
    summary: 'Renew leases',
    description: 'Restarts the time to live of each lease. No key gets a new revision, and no watch sees a change.',
    fields: { entries: RENEWALS, history: HISTORY },
    bodyBytes: 'batch',
    response: part.writeResponses([], {
      200: part.json(
        'One result per entry: gone if the key has expired or was changed, unknown if its partition has not answered',
        {
          results: part.list(part.oneOf('renewed', 'gone', 'unknown')),
        },
      ),
    }),
    handle: (exchange, { entries, history }, keyspace) => {
      checkLeaseHistories(history, keyspace);
      renew(exchange, entries, keyspace);
    },
  }),
];
