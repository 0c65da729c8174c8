// Declares routes. A declaration lists the permission, the fields and the responses of one method and path; `route`
// compiles it into a handler that parses and authorizes each request in the same order.
//
// Invariant: a route's own handler runs only after all its fields are valid and the client's rights are checked, so a
// refused request has no effect.

import { useHashOf } from '../../kv/eviction/use-sketch.js';
import type { Keyspace, Unwritten } from '../../replica/router.js';
import { prepareUnwritten } from '../databases.js';
import { checkEngine, needsCalls, needsOrder, type EngineNeed } from '../leaderless.js';
import { assertDefined } from '../../base/assert.js';
import { checkNeed, checkUse, type Need, type Used } from './middleware/authorize.js';
import { detailsOf } from './middleware/audit.js';
import type { Exchange } from './exchange.js';
import { BODIES } from './schema/body.js';
import { refuseConditions } from './schema/conditions.js';
import type { Field } from './schema/fields.js';
import { refuseItemFields, SESSION_HEADERS } from './schema/item-fields.js';
import type { JsonObject } from './format/json.js';
import { KnownNames } from './schema/known-names.js';
import {
  objectOf,
  RAW_VALUE,
  REFUSALS,
  type Described,
  type JsonSchema,
  type Properties,
} from './schema/json-schema.js';

/** The fields of a route by name. Those without `read` are only described here, and parsed where they are used. */
type Fields = Readonly<Record<string, Described | Field<unknown>>>;

export type ValuesOf<F> = { readonly [Name in keyof F]: F[Name] extends Field<infer Value> ? Value : undefined };

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

interface Shared {
  /** Serves the route under `/keyspaces/:keyspace` as well. */
  readonly perKeyspace?: true;
  readonly bodyBytes?: 'value' | 'batch' | 'small';
}

/** A route in the form that build.ts registers. */
export interface RouteSpec extends Shared {
  readonly method: Method;
  /** The path in Fastify's notation: `:key` matches one segment, still percent-encoded. */
  readonly path: string;
  /** The `op` label of the request metrics. */
  readonly operation: string;
  readonly needs: Need;
  readonly isAudited: boolean;
  readonly schema: RouteSchema;
  /** Handles a request, at once or from a later callback. An exception becomes a problem document. */
  handle(exchange: Exchange): void;
}

export interface RouteSchema {
  readonly summary: string;
  readonly description?: string;
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly params?: JsonSchema;
  readonly querystring?: JsonSchema;
  readonly headers?: JsonSchema;
  readonly body?: JsonSchema;
  readonly bodyMayBeAbsent?: boolean;
  readonly security?: readonly Readonly<Record<string, readonly string[]>>[];
  readonly response: Readonly<Record<number, JsonSchema>>;
}

/** The OpenAPI security alternatives. The empty one stands for a cluster without users. */
const LOGINS = [{}, { password: [] }, { token: [] }] as const;

/** The declaration of one method and path. Both request parsing and the OpenAPI document are derived from it. */
interface Declaration<F> extends Shared {
  readonly id: string;
  readonly tag: 'kv' | 'admin' | 'health' | 'causal';
  /** The `op` label of the request metrics; defaults to the tag. */
  readonly operation?: string;
  /** The permission that the route requires. */
  readonly needs: Need;
  /** Whether each request gets an audit line. Defaults to true for admin routes other than GET. */
  readonly isAudited?: boolean;
  /** Returns the commands and keys that a request stands for. Every route that needs `read` or `write` has it. */
  readonly uses?: (values: ValuesOf<F>) => Used | readonly Used[];
  readonly summary: string;
  readonly description?: string;
  /**
   * Makes leaderless keyspaces refuse the route. The text begins the error message, and says why a leader is needed.
   */
  readonly needsOrder?: string;
  /** Like `needsOrder`, but merging keyspaces serve the route. */
  readonly needsCalls?: string;
  /** Whether a write may add a key, and so creates an unwritten database. By default all but a DELETE may. */
  readonly addsKeys?: (values: ValuesOf<F>, unwritten: Unwritten) => boolean;
  /** The write honours If-Match and If-None-Match; other writes refuse them. */
  readonly conditional?: true;
  /** The response of the matching read, whose members are ignored so that it can be changed and sent back. */
  readonly echoes?: object;
  /** Turns off the check for misspelt parameters and members. */
  readonly takesUnknownNames?: true;
  readonly fields?: F;
  /** With `optional`, the body may be absent. With `value`, a body that is not JSON is the raw value. */
  readonly bodyIs?: 'optional' | 'value';
  /** Replaces the default lookup of keyspace and body. Returns null if it has forwarded the request. */
  readonly open?: (exchange: Exchange) => { readonly keyspace: Keyspace; readonly body: JsonObject } | null;
  readonly response: Readonly<Record<number, JsonSchema>>;
  /** Handles a request, at once or from a later callback. An exception becomes a problem document. */
  readonly handle: (exchange: Exchange, values: ValuesOf<F>, keyspace: Keyspace) => void;
}

type Reader = readonly [string, Field<unknown>['read']];

function engineNeedOf(declared: Pick<Declaration<Fields>, 'needsCalls' | 'needsOrder'>): EngineNeed | undefined {
  if (declared.needsOrder !== undefined) return needsOrder(declared.needsOrder);
  return declared.needsCalls === undefined ? undefined : needsCalls(declared.needsCalls);
}

/** Compiles a declaration into a route, whose handler parses the fields, checks rights and then calls `handle`. */
export function route<const F extends Fields = Fields>(
  method: Method,
  path: string,
  { operation, perKeyspace, bodyBytes = 'small', ...declared }: Declaration<F>,
): RouteSpec {
  const { bodyIs, conditional, description, handle, id, needs, open, response, summary, tag } = declared;
  const engineNeed = engineNeedOf(declared);
  const { isAudited = (needs === 'admin' || needs === 'backup') && method !== 'GET' } = declared;
  const fields: readonly (readonly [string, Described | Field<unknown>])[] = Object.entries(declared.fields ?? {});
  const isFirst = (field: Described): boolean => field.path !== undefined && open === undefined;
  const readers = (beforeBody: boolean): readonly Reader[] =>
    fields.flatMap(([name, field]) => ('read' in field && isFirst(field) === beforeBody ? [[name, field.read]] : []));
  const [first, others] = [readers(true), readers(false)];
  const expires = fields.some(([name]) => name === 'expiry');
  const described = fields.map(([, field]) => field);
  const schema = requestSchema(perKeyspace === true ? [SESSION_HEADERS, ...described] : described, bodyIs);
  const changes = method !== 'GET' && needs !== 'read';
  const facts = { changes, perKeyspace: perKeyspace === true, echoed: Object.keys(declared.echoes ?? {}) };
  const names = declared.takesUnknownNames === true ? null : new KnownNames(facts, described);
  const impliedKeyspace = (exchange: Exchange): string =>
    exchange.parameter('keyspace') ?? (perKeyspace === true ? exchange.router.defaultKeyspace.name : '');
  const readBody = described.some(({ body }) => body !== undefined) ? BODIES[bodyIs ?? 'json'] : BODIES.none;
  return {
    method,
    path,
    bodyBytes,
    operation: operation ?? tag,
    needs,
    isAudited,
    ...(perKeyspace === true && { perKeyspace }),
    schema: {
      summary,
      operationId: id,
      tags: [tag],
      response: needs === 'nothing' ? response : { ...response, ...REFUSALS },
      ...(needs !== 'nothing' && { security: LOGINS }),
      ...schema,
      ...(description !== undefined && { description }),
    },
    handle: (exchange) => {
      if (isAudited) exchange.audited = { action: id, details: {} };
      exchange.onlyReads = !changes;
      exchange.checkRights = () => checkNeed(exchange, needs);
      exchange.checkRights(); // Rights are checked again, since the body may have taken 30 s to arrive.
      if (exchange.query.size > 0) names?.checkQuery(exchange.query, impliedKeyspace(exchange));
      if (method !== 'GET' && conditional !== true) refuseConditions(exchange);
      if (perKeyspace === true) exchange.openSession(exchange.sessionHeader);
      const opened = open?.(exchange);
      if (opened === null) return;
      const keyspace = opened?.keyspace ?? exchange.keyspace();
      checkEngine(exchange.router, keyspace, engineNeed);
      const values: Record<string, unknown> = {};
      for (const [name, read] of first) values[name] = read(exchange, null, keyspace);
      const body = opened?.body ?? readBody(exchange);
      if (body !== null) names?.checkBody(body, impliedKeyspace(exchange));
      if (exchange.audited !== null) exchange.audited.details = detailsOf(exchange.query, body, described);
      if (engineNeed !== undefined) refuseItemFields(exchange, body, keyspace, expires);
      for (const [name, read] of others) values[name] = read(exchange, body, keyspace);
      if (needs === 'read' || needs === 'write') {
        const used = (): readonly Used[] => usedBy(declared, values as ValuesOf<F>);
        exchange.checkRights = () => {
          if (exchange.principal.unlimited) return;
          for (const each of used()) checkUse(exchange, keyspace, each);
        };
        exchange.checkRights();
        exchange.checkPause(needs, () => used().some(({ access }) => access !== 'read'));
        noteUses(exchange, keyspace, used(), changes);
      }
      const run = (): void => handle(exchange, values as ValuesOf<F>, keyspace);
      if (keyspace.unwritten === undefined || perKeyspace !== true) return run();
      const adds = declared.addsKeys?.(values as ValuesOf<F>, keyspace.unwritten) ?? method !== 'DELETE';
      runUnwritten(exchange, keyspace, needs === 'write' && adds, run);
    },
  };
}

function usedBy<F>({ uses }: Pick<Declaration<F>, 'uses'>, values: ValuesOf<F>): readonly Used[] {
  return [assertDefined(uses, 'a route on keys states what it stands for')(values)].flat();
}

/** Resets the idle times (OBJECT IDLETIME) of the keys that a request names, and tells its trace of them. */
function noteUses({ router, trace }: Exchange, keyspace: Keyspace, used: readonly Used[], changes: boolean): void {
  trace?.onData(
    keyspace.name,
    used.flatMap(({ keys = [] }) => keys),
    changes,
  );
  for (const { keys = [], keyspace: { name } = keyspace } of used)
    for (const key of keys) router.accounts.of(name).recency.use(useHashOf(key));
}

/** The socket timeout of a request that waits for the system group, and for the first leaders of a database. */
const UNWRITTEN_MS = 25_000;

/** Runs a request to an unwritten database once the database is created, or confirmed to be still unwritten. */
function runUnwritten(exchange: Exchange, keyspace: Keyspace, creates: boolean, run: () => void): void {
  const asked = exchange.query.get('consistency') ?? keyspace.defaultConsistency;
  // A session may have written through another replica.
  const preparing = prepareUnwritten(
    exchange.router,
    keyspace,
    creates,
    exchange.sessionHeader === null ? asked : 'all',
  );
  exchange.extendTimeout(UNWRITTEN_MS);
  exchange.later(preparing ?? Promise.resolve(), () => {
    exchange.checkRights();
    run();
  });
}

function requestSchema(fields: readonly Described[], bodyIs: 'optional' | 'value' | undefined): Partial<RouteSchema> {
  const named = (place: 'path' | 'query' | 'header'): JsonSchema | null => {
    const properties: Properties = Object.assign({}, ...fields.map((field) => field[place]));
    const needed = place === 'path' ? Object.keys(properties) : [];
    return Object.keys(properties).length === 0 ? null : { type: 'object', properties, required: needed };
  };
  const [path, query, header] = [named('path'), named('query'), named('header')];
  const object = objectOf(...fields);
  const hasBody = fields.some(({ body }) => body !== undefined);
  return {
    ...(path !== null && { params: path }),
    ...(query !== null && { querystring: query }),
    ...(header !== null && { headers: header }),
    ...(hasBody && {
      body: bodyIs === 'value' ? { content: { 'application/json': { schema: object }, ...RAW_VALUE } } : object,
      bodyMayBeAbsent: bodyIs === 'optional',
    }),
  };
}
