/** The keyspaces into which an import writes: which one a database of the source goes to, and what each one takes. */
import { assertDefined } from '../../base/assert.js';
import { databaseName, DATABASES, parseDatabaseName } from '../../base/databases.js';
import { hasLeader } from '../../base/engines.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { LIMITS } from '../../base/limits.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { Exclusions } from './applier/exclusions.js';
import { isExpiringField, needsOrder, sizeProblemOf, type Element } from '../../kv/collections/chunk.js';
import { COLLECTION_TYPES, type KeyString } from '../../kv/types.js';
import { collectionRefusal } from '../shared/collection-support.js';
import type { Findings } from '../shared/findings.js';
import type { Library } from './import-source.js';
import { sizeProblem, type SizeCode } from '../shared/key-limits.js';

/** The engines from the strongest guarantee to the weakest. */
const ENGINES: readonly string[] = ['raft', 'semisync', 'causal', 'lww'];

interface TargetFacts {
  /** For an unwritten database, the keyspace that its first write creates. */
  readonly view: KeyspaceView;
  readonly exists: boolean;
  /** The database of the source; null for JSON lines. */
  readonly database: number | null;
}

/** One keyspace as the target of one database. Its `takes…` methods list a key that it refuses. */
export class Target {
  readonly view: KeyspaceView;
  readonly exists: boolean;
  readonly database: number | null;
  /** Names the database in a finding, unless it is 0. */
  readonly where: string;
  readonly fieldExpiryRefusal: string | null;
  readonly #collectionRefusal: string | null;
  readonly #orderRefusal: string | null;
  readonly #valueBytes: number;
  readonly #findings: Findings;

  constructor(facts: TargetFacts, views: readonly KeyspaceView[], findings: Findings) {
    ({ database: this.database, exists: this.exists, view: this.view } = facts);
    this.where = (this.database ?? 0) === 0 ? '' : ` in database ${this.database}`;
    this.#orderRefusal = collectionRefusal(views, this.view.keyspace, false, true);
    this.#collectionRefusal = collectionRefusal(views, this.view.keyspace);
    this.fieldExpiryRefusal = collectionRefusal(views, this.view.keyspace, true);
    this.#valueBytes = this.view.limits.value_bytes;
    this.#findings = findings;
  }

  get hasLeader(): boolean {
    return hasLeader(this.view);
  }

  /** Returns the keyspace, and creates that of an unwritten database. */
  async open(client: KvorumClient): Promise<KeyspaceView> {
    return this.exists
      ? this.view
      : await client.database(assertDefined(this.view.database, 'a database has a number'));
  }

  takes(key: KeyString, valueBytes: number): boolean {
    const code = sizeProblem(this.view, key, valueBytes);
    if (code === null) return true;
    const [size, remedy] = this.#excessOf(code, code === 'key_too_large' ? key.length : valueBytes);
    const because = `${this.where}${remedy}`;
    this.#findings.leaveOut(key, { subject: `with ${size}`, because, json: ['over_limits', code] });
    return false;
  }

  /** Describes the limit that `bytes` exceed, and says whether an option lifts it far enough. */
  #excessOf(code: SizeCode, bytes: number): readonly [size: string, remedy: string] {
    if (code === 'empty_key') return ['an empty name', ''];
    const [what, option, limit, ceiling] =
      code === 'key_too_large'
        ? ['a name', 'limits.keyBytes', this.view.limits.key_bytes, LIMITS.keyBytesCeiling]
        : ['a value', 'limits.valueBytes', this.#valueBytes, LIMITS.valueBytesCeiling];
    return bytes > ceiling
      ? [`${what} of more than ${ceiling} bytes`, `, which no value of ${option} admits`]
      : [`${what} of more than ${limit} bytes`, `: raise ${option} in the topology, up to ${ceiling}`];
  }

  /** Says why the keyspace cannot hold a collection of this type; null if it can. */
  refusalOf(type: string): string | null {
    return needsOrder(type) ? this.#orderRefusal : this.#collectionRefusal;
  }

  /** `type` is that of a collection or of a module. */
  takesType(key: KeyString, type: string): boolean {
    const isKnown = (COLLECTION_TYPES as readonly string[]).includes(type);
    const reason = isKnown ? this.refusalOf(type) : 'Kvorum has no such type';
    if (reason === null) return true;
    const [subject, because] = [`of type ${type}`, `${this.where}, as ${reason}`];
    this.#findings.leaveOut(key, {
      subject,
      because,
      json: ['others', type],
    });
    return false;
  }

  takesElement(key: KeyString, element: Element): boolean {
    if (sizeProblemOf(element, this.#valueBytes) !== null) {
      const fitsCeiling = sizeProblemOf(element, LIMITS.valueBytesCeiling) === null;
      return this.takes(key, fitsCeiling ? LIMITS.valueBytesCeiling : Infinity);
    }
    if (this.fieldExpiryRefusal === null || !isExpiringField(element)) return true;
    const because = `${this.where}, as ${this.fieldExpiryRefusal}`;
    this.#findings.leaveOut(key, { subject: 'with expiring fields', because, json: ['others', 'hash'] });
    return false;
  }
}

/** Returns a new client of a keyspace. */
type Connect = (keyspace: string) => KvorumClient;

export class Targets {
  readonly connect: Connect;
  readonly exclusions: Exclusions;
  readonly #views: readonly KeyspaceView[];
  readonly #findings: Findings;
  /** The keyspace of `--keyspace`. */
  #chosen: Target | null = null;

  private constructor(
    connect: Connect,
    views: readonly KeyspaceView[],
    { exclusions, findings }: { readonly exclusions: Exclusions; readonly findings: Findings },
  ) {
    this.connect = connect;
    this.exclusions = exclusions;
    this.#views = views;
    this.#findings = findings;
  }

  /** Reads the cluster's keyspaces, and changes nothing. Throws `unknown_keyspace`. */
  static async of(
    client: KvorumClient,
    connect: Connect,
    name: string | undefined,
    findings: Findings,
    exclusions = new Exclusions(),
  ): Promise<Targets> {
    const views = await client.keyspaces();
    const targets = new Targets(connect, views, { exclusions, findings });
    if (name === undefined) return targets;
    targets.#chosen = await targets.named(name);
    if (targets.isChosen) return targets;
    const known = views.map(({ keyspace }) => keyspace).join(', ');
    throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}; there are: ${known}`);
  }

  /** True if `--keyspace` has chosen the one keyspace for all keys. */
  get isChosen(): boolean {
    return this.#chosen !== null;
  }

  get #default(): KeyspaceView {
    return this.#views.find((view) => view.default) ?? assertDefined(this.#views[0], 'a cluster has a keyspace');
  }

  /** The keyspace of `--keyspace`, or else the default one. */
  chosen(database: number | null): Target {
    const { exists, view } = this.#chosen ?? { view: this.#default, exists: true };
    return this.#target({ view, exists, database });
  }

  /** The keyspace of a name, which may be that of an unwritten database; null if there is none. */
  async named(name: string): Promise<Target | null> {
    const view = this.#views.find(({ keyspace }) => keyspace === name);
    if (view !== undefined) return this.#target({ view, exists: true, database: null });
    const parsed = parseDatabaseName(name);
    const planned = parsed?.like === this.#default.keyspace ? await this.#unwritten(parsed.database) : null;
    return planned === null || typeof planned === 'string'
      ? null
      : this.#target({ view: planned, exists: false, database: null });
  }

  /** The written databases below `count` that are none of `used`. The source has them too, and without a key. */
  othersBelow(count: number, used: readonly Target[]): readonly Target[] {
    return this.#views
      .filter(({ database = count }) => database < count && !used.some((each) => each.database === database))
      .map((view) => this.#target({ view, exists: true, database: view.database ?? null }));
  }

  /** The keyspace of each database's number. A database without one is listed as left out. */
  async byNumber(databases: readonly number[]): Promise<ReadonlyMap<number, Target>> {
    const targets = new Map<number, Target>();
    for (const database of databases) {
      const view = this.#views.find((each) => each.database === database) ?? (database === 0 ? this.#default : null);
      const planned = view ?? (await this.#unwritten(database));
      if (typeof planned === 'string') this.#findings.omit(`database ${database}, as ${planned}`);
      else targets.set(database, this.#target({ view: planned, exists: view !== null, database }));
    }
    return targets;
  }

  /** The keyspace that the first write to a database creates, or a clause that says why the cluster creates none. */
  async #unwritten(database: number): Promise<KeyspaceView | string> {
    const absent = 'no keyspace has that number';
    if (!this.#views.some(hasLeader)) return `${absent}: add one to the topology`;
    if (database >= DATABASES)
      return `${absent} until one is created (kvorum keyspace create NAME --database ${database})`;
    const keyspace = databaseName(this.#default.keyspace, database);
    // A database inherits `maxmemory`, and not the bound that the default keyspace has of its own.
    const { bound, eviction, max_bytes: _, ...like } = this.#default;
    const inherited = bound !== undefined && eviction === undefined && { bound: { ...bound, stored_bytes: 0 } };
    if (await this.#resolves(keyspace)) return { ...like, ...inherited, keyspace, database, default: false };
    return 'that number is reserved for a dropped or removed keyspace: create it again under its name';
  }

  /** False if the name of an undeclared database is unknown, because another keyspace has or had its number. */
  async #resolves(keyspace: string): Promise<boolean> {
    using client = this.connect(keyspace);
    try {
      // A local read creates no database.
      await client.get('k', { consistency: hasLeader(this.#default) ? 'stale' : 'one' });
      return true;
    } catch (error) {
      // Other failures, such as a lack of rights, say nothing about the number.
      return !isKvorumError(error) || error.code !== 'unknown_keyspace';
    }
  }

  /** True also if the keyspace cannot be read. */
  async hasKeys({ exists, view }: Target): Promise<boolean> {
    if (!exists) return false;
    using client = this.connect(view.keyspace);
    const page = await client.scanKeys({ limit: 1 }).catch(() => null);
    return page === null || page.items.length > 0 || page.cursor !== null;
  }

  /** The libraries that the cluster can hold. The others are listed as left out. */
  takenLibraries(libraries: readonly Library[]): readonly Library[] {
    if (libraries.length === 0 || this.#views.some(hasLeader)) return libraries;
    const names = libraries.map(({ name }) => name).join(', ');
    this.#findings.omit(`the function libraries (${names}), as the cluster has no raft or semisync keyspace`);
    return [];
  }

  #target(facts: TargetFacts): Target {
    return new Target(facts, this.#views, this.#findings);
  }

  /** Says where a database goes, and warns of an engine that is weaker than the default keyspace's. */
  planOf({ database, exists, view: { engine, eviction, keyspace, max_bytes: maxBytes } }: Target): string[] {
    if (database === null) return [];
    const bound = maxBytes === undefined ? '' : `, ${eviction} beyond ${maxBytes} bytes`;
    const line = `database ${database} → keyspace ${keyspace} (${engine}${exists ? bound : ', new'})`;
    if (this.isChosen || ENGINES.indexOf(engine) <= ENGINES.indexOf(this.#default.engine)) return [line];
    const warning = `database ${database} goes to keyspace ${keyspace}, whose engine ${engine} guarantees less than`;
    return [line, `warning: ${warning} ${this.#default.engine} of database 0`];
  }
}
