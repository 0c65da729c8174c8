/** The keyspaces into which an import writes: which one a database of the source goes to, and what each one takes. */
import { assertDefined } from '../../base/assert.js';
import { databaseName, DATABASES, DATABASES_LEVEL } from '../../base/databases.js';
import { KvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { isExpiringField, sizeProblemOf, type Element } from '../../kv/collections/chunk.js';
import { FUNCTIONS_LEVEL } from '../../kv/feature-level.js';
import { COLLECTION_TYPES, type KeyString } from '../../kv/types.js';
import { CollectionSupport, type CollectionRefusal } from './collection-support.js';
import type { Findings } from './findings.js';
import type { Library } from './import-source.js';
import { limitsOf, sizeProblem } from './key-limits.js';

/** The engines from the strongest guarantee to the weakest. */
const ENGINES: readonly string[] = ['raft', 'semisync', 'causal', 'lww'];

interface TargetFacts {
  /** For an unwritten database, the keyspace that its first write creates. */
  readonly view: KeyspaceView;
  readonly exists: boolean;
  /** The database of the source; null for JSON lines. */
  readonly database: number | null;
  /** True if collections that the keyspace cannot hold leave the exit code 0. */
  readonly toleratesStringsOnly?: boolean;
}

/** One keyspace as the target of one database. Its `takes…` methods list a key that it refuses. */
export class Target {
  readonly view: KeyspaceView;
  readonly exists: boolean;
  readonly database: number | null;
  /** Names the database in a finding, unless it is 0. */
  readonly where: string;
  readonly collectionRefusal: CollectionRefusal | null;
  readonly fieldExpiryRefusal: CollectionRefusal | null;
  readonly #isTolerated: boolean;
  readonly #valueBytes: number;
  readonly #findings: Findings;

  constructor(facts: TargetFacts, support: CollectionSupport, findings: Findings) {
    ({ database: this.database, exists: this.exists, view: this.view } = facts);
    this.where = (this.database ?? 0) === 0 ? '' : ` in database ${this.database}`;
    this.collectionRefusal = support.refusal(this.view.keyspace);
    this.fieldExpiryRefusal = support.refusal(this.view.keyspace, true);
    this.#isTolerated = facts.toleratesStringsOnly === true;
    this.#valueBytes = limitsOf(this.view).value_bytes;
    this.#findings = findings;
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
    const sizes = {
      empty_key: 'an empty name',
      key_too_large: `a name of more than ${limitsOf(this.view).key_bytes} bytes`,
      value_too_large: `a value of more than ${this.#valueBytes} bytes`,
    };
    this.#findings.leaveOut(key, { subject: `with ${sizes[code]}`, because: this.where, json: ['over_limits', code] });
    return false;
  }

  /** `type` is that of a collection or of a module. */
  takesType(key: KeyString, type: string): boolean {
    const isKnown = (COLLECTION_TYPES as readonly string[]).includes(type);
    const reason = isKnown ? this.collectionRefusal?.reason : 'Kvorum has no such type';
    if (reason === undefined) return true;
    const [subject, because] = [`of type ${type}`, `${this.where}, as ${reason}`];
    this.#findings.leaveOut(key, {
      subject,
      because,
      json: ['others', type],
      isTolerated: isKnown && this.#isTolerated,
    });
    return false;
  }

  takesElement(key: KeyString, element: Element): boolean {
    if (sizeProblemOf(element, this.#valueBytes) !== null) return this.takes(key, Infinity);
    if (this.fieldExpiryRefusal === null || !isExpiringField(element)) return true;
    const because = `${this.where}, as ${this.fieldExpiryRefusal.reason}`;
    this.#findings.leaveOut(key, { subject: 'with expiring fields', because, json: ['others', 'hash'] });
    return false;
  }
}

export class Targets {
  /** True if `--keyspace` has chosen the one keyspace for all keys. */
  readonly isChosen: boolean;
  readonly #chosen: string | undefined;
  readonly #views: readonly KeyspaceView[];
  readonly #support: CollectionSupport;
  readonly #findings: Findings;

  private constructor(
    chosen: string | undefined,
    views: readonly KeyspaceView[],
    support: CollectionSupport,
    findings: Findings,
  ) {
    this.#chosen = chosen;
    this.isChosen = chosen !== undefined;
    this.#views = views;
    this.#support = support;
    this.#findings = findings;
  }

  /** Reads the cluster's keyspaces, and changes nothing. Throws `unknown_keyspace`. */
  static async of(client: KvorumClient, name: string | undefined, findings: Findings): Promise<Targets> {
    const views = await client.keyspaces();
    const targets = new Targets(name, views, await CollectionSupport.of(client), findings);
    if (name === undefined || targets.named(name) !== null) return targets;
    const known = views.map(({ keyspace }) => keyspace).join(', ');
    throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}; there are: ${known}`);
  }

  get #default(): KeyspaceView {
    return this.#views.find((view) => view.default) ?? assertDefined(this.#views[0], 'a cluster has a keyspace');
  }

  /** The keyspace of `--keyspace`, or else the default one. */
  chosen(database: number | null, toleratesStringsOnly = false): Target {
    const { exists, view } = assertDefined(this.named(this.#chosen ?? this.#default.keyspace), 'the name was checked');
    return this.#target({ view, exists, database, toleratesStringsOnly });
  }

  /** The keyspace of a name, which may be that of an unwritten database; null if there is none. */
  named(name: string): Target | null {
    const view = this.#views.find(({ keyspace }) => keyspace === name);
    if (view !== undefined) return this.#target({ view, exists: true, database: null });
    const planned = this.#unwritten(Number(/\.([1-9]\d*)$/.exec(name)?.[1] ?? DATABASES));
    return planned?.keyspace === name ? this.#target({ view: planned, exists: false, database: null }) : null;
  }

  /** The keyspace of each database's number. A database without one is listed as left out. */
  byNumber(databases: readonly number[]): ReadonlyMap<number, Target> {
    const targets = new Map<number, Target>();
    for (const database of databases) {
      const view = this.#views.find((each) => each.database === database) ?? (database === 0 ? this.#default : null);
      const planned = view ?? this.#unwritten(database);
      if (planned !== null) targets.set(database, this.#target({ view: planned, exists: view !== null, database }));
      else {
        const remedy = `kvorum keyspace create NAME --database ${database}`;
        const why =
          this.#support.level < DATABASES_LEVEL
            ? `below feature level ${DATABASES_LEVEL}`
            : `until one is created (${remedy})`;
        this.#findings.omit(`database ${database}, as no keyspace has that number ${why}`);
      }
    }
    return targets;
  }

  /** The keyspace that the first write to a database creates; null if the cluster creates none. */
  #unwritten(database: number): KeyspaceView | null {
    if (database >= DATABASES || this.#support.level < DATABASES_LEVEL) return null;
    if (this.#views.some((view) => view.database === database)) return null;
    return { ...this.#default, keyspace: databaseName(this.#default.keyspace, database), database, default: false };
  }

  /** The libraries that the cluster can hold. The others are listed as left out. */
  takenLibraries(libraries: readonly Library[]): readonly Library[] {
    if (libraries.length === 0 || this.#support.level >= FUNCTIONS_LEVEL) return libraries;
    const names = libraries.map(({ name }) => name).join(', ');
    this.#findings.omit(`the function libraries (${names}), as the cluster is below feature level ${FUNCTIONS_LEVEL}`);
    return [];
  }

  #target(facts: TargetFacts): Target {
    return new Target(facts, this.#support, this.#findings);
  }

  /** Says where a database goes, and warns of an engine that is weaker than the default keyspace's. */
  planOf({ database, exists, view: { engine, keyspace } }: Target): string[] {
    if (database === null) return [];
    const line = `database ${database} → keyspace ${keyspace} (${engine}${exists ? '' : ', new'})`;
    if (this.isChosen || ENGINES.indexOf(engine) <= ENGINES.indexOf(this.#default.engine)) return [line];
    const warning = `database ${database} goes to keyspace ${keyspace}, whose engine ${engine} guarantees less than`;
    return [line, `warning: ${warning} ${this.#default.engine} of database 0`];
  }
}
