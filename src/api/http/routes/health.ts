import { KvorumError } from '../../../base/errors/error.js';
import { allOk, renderChecks } from '../../../observe/health.js';
import type { HealthCheck } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { queryText } from '../schema/fields.js';
import { printable } from '../format/query.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';

const TEXT = 'text/plain; charset=utf-8';

function statusOf(checks: readonly HealthCheck[]): number {
  return allOk(checks) ? 200 : 503;
}

function health(exchange: Exchange): void {
  const checks = exchange.router.liveness();
  exchange.send(statusOf(checks), TEXT, allOk(checks) ? 'OK' : 'FAILED');
}

/**
 * Responds to /healthz. Only liveness decides the status, so that a lost quorum never gets a healthy process killed.
 */
function healthJson(exchange: Exchange): void {
  const { router } = exchange;
  const live = router.liveness();
  const ready = router.readiness();
  const body = {
    status: allOk(live) ? 'ok' : 'failed',
    id: router.self,
    region: router.region,
    ready: allOk(ready),
    checks: ready.map(({ name, ok, detail }) => ({ name, ok, detail })),
  };
  exchange.json(statusOf(live), body);
}

const PROBE_FIELDS = {
  verbose: {
    query: { verbose: { ...part.TEXT, description: 'Lists the checks, unless it is false' } },
    read: ({ query }: Exchange): boolean => query.has('verbose') && query.get('verbose') !== 'false',
  },
  exclude: queryText('exclude', { description: 'Comma-separated names of checks to skip' }),
} as const;

function probe(
  exchange: Exchange,
  endpoint: string,
  all: readonly HealthCheck[],
  { exclude, verbose }: ValuesOf<typeof PROBE_FIELDS>,
): void {
  const excluded = exclude?.split(',') ?? [];
  const unknown = excluded.find((name) => !all.some((check) => check.name === name));
  if (unknown !== undefined) throw new KvorumError('bad_request', `There is no check ${printable(unknown)} to exclude`);
  const checks = all.filter(({ name }) => !excluded.includes(name));
  exchange.send(statusOf(checks), TEXT, renderChecks(endpoint, checks, verbose));
}

function probed(good: part.JsonSchema): RouteSpec['schema']['response'] {
  return { 200: good, 503: { ...good, description: 'A check fails' } };
}

/** Common parts of the probe routes. They ignore misspelt parameters, since a failed probe gets the process killed. */
const PROBE = {
  tag: 'health',
  takesUnknownNames: true,
  fields: PROBE_FIELDS,
  response: probed(part.text('All checks pass')),
} as const;

export const HEALTH_ROUTES: readonly RouteSpec[] = [
  route('GET', '/health', {
    id: 'health',
    needs: 'nothing',
    tag: 'health',
    summary: 'OK while the replica runs',
    response: probed(part.text('All checks pass')),
    handle: health,
  }),
  ...['/health/', '/healthz'].map((path) =>
    route('GET', path, {
      id: 'healthz',
      needs: 'nothing',
      tag: 'health',
      summary: 'Liveness as JSON, with all checks',
      response: probed(part.json('The replica is alive', { status: part.TEXT, id: part.TEXT, ready: part.FLAG })),
      handle: healthJson,
    }),
  ),
  route('GET', '/livez', {
    ...PROBE,
    id: 'livez',
    needs: 'nothing',
    summary: 'Whether the replica runs; never depends on a quorum',
    handle: (exchange, asked) => probe(exchange, 'livez', exchange.router.liveness(), asked),
  }),
  route('GET', '/readyz', {
    ...PROBE,
    id: 'readyz',
    fields: {
      ...PROBE_FIELDS,
      keyspaces: queryText('keyspace', { description: 'Comma-separated names of the only keyspaces to check' }),
    },
    needs: 'nothing',
    summary: 'Whether the replica takes reads and writes; ?verbose lists the checks, ?exclude=writes leaves one out',
    handle: (exchange, asked) => {
      exchange.router.departure.onProbe();
      probe(exchange, 'readyz', exchange.router.readiness(asked.keyspaces?.split(',')), asked);
    },
  }),
];
