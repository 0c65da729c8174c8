/** The numbers of Redis databases, and the keyspace names of undeclared databases. */

/** Databases 0 to 15 exist without a declaration, as in a default Redis. */
export const DATABASES = 16;
/** The highest number that a keyspace may state. */
export const DATABASE_MAX = 9999;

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

/** The number that a keyspace has in a cluster without a system group (replica/control/catalog/kept-numbers.ts). */
export interface NumberClaim {
  readonly name: string;
  readonly database: number;
  readonly claimedAtMs: number;
}

/** The claims that a replica keeps and sends. Those of removed keyspaces stay, so the bound is far above the keyspaces of a topology. */
export const NUMBER_CLAIMS_MAX = 1024;

export function isNumberClaim(value: Partial<Record<keyof NumberClaim, unknown>> | null): value is NumberClaim {
  const { claimedAtMs, database, name } = value ?? {};
  const isNumber =
    typeof database === 'number' && Number.isInteger(database) && database > 0 && database <= DATABASE_MAX;
  return typeof name === 'string' && isNumber && Number.isSafeInteger(claimedAtMs);
}
