import { getHeapStatistics } from 'node:v8';
import type { ReplicaId } from '../../base/brand.js';
import { parseDatabaseName } from '../../base/databases.js';
import { policyNamed, type Bound, type BoundOptions, type EvictionPolicy } from '../../base/eviction.js';
import type { Prng } from '../../base/prng.js';
import { memoryOf, redisSettingsOf, settingsInForce } from '../../config/redis-options.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import { KeyspaceAccount, type AccountHost, type Query } from './account.js';
import { optionsInForce, type Alteration, type Definition } from './alterations.js';
import type { Confirmations } from './confirmations.js';

/** The time for which a measurement of the memory, or of a leaderless keyspace, is reused. */
const MEASURED_MS = 100;

export interface AccountsOptions {
  readonly topology: Pick<Topology, 'keyspaces'> & Partial<Pick<Topology, 'redis'>>;
  readonly hasSystemGroup: boolean;
  readonly startMs: number;
  readonly requestTimeoutMs: number;
  /** Draws the first id of a round. */
  readonly prng: Pick<Prng, 'uint32'>;
  /** See AccountHost.ask. */
  ask(query: Query): void;
  /** See AccountHost.leaderlessBytes. */
  leaderlessBytes(keyspace: string): number;
}

/** The parts of the cluster metadata that define bounds. */
export interface BoundMetadata {
  readonly settings: Parameters<typeof settingsInForce>[1];
  readonly records: ReadonlyMap<string, Omit<Definition, 'options'>>;
  /** The keyspaces that only other topologies declare. */
  readonly adopted: ReadonlyMap<string, KeyspaceConfig>;
  readonly alterations: ReadonlyMap<string, Alteration>;
  /** The other members of the cluster. */
  readonly peers?: readonly ReplicaId[];
}

/** Gives each keyspace its account, with the bound from its own options, or else from `maxmemory`. */
export class Accounts implements AccountHost {
  isCurrent: boolean;
  /** BoundControl replaces it. Without a system group, no bound changes. */
  confirmBounds: AccountHost['confirmBounds'] = (then) => then(!this.#options.hasSystemGroup);
  readonly confirming = new Set<Confirmations>();
  seconds = 0;
  /** The accounts with `needsReports`. */
  reporting: readonly KeyspaceAccount[] = [];
  readonly #options: AccountsOptions;
  readonly #accounts = new Map<string, KeyspaceAccount>();
  #metadata: BoundMetadata = { settings: new Map(), records: new Map(), adopted: new Map(), alterations: new Map() };
  /** `maxmemory` and its policy as the cluster has stored them, and as they hold at the Redis port, if there is one. */
  #stored: Bound | null = null;
  #local: Bound | null | undefined;
  #lastRound = 0;
  #nowMs: number;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #memoryBytes = 0;
  readonly #leaderlessBytes = new Map<string, number>();

  constructor(options: AccountsOptions) {
    this.#options = options;
    this.#nowMs = options.startMs;
    this.isCurrent = !options.hasSystemGroup;
    this.follow(this.#metadata, false);
  }

  /** Shorter than the time for which the executor holds a write. */
  get roundTimeoutMs(): number {
    return this.#options.requestTimeoutMs / 2;
  }

  nextRound(): number {
    this.#lastRound ||= this.#options.prng.uint32() * 2 ** 20;
    return ++this.#lastRound;
  }

  ask(query: Query): void {
    this.#options.ask(query);
  }

  /** Unlike `of`, creates no account. */
  find(name: string): KeyspaceAccount | undefined {
    return this.#accounts.get(name);
  }

  get all(): Iterable<KeyspaceAccount> {
    return this.#accounts.values();
  }

  /** The account of a keyspace, or of an unwritten database. */
  of(name: string): KeyspaceAccount {
    let account = this.#accounts.get(name);
    if (account === undefined) {
      this.#accounts.set(name, (account = new KeyspaceAccount(name, this)));
      this.#define(account);
    }
    return account;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Sets the time of the following uses of keys, and of measurements. */
  set nowMs(nowMs: number) {
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    this.seconds = Math.floor((this.#nowMs - this.#options.startMs) / 1000);
  }

  get memoryBytes(): number {
    this.#measure();
    return this.#memoryBytes;
  }

  leaderlessBytes(keyspace: string): number {
    this.#measure();
    const bytes = this.#leaderlessBytes.get(keyspace) ?? this.#options.leaderlessBytes(keyspace);
    this.#leaderlessBytes.set(keyspace, bytes);
    return bytes;
  }

  #measure(): void {
    if (this.#nowMs - this.#measuredMs < MEASURED_MS) return;
    const { external_memory, used_heap_size } = getHeapStatistics();
    this.#measuredMs = this.#nowMs;
    this.#memoryBytes = used_heap_size + external_memory;
    this.#leaderlessBytes.clear();
  }

  follow(metadata: BoundMetadata, hasCaughtUp: boolean): void {
    const { redis } = this.#options.topology;
    this.#metadata = metadata;
    this.isCurrent ||= hasCaughtUp;
    this.#stored = maxMemoryOf(settingsInForce(redis ? redisSettingsOf(redis) : new Map(), metadata.settings));
    this.#defineAll();
  }

  /** Takes the settings of the Redis port. A CONFIG SET that the cluster has not stored can refuse writes and spare keys, but evicts none. */
  followLocal(settings: ReadonlyMap<string, string | null>): void {
    this.#local = maxMemoryOf(settings);
    this.#defineAll();
  }

  /** A keyspace's options without their alteration; undefined if it does not exist. */
  definitionOf(name: string): Definition | undefined {
    const { adopted, records } = this.#metadata;
    const record = records.get(name);
    // The record of a split or placed keyspace of the topology has no bound, which would outlive its removal from the file.
    const declared = this.#options.topology.keyspaces.find((config) => config.name === name) ?? adopted.get(name);
    const config = record?.config ?? declared;
    if (config === undefined) return undefined;
    const { boundScripts, eviction, maxBytes } = declared ?? config;
    const options = { boundScripts, eviction, maxBytes: maxBytes && (config.maxBytes ?? maxBytes) };
    return { config, options, created: record?.created ?? 0 };
  }

  #defineAll(): void {
    for (const name of this.#metadata.records.keys()) this.of(name);
    for (const account of this.#accounts.values()) {
      const wasDropped =
        !this.#define(account) && this.#options.hasSystemGroup && parseDatabaseName(account.name) === null;
      if (wasDropped && !account.isHeld) this.#accounts.delete(account.name);
    }
    this.reporting = [...this.all].filter(({ needsReports }) => needsReports);
  }

  /** Returns whether the keyspace exists. */
  #define(account: KeyspaceAccount): boolean {
    const { name } = account;
    const definition = this.definitionOf(name);
    const { alterations, peers } = this.#metadata;
    const options = definition === undefined ? {} : optionsInForce(definition, alterations.get(name), peers);
    const like = (definition ?? this.definitionOf(parseDatabaseName(name)?.like ?? name))?.config;
    const canEvict = like !== undefined && !('conflicts' in like);
    account.created = definition?.created ?? 0;
    account.define(definition?.config, options, this.#boundOf(options, canEvict));
    return definition !== undefined;
  }

  #boundOf({ eviction, maxBytes }: BoundOptions, canEvict: boolean): Bound | null {
    if (maxBytes !== undefined) return canEvict ? { maxBytes, policy: eviction ?? 'noeviction' } : null;
    const stored = this.#stored;
    const local = this.#local === undefined ? stored : this.#local;
    if (canEvict && eviction === undefined && evicts(stored) && evicts(local)) return milderOf(stored, local);
    return local?.policy === 'noeviction' ? { ...local, isSoft: true } : null;
  }
}

function evicts(bound: Bound | null): bound is Bound & { readonly policy: Exclude<EvictionPolicy, 'noeviction'> } {
  return bound !== null && bound.policy !== 'noeviction';
}

/** A bound that evicts only keys that both would. */
function milderOf(stored: Bound, local: Bound): Bound {
  const { policy } = local.policy.startsWith('volatile-') ? local : stored;
  return { maxBytes: Math.max(stored.maxBytes, local.maxBytes), policy };
}

function maxMemoryOf(settings: ReadonlyMap<string, string | null>): Bound | null {
  const maxBytes = memoryOf(settings.get('maxmemory') ?? '0') ?? 0;
  return maxBytes === 0
    ? null
    : { maxBytes, policy: policyNamed(settings.get('maxmemory-policy') ?? '') ?? 'noeviction' };
}
