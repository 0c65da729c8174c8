import { Buffer } from 'node:buffer';
import { KvorumError } from '../../../base/errors/error.js';
import { Libraries, NO_LIBRARIES } from '../../../commands/libraries.js';
import { functionsOf } from '../../libraries.js';
import { checkUse } from '../middleware/authorize.js';
import type { Exchange } from '../exchange.js';
import { decodeBase64 } from '../format/bytes.js';
import { member } from '../format/json.js';
import { route, type RouteSpec } from '../route.js';
import type { Field } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';

/** The socket timeout: longer than a request to the system group takes to fail, or a library to compile. */
const TIMEOUT_MS = 60_000;

const CODES: Field<readonly Uint8Array[]> = {
  body: { code_base64: { ...part.list(part.TEXT), writeOnly: true, description: 'The code of each library' } },
  isNeeded: true,
  read(_exchange, body) {
    const given = body === null ? undefined : member(body, 'code_base64');
    const invalid = new KvorumError('bad_request', '"code_base64" must be a list of strings in base64');
    if (!Array.isArray(given)) throw invalid;
    return given.map((text: unknown) => {
      const code = typeof text === 'string' ? decodeBase64(text) : null;
      if (code === null) throw invalid;
      return code;
    });
  },
};

const REMOVED: Field<readonly string[]> = {
  body: { unload: { ...part.list(part.TEXT), description: 'The names of libraries to delete first, if they exist' } },
  read(_exchange, body) {
    const given = (body === null ? undefined : member(body, 'unload')) ?? [];
    if (Array.isArray(given) && given.every((name) => typeof name === 'string')) return given;
    throw new KvorumError('bad_request', '"unload" must be a list of names');
  },
};

/** A backup holds the libraries, so its role reads them without a right to any key. */
function checkListing(exchange: Exchange): void {
  const { entitlement, rights } = exchange.principal;
  if (entitlement.backsUp) return;
  checkUse(exchange, exchange.router.defaultKeyspace, { commands: ['function|list'], access: 'read' });
  if (!rights.readsLibraries)
    throw new KvorumError('forbidden', 'Function libraries take the role read, without a keyspace or prefix');
}

function list(exchange: Exchange): void {
  checkListing(exchange);
  const control = functionsOf(exchange.router, 'function list');
  exchange.extendTimeout(TIMEOUT_MS);
  exchange.later(Promise.resolve(control instanceof KvorumError ? null : control.catchUp()), () => {
    checkListing(exchange);
    const { all } = control instanceof KvorumError ? NO_LIBRARIES : control.known;
    const libraries = all.map(({ name, source }) => ({ name, code_base64: Buffer.from(source).toString('base64') }));
    exchange.json(200, { libraries });
  });
}

function load(exchange: Exchange, sources: readonly Uint8Array[], removed: ReadonlySet<string>): void {
  const { router } = exchange;
  const control = functionsOf(router, 'function load');
  if (control instanceof KvorumError) throw control;
  exchange.extendTimeout(TIMEOUT_MS);
  const changed = control.change(
    async (before, compiler) => {
      const added = await compiler.compileAll(sources);
      if ('error' in added) throw refusal(added.error);
      const libraries = new Libraries(before.all.filter(({ name }) => !removed.has(name))).with(added);
      if (!(libraries instanceof Libraries)) throw refusal(libraries.error);
      exchange.checkRights();
      return { libraries, names: added.map(({ name }) => name) };
    },
    () => router.keepAlive(),
  );
  exchange.jsonLater(changed.then(({ names }) => ({ names })));
}

/** Converts a Redis error to printable ASCII, because it may quote a library and is shown in terminals. */
function refusal(line: string): KvorumError {
  return new KvorumError('bad_request', line.replace(/^ERR /, '').replace(/[^ -~]/g, '?'));
}

export const FUNCTION_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/functions', {
    id: 'functionLibraries',
    needs: 'read',
    uses: () => [],
    tag: 'admin',
    summary: 'The libraries of FUNCTION LOAD, with their code',
    response: part.responses([400], {
      200: part.json('In the order of their names', {
        libraries: part.list(part.record({ name: part.TEXT, code_base64: part.TEXT })),
      }),
    }),
    handle: list,
  }),
  route('POST', '/admin/functions', {
    id: 'loadFunctionLibraries',
    needs: 'write',
    uses: () => ({ commands: ['function|load', 'function|delete'], access: 'write' }),
    isAudited: true,
    tag: 'admin',
    summary: 'Load function libraries, all or none',
    description: 'Each replaces the library with its name, so the request may be repeated.',
    fields: { sources: CODES, removed: REMOVED },
    bodyBytes: 'batch',
    response: part.responses([400, 413, 415, 503, 504], {
      200: part.json('Every connected replica has them', { names: part.list(part.TEXT) }),
    }),
    handle: (exchange, { removed, sources }) => load(exchange, sources, new Set(removed)),
  }),
];
