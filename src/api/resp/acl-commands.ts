// The commands as ACL rules see them, and the probe that tells which of them a user may run.

import type { CommandCatalog } from '../../access/command-rules.js';
import { Principal } from '../../access/principal.js';
import { publishes, restrictionsOf, type Rights } from '../../access/restrictions.js';
import { categoriesOf } from '../../commands/facts.js';
import type { CommandMetadata } from './metadata.js';
import { foreseenDenialOf, isScript, takesKeys, type AccessRequest } from './rights.js';

export interface AclCommand extends AccessRequest {
  readonly categories: readonly string[];
}

export class AclCommands {
  /** As in Redis, no rule affects the commands that need no login. A container counts only if it runs without a subcommand. */
  readonly all: readonly AclCommand[];
  readonly catalog: CommandCatalog;
  /** The names that a rule may have after its sign. */
  readonly names = new Set<string>();

  constructor(commands: readonly CommandMetadata[]) {
    this.all = commands.flatMap((command) => {
      const subcommands = command.subcommands ?? command.shown?.subcommands ?? [];
      for (const { name } of [command, ...subcommands]) this.names.add(name);
      const runnable = subcommands.length > 0 && command.arity < -1 ? subcommands : [command, ...subcommands];
      return runnable
        .filter(({ flags }) => !flags.includes('no_auth'))
        .map((each) => ({
          command,
          name: each.name,
          flags: each.flags,
          keys: takesKeys(command, each) ? [] : null,
          channels: [],
          mayUseAnyKey: isScript(command, each),
          categories: categoriesOf(each, command.group),
        }));
    });
    this.catalog = new Map(this.all.map(({ categories, name }) => [name, categories]));
  }

  /** The commands that the rights permit in a keyspace, given keys and channels that they cover. */
  permitted(rights: Rights, keyspace: string): ReadonlySet<string> {
    const principal = new Principal('', null, rights.grants, restrictionsOf(rights, this.catalog));
    // The probes name no key and no channel, so only the right to publish is left to check.
    const isPermitted = (each: AclCommand): boolean =>
      foreseenDenialOf(principal, keyspace, each) === null &&
      (each.command.channels?.role !== 'write' || publishes(rights));
    return new Set(this.all.filter(isPermitted).map(({ name }) => name));
  }
}
