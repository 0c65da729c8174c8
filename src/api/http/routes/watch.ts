import { assertDefined } from '../../../base/assert.js';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { systemScheduler } from '../../../base/scheduler.js';
import { hashTag } from '../../../base/hash-slot.js';
import { afterPrefix } from '../../../kv/prefix.js';
import type { KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Filter } from '../../../replica/watch/filter.js';
import { hubOf } from '../../../replica/watch/hub.js';
import { openGroup, type Opened, type Position } from '../../../replica/watch/open.js';
import type { Exchange } from '../exchange.js';
import { integer, queryText } from '../fields.js';
import { leaderUrl } from '../leader.js';
import { route, type Field, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema.js';
import { positionsOf } from '../watch-position.js';
import { WatchStream } from '../watch-stream.js';

/** An idle watch says so often that it is alive, and how far it is. */
const PROGRESS_MS = 5000;
/** A client that takes nothing for so long is cut. */
const BLOCKED_MS = 20_000;
const PARTITIONS_MAX = 4095;
const EVENT_STREAM = 'text/event-stream';

const { body: FROM_QUERY = {}, read: readFrom } = integer('from', {
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'First revision of interest, in each partition; default: what is written from now on',
});
const FROM: Field<number | undefined> = { query: FROM_QUERY, read: readFrom };
const { body: PARTITION_QUERY = {}, read: readPartition } = integer('partition', {
  minimum: 0,
  maximum: PARTITIONS_MAX,
  description: 'Only the keys of this partition',
});
const PARTITION: Field<number | undefined> = { query: PARTITION_QUERY, read: readPartition };

const FIELDS = {
  key: queryText('key'),
  prefix: queryText('prefix', { description: 'Keys that begin so; empty: all keys' }),
  partition: PARTITION,
  from: FROM,
  lastId: {
    header: {
      'Last-Event-ID': { ...part.TEXT, description: 'id of the last event that was received; counts before from' },
    },
    read: (exchange: Exchange) => exchange.header('last-event-id'),
  },
} as const;

/** What is watched, and in which partition; undefined: wherever such keys may be. */
type Watched = Filter & { readonly partition: number | undefined };

function watch(
  exchange: Exchange,
  { from, key, lastId, partition, prefix }: ValuesOf<typeof FIELDS>,
  keyspace: Keyspace,
): void {
  const watched = { ...filterOf(key, prefix), partition };
  const groups = groupsOf(keyspace, watched);
  if (groups.some(({ feed }) => feed === undefined)) return sendToHolder(exchange, groups);
  const positions = lastId === undefined ? null : positionsOf(lastId, groups.length);
  const start: Position | null = from === undefined ? null : { revision: (from - 1) as Revision };
  const opened = groups.map(
    (group, at) => new Promise<Opened>((done, fail) => openGroup(group, positions?.[at] ?? start, done, fail)),
  );
  exchange.session = null; // A header cannot carry what is seen later.
  exchange.later(Promise.all(opened), (all) => stream(exchange, keyspace, watched, all));
}

function filterOf(key: KeyString | undefined, prefix: KeyString | undefined): Filter {
  if (key === '') throw new KvorumError('empty_key');
  if (key !== undefined && prefix === undefined) return { key };
  if (key === undefined && prefix !== undefined) return { prefix };
  throw new KvorumError('bad_request', 'A watch names a key or a prefix; an empty prefix means all keys');
}

function groupsOf(keyspace: Keyspace, { partition, ...filter }: Watched): readonly Keyspace[] {
  const { partitions } = keyspace;
  if (partition !== undefined) {
    const group = partitions === undefined && partition === 0 ? keyspace : partitions?.groups[partition];
    if (group !== undefined) return [group];
    throw new KvorumError('bad_request', `The keyspace ${keyspace.name} has no partition ${partition}`);
  }
  if (partitions === undefined) return [keyspace];
  const name = 'key' in filter ? filter.key : filter.prefix;
  // A prefix with a whole {tag} in it is that of keys in one partition.
  if ('prefix' in filter && hashTag(name) === name) return partitions.groups;
  return [assertDefined(partitions.groups[partitions.of(name)], 'each key has a partition')];
}

/** Some of the groups are on other replicas only: one that has all of them is asked. */
function sendToHolder(exchange: Exchange, groups: readonly Keyspace[]): void {
  const holds = (id: ReplicaId): boolean =>
    groups.every((group) => group.memberships().latest.membership.voters.includes(id));
  const holder = exchange.router.replicas.find(({ http, id }) => http !== null && holds(id));
  const base = leaderUrl(holder?.http ?? null);
  if (holder === undefined || base === null) {
    const detail = 'No replica holds all partitions of these keys. Watch each partition, or keys with a common {tag}';
    throw new KvorumError('crosses_partitions', detail);
  }
  const location = `${base}${exchange.url}`;
  exchange.json(307, { replica: holder.id, location }, ['location', location]);
}

function stream(exchange: Exchange, keyspace: Keyspace, watched: Watched, opened: readonly Opened[]): void {
  const hubs = opened.map(({ feed }) => hubOf(feed, (task) => systemScheduler.nextTurn(task)));
  for (const [at, { next }] of opened.entries()) hubs[at]?.check(next); // Still answered with a status of its own.
  const response = exchange.stream(EVENT_STREAM, (reason) => events.end(reason));
  if (response === null) return;
  const groups = opened.map(({ group }) => group);
  const events = new WatchStream(response, exchange.request.id, groups);
  events.begin(opened.flatMap(({ next }, at) => hubs[at]?.watch(watched, next, events.watcher(at)) ?? []));
  let wasLed = true;
  const stop = systemScheduler.every(PROGRESS_MS, () => {
    const isLed = groups.every((group) => group.leader() !== null);
    const reason = reasonToEnd(exchange, keyspace, watched, opened);
    if (reason !== null) {
      events.progress(); // The next watch goes on behind all that there was.
      events.end(reason);
    } else if (!isLed && !wasLed) events.end(new KvorumError('no_leader', 'This replica is cut off from the leader'));
    else if (performance.now() - (events.blockedSinceMs ?? Infinity) < BLOCKED_MS) events.progress();
    else events.end(new KvorumError('watch_ended', `The client has taken nothing for ${BLOCKED_MS / 1000} s`));
    wasLed = isLed;
  });
  response.once('close', () => {
    stop();
    events.close();
  });
}

/** The keyspace was deleted, or the groups that it consists of are others now. */
function reasonToEnd(
  { router }: Exchange,
  { name }: Keyspace,
  watched: Watched,
  opened: readonly Opened[],
): KvorumError | null {
  const keyspace = router.keyspace(name);
  if (keyspace === undefined) return new KvorumError('unknown_keyspace', `The keyspace ${name} was deleted`);
  const { length = 1 } = keyspace.partitions?.groups ?? {};
  const groups = (watched.partition ?? 0) < length ? groupsOf(keyspace, watched) : [];
  const areSame = groups.length === opened.length && groups.every(({ feed }, at) => feed === opened[at]?.feed);
  return areSame ? null : new KvorumError('watch_ended', `The partitions of ${name} have changed`);
}

const CHANGE = {
  type: part.oneOf('put', 'delete', 'expire'),
  ...part.KEY_FIELDS,
  value: part.maybe({ ...part.VALUE_FIELDS.value, description: 'Of a put, as in an item' }),
  value_base64: part.VALUE_FIELDS.value_base64,
  revision: part.maybe(part.COUNT),
  create_revision: part.maybe(part.COUNT),
  version: part.maybe(part.COUNT),
} as const;

/** The data of an event; the stream is text. */
const EVENT = part.record({
  revision: part.COUNT,
  changes: part.maybe({
    ...part.list(part.record(CHANGE)),
    description: 'All that the revision did to keys that are watched',
  }),
});

export const WATCH_ROUTES: readonly RouteSpec[] = [
  route('GET', '/watch', {
    id: 'watch',
    needs: 'read',
    uses: ({ key, prefix = '' }) =>
      key === undefined ? { range: { start: prefix, end: afterPrefix(prefix) } } : { keys: [key] },
    tag: 'kv',
    operation: 'watch',
    summary: 'Changes of a key or a prefix as server-sent events',
    description:
      'One event per revision, in order, whose data is a JSON object with revision and changes. Events named progress report how far the ' +
      'watch is while nothing changes, and one named end has the problem document with which the server ends it. Watched again with the last id, at ' +
      'any replica, nothing is missed and nothing comes twice.',
    perKeyspace: true,
    needsOrder: 'Keys that are watched change one after another',
    fields: FIELDS,
    response: part.responses([400, 404, 409, 410, 503], {
      200: {
        description: 'Events without an end',
        content: { [EVENT_STREAM]: { schema: part.TEXT, itemSchema: EVENT } },
      },
    }),
    handle: watch,
  }),
];
