/** The routes through which `kvorum undo` and `restore --rewind` act (transfer/revert/DESIGN.md). */
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { KEYSPACES_MAX } from '../../../config/options.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { Keyspace } from '../../../replica/router.js';
import { decodeUnits, type Unit, type WriteMode } from '../../../transfer/revert/target.js';
import { hurryArchivers, stepRewind, systemFor } from '../../revert-steps.js';
import { RevertWrites } from '../../revert-writes.js';
import type { Exchange } from '../exchange.js';
import { member, type JsonObject } from '../format/json.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { route, type RouteSpec } from '../route.js';
import { inQuery, text, type Field } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';
import { neededCount, neededName } from './archive.js';
import { KEYSPACE, octetsOf } from './backup.js';

const ADMIN = { needs: 'admin', tag: 'admin' } as const;
const ID = neededCount('id', 'The id of the rewind');

const KEYSPACES: Field<readonly string[]> = {
  body: { keyspaces: part.list(part.TEXT) },
  isNeeded: true,
  read: (exchange: Exchange, body: JsonObject | null) => {
    const names = member(body ?? {}, 'keyspaces');
    if (!Array.isArray(names) || names.length > 2 * KEYSPACES_MAX || names.some((name) => typeof name !== 'string'))
      throw new KvorumError('bad_request', '"keyspaces" must be a list of names');
    const unknown = (names as string[]).find((name) => exchange.router.keyspace(name) === undefined);
    if (unknown !== undefined)
      throw new KvorumError('unknown_keyspace', `There is no keyspace ${JSON.stringify(unknown)}`);
    return names as string[];
  },
};

const STEPPED = part.responses([400, 404, 409, 415, 503, 504], {
  200: part.json('The record of the rewind, and the cluster time', { rewind: { type: 'object' }, nowMs: part.COUNT }),
});

function unitsOf(exchange: Exchange): readonly Unit[] {
  try {
    return decodeUnits(octetsOf(exchange));
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new KvorumError('bad_request', `The body is no list of units: ${error.message}`);
  }
}

function write(exchange: Exchange, keyspace: Keyspace, mode: WriteMode): void {
  const { author, router } = exchange;
  const units = unitsOf(exchange);
  systemFor(router);
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const written = new RevertWrites(router, keyspace, mode, author).run(units).then(
    (outcomes) => exchange.json(200, { outcomes }),
    (error: unknown) => {
      if (!(error instanceof KvorumError)) throw error;
      failOrForward(exchange, keyspace, 'write', error);
    },
  );
  exchange.later(written, () => undefined);
}

export const REVERT_ROUTES: readonly RouteSpec[] = [
  route('POST', '/admin/revert/hurry', {
    ...ADMIN,
    id: 'hurryArchivers',
    isAudited: false,
    summary: 'Let each archiver store a segment with all writes so far',
    fields: {},
    response: part.responses([400, 415, 503, 504], {
      200: part.json('Whether an archiver runs', { running: part.FLAG }),
    }),
    handle: (exchange) => exchange.jsonLater(hurryArchivers(exchange.router).then((running) => ({ running }))),
  }),
  route('POST', '/admin/revert/close', {
    ...ADMIN,
    id: 'beginRewind',
    summary: 'Close keyspaces to clients for a rewind, or take over an unfinished one',
    fields: {
      after: neededCount('after', 'The id of the last rewind, or 0'),
      owner: neededName('owner', "The command's random id, by which a repetition of this request is known"),
      target: neededName('target', "The archive's address"),
      atMs: neededCount('at_ms', 'The time to which the keyspaces go back'),
      keyspaces: KEYSPACES,
      prefix: text('prefix', { description: 'One character for each byte' }),
    },
    response: STEPPED,
    handle: (exchange, { prefix = '', ...step }) => {
      if (prefix.length > LIMITS.keyBytesCeiling) throw new KvorumError('key_too_large', '"prefix" is too long');
      exchange.jsonLater(stepRewind(exchange.router, { step: 'close', ...step, prefix }));
    },
  }),
  route('POST', '/admin/revert/write', {
    ...ADMIN,
    id: 'advanceRewind',
    summary: 'Record that a rewind is about to change keys',
    fields: {
      id: ID,
      abandonedMs: neededCount('abandoned_ms', 'A time at which the archive has the closed keyspaces'),
    },
    response: STEPPED,
    handle: (exchange, step) => exchange.jsonLater(stepRewind(exchange.router, { step: 'write', ...step })),
  }),
  route('POST', '/admin/revert/open', {
    ...ADMIN,
    id: 'endRewind',
    summary: 'End a rewind, which opens its keyspaces',
    description: 'With the id 0 it gives up any unfinished rewind, and leaves the keys as they are.',
    fields: { id: ID },
    response: STEPPED,
    handle: (exchange, step) => exchange.jsonLater(stepRewind(exchange.router, { step: 'open', ...step })),
  }),
  route('POST', '/admin/revert/keys', {
    ...ADMIN,
    id: 'revertKeys',
    summary: 'Write the keys of an undo, on the condition of their revisions, or those of a rewind',
    description: 'The body is binary, and only kvorum writes it.',
    fields: {
      keyspace: KEYSPACE,
      rewindId: inQuery(neededCount('rewind', 'The id of the rewind, or 0')),
      load: inQuery(neededCount('load', 'A random number for all requests of the command')),
    },
    bodyBytes: 'batch',
    response: part.responses([400, 404, 409, 413, 415, 503, 504], {
      200: part.json('The outcome of each unit', { outcomes: part.list(part.TEXT) }),
    }),
    handle: (exchange, { keyspace, ...mode }) => write(exchange, keyspace, mode),
  }),
];
