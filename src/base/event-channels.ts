/** The names of the channels of keyspace events. */

const CHANNEL_PREFIX = '__key';

/** The channel on which a RESP2 client gets the invalidations of client tracking, which arise at its own replica. */
export const INVALIDATION_CHANNEL = '__redis__:invalidate';

/** The channel on which the events of one key are published begins like this. */
export function keyspacePrefix(database: number): string {
  return `__keyspace@${database}__:`;
}

/** The channel on which the keys of one event are published begins like this. */
export function keyeventPrefix(database: number): string {
  return `__keyevent@${database}__:`;
}

/** True for a channel, or a pattern, that is meant for keyspace events alone. */
export function isEventChannel(name: string): boolean {
  return name.startsWith(CHANNEL_PREFIX);
}

/** False if a subscription cannot match an event of the database, or without one, of any database. */
export function mayCarryEvents(kind: 'channel' | 'pattern' | 'shard', name: string, database?: number): boolean {
  if (kind === 'shard') return false;
  const prefixes = database === undefined ? [CHANNEL_PREFIX] : [keyspacePrefix(database), keyeventPrefix(database)];
  const special = kind === 'pattern' ? name.search(/[*?[\\]/) : -1;
  return prefixes.some(
    (prefix) => name.startsWith(prefix) || (special >= 0 && prefix.startsWith(name.slice(0, special))),
  );
}

/** True for a prefix such as `_`, which covers the event channels of all databases without naming them. */
export function coversAllEvents(prefix: string): boolean {
  return ['__keyspace@', '__keyevent@'].some((start) => start !== prefix && start.startsWith(prefix));
}
