/** Data commands whose first argument names a subcommand and whose second is a key: OBJECT, XGROUP and XINFO. */
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { cStringOf, wordOf } from './arguments.js';
import type { Arguments, CallSpec, Definition, Run } from './definition.js';
import { arityMatches, type Description } from './facts.js';
import { wrongArity, type ErrorReply } from './replies.js';
import { arityOf, NO_POSITIONS, type Argument } from './syntax.js';

export interface SubcommandDefinition extends Pick<Description, 'name' | 'flags' | 'since' | 'summary'> {
  /** The arguments after the subcommand's name. */
  readonly arguments: readonly Argument[];
  /** Overrides the arity derived from `arguments`. It counts both names. */
  readonly arity?: number;
  /** Receives the subcommand's name as its first argument. */
  readonly run: Run;
}

export interface ContainerDefinition extends Omit<Definition, 'arguments' | 'flags' | 'run'> {
  readonly subcommands: readonly SubcommandDefinition[];
  /** The lines of HELP between its heading and its own entry. */
  readonly help: readonly string[];
}

const KEY_POSITIONS = [2, 2, 1] as const;
/** The length to which Redis truncates the name of an unknown subcommand. */
const QUOTED_BYTES_MAX = 128;

export function unknownSubcommand(container: string, name: Uint8Array | undefined): ErrorReply {
  const quoted = cStringOf(name).slice(0, QUOTED_BYTES_MAX);
  return { error: `ERR unknown subcommand '${quoted}'. Try ${container.toUpperCase()} HELP.` };
}

/** The subcommand that a call of a container names; the command itself if it has no subcommands or none is named. */
export function calledCommand(spec: CallSpec, args: Arguments): Description | undefined {
  const subcommands = spec.shown?.subcommands;
  if (subcommands === undefined || args.length === 0) return spec;
  const name = `${spec.name}|${wordOf(args[0])}`;
  return subcommands.find((subcommand) => subcommand.name === name);
}

function helpOf({ help, name, since }: ContainerDefinition): SubcommandDefinition {
  const heading = `${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`;
  const run: Run = ({ level }) => {
    const own = level < REDIS_7_4_LEVEL ? '    Prints this help.' : '    Print this help.';
    return [heading, ...help, 'HELP', own].map((status) => ({ status }));
  };
  const summary = 'Show the subcommands';
  return { name: `${name}|help`, flags: ['loading', 'stale'], since, summary, arguments: [], run };
}

/** Builds the definition of a container, with its HELP. It goes through the log if any subcommand writes. */
export function container(definition: ContainerDefinition): Definition {
  const { name } = definition;
  const { help: _help, subcommands: given, ...facts } = definition;
  const subcommands = [...given, helpOf(definition)].map((subcommand) => {
    const arity = arityOf(subcommand.arguments);
    const keys = subcommand.arguments.length === 0 ? NO_POSITIONS : KEY_POSITIONS;
    return { arity: arity + Math.sign(arity), keys, ...subcommand };
  });
  const byWord = new Map(subcommands.map((subcommand) => [subcommand.name.slice(name.length + 1), subcommand]));
  return {
    flags: [],
    arguments: [],
    arity: -2,
    keys: KEY_POSITIONS,
    writes: given.some(({ flags }) => flags.includes('write')),
    creates: given.some(({ flags }) => flags.includes('denyoom')),
    shown: { keys: NO_POSITIONS, subcommands },
    ...facts,
    run(tx, args) {
      const subcommand = byWord.get(wordOf(args[0]));
      if (subcommand === undefined) return unknownSubcommand(name, args[0]);
      return arityMatches(subcommand.arity, args.length + 1) ? subcommand.run(tx, args) : wrongArity(subcommand.name);
    },
  };
}
