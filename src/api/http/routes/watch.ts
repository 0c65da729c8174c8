import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { systemScheduler } from '../../../base/scheduler.js';
import { performance } from '../../../base/timers.js';
import { PARTITIONS_MAX } from '../../../config/options.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import { holdersOf } from '../../../replica/routing/keyspace-admin.js';
import type { Filter } from '../../../replica/streams/watch/filter.js';
import { watchedPartitions, type OpenedWatch } from '../../../replica/streams/watch/keyspace-watch.js';
import { openAnyWatch } from '../../../replica/streams/watch/unwritten-watch.js';
import type { Exchange } from '../exchange.js';
import { flag, inQuery, integer, queryText } from '../schema/fields.js';
import { baseUrl } from '../peers/peer-requests.js';
import { listing } from '../middleware/authorize.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';
import { WatchStream } from '../operations/watch-stream.js';

/** The interval of progress events on an idle watch. */
const PROGRESS_MS = 5000;
/** A watch ends when its client has read nothing for this long. */
const BLOCKED_MS = 20_000;
/** The heap of a watch, and of its place in each partition. */
const WATCH_BYTES = 6144;
const PARTITION_BYTES = 1536;
const EVENT_STREAM = 'text/event-stream';

const FIELDS = {
  key: queryText('key'),
  prefix: queryText('prefix', { description: 'Keys that begin so; empty: all keys' }),
  partition: inQuery(
    integer('partition', {
      minimum: 0,
      maximum: PARTITIONS_MAX - 1,
      description: 'Only the keys of this partition, and after a split those of its children',
    }),
  ),
  partitions: inQuery(
    integer('partitions', {
      minimum: 1,
      maximum: PARTITIONS_MAX,
      description: 'The partition count that partition refers to; default: the count when the watch first began',
    }),
  ),
  from: inQuery(
    integer('from', {
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      description: 'First revision of interest, in each partition; default: what is written from now on',
    }),
  ),
  state: inQuery(flag('state', { description: 'Begin with the keys as they are now, in events named state' })),
  after: queryText('after', {
    description: 'id of an event, or position of a listing; Last-Event-ID counts before it',
  }),
  lastId: {
    header: {
      'Last-Event-ID': { ...part.TEXT, description: 'id of the last event that was received; counts before from' },
    },
    read: (exchange: Exchange) => exchange.header('last-event-id'),
  },
} as const;

function watch(
  exchange: Exchange,
  { after, from, key, lastId, partition, partitions, prefix, state }: ValuesOf<typeof FIELDS>,
  keyspace: Keyspace,
): void {
  const filter = filterOf(key, prefix);
  const isOfOne = key !== undefined || partition !== undefined;
  const count = isOfOne ? 1 : ((keyspace.unwritten?.like ?? keyspace).partitions?.groups.length ?? 1);
  exchange.holdHeap(WATCH_BYTES + count * PARTITION_BYTES);
  exchange.session = null; // The session header is sent first, so it cannot cover the events of the stream.
  openAnyWatch(
    // No spread, which would give the options of each watch a hidden class of their own.
    { from, partition, partitions, state, keyspace, filter, after: lastId ?? after, scheduler: systemScheduler },
    {
      onOpened: (opened) => exchange.run(() => stream(exchange, opened)),
      onElsewhere: (groups) => exchange.run(() => sendToHolder(exchange, keyspace, groups)),
      onError: (error) => exchange.fail(error),
    },
  );
}

function filterOf(key: KeyString | undefined, prefix: KeyString | undefined): Filter {
  if (key === '') throw new KvorumError('empty_key');
  if (key !== undefined && prefix === undefined) return { key };
  if (key === undefined && prefix !== undefined) return { prefix };
  throw new KvorumError('bad_request', 'A watch names a key or a prefix; an empty prefix means all keys');
}

/**
 * Redirects a watch on remote partitions to a replica that holds all of them. The response names the other holders and
 * the partitions, so that a client can fail over, or divide the watch.
 */
function sendToHolder(exchange: Exchange, keyspace: Keyspace, groups: readonly Keyspace[]): void {
  const holds = (id: ReplicaId): boolean => groups.every((group) => holdersOf(group).includes(id));
  const holders = exchange.router.replicas.filter(({ http, id }) => http !== null && holds(id));
  const bases = holders.map(({ http }) => baseUrl(http));
  const extra = watchedPartitions(keyspace, groups);
  if (groups.length === 1 && !exchange.router.replicas.some(({ id }) => holds(id))) {
    throw new KvorumError('not_member', 'This replica does not know yet which replicas hold the partition');
  }
  if (holders[0] === undefined) {
    const detail = 'No replica holds all partitions of these keys. Watch each partition, or keys with a common {tag}';
    throw new KvorumError('crosses_partitions', detail, { extra });
  }
  const location = `${bases[0]}${exchange.url}`;
  exchange.json(307, { replica: holders[0].id, location, holders_http: bases, ...extra }, ['location', location]);
}

function stream(exchange: Exchange, opened: OpenedWatch): void {
  const response = exchange.stream(EVENT_STREAM, (reason) => events.onEnd(reason));
  if (response === null) return;
  const events = new WatchStream(response, exchange.request.id, opened, exchange.budgets);
  opened.start(events);
  const stop = systemScheduler.every(PROGRESS_MS, () => {
    if (performance.now() - (events.blockedSinceMs ?? Infinity) < BLOCKED_MS) opened.progress();
    else events.onEnd(new KvorumError('watch_ended', `The client has taken nothing for ${BLOCKED_MS / 1000} s`));
  });
  response.once('close', stop);
}

const CHANGE = {
  type: { ...part.oneOf('put', 'update', 'delete', 'expire'), description: 'put of a string, update of a collection' },
  ...part.KEY_FIELDS,
  value: part.maybe({ ...part.VALUE_FIELDS.value, description: 'The value of a put' }),
  value_base64: part.VALUE_FIELDS.value_base64,
  value_type: part.maybe(part.COLLECTION_FIELDS.type),
  length: part.maybe(part.COLLECTION_FIELDS.length),
  revision: part.maybe(part.COUNT),
  create_revision: part.maybe(part.COUNT),
  version: part.maybe(part.COUNT),
} as const;

/** The JSON schema of an event's `data` line. */
const EVENT = part.record({
  revision: part.COUNT,
  changes: part.maybe({
    ...part.list(part.record(CHANGE)),
    description: 'All that the revision did to keys that are watched',
  }),
  synced: part.maybe({
    ...part.FLAG,
    description: 'While the present state is sent: true in the event that completes it',
  }),
});

export const WATCH_ROUTES: readonly RouteSpec[] = [
  route('GET', '/watch', {
    id: 'watch',
    needs: 'read',
    uses: ({ key, prefix = '' }) =>
      key === undefined
        ? listing({ start: prefix, end: afterPrefix(prefix) })
        : { commands: ['get'], access: 'read', keys: [key] },
    tag: 'kv',
    operation: 'watch',
    summary: 'Changes of a key or a prefix as server-sent events',
    description:
      'One event per revision, in order, whose data is a JSON object with revision and changes. A flush of more than 10,000 keys takes several, and repeats from its start if resumed amid them. Events named state come first where they were asked for. Events named progress report how far the ' +
      'watch is while nothing changes, and one named end has the problem document with which the server ends it. Watched again with the last id, at ' +
      'any replica, nothing is missed and nothing comes twice. In a keyspace with conflicts: merge, only the same replica resumes a watch.',
    perKeyspace: true,
    needsCalls: 'Keys that are watched change one after another',
    fields: FIELDS,
    response: part.responses([400, 404, 409, 410, 503], {
      200: {
        description: 'Events without an end',
        content: { [EVENT_STREAM]: { schema: part.TEXT, 'x-item-schema': EVENT } },
      },
    }),
    handle: watch,
  }),
];
