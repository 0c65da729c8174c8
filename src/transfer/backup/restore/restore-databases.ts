/** Gives restored keyspaces the Redis database numbers that they had, and users their rights in those databases. */
import { sameGrant, type Grant } from '../../../access/grants.js';
import type { User } from '../../../access/users.js';
import { databaseName, DATABASES, isKeyspaceOrLike, parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { shellWord } from '../../../base/shell.js';
import { visible } from '../../../base/visible.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import { KEYSPACES_MAX } from '../../../config/options.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import type { BackupHead } from '../format/documents.js';
import type { Warn } from './restore-keyspaces.js';

/** The keyspace that `--into` means: a number is a Redis database, unless a keyspace has that name or no such database can exist. */
export async function keyspaceMeant(client: KvorumClient, into: string): Promise<string> {
  if (!/^(?:0|[1-9]\d*)$/.test(into)) return into;
  const views = await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces());
  const view =
    views.find(({ keyspace }) => keyspace === into) ?? views.find(({ database }) => database === Number(into));
  const like = views.find((each) => each.default)?.keyspace;
  if (view !== undefined || like === undefined || Number(into) >= DATABASES) return view?.keyspace ?? into;
  return into === '0' ? like : databaseName(like, Number(into));
}

/** The undeclared databases among the targets of `names`. Throws if a declared keyspace has the number of one, since its keys would mix with others. */
function databasesIn(
  names: ReadonlyMap<string, string>,
  present: readonly KeyspaceView[],
): readonly { readonly saved: string; readonly database: number }[] {
  return [...names].flatMap(([saved, name]) => {
    const database = parseDatabaseName(name)?.database;
    if (database === undefined) return [];
    const owner = present.find((view) => view.database === database)?.keyspace;
    if (owner !== undefined && parseDatabaseName(owner) === null) throw taken(saved, database, owner);
    return { saved, database };
  });
}

/** The names that `createDatabases` would return. */
export function foreseenNames(
  names: ReadonlyMap<string, string>,
  present: readonly KeyspaceView[],
): ReadonlyMap<string, string> {
  const like = present.find((view) => view.default)?.keyspace ?? '';
  const renamed = databasesIn(names, present).map(({ database, saved }) => {
    const name = present.find((view) => view.database === database)?.keyspace ?? databaseName(like, database);
    return [saved, name] as const;
  });
  return new Map([...names, ...renamed]);
}

/**
 * Creates the undeclared databases among the targets of `names`. Returns `names` with what this cluster calls them, and the
 * databases that were unwritten. Throws like `databasesIn`.
 */
export async function createDatabases(
  client: KvorumClient,
  names: ReadonlyMap<string, string>,
): Promise<{ readonly names: ReadonlyMap<string, string>; readonly unwritten: readonly string[] }> {
  const present = await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces());
  const databases = databasesIn(names, present);
  const targets = new Map(names);
  const unwritten: string[] = [];
  for (const { database, saved } of databases) {
    const { keyspace } = await withRetries(RETRY_TIMEOUT_MS, () => client.database(database));
    // A keyspace may have taken the number since the list was read.
    if (parseDatabaseName(keyspace) === null) throw taken(saved, database, keyspace);
    targets.set(saved, keyspace);
    if (!present.some((view) => view.keyspace === keyspace)) unwritten.push(keyspace);
  }
  return { names: targets, unwritten };
}

/**
 * Carries the saved users' grants over to the undeclared databases that have another name here, since the default
 * keyspace has. A grant for the saved default keyspace gets a copy for each of them: moving it to the default keyspace of
 * this cluster would open that keyspace, which is not the restored one.
 */
export function withDatabaseGrants(users: readonly User[], names: ReadonlyMap<string, string>): readonly User[] {
  const renamed = renamedDatabases(names);
  const carried = (grant: Grant): readonly Grant[] =>
    renamed.flatMap(([saved, keyspace]) =>
      grant.keyspace !== undefined && isKeyspaceOrLike(saved, grant.keyspace) ? { ...grant, keyspace } : [],
    );
  return users.map((user) => {
    const grants = [...user.grants];
    for (const grant of user.grants.flatMap(carried)) if (!grants.some((g) => sameGrant(g, grant))) grants.push(grant);
    const selectors = user.selectors?.map(({ keyspaces, ...selector }) => {
      const more = keyspaces?.flatMap((keyspace) =>
        carried({ role: 'read', keyspace }).flatMap((grant) => grant.keyspace ?? []),
      );
      return { ...selector, ...(keyspaces && { keyspaces: [...new Set([...keyspaces, ...(more ?? [])])] }) };
    });
    return { ...user, grants, ...(selectors && { selectors }) };
  });
}

/** Warns of restored users whose grant for an ordinary keyspace covers more here, where it is the default keyspace. */
export function compareGrants(users: readonly User[], names: ReadonlyMap<string, string>, warn: Warn): void {
  const databases = renamedDatabases(names).map(([, name]) => name);
  const like = parseDatabaseName(databases[0] ?? '')?.like;
  const gaining =
    like === undefined
      ? []
      : users.filter(
          ({ grants, selectors = [] }) =>
            grants.some((g) => g.keyspace === like) ||
            selectors.some(({ keyspaces }) => keyspaces?.includes(like) === true),
        );
  if (gaining.length === 0) return;
  const who = gaining.map(({ name }) => name).join(', ');
  warn(`Keyspace ${like} is the default one here, so the grants of ${who} for it also cover ${databases.join(', ')}.`);
}

/** The saved and the new name of each undeclared database that keeps its number under another name. */
function renamedDatabases(names: ReadonlyMap<string, string>): readonly (readonly [string, string])[] {
  return [...names].filter(([saved, name]) => {
    const database = parseDatabaseName(saved)?.database;
    return saved !== name && database !== undefined && database === parseDatabaseName(name)?.database;
  });
}

function taken(saved: string, database: number, owner: string): KvorumError {
  const remedy = `Restore the other keyspaces with --keyspace, and this one with --keyspace ${shellWord(saved)} --into <name>`;
  const detail = `${saved} is database ${database}, which is keyspace ${owner} here. Nothing was restored. ${remedy}`;
  return new KvorumError('keyspace_exists', detail);
}

/**
 * A number for a keyspace that is restored under another name, which leaves those of the backup free for a later
 * restore. Undefined if the cluster's own choice does.
 */
export function spareNumber(saved: BackupHead['settings'], present: BackupHead['settings']): number | undefined {
  const highest = (keyspaces: BackupHead['settings']): number =>
    Math.max(0, ...Object.values(keyspaces ?? {}).map(({ database = 0 }) => database));
  return highest(saved) < KEYSPACES_MAX ? undefined : Math.max(highest(saved), highest(present)) + 1;
}

/** Warns of keyspaces whose number differs from that in the backup. */
export async function compareNumbers(
  client: KvorumClient,
  saved: ReadonlyMap<string, number>,
  warn: Warn,
): Promise<void> {
  if (saved.size === 0) return;
  for (const { database, keyspace } of await withRetries(RETRY_TIMEOUT_MS, () => client.keyspaces())) {
    const before = saved.get(keyspace);
    if (database !== undefined && before !== undefined && database !== before)
      warn(`Keyspace ${keyspace} is Redis database ${database} here (was ${before}).`);
  }
}

/** Warns of the values of CONFIG SET that the backup has and the target lacks. A restore changes no setting. */
export function compareRedisSettings(saved: BackupHead['redis'], present: BackupHead['redis'], warn: Warn): void {
  const differing = Object.entries(saved ?? {}).filter(([name, value]) => present?.[name] !== value);
  if (differing.length === 0) return;
  const words = differing.map(([name, value]) => `${name} '${value}'`).join(' ');
  warn(`The Redis settings of the backup are not restored. To have them, send: CONFIG SET ${visible(words)}`);
}
