import { KvorumError } from '../../../base/errors/error.js';
import type { ServerContext } from '../context.js';
import type { Exchange } from '../exchange.js';
import { ClusterMonitor } from '../live/monitor.js';
import { takeSample } from '../live/sample.js';
import { LiveStream } from '../live/stream.js';
import { PeerMessage } from '../peers/peer-requests.js';
import { route, type RouteSpec } from '../route.js';
import { queryText } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';

/** The open streams per replica. Each may buffer one view, which has about 100 KB in the largest clusters. */
const VIEWERS_MAX = 256;
const EVENT_STREAM = 'text/event-stream';

function stream(exchange: Exchange, monitor: ClusterMonitor): void {
  const { access, principal, request, router } = exchange;
  // A replica that does not know the users yet shows its own status to everybody, but not that of its peers.
  if (access.missing !== null) throw access.missing;
  if (exchange.isDraining) throw new KvorumError('draining');
  if (request.raw instanceof PeerMessage) throw new KvorumError('bad_request', 'A peer link carries no streams');
  if (monitor.viewers >= VIEWERS_MAX) throw new KvorumError('busy', `This replica has ${VIEWERS_MAX} viewers already`);
  const response = exchange.stream(EVENT_STREAM, (reason) => viewer.onEnd(reason));
  if (response === null) return;
  const viewer = new LiveStream(response, request.id, () => ({
    replica: router.self,
    user: principal.user,
    grants: principal.entitlement.shownGrants,
    has_users: !access.isOpen,
  }));
  response.once('close', monitor.add(viewer));
}

const IDS = part.list(part.TEXT);
const MAYBE_NUMBER = { type: ['number', 'null'] } as const;
const NUMBER = { type: 'number' } as const;

function orNull(schema: part.JsonSchema): part.JsonSchema {
  return { ...schema, type: ['object', 'null'] };
}

const REPLICA = part.record({
  id: part.TEXT,
  region: part.MAYBE_TEXT,
  http: part.MAYBE_TEXT,
  redis: part.MAYBE_TEXT,
  state: part.oneOf('ready', 'not_ready', 'draining', 'unreachable', 'down', 'unknown'),
  detail: { ...part.MAYBE_TEXT, description: 'The reason for a state other than ready' },
  version: part.MAYBE_TEXT,
  uptime_ms: part.MAYBE_COUNT,
  cut_off_from: { ...IDS, description: 'The running replicas with which the peer link is broken' },
  requests_per_s: MAYBE_NUMBER,
});

const GROUP = part.record({
  health: part.oneOf('healthy', 'degraded', 'unavailable'),
  leader: part.MAYBE_TEXT,
  term: part.MAYBE_COUNT,
  voters: IDS,
  learners: IDS,
  unsound: {
    type: 'object',
    additionalProperties: { enum: ['damaged', 'rebuilding', 'removed'] },
    description: 'Voters whose copy cannot be relied on',
  },
  lag: { type: 'object', additionalProperties: part.COUNT, description: 'Entries that each lagging member lacks' },
  keys: part.MAYBE_COUNT,
});

const KEYSPACE = part.record({
  name: part.TEXT,
  database: { ...part.MAYBE_COUNT, description: 'The Redis database number' },
  engine: part.TEXT,
  siblings: part.FLAG,
  reads: part.TEXT,
  change_mark: { ...part.COUNT, description: 'Changes whenever a replica applies a write to the keyspace' },
  groups: { ...part.list(GROUP), description: 'The groups by partition number' },
  split: orNull(part.record({ holds_writes: part.FLAG, waits_for: IDS })),
  moves: part.list(
    part.record({ partition: part.COUNT, from: part.MAYBE_TEXT, to: part.MAYBE_TEXT, arrived: part.FLAG }),
  ),
  moves_left: { ...part.COUNT, description: 'Planned moves that have not started' },
});

const EVENTS = part.list(
  part.record({
    at_ms: part.COUNT,
    level: part.oneOf('info', 'warn', 'error'),
    replicas: IDS,
    message: part.TEXT,
    detail: part.MAYBE_TEXT,
    count: part.COUNT,
  }),
);

const CLUSTER = part.record({
  cluster: part.TEXT,
  time_ms: { ...part.COUNT, description: 'The cluster time' },
  replicas: part.list(REPLICA),
  keyspaces: part.list(KEYSPACE),
  traffic: orNull(
    part.record({
      reads_per_s: NUMBER,
      writes_per_s: NUMBER,
      failed_per_s: NUMBER,
      p50_ms: MAYBE_NUMBER,
      p99_ms: MAYBE_NUMBER,
    }),
  ),
  archives: part.list(
    part.record({
      target: part.TEXT,
      restorable_to_ms: {
        ...part.MAYBE_COUNT,
        description: 'The latest restorable time that the archiver has reported',
      },
      lag_ms: part.COUNT,
      is_running: part.FLAG,
      trouble: part.MAYBE_TEXT,
    }),
  ),
  findings: {
    ...part.list(part.record({ replica: part.TEXT, finding: part.TEXT, detail: part.TEXT })),
    description: 'The findings of kvorum doctor',
  },
  events: { ...EVENTS, description: 'Recent events, newest first' },
});

/** The routes behind the web page. A replica without the page still gives samples, for the pages of its peers. */
export function liveRoutes({ logger, page, router, sampleSources }: ServerContext): readonly RouteSpec[] {
  const sample = route('GET', '/admin/sample', {
    id: 'sample',
    needs: 'user',
    tag: 'admin',
    operation: 'status',
    summary: 'The part of this replica in /admin/live: its status, members, request counts and events',
    fields: {
      journal: queryText('journal', { description: 'journal of the previous sample; unchanged events are left out' }),
    },
    response: {
      200: part.json('The fields of /status, with shortened replicas and links, and these', {
        members: part.OBJECTS,
        requests: { type: 'object' },
        journal: part.TEXT,
        events: part.maybe(EVENTS),
      }),
    },
    handle: (exchange, { journal }) => exchange.json(200, takeSample(router, sampleSources, journal)),
  });
  if (page === null) return [sample];
  const monitor = new ClusterMonitor(router, sampleSources, logger);
  const live = route('GET', '/admin/live', {
    id: 'live',
    needs: 'user',
    tag: 'admin',
    operation: 'status',
    summary: 'The state of the whole cluster as server-sent events',
    description:
      'An event named session comes first, and again when the grants of the user change. Events named cluster follow about once ' +
      'a second; each is complete, and a slow client skips some. An event named end has the problem document with which the ' +
      'replica ends the stream.',
    response: part.responses([503], {
      200: {
        description: 'Events without an end; the schema is that of the data of a cluster event',
        content: { [EVENT_STREAM]: { schema: part.TEXT, 'x-item-schema': CLUSTER } },
      },
    }),
    handle: (exchange) => stream(exchange, monitor),
  });
  return [live, sample];
}
