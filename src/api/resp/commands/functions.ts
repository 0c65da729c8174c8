/**
 * FUNCTION, which reads and changes the libraries in the system group. Each subcommand is a function of the libraries, so
 * that a transaction can run several in a row and store the outcome at once.
 */
import { commandDenial } from '../../../access/rights.js';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { KvorumError } from '../../../base/errors/error.js';
import { globMatcher } from '../../../base/glob.js';
import { cStringOf, stringOf, wordOf } from '../../../commands/arguments.js';
import { Budget, UNLIMITED } from '../../../commands/budget.js';
import type { Arguments } from '../../../commands/definition.js';
import { decodeLibraries, encodeLibraries } from '../../../commands/function-dump.js';
import { Libraries, NO_LIBRARIES, type Library } from '../../../commands/libraries.js';
import type { LibraryCompiler } from '../../../commands/library-compiler.js';
import type { ErrorReply } from '../../../commands/replies.js';
import { oneOf, optional, string, word } from '../../../commands/syntax.js';
import type { Reply } from '../../../commands/types.js';
import type { FunctionControl } from '../../../replica/system-control.js';
import { stepsPerByte } from '../../../replica/streams/pubsub/costs.js';
import { functionsOf } from '../../libraries.js';
import type { Client } from '../client.js';
import { unlessCutOff } from '../cut-off.js';
import { subcommandNamed } from '../metadata.js';
import { checkPattern, spendSteps } from '../patterns.js';
import { errorLine } from '../replies.js';
import { writeReply, type ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { deny } from '../rights.js';
import type { Answer, CommandFlag, LaterCommand } from './command.js';
import { container, subcommandRefusal, type Subcommand } from './subcommands.js';

/** The input of a subcommand: its arguments, and the libraries on which it runs. */
interface Asked {
  readonly client: Client;
  /** The subcommand's name as the client has spelt it. */
  readonly spelling: string;
  readonly args: Arguments;
  readonly libraries: Libraries;
}

/** The outcome of a subcommand. `reply` is computed when it is written, because it may be large. */
export interface Outcome {
  readonly libraries: Libraries;
  readonly reply: () => Reply;
}

type Edit = (asked: Asked, compiler: LibraryCompiler) => Promise<Outcome | ErrorReply> | Outcome | ErrorReply;

/** A subcommand of FUNCTION. `run` is its fallback while the cluster cannot have libraries. */
type FunctionSubcommand = Subcommand & { readonly read?: (asked: Asked) => Reply; readonly edit?: Edit };

const OK: Reply = { status: 'OK' };
const NOT_FOUND: ErrorReply = { error: 'ERR Library not found' };
const BAD_FLUSH_MODE: ErrorReply = { error: 'ERR FUNCTION FLUSH only supports SYNC|ASYNC option' };
/** The length to which an argument is cut in an error. */
const QUOTED_BYTES_MAX = 1024;

function quoted(argument: Uint8Array): string {
  return cStringOf(argument.subarray(0, QUOTED_BYTES_MAX));
}

function tooManyArguments(name: string): ErrorReply {
  return { error: `ERR unknown subcommand or wrong number of arguments for '${name}'. Try FUNCTION HELP.` };
}

/** Refuses a subcommand unless it is allowed. The user may have lost the right while this replica was catching up. */
function denial(client: Client, name: string, isAllowed = client.principal.rights.mayRun(name)): ErrorReply | null {
  if (isAllowed) return null;
  return { error: deny(client, commandDenial(name)).message };
}

function done(libraries: Libraries | ErrorReply, reply = OK): Outcome | ErrorReply {
  return libraries instanceof Libraries ? { libraries, reply: () => reply } : libraries;
}

const load: Edit = async ({ args, libraries }, compiler) => {
  const unknown = args.slice(0, -1).find((option) => wordOf(option) !== 'replace');
  if (unknown !== undefined) return { error: `ERR Unknown option given: ${quoted(unknown)}` };
  const library = await compiler.compile(args.at(-1) as Uint8Array, (name) => args.length === 1 && libraries.has(name));
  return 'error' in library ? library : done(libraries.with([library]), latin1ToBytes(library.name));
};

const remove: Edit = ({ args: [argument], libraries }) => {
  const name = quoted(argument as Uint8Array);
  return libraries.has(name) && name.length === argument?.length ? done(libraries.without(name)) : NOT_FOUND;
};

function isFlushMode(args: Arguments): boolean {
  return args.length === 0 || (args.length === 1 && ['async', 'sync'].includes(wordOf(args[0])));
}

const flush: Edit = ({ args, libraries, spelling }) => {
  if (args.length > 1) return tooManyArguments(spelling);
  return isFlushMode(args) ? done(libraries.all.length === 0 ? libraries : NO_LIBRARIES) : BAD_FLUSH_MODE;
};

/** Sends heartbeats while a payload is checksummed or decompressed. The limits of libraries bound that work. */
function meterOf({ server }: Client): Budget {
  return new Budget(UNLIMITED, server.keepAlive);
}

const restore: Edit = async ({ args, client, libraries, spelling }, compiler) => {
  if (args.length > 2) return tooManyArguments(spelling);
  const policy = args.length === 2 ? wordOf(args[1]) : 'append';
  if (!['append', 'flush', 'replace'].includes(policy)) {
    return { error: 'ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.' };
  }
  const sources = decodeLibraries(args[0] as Uint8Array, meterOf(client));
  const restored = 'error' in sources ? sources : await compiler.compileAll(sources);
  if ('error' in restored) return restored;
  const taken = policy === 'append' ? restored.find(({ name }) => libraries.has(name)) : undefined;
  if (taken !== undefined) return { error: `ERR Library ${taken.name} already exists` };
  return done((policy === 'flush' ? NO_LIBRARIES : libraries).with(restored));
};

function dump({ client, libraries }: Asked): Reply {
  const sources = libraries.all.map(({ source }) => source);
  return denial(client, 'function|dump') ?? encodeLibraries(sources, meterOf(client));
}

function mapOf(fields: Readonly<Record<string, Reply>>): Reply {
  return { map: Object.entries(fields).map(([name, value]) => [latin1ToBytes(name), value]) };
}

function described({ functions, name, source }: Library, withCode: boolean): Reply {
  return mapOf({
    library_name: latin1ToBytes(name),
    engine: latin1ToBytes('LUA'),
    functions: [...functions.values()].map((info) =>
      mapOf({
        name: latin1ToBytes(info.name),
        description: info.description === null ? null : latin1ToBytes(info.description),
        flags: { set: info.flags.map((status) => ({ status })) },
      }),
    ),
    ...(withCode && { library_code: source }),
  });
}

function list({ args, client, libraries: { all } }: Asked): Reply {
  let withCode = false;
  let pattern: Uint8Array | undefined;
  for (let at = 0; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (option === 'withcode' && !withCode) withCode = true;
    else if (option === 'libraryname' && pattern === undefined) {
      pattern = args[++at];
      if (pattern === undefined) return { error: 'ERR library name argument was not given' };
    } else return { error: `ERR Unknown argument ${quoted(args[at] as Uint8Array)}` };
  }
  const tooLong = checkPattern(pattern?.length ?? 0);
  if (tooLong !== null) return { error: tooLong.message };
  const glob = pattern === undefined ? '*' : stringOf(pattern);
  const tooSlow = spendSteps(client, stepsPerByte(glob) * all.reduce((sum, { name }) => sum + name.length, 0));
  if (tooSlow !== null) return { error: tooSlow.message };
  const matches = globMatcher(glob, true);
  const listed = all.filter(({ name }) => matches(name));
  const denied =
    withCode && listed.length > 0 ? denial(client, 'function|list', client.principal.rights.readsLibraries) : null;
  return denied ?? listed.map((library) => described(library, withCode));
}

/** No function is ever seen running: each ends before its replica serves another command. */
function stats({ libraries }: Pick<Asked, 'libraries'>): Reply {
  const counts = mapOf({ libraries_count: libraries.all.length, functions_count: libraries.functionCount });
  return mapOf({ running_script: null, engines: mapOf({ LUA: counts }) });
}

function controlOf({ server }: Client, request?: Request): FunctionControl | KvorumError {
  return functionsOf(server.router, request === undefined ? 'function' : `function ${wordOf(request.bytes(1))}`);
}

const refused: Subcommand['run'] = (client, request, out) => {
  const why = controlOf(client, request);
  const error = why instanceof KvorumError ? why : new KvorumError('busy', 'The feature level has just risen');
  client.server.router.countRefused('resp', error.code);
  out.error(errorLine(error));
};

const READS: readonly CommandFlag[] = ['noscript'];
const REMOVES: readonly CommandFlag[] = ['write', 'noscript'];
const ADDS: readonly CommandFlag[] = ['write', 'denyoom', 'noscript'];
const since = '7.0.0';

const SUBCOMMANDS: readonly FunctionSubcommand[] = [
  {
    name: 'function|load',
    arity: -3,
    flags: ADDS,
    arguments: [optional(word('REPLACE')), string('function-code')],
    since,
    summary: 'Create a function with the given arguments (name, code, description)',
    help: ['[REPLACE] <FUNCTION CODE>', 'Create a new library with the given library name and code.'],
    edit: load,
    run: refused,
  },
  {
    name: 'function|delete',
    arity: 3,
    flags: REMOVES,
    arguments: [string('library-name')],
    since,
    summary: 'Delete a function by name',
    help: ['<LIBRARY NAME>', 'Delete the given library.'],
    edit: remove,
    run: (_client, _request, out) => writeReply(out, NOT_FOUND),
  },
  {
    name: 'function|list',
    arity: -2,
    flags: READS,
    arguments: [optional(string('library-name-pattern', 'LIBRARYNAME')), optional(word('WITHCODE'))],
    since,
    summary: 'List information about all the functions',
    help: ['[LIBRARYNAME PATTERN] [WITHCODE]', 'Return the name, engine, functions and code of the libraries.'],
    read: list,
    run: (_client, _request, out) => out.array(0),
  },
  {
    name: 'function|stats',
    arity: 2,
    flags: ['noscript', 'allow_busy'],
    since,
    summary: 'Return information about the function currently running (name, description, duration)',
    help: ['', 'Return the numbers of libraries and functions.'],
    read: stats,
    run: (_client, _request, out) => writeReply(out, stats({ libraries: NO_LIBRARIES })),
  },
  {
    name: 'function|kill',
    arity: 2,
    flags: ['noscript', 'allow_busy'],
    since,
    summary: 'Kill the function currently in execution.',
    help: ['', 'Kill the current running function: there is none, as each ends before another command runs.'],
    run: (_client, _request, out) => out.error('NOTBUSY No scripts in execution right now.'),
  },
  {
    name: 'function|flush',
    arity: -2,
    flags: REMOVES,
    arguments: [optional(oneOf('async', [word('ASYNC'), word('SYNC')]))],
    since,
    summary: 'Deleting all functions',
    help: ['[ASYNC|SYNC]', 'Delete all the libraries.'],
    edit: flush,
    run: (_client, request, out) => writeReply(out, isFlushMode(request.copyArguments(2)) ? OK : BAD_FLUSH_MODE),
  },
  {
    name: 'function|dump',
    arity: 2,
    flags: READS,
    since,
    summary: 'Dump all functions into a serialized binary payload',
    help: ['', 'Return a serialized payload of all libraries, which FUNCTION RESTORE takes.'],
    read: dump,
    run: refused,
  },
  {
    name: 'function|restore',
    arity: -3,
    flags: ADDS,
    arguments: [
      string('serialized-value'),
      optional(oneOf('policy', [word('FLUSH'), word('APPEND'), word('REPLACE')])),
    ],
    since,
    summary: 'Restore all the functions on the given payload',
    help: [
      '<PAYLOAD> [FLUSH|APPEND|REPLACE]',
      'Restore the libraries of a payload, all or none:',
      '* FLUSH: delete all existing libraries.',
      '* APPEND (default): fail if one of the libraries exists.',
      '* REPLACE: replace the libraries that exist.',
    ],
    edit: restore,
    run: refused,
  },
];

const CONTAINER = container(
  {
    name: 'function',
    arity: -2,
    flags: [],
    group: 'scripting',
    categories: { without: 'scripting' },
    since,
    summary: 'A container for function commands',
  },
  SUBCOMMANDS,
);

/** A request that reads or changes libraries, with a copy of its arguments. */
export class FunctionRequest {
  readonly control: FunctionControl;
  readonly #subcommand: FunctionSubcommand;
  readonly #asked: Omit<Asked, 'libraries'>;

  /** Null for a request that does not depend on libraries, and while the cluster cannot have any. */
  static of(client: Client, request: Request): FunctionRequest | null {
    const subcommand = subcommandNamed({ name: 'function', subcommands: SUBCOMMANDS }, request);
    const control = controlOf(client);
    if (control instanceof KvorumError || subcommandRefusal(CONTAINER, request) !== null) return null;
    if (subcommand === undefined || (subcommand.read ?? subcommand.edit) === undefined) return null;
    return new FunctionRequest(control, subcommand, {
      client,
      spelling: request.byteString(1),
      args: request.copyArguments(2),
    });
  }

  private constructor(control: FunctionControl, subcommand: FunctionSubcommand, asked: Omit<Asked, 'libraries'>) {
    this.control = control;
    this.#subcommand = subcommand;
    this.#asked = asked;
  }

  get changes(): boolean {
    return this.#subcommand.edit !== undefined;
  }

  read(libraries: Libraries): Reply {
    return this.#subcommand.read?.({ ...this.#asked, libraries }) ?? null;
  }

  async apply(libraries: Libraries, compiler: LibraryCompiler): Promise<Outcome> {
    const { edit, name } = this.#subcommand;
    if (edit === undefined) return { libraries, reply: () => this.read(libraries) };
    const outcome = await edit({ ...this.#asked, libraries }, compiler);
    if ('error' in outcome) return { libraries, reply: () => outcome };
    const denied = outcome.libraries === libraries ? null : denial(this.#asked.client, name);
    return denied === null ? outcome : { libraries, reply: () => denied };
  }
}

/** Stores the libraries that `edit` leaves, and writes the names of the changed ones to the audit log. */
export async function changeLibraries<Edited extends Pick<Outcome, 'libraries'>>(
  client: Client,
  control: FunctionControl,
  edit: (libraries: Libraries, compiler: LibraryCompiler) => Promise<Edited>,
): Promise<Edited> {
  const { server } = client;
  let before = NO_LIBRARIES;
  const edited = await control.change((libraries, compiler) => edit((before = libraries), compiler), server.keepAlive);
  const names = edited.libraries.changedSince(before).join(' ');
  if (names !== '') server.audit(client, 'changeFunctions', { libraries: names.slice(0, QUOTED_BYTES_MAX) }, 'ok');
  return edited;
}

/** Answers a request of a transaction that changes no library, from the libraries that this replica has. */
export function answerHere(client: Client, request: Request, out: ReplyWriter): void {
  const asked = FunctionRequest.of(client, request);
  if (asked === null || asked.changes) CONTAINER.run(client, request, out);
  else writeReply(out, asked.read(asked.control.known));
}

async function answerLater(client: Client, asked: FunctionRequest): Promise<Answer> {
  const { control } = asked;
  client.matchSteps = 0;
  if (asked.changes) {
    const { reply } = await changeLibraries(client, control, (libraries, compiler) => asked.apply(libraries, compiler));
    return (out) => writeReply(out, reply());
  }
  await unlessCutOff(client, control.catchUp());
  return (out) => writeReply(out, asked.read(control.known));
}

export const FUNCTION: LaterCommand = {
  ...CONTAINER,
  kind: 'later',
  run(client, request) {
    const asked = FunctionRequest.of(client, request);
    return asked === null ? (out) => CONTAINER.run(client, request, out) : answerLater(client, asked);
  },
};
