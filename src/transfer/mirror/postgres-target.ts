import { Buffer, isUtf8 } from 'node:buffer';
import { assertDefined } from '../../base/assert.js';
import { isKvorumError } from '../../base/errors/error.js';
import { lastOfEach, targetChanged, type MirroredKey, type MirrorTarget, type TargetOptions } from './mirror-target.js';
import { PostgresConnection, sqlStateOf, TOO_MANY_CONNECTIONS } from './postgres.js';
import { claimTable, tablesExist, type ClaimedTable, type TableOptions } from './postgres-schema.js';

/** Later expiries are stored as `infinity`: most drivers cannot read a year of five digits. */
const LAST_DATE_MS = Date.UTC(9999, 11, 31);
/** SQL states for a limit of connections, and for `statement_timeout`. */
const LIMIT_STATES: ReadonlySet<string | undefined> = new Set([TOO_MANY_CONNECTIONS, '57014']);
const COPY = 'pg_temp.kvorum_copy';
const COLUMNS = 'key, value, revision, expires_at';
const ON_CONFLICT =
  'ON CONFLICT (key) DO UPDATE SET value = excluded.value, revision = excluded.revision, expires_at = excluded.expires_at';
/**
 * SQL for the table checksum: the sum of a 60-bit hash per row, which a transaction can update from the rows it
 * touches. Independent of session settings.
 */
const CHECKSUM = `coalesce(sum(('x' || left(md5(concat(md5(key), md5(value), revision, ' ', extract(epoch FROM expires_at))), 15))::bit(60)::bigint), 0)`;

/** The longest key that a row of a B-tree index holds without compression. A longer one would fail its whole transaction. */
const KEY_BYTES_MAX = 2692;

interface Session {
  readonly database: PostgresConnection;
  readonly claim: ClaimedTable;
  /** The column `position` as this mirror wrote or found it: `<position>#<checksum of the table>`. */
  stored: string;
  /** A second connection for `check`, whose table scan must not delay changes. */
  checker: PostgresConnection | null;
}

/** A table with a row for each key, and its position and checksum in a row of a table kvorum_mirrors. */
export class PostgresTarget implements MirrorTarget {
  readonly name: string;
  readonly #options: TargetOptions & TableOptions;
  readonly #type: 'text' | 'bytea';
  #session: Session | null = null;
  #isUnchecked = false;

  constructor(options: TargetOptions & TableOptions) {
    this.#options = options;
    this.name = `table ${options.table}`;
    this.#type = options.text ? 'text' : 'bytea';
  }

  async open(): Promise<string | null> {
    this.close();
    const database = await PostgresConnection.open(this.#options);
    try {
      const claim = await claimTable(database, this.#options);
      const session: Session = { database, claim, stored: claim.stored, checker: null };
      this.#session = session;
      const [position = '', checksum] = claim.stored.split('#');
      if (position === '') return null;
      if (checksum !== undefined) return position;
      // Version 0.2.0 stored no checksum. Its table is trusted as it is, unless it is empty.
      const found = await checksumOf(database, claim.table);
      if (found === 0n) return null;
      await this.#store(session, position, found);
      return position;
    } catch (error) {
      database.close();
      throw error;
    }
  }

  replace(pages: AsyncIterable<readonly MirroredKey[]>, position: () => string): Promise<number> {
    return this.#transaction(async (session) => {
      const { claim, database } = session;
      await database.query(
        `CREATE TABLE ${COPY} (key ${this.#type} PRIMARY KEY, value ${this.#type}, revision bigint, expires_at timestamptz) ON COMMIT DROP`,
      );
      for await (const page of pages) await this.#write(database, COPY, this.#rowsOf(page));
      await database.query(`ANALYZE ${COPY}`);
      await database.query(
        `DELETE FROM ${claim.table} mirror WHERE NOT EXISTS (SELECT 1 FROM ${COPY} copy WHERE copy.key = mirror.key)`,
      );
      // Unchanged rows are not rewritten, so nothing that depends on them is affected.
      await database.query(
        `INSERT INTO ${claim.table} AS mirror (${COLUMNS}) SELECT ${COLUMNS} FROM ${COPY} ${ON_CONFLICT}
         WHERE (mirror.value, mirror.revision, mirror.expires_at) IS DISTINCT FROM (excluded.value, excluded.revision, excluded.expires_at)`,
      );
      await this.#store(session, position(), await checksumOf(database, claim.table));
      const [row] = await database.query<{ count: string }>(`SELECT count(*) FROM ${COPY}`);
      return Number(row?.count);
    });
  }

  apply(changes: readonly MirroredKey[], position: string): Promise<void> {
    const rows = this.#rowsOf(changes);
    return this.#transaction(async (session) => {
      const { claim, database, stored } = session;
      const touched = `${claim.table} WHERE key = ANY($1::${this.#type}[])`;
      const keys = [rows.map(({ key }) => key)];
      const before = await checksumOf(database, touched, keys);
      await this.#write(database, claim.table, rows);
      const after = await checksumOf(database, touched, keys);
      // Delete expired rows now: the keyspace reports an expiry only when it removes the key.
      const [expired] = await database.query<{ checksum: string }>(
        `WITH gone AS (DELETE FROM ${claim.table} WHERE expires_at <= now() RETURNING ${COLUMNS}) SELECT ${CHECKSUM} AS checksum FROM gone`,
      );
      const checksum = BigInt(/#(-?\d+)$/.exec(stored)?.[1] ?? 0) - before + after - BigInt(expired?.checksum ?? 0);
      await this.#store(session, position, checksum);
    });
  }

  async check(): Promise<void> {
    try {
      await this.#compare(assertDefined(this.#session ?? undefined, 'the target is open'));
      this.#isUnchecked = false;
    } catch (error) {
      // Limits of the server may forbid the check and still allow the mirror.
      if (!isKvorumError(error) || !LIMIT_STATES.has(sqlStateOf(error))) throw error;
      if (!this.#isUnchecked)
        this.#options.onNotice(`${this.name} cannot be checked for changes by others. ${error.message}`);
      this.#isUnchecked = true;
    }
  }

  async #compare(session: Session): Promise<void> {
    session.checker ??= await PostgresConnection.open({ ...this.#options, onNotice: () => undefined });
    const { checker, claim } = session;
    if (this.#session !== session) return checker.close();
    // One statement sees the table and its checksum in one snapshot.
    const equal = await checker
      .query(
        `SELECT 1 FROM ${claim.positions} WHERE "table" = $1 AND split_part(position, '#', 2) = (SELECT ${CHECKSUM}::text FROM ${claim.table})`,
        [claim.row],
      )
      .catch((error: unknown) => this.#explain(checker, claim, error));
    if (equal.length === 0) throw targetChanged(`Rows of ${this.name} were changed or deleted by somebody else`);
  }

  close(): void {
    this.#session?.database.close();
    this.#session?.checker?.close();
    this.#session = null;
  }

  async #transaction<Result>(work: (session: Session) => Promise<Result>): Promise<Result> {
    const session = assertDefined(this.#session ?? undefined, 'the target is open');
    const { claim, database } = session;
    return await database
      .transaction(() => work(session))
      .catch((error: unknown) => this.#explain(database, claim, error));
  }

  /** Turns the failure caused by a dropped table into `mirror_target_changed`, which is not permanent. */
  async #explain(database: PostgresConnection, claim: ClaimedTable, error: unknown): Promise<never> {
    if (!isKvorumError(error) || error.code !== 'external_refused' || (await tablesExist(database, claim))) throw error;
    throw targetChanged(`The ${this.name}, or the table of its position, was dropped`);
  }

  /** Converts changes to rows. A value that the columns cannot hold becomes a delete, so that no older value stays. */
  #rowsOf(changes: readonly MirroredKey[]): readonly Row[] {
    return lastOfEach(changes).flatMap(({ expiresAtMs, key: name, revision, value: bytes }) => {
      if (name.length > KEY_BYTES_MAX) {
        const reason = `its name has more than ${KEY_BYTES_MAX} bytes, which PostgreSQL cannot index`;
        if (bytes !== null) this.#options.onLeftOut(name, reason);
        return [];
      }
      const key = this.#column(Buffer.from(name, 'latin1'));
      const value = bytes === null ? null : this.#column(bytes);
      if (bytes !== null && (key === null || value === null)) {
        const what = key === null ? 'name' : 'value';
        this.#options.onLeftOut(
          name,
          `its ${what} is not UTF-8 or has a zero byte, which needs a table without --text`,
        );
      }
      return key === null ? [] : [{ key, value, revision, expiresAt: timestampOf(expiresAtMs) }];
    });
  }

  /** Converts bytes to a column value; null if a text column cannot hold them. */
  #column(bytes: Uint8Array): Buffer | string | null {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (this.#type === 'bytea') return buffer;
    return isUtf8(buffer) && !buffer.includes(0) ? buffer.toString('utf8') : null;
  }

  async #write(database: PostgresConnection, table: string, rows: readonly Row[]): Promise<void> {
    const type = this.#type;
    const deleted = rows.filter(({ value }) => value === null).map(({ key }) => key);
    if (deleted.length > 0) await database.query(`DELETE FROM ${table} WHERE key = ANY($1::${type}[])`, [deleted]);
    const put = rows.filter(({ value }) => value !== null);
    if (put.length === 0) return;
    await database.query(
      `INSERT INTO ${table} (${COLUMNS}) SELECT * FROM unnest($1::${type}[], $2::${type}[], $3::bigint[], $4::timestamptz[]) ${ON_CONFLICT}`,
      (['key', 'value', 'revision', 'expiresAt'] as const).map((column) => put.map((row) => row[column])),
    );
  }

  /** Stores the position by compare-and-set. A restored or edited row means that the table is not as expected. */
  async #store(session: Session, position: string, checksum: bigint): Promise<void> {
    const { claim, database } = session;
    const stored = `${position}#${checksum}`;
    const moved = await database.query(
      `UPDATE ${claim.positions} SET position = $1, updated_at = now() WHERE "table" = $2 AND position = $3 RETURNING 1`,
      [stored, claim.row, session.stored],
    );
    if (moved.length === 0) throw targetChanged(`The position of ${this.name} was changed by somebody else`);
    session.stored = stored;
  }
}

interface Row {
  readonly key: Buffer | string;
  /** The value; null to delete the row. */
  readonly value: Buffer | string | null;
  readonly revision: number;
  readonly expiresAt: string | null;
}

function timestampOf(ms: number | null): string | null {
  if (ms === null) return null;
  return ms > LAST_DATE_MS ? 'infinity' : new Date(ms).toISOString();
}

async function checksumOf(
  database: PostgresConnection,
  rows: string,
  values: readonly unknown[] = [],
): Promise<bigint> {
  const [row] = await database.query<{ checksum: string }>(`SELECT ${CHECKSUM} AS checksum FROM ${rows}`, values);
  return BigInt(row?.checksum ?? 0);
}
