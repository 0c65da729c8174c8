/** The route through which `kvorum import --follow` writes (importer/DESIGN.md). */
import { KvorumError } from '../../../base/errors/error.js';
import { wordOf } from '../../../commands/arguments.js';
import { PRIVATE_CHECK } from '../../../commands/private-calls.js';
import { ALL_CALLS, hasArity, keysOf } from '../../../commands/table.js';
import { PRIVATE_RECORDS_LEVEL } from '../../../kv/feature-level.js';
import { PRIVATE } from '../../../kv/private-records.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { member, type JsonObject } from '../format/json.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { KEYSPACE } from './backup.js';
import { argumentOf, COMMAND, parseCall, parseCalls, runLogged, type ParsedCall } from './commands.js';

const TAG = String.raw`\{[^}]{1,64}\}`;
const STATE = `(?:${PRIVATE.group}marker|${PRIVATE.import}\\w{1,32})${TAG}`;
const TRANSIT = `${PRIVATE.transit}[\\d:]{1,32}${TAG}`;

/** The importer's own calls, with the form of their first key. So the route reaches no record of a move or a load. */
const OWN_CALLS: ReadonlyMap<string, RegExp> = new Map(
  Object.entries({
    [PRIVATE_CHECK]: STATE,
    'private.get': STATE,
    'private.set': STATE,
    'private.del': `${STATE}|${TRANSIT}`,
    'private.take': TRANSIT,
    'private.copy': TRANSIT,
    'private.dump': TRANSIT,
    'import.begin': TAG,
    'import.count': TAG,
    'import.end': TAG,
    flushdb: '',
  }).map(([name, form]) => [name, new RegExp(`^(?:${form})$`)]),
);

const parseImportCall: typeof parseCall = (words, keyspace, prefixer): ParsedCall => {
  const name = Array.isArray(words) && words.length > 0 ? wordOf(argumentOf(words[0])) : '';
  const [form, spec] = [OWN_CALLS.get(name), ALL_CALLS.get(name)];
  if (form === undefined || spec === undefined) return parseCall(words, keyspace, prefixer);
  const args = (words as readonly unknown[]).slice(1).map(argumentOf);
  const keys = hasArity(spec, args) ? keysOf(spec, args) : null;
  if (
    keys === null ||
    !form.test(keys[0] ?? '') ||
    keys.slice(1).some(({ length }) => length > keyspace.limits.keyBytes)
  )
    throw new KvorumError('bad_request', `The arguments of ${name} are not those of an import`);
  return { name, args, spec, keys };
};

function run(exchange: Exchange, keyspace: Keyspace, commands: unknown): void {
  if (!keyspace.can.order)
    throw new KvorumError('unsupported_by_engine', `Keyspace ${keyspace.name} has no leader, and so no import mode`);
  runLogged(exchange, keyspace, {
    ...parseCalls({ commands }, keyspace, parseImportCall),
    level: PRIVATE_RECORDS_LEVEL,
  });
}

export const IMPORT_ROUTES: readonly RouteSpec[] = [
  route('POST', '/admin/import', {
    id: 'importCommands',
    needs: 'admin',
    tag: 'admin',
    summary: 'Run one step of `kvorum import --follow` at one partition',
    description:
      "As `commands` of POST /commands, with the calls that read and swap the importer's private records, and that begin and end import mode.",
    fields: {
      keyspace: KEYSPACE,
      commands: {
        body: { commands: { ...part.list(COMMAND), writeOnly: true, description: 'The commands of one log entry' } },
        isNeeded: true,
        read: (_exchange: Exchange, body: JsonObject | null) => member(body ?? {}, 'commands'),
      },
    },
    bodyBytes: 'batch',
    response: part.responses([400, 404, 409, 413, 415, 503, 504], {
      200: part.json('The replies', {
        replies: part.list({ description: 'As those of POST /commands' }),
        revision: part.COUNT,
        ...part.ACKNOWLEDGED,
      }),
    }),
    handle: (exchange, { commands, keyspace }) => run(exchange, keyspace, commands),
  }),
];
