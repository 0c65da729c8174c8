// COMMAND and its subcommands. All of their output is derived from the metadata of the commands.

import { arityMatches, categoriesOf, keyArguments, type Description } from '../../../commands/facts.js';
import {
  accessOf,
  NO_POSITIONS,
  NUMKEYS,
  anyNumber,
  oneOf,
  optional,
  pattern,
  string,
  type Argument,
} from '../../../commands/syntax.js';
import type { Client } from '../client.js';
import { globMatcher } from '../../../base/glob.js';
import { checkLookups } from '../checks.js';
import { checkPattern } from '../patterns.js';
import { SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { LocalCommand, RespCommand } from './command.js';
import { container, type Subcommand } from './subcommands.js';

/** The registry as COMMAND uses it. COMMAND is itself an entry of that registry. */
export interface CommandTable {
  readonly all: readonly RespCommand[];
  find(name: string): RespCommand | undefined;
}

type Described = RespCommand | Description;

/** The subcommands of a server command or of a data command. */
function subcommandsOf(command: Described | undefined): readonly Description[] {
  return command !== undefined && 'kind' in command ? (command.subcommands ?? command.shown?.subcommands ?? []) : [];
}

/**
 * Writes the ten elements of COMMAND INFO, with empty tips and key specifications. `parent` is the command itself, or
 * the container of a subcommand.
 */
function writeInfo(out: ReplyWriter, command: Described | undefined, parent: RespCommand | undefined): void {
  if (command === undefined || parent === undefined) {
    out.nil();
    return;
  }
  const shown = 'shown' in command ? command.shown : undefined;
  const [first, last, step] = shown?.keys ?? command.keys ?? NO_POSITIONS;
  const subcommands = subcommandsOf(command);
  out.array(10);
  out.text(command.name);
  out.integer(shown?.arity ?? command.arity);
  out.set(command.flags.length);
  for (const flag of command.flags) out.simple(flag);
  out.integer(first);
  out.integer(last);
  out.integer(step);
  const categories = categoriesOf(command, parent.group);
  out.set(categories.length);
  for (const category of categories) out.simple(`@${category}`);
  out.array(0);
  out.array(0);
  out.array(subcommands.length);
  for (const subcommand of subcommands) writeInfo(out, subcommand, parent);
}

function writeArguments(out: ReplyWriter, list: readonly Argument[]): void {
  out.array(list.length);
  for (const { arguments: inner, flags, name, since, token, type } of list) {
    out.map((inner === undefined ? 3 : 2) + [token, since, flags, inner].filter((field) => field !== undefined).length);
    out.text('name');
    out.text(name);
    out.text('type');
    out.text(type);
    if (inner === undefined) {
      out.text('display_text');
      out.text(name);
    }
    if (token !== undefined) {
      out.text('token');
      out.text(token);
    }
    if (since !== undefined) {
      out.text('since');
      out.text(since);
    }
    if (flags !== undefined) {
      out.text('flags');
      out.set(flags.length);
      for (const flag of flags) out.simple(flag);
    }
    if (inner === undefined) continue;
    out.text('arguments');
    writeArguments(out, inner);
  }
}

function writeDocs(out: ReplyWriter, command: Described, group: string): void {
  const syntax = command.arguments ?? [];
  const subcommands = subcommandsOf(command);
  out.text(command.name);
  out.map(3 + Number(syntax.length > 0) + Number(subcommands.length > 0));
  out.text('summary');
  out.text(command.summary);
  out.text('since');
  out.text(command.since);
  out.text('group');
  out.text(group);
  if (syntax.length > 0) {
    out.text('arguments');
    writeArguments(out, syntax);
  }
  if (subcommands.length === 0) return;
  out.text('subcommands');
  out.map(subcommands.length);
  for (const subcommand of subcommands) writeDocs(out, subcommand, group);
}

/** Looks up a command or subcommand by a name such as `get`, `client` or `client|id`. */
function findNamed(table: CommandTable, fullName: string): Described | undefined {
  const [name = ''] = fullName.split('|', 1);
  const command = table.find(name);
  if (name === fullName) return command;
  return subcommandsOf(command).find((subcommand) => subcommand.name === fullName);
}

function named(table: CommandTable, request: Request): (Described | undefined)[] {
  const found: (Described | undefined)[] = [];
  for (let at = 2; at < request.count; at++) found.push(findNamed(table, request.byteString(at).toLowerCase()));
  return found;
}

function parentOf(table: CommandTable, command: Described | undefined): RespCommand | undefined {
  return command === undefined ? undefined : table.find(command.name.split('|', 1)[0] ?? '');
}

function groupOf(table: CommandTable, command: Described): string {
  return parentOf(table, command)?.group ?? '';
}

/** COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern] */
function list(table: CommandTable, request: Request, out: ReplyWriter): void {
  const all = table.all.flatMap((command) =>
    [command, ...subcommandsOf(command)].map((described) => ({ command, described })),
  );
  const isFiltered = request.count === 5 && request.is(2, 'filterby');
  const by = isFiltered ? (['module', 'aclcat', 'pattern'] as const).find((word) => request.is(3, word)) : undefined;
  if (request.count > 2 && by === undefined) {
    out.error(SYNTAX_ERROR.message);
    return;
  }
  const wanted = by === undefined ? '' : request.byteString(4);
  const tooLong = checkPattern(wanted.length);
  if (tooLong !== null) return out.error(tooLong.message);
  const category = wanted.toLowerCase();
  const matches = globMatcher(wanted, true);
  const found = all.filter(({ command, described }) => {
    if (by === 'aclcat') return categoriesOf(described, command.group).some((one) => one === category);
    return by === 'pattern' ? matches(described.name) : by === undefined;
  });
  out.array(found.length);
  for (const { described } of found) out.text(described.name);
}

/** The command named in the arguments of COMMAND GETKEYS. */
function commandIn(table: CommandTable, request: Request): RespCommand | undefined {
  return table.find(request.byteString(2).toLowerCase());
}

type KeyFacts = Pick<Description, 'arity' | 'keys' | 'movableKeys' | 'arguments' | 'keyAccess'>;

/** The command or subcommand that the arguments of COMMAND GETKEYS name. */
function keyFactsOf(command: RespCommand, request: Request): KeyFacts | undefined {
  const subcommands = subcommandsOf(command);
  if (subcommands.length > 0 && request.count > 3) {
    return subcommands.find(({ name }) => request.is(3, name.slice(command.name.length + 1)));
  }
  return {
    ...command,
    arity: command.shown?.arity ?? command.arity,
    ...(command.shown?.movableKeys && { movableKeys: command.shown.movableKeys }),
  };
}

/** COMMAND GETKEYS and COMMAND GETKEYSANDFLAGS. */
function getKeys(command: RespCommand | undefined, request: Request, out: ReplyWriter, withFlags: boolean): void {
  const facts = command && keyFactsOf(command, request);
  if (facts === undefined) return out.error('ERR Invalid command specified');
  const hasKeys = (facts.keys?.[0] ?? 0) > 0 || facts.movableKeys !== undefined;
  if (!hasKeys || command?.group === 'pubsub') return out.error('ERR The command has no key arguments');
  const args = request.argumentsAfter(2);
  if (!arityMatches(facts.arity, args.length + 1)) {
    return out.error('ERR Invalid number of arguments specified for command');
  }
  const declared = accessOf(facts.arguments ?? []);
  const access = facts.keyAccess?.(args);
  const keys = keyArguments(facts, args);
  const lacksKeys = keys.length === 0 || (facts.arguments?.includes(NUMKEYS) && facts.movableKeys?.(args).length === 0);
  if (lacksKeys && command?.flags.includes('no_mandatory_keys') === false) {
    return out.error('ERR Invalid arguments specified for command');
  }
  out.array(keys.length);
  for (const [index, key] of keys.entries()) {
    if (withFlags) out.array(2);
    out.bulk(key);
    if (!withFlags) continue;
    const flags = (access ?? declared[index] ?? declared.at(-1))?.split(' ') ?? [];
    out.set(flags.length);
    for (const flag of flags) out.simple(flag);
  }
}

const FACTS: Pick<Description, 'flags' | 'categories'> = {
  flags: ['loading', 'stale'],
  categories: { add: ['connection'] },
};

const LIST_FILTERS = [string('module-name', 'MODULE'), string('category', 'ACLCAT'), pattern('pattern', 'PATTERN')];

function infoOf(table: CommandTable, request: Request, out: ReplyWriter): void {
  const tooMany = checkLookups(request);
  if (tooMany !== null) return out.error(tooMany.message);
  const commands = request.count === 2 ? table.all : named(table, request);
  out.array(commands.length);
  for (const command of commands) writeInfo(out, command, parentOf(table, command));
}

function subcommands(table: CommandTable): readonly Subcommand[] {
  return [
    {
      ...FACTS,
      name: 'command|count',
      arity: 2,
      since: '2.8.13',
      summary: 'Get total number of commands',
      help: ['', 'Return the total number of commands in this server.'],
      run: (_client, _request, out) => out.integer(table.all.length),
    },
    {
      ...FACTS,
      name: 'command|list',
      arity: -2,
      arguments: [optional(oneOf('filterby', LIST_FILTERS, 'FILTERBY'))],
      since: '7.0.0',
      summary: 'Get an array of command names',
      help: [
        '[FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]',
        'Return a list of all commands in this server.',
      ],
      run: (_client, request, out) => list(table, request, out),
    },
    {
      ...FACTS,
      name: 'command|info',
      arity: -2,
      arguments: [anyNumber(string('command-name'))],
      since: '2.8.13',
      summary: 'Get array of specific command details, or all when no argument is given.',
      help: ['[<command-name> ...]', 'Return details about the commands, or about all when none is named.'],
      run: (_client, request, out) => infoOf(table, request, out),
    },
    {
      ...FACTS,
      name: 'command|docs',
      arity: -2,
      arguments: [anyNumber(string('command-name'))],
      since: '7.0.0',
      summary: 'Get array of specific command documentation',
      help: ['[<command-name> ...]', 'Return documentation of the commands, or of all when none is named.'],
      run: (_client, request, out) => {
        const tooMany = checkLookups(request);
        if (tooMany !== null) return out.error(tooMany.message);
        const asked = request.count === 2 ? table.all : named(table, request);
        const commands = asked.filter((command) => command !== undefined);
        out.map(commands.length);
        for (const command of commands) writeDocs(out, command, groupOf(table, command));
      },
    },
    {
      ...FACTS,
      name: 'command|getkeys',
      arity: -3,
      arguments: [string('command'), anyNumber(string('arg'))],
      since: '2.8.13',
      summary: 'Extract keys given a full command',
      help: ['<full-command>', 'Return the keys from a full command.'],
      run: (_client, request, out) => getKeys(commandIn(table, request), request, out, false),
    },
    {
      ...FACTS,
      name: 'command|getkeysandflags',
      arity: -3,
      arguments: [string('command'), anyNumber(string('arg'))],
      since: '7.0.0',
      summary: 'Extract keys and access flags given a full Redis command',
      help: ['<full-command>', 'Return the keys and the access flags from a full command.'],
      run: (_client, request, out) => getKeys(commandIn(table, request), request, out, true),
    },
  ];
}

export function createCommandCommand(table: CommandTable): LocalCommand {
  const everything = (_client: Client, _request: Request, out: ReplyWriter): void => {
    out.array(table.all.length);
    for (const command of table.all) writeInfo(out, command, command);
  };
  return container(
    {
      ...FACTS,
      name: 'command',
      arity: -1,
      group: 'server',
      since: '2.8.13',
      summary: 'Get array of command details',
    },
    subcommands(table),
    everything,
  );
}
