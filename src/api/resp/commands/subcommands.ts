import { wordOf } from '../../../commands/arguments.js';
import { unknownSubcommand } from '../../../commands/container.js';
import { arityMatches } from '../../../commands/facts.js';
import type { Client } from '../client.js';
import { describedSubcommand, subcommandNamed } from '../metadata.js';
import { Refusal, wrongArity } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { CommandFacts, LocalCommand, Subcommand } from './command.js';
import { notOffered } from './refused.js';

export type { Subcommand };

/** Builds a command that dispatches to subcommands, and adds HELP. `alone` handles a call without a subcommand. */
export function container(
  facts: Omit<CommandFacts, 'keys' | 'subcommands'> & Pick<LocalCommand, 'followsWakeUps'>,
  subcommands: readonly Subcommand[],
  alone?: LocalCommand['run'],
): LocalCommand {
  const all = [...subcommands, helpOf(facts, subcommands, alone !== undefined)];
  const command: LocalCommand = {
    ...facts,
    kind: 'local',
    keys: [0, 0, 0],
    subcommands: all,
    run: (client, request, out) => {
      client.takenFor ??=
        facts.name === 'sentinel' && request.count === 2 && request.is(1, 'masters') ? 'sentinel' : 'server';
      if (request.count === 1) alone?.(client, request, out);
      else runSubcommand(command, client, request, out);
    },
  };
  return command;
}

function helpOf(
  { categories, name: command, since }: Pick<CommandFacts, 'categories' | 'name' | 'since'>,
  subcommands: readonly Subcommand[],
  worksAlone: boolean,
): Subcommand {
  const lines = [
    `${command.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
    ...(worksAlone ? ['(no subcommand)', '    Return details about all commands.'] : []),
    ...subcommands.flatMap(({ help: [usage, ...text], name }) => [
      `${name.slice(command.length + 1).toUpperCase()} ${usage}`.trimEnd(),
      ...text.map((line) => `    ${line}`),
    ]),
    'HELP',
    '    Print this help.',
  ];
  return {
    name: `${command}|help`,
    arity: 2,
    flags: ['loading', 'stale'],
    ...(categories?.add && { categories }),
    since: Number.parseInt(since, 10) < 5 ? '5.0.0' : since,
    summary: 'Show helpful text about the different subcommands',
    help: [''],
    run: (_client, _request, out) => {
      out.array(lines.length);
      for (const line of lines) out.simple(line);
    },
  };
}

const NO_SLOT_MANAGEMENT = 'the cluster places its partitions itself; CLUSTER SHARDS and `kvorum status` show them';
const SLOT_MANAGEMENT = `addslots addslotsrange bumpepoch count-failure-reports countkeysinslot delslots delslotsrange
  failover flushslots forget getkeysinslot links meet myshardid replicas replicate reset saveconfig set-config-epoch
  setslot slaves`.split(/\s+/);
const NO_ALLOCATOR = 'V8 manages the memory';

/** The subcommands of Redis that are refused by name. Like refused commands, they are omitted from COMMAND. */
const NOT_OFFERED: ReadonlyMap<string, string> = new Map([
  ...SLOT_MANAGEMENT.map((name) => [`cluster ${name}`, NO_SLOT_MANAGEMENT] as const),
  ['memory malloc-stats', NO_ALLOCATOR],
  ['memory purge', NO_ALLOCATOR],
  ['script debug', 'a script runs at the leader, which cannot stop for a debugger'],
]);

/** Refuses a request with an unknown subcommand, or with the wrong number of arguments for its subcommand. */
export function subcommandRefusal(command: CommandFacts, request: Request): Refusal | null {
  if ((command.subcommands ?? command.shown?.subcommands) === undefined || request.count === 1) return null;
  const found = describedSubcommand(command, request);
  if (found !== undefined) return arityMatches(found.arity, request.count) ? null : wrongArity(found.name);
  const name = `${command.name} ${wordOf(request.bytes(1))}`;
  const reason = NOT_OFFERED.get(name);
  if (reason !== undefined) return new Refusal(notOffered(name, reason).error, 'unsupported_operation');
  return Refusal.ofReply(unknownSubcommand(command.name, request.bytes(1)));
}

function runSubcommand(command: LocalCommand, client: Client, request: Request, out: ReplyWriter): void {
  const why = subcommandRefusal(command, request);
  if (why === null) subcommandNamed(command, request)?.run(client, request, out);
  else out.error(why.message);
}

/** Redis prints arguments as C strings: up to the first NUL. */
export function cString(text: string): string {
  const nul = text.indexOf('\0');
  return nul === -1 ? text : text.slice(0, nul);
}
