import { coversAllEvents } from '../base/event-channels.js';
import { allows, type CommandCatalog } from './command-rules.js';
import { CHANNELS, DENIABLE } from './denied-commands.js';
import { keyGrants, type Grant } from './grants.js';
import type { User } from './users.js';

/** The ways in which a user's rights differ from those of its grants. */
export interface Restrictions {
  /** The commands and subcommands that the user may not run. */
  readonly denied: readonly string[];
  /** Grants whose prefixes are those of the user's channels; null if the user's own grants decide. */
  readonly channels: readonly Grant[] | null;
  /** The roles of which rules take away a data command. An HTTP route amounts to many commands, and so needs a whole role. */
  readonly partial: readonly ('read' | 'write')[];
}

export const UNRESTRICTED: Restrictions = { denied: [], channels: null, partial: [] };

export type Rights = Pick<User, 'channels' | 'commands' | 'denied' | 'grants'>;

/** The prefixes of the user's channels; undefined if its grants decide. */
export function channelsOf({ channels, denied }: Rights): readonly string[] | undefined {
  return denied?.includes(CHANNELS) === true ? [] : channels;
}

/**
 * The grants that also give channels, for a user without rules about channels. A key prefix such as `_` gives none, because
 * keyspace events would reveal the names of all other keys.
 */
export function channelGrants(grants: readonly Grant[]): readonly Grant[] {
  return keyGrants(grants).filter(
    ({ keyspace, prefix = '' }) => keyspace === undefined && (prefix === '' || !coversAllEvents(prefix)),
  );
}

/** True if the user may publish to its channels. For one with rules about commands and channels, the rules decide alone. */
export function publishes({ channels, commands, grants }: Rights): boolean {
  return (commands !== undefined && channels !== undefined) || keyGrants(grants).some(({ role }) => role !== 'read');
}

export function restrictionsOf(rights: Rights, catalog: CommandCatalog): Restrictions {
  const { commands, denied = [] } = rights;
  const byRules = commands === undefined ? [] : [...catalog].filter((entry) => !allows(commands, ...entry));
  const lacks = (category: string): boolean =>
    byRules.some(([name, own]) => own.includes(category) && !own.includes('scripting') && !DENIABLE.has(name));
  const role = publishes(rights) ? 'write' : 'read';
  return {
    denied: [...new Set([...denied.filter((name) => name !== CHANNELS), ...byRules.map(([name]) => name)])],
    channels: channelsOf(rights)?.map((prefix) => (prefix === '' ? { role } : { role, prefix })) ?? null,
    partial: lacks('read') ? ['read', 'write'] : lacks('write') ? ['write'] : [],
  };
}
