import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { statusDocument } from '../views/status.js';

export const STATUS_ROUTES: readonly RouteSpec[] = [
  route('GET', '/status', {
    id: 'status',
    needs: 'user',
    tag: 'admin',
    operation: 'status',
    summary: 'This replica, its members, the topology and its links',
    response: {
      200: part.json('Status', {
        id: part.TEXT,
        cluster: part.TEXT,
        region: part.MAYBE_TEXT,
        version: part.TEXT,
        uptime_ms: part.COUNT,
        ready: part.FLAG,
        not_ready: part.OBJECTS,
        draining: part.FLAG,
        warnings: part.OBJECTS,
        time_ms: part.COUNT,
        cluster_time_ms: part.COUNT,
        feature_level: {
          ...part.object({ current: part.COUNT, supported: part.COUNT, waits_for: part.list(part.TEXT) }),
          type: ['object', 'null'],
        },
        keyspaces: part.OBJECTS,
        archives: part.OBJECTS,
        splits: part.OBJECTS,
        member_changes: part.OBJECTS,
        downtimes: part.OBJECTS,
        dead_replicas: part.OBJECTS,
        tombstones_held: part.OBJECTS,
        without_write_quorum: part.OBJECTS,
        replicas: part.OBJECTS,
        links: part.OBJECTS,
      }),
    },
    handle: (exchange) => exchange.json(200, statusDocument(exchange.router)),
  }),
];
