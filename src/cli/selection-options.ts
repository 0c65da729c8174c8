/** The options with which `archive changes` and `undo` select writes. */
import { InvalidArgumentError, Option, type Command } from 'commander';
import { systemClock } from '../base/clock.js';
import { KvorumError } from '../base/errors/error.js';
import type { KeyString } from '../kv/types.js';
import type { Selection } from '../transfer/revert/selection.js';
import { addPrefixOptions } from './key-prefix.js';
import { instant } from './times.js';

export interface SelectionFlags {
  readonly since?: number;
  readonly until?: number;
  readonly by?: readonly string[];
  readonly keyspace?: readonly string[];
  readonly prefix?: KeyString;
}

function timeOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser((text) => instant(text, systemClock.wallMs()));
}

/** An unset shell variable must not select every author. */
function addAuthor(name: string, earlier: readonly string[] = []): readonly string[] {
  if (name === '') throw new InvalidArgumentError('A name has at least one character.');
  return [...earlier, name];
}

export function addSelectionOptions(command: Command, needsSince: boolean): Command {
  const since = `the first time, such as 2027-03-02T14:02Z or '1 hour ago'; local without a zone`;
  command
    .addOption(timeOption('--since <time>', since).makeOptionMandatory(needsSince))
    .addOption(timeOption('--until <time>', 'the last time (default: now)'))
    .option('--by <author...>', "only the writes of these users, clients' names or addresses", addAuthor)
    .option('--keyspace <name...>', 'only these keyspaces');
  return addPrefixOptions(command);
}

export function selectionOf({ by = [], keyspace = [], prefix = '', since = 0, until }: SelectionFlags): Selection {
  if (until !== undefined && until < since) throw new KvorumError('usage', '--until is before --since');
  return { sinceMs: since, untilMs: until, by, keyspaces: keyspace, prefix };
}
