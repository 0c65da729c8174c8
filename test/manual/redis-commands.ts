import { GROUPS } from '../../src/commands/facts.js';
import { CALLS } from '../../src/commands/table.js';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { table, withGeneratedPart } from './generated-part.js';

function listed(commands: readonly { readonly name: string }[]): string {
  const names = commands.map(({ name }) => name.toUpperCase()).sort();
  return names.map((name) => `\`${name}\``).join(' ');
}

/** Returns the text of docs/redis-commands.md with a current table of commands. */
export function generateCommandDocs(page: string): string {
  const rows = Object.keys(GROUPS).map((name) => [name, listed(COMMANDS.all.filter(({ group }) => group === name))]);
  const blind = listed([...CALLS.values()].filter(({ toOperations }) => toOperations !== undefined));
  const note = `Without \`conflicts: merge\`, leaderless keyspaces accept only the writes that do not read the stored value: ${blind}.`;
  return withGeneratedPart(page, 'the command definitions', [...table(['group', 'commands'], rows), '', note]);
}
