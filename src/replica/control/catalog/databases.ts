import { assertDefined } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import { databaseName } from '../../../base/databases.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { KEYSPACES_MAX } from '../../../config/options.js';
import type { KeyspaceConfig, Topology } from '../../../config/topology.js';
import type { Keyspace } from '../../router.js';
import type { DatabaseControl } from '../../system-control.js';
import { claimsFor, firstFree, numbersOf, type Claims } from './database-numbers.js';
import type { KeptNumbers } from './kept-numbers.js';
import { submitTo } from '../metadata/record-store.js';
import { revisionOfRecord } from '../metadata/records.js';
import type { WriteQuorums } from './write-quorums.js';
import type { SystemGroup } from '../metadata/system-group.js';
import type { Accounts } from '../../accounts/accounts.js';
import { withBound } from '../../accounts/alterations.js';

export interface DatabasesOptions {
  readonly topology: Pick<Topology, 'defaultKeyspace' | 'keyspaces'>;
  readonly replica: {
    readonly self: ReplicaId;
    readonly accounts: Accounts;
    readonly numbers: Pick<KeptNumbers, 'keyspaces'>;
  };
  readonly group: SystemGroup;
  keyspace(name: string): Keyspace | undefined;
  readonly writeQuorums: Pick<WriteQuorums, 'of'>;
  /** Catches up with the cluster metadata by a linearizable read. */
  catchUp(): Promise<void>;
  until(condition: () => boolean): Promise<void>;
  /** Creates the keyspace of an undeclared database unless it exists; resolves when this replica serves it. */
  create(config: KeyspaceConfig): Promise<void>;
}

/** Claims the database numbers of the topology's keyspaces, and creates undeclared databases at their first write. */
export class Databases implements DatabaseControl {
  readonly #options: DatabasesOptions;
  /** The creations in progress by database number. Concurrent first writes at this replica share one. */
  readonly #creating = new Map<number, Promise<void>>();
  #claiming: Promise<void> | null = null;
  #hasFailed = false;
  /** Whether every keyspace of the topology has its claim. Claims are permanent, so this is final. */
  #areClaimed = false;

  constructor(options: DatabasesOptions) {
    this.#options = options;
  }

  #numbers(claims: Claims): ReadonlyMap<string, number> {
    const { group, replica } = this.#options;
    return numbersOf(replica.numbers.keyspaces, group.records, claims);
  }

  get #needsClaims(): boolean {
    if (this.#areClaimed) return false;
    const { claims } = this.#options.group;
    this.#areClaimed = claimsFor(this.#numbers(claims), claims).length === 0;
    return !this.#areClaimed;
  }

  /** Runs periodically while this replica keeps up with the system group, and so repeats a claim that has failed. */
  tick(): void {
    if (this.#needsClaims) void this.#claim();
  }

  settle(): Promise<void> | null {
    // After a failed claim no request waits again, so that leaderless keyspaces stay available without a quorum.
    return this.#needsClaims && !this.#hasFailed ? this.#claim() : null;
  }

  #claim(): Promise<void> {
    return (this.#claiming ??= this.#submitClaims()
      .catch(() => void (this.#hasFailed = true))
      .finally(() => (this.#claiming = null)));
  }

  /** A replica that loses the race for a number claims another one at its next tick. */
  async #submitClaims(): Promise<void> {
    const { group } = this.#options;
    await this.#options.catchUp();
    const operations = claimsFor(this.#numbers(group.claims), group.claims);
    if (operations.length === 0) return;
    await submitTo(group.member, { operations });
    await new Promise<void>((resolve) => group.whenFollowed(resolve));
  }

  /** Resolves when `numberFor` can be used: the topology's numbers are claimed first. */
  async prepare(): Promise<void> {
    if (this.#needsClaims) await this.#submitClaims();
  }

  /** The number for a new keyspace: the one that it states, the one that its name had, or the next free one. */
  numberFor({ database, name }: KeyspaceConfig): number {
    const { claims } = this.#options.group;
    const numbers = this.#numbers(claims);
    const owners = new Map([...claims.owners, ...[...numbers].map(([owner, number]) => [number, owner] as const)]);
    if (database === undefined) return numbers.get(name) ?? firstFree(owners, KEYSPACES_MAX);
    const owner = owners.get(database) ?? name;
    if (owner === name) return database;
    const detail = `Database ${database} belongs to keyspace ${owner}, and a number never changes its keyspace`;
    throw new KvorumError('bad_request', detail);
  }

  async confirm(database: number): Promise<void> {
    const { group, topology } = this.#options;
    const name = databaseName(topology.defaultKeyspace, database);
    await this.#options.catchUp();
    // The end of a split may delay the opening of groups.
    const isKnown = (): boolean =>
      revisionOfRecord(group.member.reader, name) === undefined || this.#options.keyspace(name) !== undefined;
    await this.#options.until(isKnown);
    if (!isKnown()) throw new KvorumError('starting', `Database ${database} is being created`);
  }

  create(database: number): Promise<void> {
    let creating = this.#creating.get(database);
    if (creating === undefined) {
      creating = this.#create(database).finally(() => this.#creating.delete(database));
      this.#creating.set(database, creating);
    }
    return creating;
  }

  async #create(database: number): Promise<void> {
    try {
      // A read fails sooner than a write if there is no quorum, and leaves nothing behind.
      await this.confirm(database);
      await this.#options.create(this.#configOf(database));
    } catch (thrown) {
      const error = toKvorumError(thrown);
      if (!WITHOUT_QUORUM.has(error.code)) throw error;
      // The database may exist now, but the write that waited for it has certainly had no effect.
      const detail = `The first write to database ${database} needs a majority of all replicas: ${error.message}`;
      throw new KvorumError('no_leader', detail);
    }
  }

  /** The options of the default keyspace as they are now, after splits and changes of its write quorum. */
  #configOf(database: number): KeyspaceConfig {
    const { group, replica, topology } = this.#options;
    const configs = [...group.records.map(({ config }) => config), ...topology.keyspaces, ...group.adopted.values()];
    const like = assertDefined(
      configs.find(({ name }) => name === topology.defaultKeyspace),
      'the topology has its default keyspace',
    );
    // A queue in database 1 must not lose keys because database 0 is a cache.
    const { boundScripts } = replica.accounts.of(like.name).options;
    const config = {
      ...withBound(like, boundScripts === false ? { boundScripts } : {}),
      name: databaseName(like.name, database),
      database,
    };
    if (config.engine !== 'semisync') return config;
    // A recovered keyspace has write quorum 0 until it gets a follower, and a group with followers rejects that value.
    const least = config.allowAsync ? 0 : 1;
    return {
      ...config,
      leader: this.#options.keyspace(like.name)?.leader()?.id ?? replica.self,
      writeQuorum: Math.max(least, this.#options.writeQuorums.of({ ...config, name: like.name })),
    };
  }
}

const WITHOUT_QUORUM: ReadonlySet<string> = new Set(['no_leader', 'outcome_unknown', 'read_timeout']);
