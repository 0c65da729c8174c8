import { KvorumError } from '../../../base/errors/error.js';
import { BOUND_BYTES_MAX, EVICTION_POLICIES, type BoundOptions } from '../../../base/eviction.js';
import type { Json } from '../../../config/option.js';
import { CONFLICTS } from '../../../config/topology.js';
import { membershipsOf } from '../../../replica/routing/keyspace-admin.js';
import { historyText } from '../../../replica/routing/position/text.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import type { SystemControl } from '../../../replica/system-control.js';
import { databaseOf, prepareUnwritten } from '../../databases.js';
import type { Exchange } from '../exchange.js';
import { integer, needed, type Field } from '../schema/fields.js';
import { isJsonObject, member } from '../format/json.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { boundViewOf, evictionOf } from '../views/status.js';

/** The socket timeout for creating a keyspace, which waits for its first leaders. */
const CREATE_MS = 25_000;
/** The socket timeout for a split, which copies all data on every replica. */
const SPLIT_MS = 600_000;
const NAME = /^[a-z0-9_-]{1,64}$/;

function controlOf({ system }: Router): SystemControl {
  if (system !== undefined) return system;
  const detail =
    'Where no keyspace of the topology votes (raft, semisync), none is created at run time: add it to the topology';
  throw new KvorumError('unsupported_operation', detail);
}

function view(router: Router, keyspace: Keyspace): Record<string, unknown> {
  const { engine, leaderless, limits, lineage, name, partitions } = keyspace;
  const database = databaseOf(router, keyspace);
  return {
    keyspace: name,
    ...(database !== null && { database }),
    ...(database !== null && router.configOf(name)?.database === database && { database_stated: true }),
    engine,
    partitions: partitions?.groups.length ?? 1,
    created: router.system?.isCreated(name) === true,
    default: router.defaultKeyspace.name === name,
    limits: { key_bytes: limits.keyBytes, value_bytes: limits.valueBytes },
    siblings: leaderless?.conflicts === 'siblings',
    ...(leaderless !== null && { conflicts: leaderless.conflicts }),
    ...evictionOf(router, name),
    ...boundViewOf(router, name),
    history: lineage === undefined ? null : historyText(lineage.history),
  };
}

/** Returns the warnings that a topology file with the same keyspace options would get. */
function warningsOf(router: Router, keyspace: Keyspace): readonly string[] {
  const config = router.configOf(keyspace.name);
  const followers = membershipsOf(keyspace).latest.membership.voters.length - 1;
  if (config?.engine !== 'semisync' || followers < 1 || config.writeQuorum < followers) return [];
  return [
    `writeQuorum is ${config.writeQuorum}, all followers: while any replica of ${keyspace.name} is away, nothing can be written, and ` +
      'it cannot be replaced without kvorum leader transfer --force --write-quorum',
  ];
}

function checkedName(name: unknown): string {
  if (typeof name === 'string' && NAME.test(name)) return name;
  throw new KvorumError('bad_request', 'The name of a keyspace has 1 to 64 characters a-z 0-9 _ -');
}

const NAME_FIELD: Field<string> = {
  body: { name: part.TEXT },
  isNeeded: true,
  read: (_exchange, body) => checkedName(body === null ? undefined : member(body, 'name')),
};

const OPTIONS: Field<Readonly<Record<string, Json>>> = {
  body: {
    options: {
      type: 'object',
      description:
        'As in a topology file: engine, database, partitions, reads, … Left out: a raft keyspace of one partition',
    },
  },
  read: (_exchange, body) => {
    const options = (body === null ? undefined : member(body, 'options')) ?? {};
    if (isJsonObject(options)) return Object.fromEntries(Object.entries(options)) as Record<string, Json>;
    throw new KvorumError('bad_request', '"options" must be an object');
  },
};

const CONFLICTS_FIELD: Field<string> = {
  body: { conflicts: { type: 'string', enum: CONFLICTS } },
  isNeeded: true,
  read: (_exchange, body) => {
    const conflicts = CONFLICTS.find((each) => body !== null && each === member(body, 'conflicts'));
    if (conflicts !== undefined) return conflicts;
    throw new KvorumError('bad_request', `"conflicts" must be one of ${CONFLICTS.join(', ')}`);
  },
};

const BOUND_FIELD: Field<BoundOptions> = {
  body: {
    max_bytes: { type: 'integer', minimum: 0, maximum: BOUND_BYTES_MAX, description: '0 removes the bound' },
    eviction: { type: 'string', enum: EVICTION_POLICIES },
    bound_scripts: part.FLAG,
  },
  isNeeded: true,
  read: (_exchange, body) => {
    const given = ['max_bytes', 'eviction', 'bound_scripts'].map((name) =>
      body === null ? undefined : member(body, name),
    );
    const [maxBytes, policy, boundScripts] = given;
    const eviction = EVICTION_POLICIES.find((each) => each === policy);
    if (given.every((value) => value === undefined))
      throw new KvorumError('bad_request', 'Give "max_bytes", "eviction" or "bound_scripts"');
    if (maxBytes !== undefined && !isBound(maxBytes))
      throw new KvorumError('bad_request', `"max_bytes" must be an integer from 0 to ${BOUND_BYTES_MAX}`);
    if (eviction !== policy)
      throw new KvorumError('bad_request', `"eviction" must be one of ${EVICTION_POLICIES.join(', ')}`);
    if (boundScripts !== undefined && typeof boundScripts !== 'boolean')
      throw new KvorumError('bad_request', '"bound_scripts" must be true or false');
    return { maxBytes, eviction, boundScripts };
  },
};

function isBound(bytes: unknown): bytes is number {
  return typeof bytes === 'number' && Number.isInteger(bytes) && bytes >= 0 && bytes <= BOUND_BYTES_MAX;
}

async function setBound(router: Router, name: string, change: BoundOptions): Promise<Record<string, unknown>> {
  const system = controlOf(router);
  const keyspace = await system.setBound(name, change);
  const away = system.absent();
  const warnings = [
    `Unreachable: ${away.join(', ')}. A replica that still runs keeps the old bound until it reconnects`,
  ];
  return { ...view(router, keyspace), ...(away.length > 0 && { warnings }) };
}

const KEYSPACE = {
  keyspace: part.TEXT,
  database: part.maybe({ ...part.COUNT, description: 'The Redis database number' }),
  database_stated: part.maybe({ const: true, description: 'The option `database` has chosen the number' }),
  engine: part.TEXT,
  partitions: part.COUNT,
  created: { ...part.FLAG, description: 'Whether it can be dropped; false for the topology and undeclared databases' },
  default: { ...part.FLAG, description: 'Whether requests that name no keyspace use this one' },
  limits: part.record({ key_bytes: part.COUNT, value_bytes: part.COUNT }),
  siblings: { ...part.FLAG, description: 'Whether concurrent values of a key are kept as siblings' },
  conflicts: part.maybe({ enum: CONFLICTS, description: 'The policy in effect in a lww or causal keyspace' }),
  eviction: part.maybe({
    enum: EVICTION_POLICIES,
    description: 'The option `eviction`; absent if `maxmemory-policy` applies',
  }),
  max_bytes: part.maybe({ ...part.COUNT, description: 'The option `maxBytes`' }),
  bound_scripts: part.maybe({
    ...part.FLAG,
    description: 'The option `boundScripts`; absent if true without `eviction`',
  }),
  bound: part.maybe({
    ...part.record({
      max_bytes: part.COUNT,
      policy: { enum: EVICTION_POLICIES },
      scripts: part.FLAG,
      stored_bytes: part.COUNT,
      counting: part.FLAG,
    }),
    description: 'The bound in force, from these options or from `maxmemory`, and the size of all partitions',
  }),
  history: { type: ['string', 'null'], description: 'Differs between two creations of the name, and between clusters' },
} as const;

function create(exchange: Exchange, name: string, options: Readonly<Record<string, Json>>): void {
  const { router } = exchange;
  exchange.extendTimeout(CREATE_MS);
  exchange.later(controlOf(router).create(name, options), (keyspace) => {
    const warnings = warningsOf(router, keyspace);
    exchange.json(201, { ...view(router, keyspace), ...(warnings.length > 0 && { warnings }) });
  });
}

/** Answers with the keyspace of a database number. Creating an unwritten database takes the rights of its first write. */
function openDatabase(exchange: Exchange, number: number): void {
  const { principal, router } = exchange;
  const keyspace = router.database(number);
  if (keyspace === undefined)
    throw new KvorumError('unknown_keyspace', `No keyspace has the database number ${number}`);
  if (keyspace instanceof KvorumError) throw keyspace;
  if (keyspace.unwritten !== undefined && principal.onlyReads(keyspace.name))
    throw new KvorumError('forbidden', `This takes the role write in keyspace ${keyspace.name}`);
  const creating = prepareUnwritten(router, keyspace, true, keyspace.defaultConsistency);
  exchange.later(creating ?? Promise.resolve(), () => exchange.json(200, view(router, keyspace)));
}

export const KEYSPACE_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/keyspaces', {
    id: 'listKeyspaces',
    needs: 'user',
    tag: 'admin',
    summary: 'The keyspaces of the cluster',
    response: { 200: part.json('Keyspaces', { keyspaces: part.list(part.record(KEYSPACE)) }) },
    handle: (exchange) => {
      const { router } = exchange;
      exchange.json(200, { keyspaces: router.keyspaces.map((keyspace) => view(router, keyspace)) });
    },
  }),
  route('POST', '/admin/keyspaces', {
    id: 'createKeyspace',
    needs: 'admin',
    tag: 'admin',
    summary: 'Create a keyspace on every replica',
    description: 'Any replica takes the request, and answers when it serves the keyspace.',
    fields: { name: NAME_FIELD, options: OPTIONS },
    response: part.responses([400, 409, 415, 503, 504], {
      201: part.json('Created', { ...KEYSPACE, warnings: part.maybe(part.list(part.TEXT)) }),
    }),
    handle: (exchange, { name, options }) => create(exchange, name, options),
  }),
  route('POST', '/admin/databases', {
    id: 'openDatabase',
    needs: 'user',
    tag: 'admin',
    summary: 'The keyspace of a Redis database number',
    description: 'An unwritten database is created as by its first write, which takes the role write in it.',
    fields: {
      database: needed(integer('database', { minimum: 0, maximum: Number.MAX_SAFE_INTEGER }), '"database" is missing'),
    },
    response: part.responses([400, 404, 415, 503], { 200: part.json('The keyspace exists', KEYSPACE) }),
    handle: (exchange, { database }) => {
      exchange.extendTimeout(CREATE_MS);
      exchange.later(exchange.router.system?.databases.settle() ?? Promise.resolve(), () =>
        openDatabase(exchange, database),
      );
    },
  }),
  route('PUT', '/admin/keyspaces/:keyspace/conflicts', {
    id: 'setConflicts',
    needs: 'admin',
    tag: 'admin',
    summary: 'Switch a keyspace to conflicts: merge',
    description:
      'For a lww or causal keyspace that was created at run time. It keeps its data, and cannot be switched back.',
    fields: { name: { path: { keyspace: part.TEXT } }, conflicts: CONFLICTS_FIELD },
    response: part.responses([400, 404, 409, 415, 503, 504], { 200: part.json('Switched', KEYSPACE) }),
    handle: (exchange, { conflicts }, { name }) => {
      exchange.extendTimeout(CREATE_MS);
      const { router } = exchange;
      exchange.later(controlOf(router).setConflicts(name, conflicts), (keyspace) =>
        exchange.json(200, view(router, keyspace)),
      );
    },
  }),
  route('PUT', '/admin/keyspaces/:keyspace/bound', {
    id: 'setMaxBytes',
    needs: 'admin',
    tag: 'admin',
    summary: 'Change the bound or the eviction policy of a keyspace',
    description:
      'For a raft or semisync keyspace. An unwritten database such as `default.5` is created. A cache evicts down to a lower bound.',
    fields: { name: { path: { keyspace: part.TEXT } }, change: BOUND_FIELD },
    response: part.responses([400, 404, 409, 415, 503, 504], {
      200: part.json('Changed', { ...KEYSPACE, warnings: part.maybe(part.list(part.TEXT)) }),
    }),
    handle: (exchange, { change }, { name }) => {
      exchange.extendTimeout(CREATE_MS);
      exchange.jsonLater(setBound(exchange.router, name, change));
    },
  }),
  route('POST', '/admin/keyspaces/:keyspace/split', {
    id: 'splitKeyspace',
    needs: 'admin',
    tag: 'admin',
    summary: 'Make two partitions of each partition',
    description: 'Keys, revisions and sessions stay as they are. Writes wait for a moment.',
    fields: { name: { path: { keyspace: part.TEXT } } },
    response: part.responses([400, 404, 409, 503, 504], { 200: part.json('Split', KEYSPACE) }),
    handle: (exchange, _values, { name }) => {
      exchange.extendTimeout(SPLIT_MS);
      const { router } = exchange;
      exchange.later(controlOf(router).split(name), (keyspace) => exchange.json(200, view(router, keyspace)));
    },
  }),
  route('DELETE', '/admin/keyspaces/:keyspace/split', {
    id: 'cancelSplit',
    needs: 'admin',
    tag: 'admin',
    summary: 'Cancel the split that is under way',
    description: 'The keyspace keeps its partitions and all its data. Refused when the split has finished.',
    fields: { name: { path: { keyspace: part.TEXT } } },
    response: part.responses([400, 404, 409, 503, 504], { 200: part.json('Cancelled', KEYSPACE) }),
    handle: (exchange, _values, { name }) => {
      exchange.extendTimeout(CREATE_MS);
      const { router } = exchange;
      exchange.later(controlOf(router).cancelSplit(name), (keyspace) => exchange.json(200, view(router, keyspace)));
    },
  }),
  route('DELETE', '/admin/keyspaces/:keyspace', {
    id: 'dropKeyspace',
    needs: 'admin',
    tag: 'admin',
    summary: 'Delete a keyspace with all its data',
    description: 'Only keyspaces that were created at run time can be deleted.',
    fields: { name: { path: { keyspace: part.TEXT } } },
    response: part.responses([400, 404, 409, 503, 504], {
      200: part.json('The keyspace is deleted', { dropped: part.TEXT }),
    }),
    handle: (exchange, _values, { name }) => {
      exchange.extendTimeout(CREATE_MS);
      exchange.later(controlOf(exchange.router).drop(name), () => exchange.json(200, { dropped: name }));
    },
  }),
];
