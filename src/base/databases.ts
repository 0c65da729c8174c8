/** The numbers of Redis databases, and the keyspace names of undeclared databases. */

/** Databases 0 to 15 exist without a declaration, as in a default Redis. */
export const DATABASES = 16;
/** The highest number that a keyspace may state. */
export const DATABASE_MAX = 9999;
/** The feature level from which numbers and CONFIG SET values are stored in the system group. */
export const DATABASES_LEVEL = 3;

/** The keyspace name of an undeclared database. Declared names have no dot, so none can clash with it. */
export function databaseName(defaultKeyspace: string, database: number): string {
  return `${defaultKeyspace}.${database}`;
}

/** The inverse of `databaseName`; null for a declared keyspace. */
export function parseDatabaseName(name: string): { readonly like: string; readonly database: number } | null {
  const [, like, number] = /^([a-z0-9_-]+)\.([1-9]\d?)$/.exec(name) ?? [];
  return like === undefined || Number(number) >= DATABASES ? null : { like, database: Number(number) };
}

/** Whether `name` is the keyspace `other`, or an undeclared database that takes its options and rights from it. */
export function isKeyspaceOrLike(name: string, other: string): boolean {
  return name === other || parseDatabaseName(name)?.like === other;
}
