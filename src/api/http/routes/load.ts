import { KvorumError } from '../../../base/errors/error.js';
import {
  CAUSE_NAMES,
  CAUSES,
  MEASURE_NAMES,
  PHASE_NAMES,
  ROWS_MAX,
  SAMPLE_SECONDS_MAX,
  type Measure,
} from '../../../base/load-view.js';
import { sampleCluster, type LoadQuery } from '../../cluster-load.js';
import type { ServerContext } from '../context.js';
import type { Exchange } from '../exchange.js';
import { decodeBase64 } from '../format/bytes.js';
import { largestKeys } from '../operations/largest-keys.js';
import { route, type RouteSpec } from '../route.js';
import { converted, inQuery, integer, queryText } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';

/** The margin by which the socket's timeout exceeds a sample. */
const SOCKET_SLACK_MS = 30_000;

const NUMBER = { type: 'number' } as const;
const LOAD = { time_ms: NUMBER, requests: part.COUNT, bytes: part.COUNT } as const;

function each(names: readonly string[], schema: part.JsonSchema): part.Properties {
  return Object.fromEntries(names.map((name) => [name, schema]));
}

const VIEW = part.json('A sample. Names and keys are text, with control characters and invalid UTF-8 escaped', {
  seconds: part.COUNT,
  until_ms: part.COUNT,
  total: part.record(LOAD),
  replicas: part.list(part.record({ replica: part.TEXT, ...LOAD })),
  unanswered: part.list(part.record({ replica: part.TEXT, reason: part.TEXT })),
  ...Object.fromEntries(
    CAUSE_NAMES.map((cause) => [
      cause,
      part.list(part.record({ ...each(CAUSES[cause], part.TEXT), ...LOAD, replicas: part.list(part.TEXT) })),
    ]),
  ),
  slowest: part.list(
    part.record({
      ...each(['replica', ...CAUSES.clients, 'command', 'keyspace'], part.TEXT),
      key: part.MAYBE_TEXT,
      ...each(['total_ms', 'unread_ms', ...PHASE_NAMES], NUMBER),
    }),
  ),
});

const BY = converted(queryText('by', { enum: MEASURE_NAMES, default: 'time' }), (name = 'time'): Measure => {
  const by = MEASURE_NAMES.find((measure) => measure === name);
  if (by === undefined) throw new KvorumError('bad_request', `by must be one of ${MEASURE_NAMES.join(', ')}`);
  return by;
});

const CURSOR = converted(queryText('cursor', { description: 'next_cursor of the previous part' }), (cursor = '') => {
  const key = decodeBase64(cursor);
  if (key === null) throw new KvorumError('bad_request', 'cursor must be a next_cursor of this route');
  return key.toString('latin1');
});

function answerSample(exchange: Exchange, query: LoadQuery, streams: ServerContext['streams']): void {
  // A sample must not delay a shutdown.
  const end = (reason: KvorumError): void => exchange.fail(reason);
  streams.add(end);
  exchange.onClose(() => streams.delete(end));
  exchange.extendTimeout(query.seconds * 1000 + SOCKET_SLACK_MS);
  exchange.trace = null; // A viewer is not shown its own requests.
  exchange.jsonLater(sampleCluster(exchange.router, query));
}

export function loadRoutes({ streams }: ServerContext): readonly RouteSpec[] {
  const top = route('GET', '/admin/top', {
    id: 'top',
    needs: 'admin',
    tag: 'admin',
    summary: 'The busiest users, clients, commands, keys and prefixes of the cluster, and its slowest requests',
    description: 'All replicas count their requests for the given time, after which the response follows.',
    fields: {
      seconds: inQuery(integer('seconds', { minimum: 1, maximum: SAMPLE_SECONDS_MAX, default: 2 })),
      by: BY,
      limit: inQuery(integer('limit', { minimum: 1, maximum: ROWS_MAX, default: 10 })),
    },
    response: part.responses([400, 503], { 200: VIEW }),
    handle: (exchange, { by, limit = 10, seconds = 2 }) => answerSample(exchange, { by, limit, seconds }, streams),
  });
  const largest = route('GET', '/admin/largest-keys', {
    id: 'largestKeys',
    needs: 'admin',
    tag: 'admin',
    summary: 'The largest keys in the next part of a keyspace, by the estimate of MEMORY USAGE',
    fields: {
      keyspace: converted(queryText('keyspace'), (name, exchange) =>
        name === undefined ? exchange.router.defaultKeyspace : exchange.keyspaceNamed(name),
      ),
      start: CURSOR,
    },
    response: part.responses([400, 404, 503], {
      200: part.json('One part of the scan', {
        keys: part.list(part.record({ key: part.TEXT, type: part.TEXT, bytes: part.COUNT })),
        scanned: part.COUNT,
        next_cursor: part.MAYBE_TEXT,
      }),
    }),
    handle: (exchange, { keyspace, start }) => exchange.jsonLater(largestKeys(keyspace, start)),
  });
  return [top, largest];
}
