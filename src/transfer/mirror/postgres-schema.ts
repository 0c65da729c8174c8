import { Buffer } from 'node:buffer';
import { assertDefined } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { PostgresConnection } from './postgres.js';

const POSITIONS = 'kvorum_mirrors';
/** PostgreSQL cuts longer identifiers to this length without an error. */
const NAME_BYTES = 63;
const COLUMNS = ['key', 'value', 'revision', 'expires_at'] as const;

export interface TableOptions {
  /** The table name as typed, with or without a schema. */
  readonly table: string;
  /** Whether keys and values use columns of type text instead of bytea. */
  readonly text: boolean;
  readonly source: string;
}

/** A table that this session alone mirrors to, and its row in a table of positions. */
export interface ClaimedTable {
  /** The schema-qualified, quoted names of the mirror table and the positions table. */
  readonly table: string;
  readonly positions: string;
  /** The key of the mirror's row in the positions table. */
  readonly row: string;
  /** The row's column `position`; empty until the first copy is complete. */
  readonly stored: string;
}

interface Relation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
}

interface PositionRow {
  readonly table: string;
  readonly source: string;
  readonly position: string;
}

/**
 * Creates what is missing, and checks that the table is this source's and has the right columns. The table is identified through the
 * catalogue, as several spellings can name it. Throws `busy` while another mirror has it; a refusal leaves the database as it was.
 */
export async function claimTable(database: PostgresConnection, options: TableOptions): Promise<ClaimedTable> {
  const { source, table: typed } = options;
  return await database.transaction(async () => {
    // Mirrors that start together would otherwise fail to create the same table of positions.
    await database.query('SELECT pg_advisory_xact_lock(hashtext($1), 0)', [POSITIONS]);
    const [current] = await database.query<{ schema: string | null }>('SELECT current_schema() AS schema');
    const path = typed.includes('.') || !current?.schema ? typed.split('.') : [current.schema, typed];
    const name = path.map(quoted).join('.');
    const existing = await find(database, name);
    const relation = existing ?? (await createTable(database, name, options));
    const { positions, row } = await findPosition(database, relation);
    const table = sqlName(relation);
    if (existing !== null && row !== null && row.source !== source) {
      throw refusal(`Table ${typed} is the mirror of ${row.source}${cutHint(typed)}: choose another one with --table`);
    }
    await lock(database, table, typed);
    // Version 0.2.0 locks the name in the row, and stores a position without a checksum.
    if (row !== null && /^[\d,-]+$/.test(row.position)) await lock(database, row.table, typed);
    await checkColumns(database, relation, options);
    if (existing !== null && row !== null) return { table, positions, row: row.table, stored: row.position };
    if ((await database.query(`SELECT 1 FROM ${table} LIMIT 1`)).length > 0) {
      throw refusal(`Table ${typed} has rows that are not from a mirror: choose another one with --table`);
    }
    await createIndex(database, relation);
    // A row whose table was dropped says nothing about the new one.
    await database.query(`DELETE FROM ${positions} WHERE "table" = $1`, [row?.table ?? null]);
    const key = typed.includes('.') || positions === positionsIn(relation) ? typed : `${relation.schema}.${typed}`;
    await database.query(`INSERT INTO ${positions} VALUES ($1, $2, '', now())`, [key, source]);
    return { table, positions, row: key, stored: '' };
  });
}

/** Whether the mirror table and the positions table still exist. */
export async function tablesExist(database: PostgresConnection, { positions, table }: ClaimedTable): Promise<boolean> {
  return (await find(database, table)) !== null && (await find(database, positions)) !== null;
}

async function find(database: PostgresConnection, name: string): Promise<Relation | null> {
  const [relation = null] = await database.query<Relation>(
    `SELECT c.oid, nspname AS schema, relname AS name
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass($1)`,
    [name],
  );
  return relation;
}

async function createTable(database: PostgresConnection, name: string, options: TableOptions): Promise<Relation> {
  const type = options.text ? 'text' : 'bytea';
  const columns = `key ${type} PRIMARY KEY, value ${type} NOT NULL, revision bigint NOT NULL, expires_at timestamptz`;
  return await create(database, name, columns);
}

async function create(database: PostgresConnection, name: string, columns: string): Promise<Relation> {
  await database.query(`CREATE TABLE ${name} (${columns})`).catch((error: unknown) => {
    if (!isKvorumError(error)) throw error;
    throw new KvorumError(error.code, `Table ${name} cannot be created. ${error.message}`, { cause: error });
  });
  return assertDefined((await find(database, name)) ?? undefined, 'a table exists once it is created');
}

/** Creates the index for deleting expired rows, unless it exists or another role owns the table. */
async function createIndex(database: PostgresConnection, relation: Relation): Promise<void> {
  const lacking = await database.query(
    `SELECT 1 FROM pg_class c WHERE oid = $1 AND pg_has_role(relowner, 'USAGE') AND NOT EXISTS (
       SELECT 1 FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
       WHERE indrelid = c.oid AND attname = 'expires_at')`,
    [relation.oid],
  );
  if (lacking.length === 0) return;
  await database.query(`CREATE INDEX ON ${sqlName(relation)} (expires_at) WHERE expires_at IS NOT NULL`);
}

/**
 * Finds the positions table: in the mirror table's schema, or else on the search path, where version 0.2.0 kept it. New
 * rows go into the mirror table's schema, which may be the only one that the role owns.
 */
async function findPosition(
  database: PostgresConnection,
  relation: Relation,
): Promise<{ readonly positions: string; readonly row: PositionRow | null }> {
  const usable: string[] = [];
  for (const name of [positionsIn(relation), POSITIONS]) {
    const found = await find(database, name);
    if (found === null || !(await may(database, `has_table_privilege($1::oid, 'SELECT')`, found.oid))) continue;
    const positions = sqlName(found);
    const rows = await database.query<PositionRow>(
      `SELECT "table", source, position FROM ${positions} ORDER BY updated_at DESC`,
    );
    const row = rows.find(({ table }) => names(table, found.schema, relation));
    if (row !== undefined) return { positions, row };
    usable.push(positions);
  }
  const [first] = usable;
  const mayCreate = await may(database, `has_schema_privilege($1::text, 'CREATE')`, relation.schema);
  if (first === positionsIn(relation) || (first !== undefined && !mayCreate)) return { positions: first, row: null };
  const columns =
    '"table" text PRIMARY KEY, source text NOT NULL, position text NOT NULL, updated_at timestamptz NOT NULL';
  return { positions: sqlName(await create(database, positionsIn(relation), columns)), row: null };
}

/** Whether `typed`, in the table of positions of `schema`, means the relation. */
function names(typed: string, schema: string, relation: Relation): boolean {
  const [name, qualifier = schema] = typed.split('.').map(cut).reverse();
  return name === relation.name && qualifier === relation.schema;
}

async function may(database: PostgresConnection, privilege: string, subject: unknown): Promise<boolean> {
  return (await database.query(`SELECT 1 WHERE ${privilege}`, [subject])).length > 0;
}

/** Takes an advisory lock on a table name until the session ends. Throws `busy` if it is taken. */
async function lock(database: PostgresConnection, name: string, typed: string): Promise<void> {
  const taken = await database.query('SELECT 1 WHERE pg_try_advisory_lock(hashtext($1), hashtext($2))', [
    POSITIONS,
    name,
  ]);
  if (taken.length === 0) throw new KvorumError('busy', `Another mirror is writing to table ${typed}`);
}

/** Checks the column types, since PostgreSQL would silently convert bytea to hexadecimal text. */
async function checkColumns(database: PostgresConnection, relation: Relation, options: TableOptions): Promise<void> {
  const { table, text } = options;
  const columns = await database.query<{ name: string; type: string }>(
    `SELECT attname AS name, CASE WHEN typcategory = 'S' THEN 'text' ELSE format_type(coalesce(nullif(typbasetype, 0), t.oid), NULL) END AS type
     FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = $1 AND NOT attisdropped`,
    [relation.oid],
  );
  const types = COLUMNS.map((column) => columns.find(({ name }) => name === column)?.type);
  const missing = COLUMNS.filter((_column, at) => types[at] === undefined);
  if (missing.length > 0)
    throw refusal(`Table ${table} has no column ${missing.join(', ')}: choose another one with --table`);
  const [key, value] = types;
  const wanted = text ? 'text' : 'bytea';
  if (key === wanted && value === wanted) return;
  const hint =
    key === value && key === 'text' ? 'add --text' : key === value && key === 'bytea' ? 'leave out --text' : null;
  throw refusal(
    `Table ${table} has keys of the type ${key} and values of the type ${value}, not ${wanted}: ${hint ?? 'choose another one with --table'}`,
  );
}

function refusal(detail: string): KvorumError {
  return new KvorumError('usage', detail);
}

function cut(name: string): string {
  // A streaming decoder holds back the bytes of a character that is cut in two.
  return new TextDecoder().decode(Buffer.from(name).subarray(0, NAME_BYTES), { stream: true });
}

function cutHint(typed: string): string {
  return typed.split('.').every((name) => cut(name) === name) ? '' : ` (PostgreSQL cuts names to ${NAME_BYTES} bytes)`;
}

function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

function sqlName({ name, schema }: Pick<Relation, 'name' | 'schema'>): string {
  return `${quoted(schema)}.${quoted(name)}`;
}

function positionsIn({ schema }: Relation): string {
  return sqlName({ schema, name: POSITIONS });
}
