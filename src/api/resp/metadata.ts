import type { CallSpec } from '../../commands/definition.js';
import type { Description, Facts } from '../../commands/facts.js';
import type { Request } from './request.js';

/** The metadata of a command that is served over the Redis protocol, without its handlers (commands/command.ts). */
export interface CommandMetadata extends Facts, Partial<Pick<CallSpec, 'blocks' | 'work' | 'writes'>> {
  /** Marks a command without the flag `write` whose effect other clients may see: a script or a message. */
  readonly hasEffect?: true;
  /** The work of this server command is bounded, so a transaction may hold any number of them. */
  readonly isCheap?: boolean;
  readonly subcommands?: readonly Description[];
}

/** The subcommand that word `at` of the request names. */
export function subcommandNamed<Subcommand extends Description>(
  { name, subcommands }: { readonly name: string; readonly subcommands?: readonly Subcommand[] },
  request: Request,
  at = 1,
): Subcommand | undefined {
  return subcommands?.find((one) => request.is(at, one.name.slice(name.length + 1)));
}

/** The metadata of the subcommand that word `at` names, of a server command or of a data command. */
export function describedSubcommand(command: CommandMetadata, request: Request, at = 1): Description | undefined {
  const subcommands = command.subcommands ?? command.shown?.subcommands;
  return subcommands && subcommandNamed({ name: command.name, subcommands }, request, at);
}

/** True if the command, or the subcommand that the request names, is flagged `denyoom`. */
export function needsMemory(command: CommandMetadata, request: Request): boolean {
  const subcommand = request.count > 1 ? describedSubcommand(command, request) : undefined;
  return (subcommand ?? command).flags.includes('denyoom');
}

/** True if other clients may see an effect of the command: it changes keys, publishes, or runs a script. */
export function writes({ flags, hasEffect, writes: isLogged }: CommandMetadata): boolean {
  return isLogged === true || flags.includes('write') || hasEffect === true;
}

/** True if a read counts as a use of its keys, for eviction and idle times. `noTouch` is the client's mode. */
export function touches({ lookup, name }: Pick<CommandMetadata, 'lookup' | 'name'>, noTouch: boolean): boolean {
  return lookup === undefined && (!noTouch || name === 'touch');
}
