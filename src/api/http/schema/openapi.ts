import type { fastifySwagger as Swagger } from '@fastify/swagger';
import { fastify, type FastifyServerOptions } from 'fastify';
import { withRealTicks } from '../../../base/timers.js';
import { VERSION } from '../../../version.js';
import type { RouteSchema, RouteSpec } from '../route.js';
import { PROBLEM } from './json-schema.js';

/**
 * No-op schema compilers, which keep Fastify from loading its own. Handlers validate what they read; the schemas only
 * document the API.
 */
export const NO_COMPILERS = {
  compilersFactory: {
    buildValidator: () => () => (): boolean => true,
    buildSerializer:
      () =>
      () =>
      (value: unknown): string =>
        JSON.stringify(value),
  },
} as unknown as NonNullable<FastifyServerOptions['schemaController']>;

const LOGINS = {
  password: { type: 'http', scheme: 'basic' },
  token: { type: 'http', scheme: 'bearer' },
} as const;

/** A route as the OpenAPI document describes it. */
export interface DescribedRoute {
  readonly method: RouteSpec['method'];
  readonly url: string;
  readonly schema: RouteSchema;
}

/** A temporary marker for an operation with an optional body, removed from the finished document. */
const OPTIONAL_BODY = 'x-optional-body';

interface Operation {
  readonly requestBody?: { required?: boolean };
  readonly responses?: Readonly<Record<string, { content?: unknown }>>;
  [OPTIONAL_BODY]?: boolean;
}

/**
 * Generates the OpenAPI document on a separate Fastify instance, on demand, since the plugin takes a tenth of a second
 * to load. The plugin makes every body required and gives every response a JSON body; both are corrected here.
 */
export async function openApiDocument(routes: readonly DescribedRoute[]): Promise<string> {
  const { fastifySwagger } = await import('@fastify/swagger');
  return await withRealTicks(() => describe(routes, fastifySwagger));
}

async function describe(routes: readonly DescribedRoute[], fastifySwagger: typeof Swagger): Promise<string> {
  const app = fastify({ schemaController: NO_COMPILERS, exposeHeadRoutes: true });
  app.addSchema(PROBLEM);
  await app.register(fastifySwagger, {
    openapi: { openapi: '3.1.0', info: { title: 'Kvorum', version: VERSION }, components: { securitySchemes: LOGINS } },
    refResolver: { buildLocalReference },
  });
  for (const { schema, ...route } of routes) {
    const { bodyMayBeAbsent = false, ...described } = schema;
    app.route({ ...route, schema: { ...described, [OPTIONAL_BODY]: bodyMayBeAbsent }, handler: () => undefined });
  }
  await app.ready();
  const document = app.swagger();
  const paths = (document.paths ?? {}) as Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  for (const operation of Object.values(paths).flatMap((path) => Object.values(path))) {
    if (operation[OPTIONAL_BODY] === true && operation.requestBody !== undefined)
      operation.requestBody.required = false;
    delete operation[OPTIONAL_BODY];
    delete operation.responses?.['304']?.content;
  }
  return JSON.stringify(document, withWideIntegers);
}

/** Without a format, generated clients read an integer into 32 bits, which hold neither a revision nor a time. */
function withWideIntegers(_name: string, value: { readonly type?: unknown } | null): unknown {
  return [value?.type].flat().includes('integer') ? { ...value, format: 'int64' } : value;
}

/** Keeps the names of shared schemas in the OpenAPI document. */
function buildLocalReference(schema: object, _base: unknown, _fragment: string, index: number): string {
  return '$id' in schema && typeof schema.$id === 'string' ? schema.$id : `schema-${index}`;
}
