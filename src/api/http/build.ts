import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { fastify, type FastifyInstance } from 'fastify';
import { isKvorumError, KvorumError, toKvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { PAGE_HEADERS } from '../page.js';
import { whenKeyspaceIsSettled } from '../unknown-keyspace.js';
import { identify } from './middleware/authorize.js';
import { isRefused } from './middleware/closing.js';
import { isGzip, wantsGzip } from './format/coding.js';
import type { ServerContext } from './context.js';
import { Exchange } from './exchange.js';
import { IMPORT_ROUTES } from './routes/import.js';
import { REVERT_ROUTES } from './routes/revert.js';
import { NO_COMPILERS, openApiDocument, type DescribedRoute } from './schema/openapi.js';
import { readBody } from './middleware/read-body.js';
import { route, type RouteSpec } from './route.js';
import { ADMIN_ROUTES } from './routes/admin.js';
import { ARCHIVE_ROUTES } from './routes/archive.js';
import { BACKUP_ROUTES } from './routes/backup.js';
import { TXN_ROUTES } from './routes/txn.js';
import { BATCH_ROUTES } from './routes/batch.js';
import { CERTIFICATE_ROUTES } from './routes/certificates.js';
import { COMMAND_ROUTES } from './routes/commands.js';
import { CONDITIONAL_ROUTES } from './routes/conditional.js';
import { ELEMENT_ROUTES } from './routes/elements.js';
import { FAILOVER_ROUTES } from './routes/failovers.js';
import { FUNCTION_ROUTES } from './routes/functions.js';
import { HEALTH_ROUTES } from './routes/health.js';
import { ITEM_ROUTES } from './routes/item.js';
import { KVS_ROUTES } from './routes/kvs.js';
import { LEADERLESS_ROUTES } from './routes/leaderless.js';
import { liveRoutes } from './routes/live.js';
import { loadRoutes } from './routes/load.js';
import { KEYSPACE_ROUTES } from './routes/keyspaces.js';
import { MEMBER_ROUTES } from './routes/members.js';
import { PLACEMENT_ROUTES } from './routes/placement.js';
import { RANGE_ROUTES } from './routes/range.js';
import { REBALANCE_ROUTES } from './routes/rebalance.js';
import { RECOVER_ROUTES } from './routes/recover.js';
import { QUORUM_ROUTES } from './routes/quorum.js';
import { REGION_ROUTES } from './routes/regions.js';
import { REPLICA_STATUS_ROUTES } from './routes/replica-status.js';
import { SCAN_ROUTES } from './routes/scan.js';
import { STATUS_ROUTES } from './routes/status.js';
import { LEASE_ROUTES } from './routes/leases.js';
import { UPDATE_ROUTES } from './routes/update.js';
import { USER_ROUTES } from './routes/users.js';
import { WATCH_ROUTES } from './routes/watch.js';
import { document } from './schema/json-schema.js';
import { LIMITS } from '../../base/limits.js';
import { withRealTicks } from '../../base/timers.js';

const KIB = 1024;
/** JSON escapes a byte as up to six characters (`\u0000`). */
const JSON_EXPANSION = 6;
const SMALL_BODY_BYTES = 16 * KIB;
/** Fastify's limit on path parameters, set beyond any URL: key limits are checked in bytes after decoding. */
const PARAMETER_LENGTH_MAX = LIMITS.httpHeadBytes;

export interface Application {
  /** The Fastify instance, which node:http calls for each request and tests inject requests into. */
  readonly app: FastifyInstance;
  readonly routes: RouteTable;
}

/** Builds the HTTP API as a Fastify application that listens on no socket. */
export function buildApplication(context: ServerContext, bodyBytesMax: number): Promise<Application> {
  return withRealTicks(() => build(context, bodyBytesMax));
}

async function build(context: ServerContext, bodyBytesMax: number): Promise<Application> {
  const routes = new RouteTable();
  const app = fastify({
    schemaController: NO_COMPILERS,
    logger: false,
    exposeHeadRoutes: true,
    bodyLimit: bodyBytesMax,
    genReqId: requestIds(),
    requestIdHeader: false,
    return503OnClosing: false,
    routerOptions: { maxParamLength: PARAMETER_LENGTH_MAX },
    rewriteUrl,
    frameworkErrors: (error, request, reply) => new Exchange(context, request, reply, 'other').fail(translate(error)),
  });
  // Clients of `/kvs` send their causal metadata in the body of a GET; guard.ts allows that on those paths only.
  app.addHttpMethod('GET', { hasBody: true, overrideExisting: true });
  app.decorateRequest('principal', null);
  app.decorateRequest('response', null);
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', (request, payload, done) => {
    const onBody: typeof done = (error, body?: Buffer) => {
      if ((body?.length ?? 0) >= LIMITS.largeValueBytes) context.router.onLargeData();
      done(error, body);
    };
    readBody(context.buffers, request, payload, onBody);
  });
  app.setErrorHandler((error, request, reply) => {
    new Exchange(context, request, reply, 'other').fail(translate(error));
  });
  // Unknown paths are answered before the body is read, since no route will authenticate their client.
  app.addHook('onRequest', (request, reply, done) => {
    request.response = reply.raw;
    if (!request.is404) return done();
    const exchange = new Exchange(context, request, reply, 'other');
    if (!servedPage(exchange, context)) answerNotFound(exchange, routes);
  });
  registerAll(app, routes, context, bodyBytesMax);
  await app.ready();
  return { app, routes };
}

function registerAll(app: FastifyInstance, routes: RouteTable, context: ServerContext, bodyBytesMax: number): void {
  const described: DescribedRoute[] = [];
  let openApi: Promise<string> | undefined;
  const openApiRoute = route('GET', '/openapi.json', {
    id: 'openapi',
    needs: 'nothing',
    tag: 'admin',
    operation: 'openapi',
    summary: 'This document',
    response: { 200: document('OpenAPI 3.1', { type: 'object' }) },
    handle: (exchange) => {
      openApi ??= openApiDocument(described);
      openApi.then(
        (text) => exchange.json(200, text),
        (error: unknown) => exchange.fail(toKvorumError(error)),
      );
    },
  });
  const bodyBytes = bodyLimits(context, bodyBytesMax);
  const all = [
    ...ITEM_ROUTES,
    ...CONDITIONAL_ROUTES,
    ...BATCH_ROUTES,
    ...TXN_ROUTES,
    ...SCAN_ROUTES,
    ...RANGE_ROUTES,
    ...UPDATE_ROUTES,
    ...LEASE_ROUTES,
    ...ELEMENT_ROUTES,
    ...COMMAND_ROUTES,
    ...WATCH_ROUTES,
    ...STATUS_ROUTES,
    ...liveRoutes(context),
    ...loadRoutes(context),
    ...HEALTH_ROUTES,
    ...ADMIN_ROUTES,
    ...CERTIFICATE_ROUTES,
    ...KEYSPACE_ROUTES,
    ...BACKUP_ROUTES,
    ...ARCHIVE_ROUTES,
    ...REVERT_ROUTES,
    ...IMPORT_ROUTES,
    ...FUNCTION_ROUTES,
    ...MEMBER_ROUTES,
    ...PLACEMENT_ROUTES,
    ...REBALANCE_ROUTES,
    ...RECOVER_ROUTES,
    ...LEADERLESS_ROUTES,
    ...QUORUM_ROUTES,
    ...REPLICA_STATUS_ROUTES,
    ...FAILOVER_ROUTES,
    ...REGION_ROUTES,
    ...KVS_ROUTES,
    ...USER_ROUTES,
    openApiRoute,
  ];
  for (const spec of all) {
    const prefixes = spec.perKeyspace === true ? ['', '/keyspaces/:keyspace'] : [''];
    for (const prefix of prefixes) {
      const { method, path } = spec;
      routes.add(method, prefix + path);
      described.push({ method, url: prefix + path, schema: describe(spec, prefix) });
      register(app, context, spec, prefix, bodyBytes[spec.bodyBytes ?? 'small']);
    }
  }
}

function bodyLimits(
  { router }: ServerContext,
  bodyBytesMax: number,
): Readonly<Record<NonNullable<RouteSpec['bodyBytes']>, number>> {
  const valueBytes = Math.max(...router.keyspaces.map(({ limits }) => limits.valueBytes));
  const value = Math.min(bodyBytesMax, JSON_EXPANSION * valueBytes + SMALL_BODY_BYTES);
  return { value, batch: bodyBytesMax, small: Math.min(bodyBytesMax, SMALL_BODY_BYTES) };
}

function register(
  app: FastifyInstance,
  context: ServerContext,
  spec: RouteSpec,
  prefix: string,
  bodyLimit: number,
): void {
  const { method, path, operation } = spec;
  app.route({
    method,
    url: prefix + path,
    bodyLimit,
    onRequest: (request, reply, done) => identify(context, spec, request, reply, done),
    handler: (request, reply) => {
      if (isRefused(request.raw.socket)) {
        reply.hijack();
        return;
      }
      const exchange = new Exchange(context, request, reply, operation);
      if (refusedContent(exchange)) return;
      const handle = (): void => exchange.run(() => spec.handle(exchange));
      if (prefix === '') return handle();
      const fail = (error: KvorumError): void => exchange.fail(error);
      exchange.run(() => whenKeyspaceIsSettled(context.router, exchange.parameter('keyspace') ?? '', handle, fail));
    },
  });
}

/** Derives the OpenAPI schema for one prefix: adds the keyspace parameter, and makes the operation id unique. */
function describe({ schema, path }: RouteSpec, prefix: string): RouteSpec['schema'] {
  const slash = path.endsWith('/') ? 'Slash' : '';
  const suffix = prefix === '' ? slash : `In${slash}`;
  const described = { ...schema, operationId: schema.operationId + suffix };
  if (prefix === '') return described;
  const params = schema.params ?? { type: 'object', properties: {}, required: [] };
  const keyspace = { type: 'string', description: 'A keyspace of the topology' };
  return {
    ...described,
    params: { ...params, properties: { ...(params['properties'] as object), keyspace } },
  };
}

/** Returns the generator of request ids. The client's `X-Request-Id` is used if it is safe to echo (rule F6). */
function requestIds(): (request: IncomingMessage) => string {
  const prefix = randomBytes(4).toString('hex');
  let count = 0;
  return (request) => {
    const given = request.headers['x-request-id'];
    if (typeof given === 'string' && /^[A-Za-z0-9-]{1,64}$/.test(given)) return given;
    count++;
    return `${prefix}-${count.toString(36)}`;
  };
}

/**
 * Escapes percent signs once more, so that Fastify hands over path parameters undecoded. It would otherwise decode them
 * as UTF-8 and reject invalid sequences, while keys are arbitrary bytes.
 */
function rewriteUrl(request: IncomingMessage): string {
  const url = request.url ?? '/';
  const query = url.indexOf('?');
  const path = query < 0 ? url : url.slice(0, query);
  const literal = path.replaceAll('%', '%25').replaceAll('#', '%23').replaceAll(';', '%3B');
  return literal + (query < 0 ? '' : url.slice(query));
}

/**
 * Serves a file of the web page, and returns true if it does. The page is not a route, so that `/` remains an unknown
 * path for other clients and methods.
 */
function servedPage(exchange: Exchange, { page }: ServerContext): boolean {
  const { method } = exchange.request;
  if (page === null || (method !== 'GET' && method !== 'HEAD')) return false;
  const file = page.find(exchange.url.split('?', 1)[0] ?? '', exchange.header('accept'));
  if (file === null) return false;
  exchange.later(file, ({ bytes, gzipped, type }) => {
    const headers = Object.entries(PAGE_HEADERS).flat();
    if (!wantsGzip(exchange.header('accept-encoding'), bytes.length)) exchange.send(200, type, bytes, headers);
    else exchange.send(200, type, gzipped, [...headers, 'content-encoding', 'gzip']);
  });
  return true;
}

function answerNotFound(exchange: Exchange, routes: RouteTable): void {
  const { method } = exchange.request;
  const path = exchange.url.split('?', 1)[0] ?? '/';
  const allowed = routes.methodsOf(path);
  if (allowed.length > 0) {
    const allow = allowed.join(', ');
    const error = new KvorumError('method_not_allowed', `${method} is not among ${allow}`, {
      extra: { allow: allowed },
    });
    exchange.fail(error, ['allow', allow]);
    return;
  }
  const slashes = /^\/(?:keyspaces\/[^/]+\/)?kv\/.+\//.test(path);
  const hint = slashes ? 'a slash within a key is written %2F' : '/openapi.json describes all that there are';
  const link = ['link', '</openapi.json>; rel="service-desc"'];
  exchange.fail(new KvorumError('route_not_found', `There is no such path; ${hint}`), link);
}

/** Maps Fastify's errors to the error catalogue. */
function translate(error: unknown): KvorumError {
  const { code, statusCode } = isError(error) ? (error as { code?: unknown; statusCode?: unknown }) : {};
  if (isKvorumError(error)) return error;
  switch (code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return new KvorumError('unsupported_media_type', 'The Content-Type is malformed');
    case 'FST_ERR_BAD_URL':
      return new KvorumError('bad_request', 'The path is malformed');
    default:
  }
  if (typeof statusCode === 'number' && statusCode >= 400 && statusCode < 500) return new KvorumError('bad_request');
  return toKvorumError(error);
}

/**
 * Refuses a partial body (RFC 9110 §14.5), or one in an encoding other than gzip (§8.4): stored verbatim, it would not
 * be the value that the client meant. Returns true if the request was refused.
 */
function refusedContent(exchange: Exchange): boolean {
  const { method } = exchange.request;
  if ((method === 'GET' || method === 'HEAD') && exchange.body === null) return false;
  if (exchange.header('content-range') !== undefined) {
    exchange.fail(new KvorumError('bad_request', 'A value is written as a whole: Content-Range is not supported'));
    return true;
  }
  const coding = exchange.header('content-encoding');
  if (coding === undefined || /^[\s,]*(?:identity[\s,]*)*$/i.test(coding)) return false;
  if (isGzip(coding)) return false;
  const detail = 'The body is not decoded: send it without Content-Encoding, or with gzip';
  exchange.fail(new KvorumError('unsupported_media_type', detail), ['accept-encoding', 'gzip']);
  return true;
}

interface Entry {
  readonly pattern: RegExp;
  readonly methods: Set<string>;
}

/** The methods that each path accepts, for the Allow header of a 405 response. */
class RouteTable {
  readonly #entries = new Map<string, Entry>();

  /** Registers a method for a path in Fastify's notation. */
  add(method: string, path: string): void {
    const entry = this.#entries.get(path) ?? { pattern: patternOf(path), methods: new Set() };
    entry.methods.add(method);
    if (method === 'GET') entry.methods.add('HEAD');
    this.#entries.set(path, entry);
  }

  /** Returns the sorted methods of a path; none if no route matches it. */
  methodsOf(path: string): readonly string[] {
    const methods = new Set<string>();
    for (const entry of this.#entries.values()) {
      if (entry.pattern.test(path)) for (const method of entry.methods) methods.add(method);
    }
    return [...methods].sort();
  }
}

function patternOf(path: string): RegExp {
  const escaped = path.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  return new RegExp(`^${escaped.replace(/:[a-z]+/g, '[^/]+')}$`);
}
