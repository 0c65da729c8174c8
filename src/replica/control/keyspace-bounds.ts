import { policyNamed, type Bound } from '../../base/eviction.js';
import { memoryOf, redisSettingsOf, settingsInForce } from '../../config/redis-options.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import type { StoredSetting } from '../system-control.js';

/** Gives each group its bound: from the options of its keyspace, or else from `maxmemory` and `maxmemory-policy`. */
export class KeyspaceBounds {
  readonly #topology: Pick<Topology, 'keyspaces' | 'redis'>;
  #stored: ReadonlyMap<string, StoredSetting> | null = null;
  #ofSettings: Bound | null = null;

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

  /** Returns the source of the bound of one partition. */
  ofPartition(config: KeyspaceConfig): () => Bound | null {
    // The record of a split or placed keyspace of the topology has no bound, which would outlive its removal from the file.
    const { eviction, maxBytes } = this.#topology.keyspaces.find(({ name }) => name === config.name) ?? config;
    const share = (bound: Bound | null): Bound | null =>
      bound && { maxBytes: Math.ceil(bound.maxBytes / config.partitions), policy: bound.policy };
    if (eviction === undefined) return () => share(this.#ofSettings);
    const own = share(maxBytes === undefined ? null : { maxBytes, policy: eviction });
    return () => own;
  }
}

export function withoutBound({ eviction: _eviction, maxBytes: _maxBytes, ...config }: KeyspaceConfig): KeyspaceConfig {
  return config;
}
