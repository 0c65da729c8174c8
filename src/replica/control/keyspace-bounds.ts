import { policyNamed, type Bound } from '../../base/eviction.js';
import { KvorumError } from '../../base/errors/error.js';
import { memoryOf, redisSettingsOf, settingsInForce } from '../../config/redis-options.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import type { Operation } from '../../kv/types.js';
import type { StoredSetting } from '../system-control.js';
import { isDroppable, replacement, type KeyspaceRecord, type PlacedRecord } from './system/records.js';

/** Gives each group its bound: from the options of its keyspace, or else from `maxmemory` and `maxmemory-policy`. */
export class KeyspaceBounds {
  readonly #topology: Pick<Topology, 'keyspaces' | 'redis'>;
  #stored: ReadonlyMap<string, StoredSetting> | null = null;
  #ofSettings: Bound | null = null;
  #records: readonly KeyspaceRecord[] | null = null;
  /** The current `maxBytes` of the keyspaces that were created at run time, or that only other topologies declare. */
  #recorded: ReadonlyMap<string, number | undefined> = new Map();

  constructor(topology: Pick<Topology, 'keyspaces' | 'redis'>) {
    this.#topology = topology;
  }

  /** Takes the values of CONFIG SET. They must be current: a replayed policy that was since withdrawn would delete keys. */
  follow(stored: ReadonlyMap<string, StoredSetting>): void {
    if (stored === this.#stored) return;
    this.#stored = stored;
    const values = settingsInForce(redisSettingsOf(this.#topology.redis), stored);
    const maxBytes = memoryOf(values.get('maxmemory') ?? '0') ?? 0;
    const policy = policyNamed(values.get('maxmemory-policy') ?? '') ?? 'noeviction';
    this.#ofSettings = maxBytes === 0 || policy === 'noeviction' ? null : { maxBytes, policy };
  }

  /** Takes the keyspaces' records. They must be current: a bound that was since raised would delete keys. */
  followRecords(records: readonly KeyspaceRecord[], adopted: Iterable<KeyspaceConfig> = []): void {
    if (records === this.#records) return;
    this.#records = records;
    const configs = [...records.map(({ config }) => config), ...adopted];
    this.#recorded = new Map(configs.map(({ maxBytes, name }) => [name, maxBytes]));
  }

  /** Returns the source of the bound of one partition. */
  ofPartition(config: KeyspaceConfig): () => Bound | null {
    // The record of a split or placed keyspace of the topology has no bound, which would outlive its removal from the file.
    const declared = this.#topology.keyspaces.find(({ name }) => name === config.name);
    const { eviction, maxBytes } = declared ?? config;
    const share = (bound: Bound | null): Bound | null =>
      bound && { maxBytes: Math.ceil(bound.maxBytes / config.partitions), policy: bound.policy };
    if (eviction === undefined) return () => share(this.#ofSettings);
    if (maxBytes === undefined) return () => null;
    return () => {
      const current = this.#recorded.get(config.name) ?? declared?.maxBytes;
      return current === undefined ? null : share({ maxBytes: current, policy: eviction });
    };
  }
}

export function withoutBound({ eviction: _eviction, maxBytes: _maxBytes, ...config }: KeyspaceConfig): KeyspaceConfig {
  return config;
}

/** Builds the change of a keyspace's option `maxBytes`; null if it has that value. */
export function boundChange(
  name: string,
  record: PlacedRecord | undefined,
  maxBytes: number,
): readonly Operation[] | null {
  if (record === undefined || !isDroppable(record) || record.config.maxBytes === undefined) {
    const remedy =
      'A raft or semisync keyspace can get a bound from CONFIG SET maxmemory, or from the topology if it is declared there';
    throw new KvorumError(
      'unsupported_operation',
      `Keyspace ${name} was not created at run time with maxBytes. ${remedy}`,
    );
  }
  if (record.config.maxBytes === maxBytes) return null;
  if (record.splitting !== undefined) throw new KvorumError('busy', `Keyspace ${name} is being split`);
  return replacement(record, { ...record, config: { ...record.config, maxBytes } });
}
