/** The handling of undeclared databases that both client protocols share. */
import { parseDatabaseName } from '../base/databases.js';
import { KvorumError } from '../base/errors/error.js';
import { ALL_CALLS } from '../commands/table.js';
import type { CallRequest } from '../kv/types.js';
import type { Keyspace, Router, Unwritten } from '../replica/router.js';

/** The consistency levels at which a replica reads its own state, however stale. */
const LOCAL_READS: ReadonlySet<string> = new Set(['stale', 'follower', 'session', 'one']);

/** The most arguments that are tried on an empty state. That run has no budget, and sends no heartbeats. */
export const TRIED_ARGUMENTS_MAX = 256;

/** The Redis database number of a keyspace; null if it has none. */
export function databaseOf(router: Router, keyspace: Keyspace): number | null {
  const database = router.databases.indexOf(keyspace);
  return database === -1 ? null : database;
}

/** Looks up a keyspace by name, including an undeclared database that has not been written. */
export function keyspaceOrDatabase(router: Router, name: string): Keyspace | undefined {
  const known = router.keyspace(name);
  const number = known === undefined ? parseDatabaseName(name)?.database : undefined;
  const database = number === undefined ? known : router.database(number);
  return database instanceof KvorumError || database?.name !== name ? undefined : database;
}

/**
 * Prepares a request to an unwritten database: creates the database if the request `addsKeys`, and otherwise checks
 * whether another replica has created it. Null if the request need not wait.
 */
export function prepareUnwritten(
  { system }: Router,
  { unwritten }: Keyspace,
  addsKeys: boolean,
  consistency: string,
): Promise<void> | null {
  if (unwritten === undefined || system === undefined) return null;
  if (addsKeys) return system.databases.create(unwritten.database);
  return LOCAL_READS.has(consistency) ? null : system.databases.confirm(unwritten.database);
}

/** Whether data commands would add a key to an unwritten database, as `SORT` does only with `STORE`. */
export function callsAddKeys(unwritten: Unwritten, calls: readonly CallRequest[]): boolean {
  const list = calls
    .filter(({ name }) => ALL_CALLS.get(name)?.writes === true)
    .map(({ args, name }) => ({ name, args }));
  if (list.length === 0) return false;
  if (list.length > 1 || (list[0]?.args.length ?? 0) > TRIED_ARGUMENTS_MAX) {
    return list.some(({ name }) => ALL_CALLS.get(name)?.creates === true);
  }
  const empty = unwritten.empty();
  let addsKeys = true;
  const waiter = { onPut: () => undefined, onResult: () => void (addsKeys = false), onError: () => undefined };
  empty.submit({ operations: [], calls: { ...empty.limits, list } }, waiter, 0);
  return addsKeys;
}
