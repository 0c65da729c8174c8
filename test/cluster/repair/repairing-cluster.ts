import type { Test } from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { TestCluster, type ClusterOptions } from '../test-cluster.js';

/** A keyspace of each engine, some of them partitioned or placed. */
export const KEYSPACES = {
  default: { engine: 'raft' },
  placed: { engine: 'raft', partitions: 2, replicationFactor: 3 },
  feed: { engine: 'semisync', writeQuorum: 1 },
  strict: { engine: 'semisync', writeQuorum: 2, promotion: 'manual' },
  likes: { engine: 'lww', reads: 'quorum', writes: 'quorum' },
  carts: { engine: 'causal', reads: 'quorum', writes: 'quorum' },
};

const KEYS = 8;

/** A cluster with `repair.auto`, and the record of what it has acknowledged. */
export class RepairingCluster {
  readonly cluster: TestCluster;
  readonly #keyspaces: readonly string[];
  readonly #written: string[] = [];

  private constructor(cluster: TestCluster, keyspaces: object) {
    this.cluster = cluster;
    this.#keyspaces = Object.keys(keyspaces);
  }

  static async start(
    t: Test,
    keyspaces: object = KEYSPACES,
    settings: object = {},
    replicas: ClusterOptions['replicas'] = 3,
    hosts: ClusterOptions['hosts'] = 'processes',
  ): Promise<RepairingCluster> {
    const cluster = await TestCluster.start(t, {
      replicas,
      hosts,
      settings: { keyspaces, repair: { auto: true }, ...settings },
    });
    return new RepairingCluster(cluster, keyspaces);
  }

  /** Writes new keys to every keyspace through replica `id`. The value of a key is its path. */
  async write(id: string): Promise<void> {
    const round = this.#written.length;
    const paths = this.#keyspaces.flatMap((name) =>
      Array.from({ length: KEYS }, (_, at) => `/keyspaces/${name}/kv/k${round + at}`),
    );
    for (const path of paths) {
      await retryUntil(`a write of ${path}`, async () => {
        const { status, text } = await this.cluster.ask(id, 'PUT', path, { value: path });
        if (status >= 300) throw new Error(text);
        return true;
      });
      this.#written.push(path);
    }
  }

  /** The acknowledged keys for which replica `id` answers with anything but their value, and those answers. */
  async wrongAt(id: string): Promise<readonly string[]> {
    const wrong: string[] = [];
    for (const path of this.#written) {
      const { body, text } = await this.cluster.ask(id, 'GET', path);
      if (body['value'] !== path) wrong.push(`${path}: ${text}`);
    }
    return wrong;
  }

  /** Resolves to the text of /readyz at replica `id` once it matches. */
  readyzMatches(id: string, pattern: RegExp): Promise<string> {
    return retryUntil(`/readyz with ${pattern}`, async () => {
      const { text } = await this.cluster.ask(id, 'GET', '/readyz');
      if (!pattern.test(text)) throw new Error(text);
      return text;
    });
  }
}
