import { parseDatabaseName } from '../../base/databases.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { COLLECTIONS_LEVEL } from '../../commands/table.js';
import { FIELD_EXPIRY_LEVEL } from '../../kv/feature-level.js';

export function hasLeader({ engine }: Pick<KeyspaceView, 'engine'>): boolean {
  return engine !== 'lww' && engine !== 'causal';
}

export interface CollectionRefusal {
  readonly code: 'unsupported_by_engine' | 'unsupported_operation';
  /** A clause in lower case, with the remedy. */
  readonly reason: string;
}

/** Which keyspaces of a cluster can hold collections. A restore or import asks before its first write. */
export class CollectionSupport {
  readonly #keyspaces: readonly KeyspaceView[];
  readonly #level: number;

  private constructor(keyspaces: readonly KeyspaceView[], level: number) {
    this.#keyspaces = keyspaces;
    this.#level = level;
  }

  /** The feature level that the cluster has, or is about to reach. */
  get level(): number {
    return this.#level;
  }

  static async of(client: KvorumClient): Promise<CollectionSupport> {
    const { feature_level: level } = await client.status();
    // A new cluster, whose members all support the level, reaches it within moments.
    const reachable = level?.waits_for.length === 0 ? level.supported : level?.current;
    return new CollectionSupport(await client.keyspaces(), level === null ? COLLECTIONS_LEVEL : (reachable ?? 0));
  }

  #viewOf(name: string | undefined): KeyspaceView | undefined {
    return this.#keyspaces.find(({ keyspace }) => keyspace === name);
  }

  /**
   * Says why a keyspace cannot hold collections; null if it can. An unwritten database is judged by the default
   * keyspace, and any other missing one is taken to have a leader. `needsOrder`: there are lists or streams.
   */
  refusal(name: string, hasExpiringFields = false, needsOrder = false): CollectionRefusal | null {
    const view = this.#viewOf(name) ?? this.#viewOf(parseDatabaseName(name)?.like);
    if (view !== undefined && !hasLeader(view)) {
      const isMergeable = !hasExpiringFields && !needsOrder;
      if (view.conflicts === 'merge' && isMergeable) return null;
      const able = this.#keyspaces.filter(hasLeader).map(({ keyspace }) => keyspace);
      const remedy = `a raft or semisync keyspace can${able.length === 0 ? '' : `: ${able.join(', ')}`}`;
      const held = view.conflicts === 'merge' ? 'no lists, streams or expiring hash fields' : 'only strings';
      const reason = `the engine ${view.engine} of keyspace ${name} holds ${held} (${remedy})${isMergeable ? ', unless it has conflicts: merge' : ''}`;
      return { code: 'unsupported_by_engine', reason };
    }
    if (this.#level >= (hasExpiringFields ? FIELD_EXPIRY_LEVEL : COLLECTIONS_LEVEL)) return null;
    const lack =
      this.#level < COLLECTIONS_LEVEL
        ? `only strings below feature level ${COLLECTIONS_LEVEL}`
        : `no expiring hash fields below feature level ${FIELD_EXPIRY_LEVEL}`;
    const reason = `the cluster holds ${lack} (upgrade and start all replicas)`;
    return { code: 'unsupported_operation', reason };
  }
}
