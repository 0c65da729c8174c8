import type { Test } from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import type { TestCluster } from '../cluster/test-cluster.js';
import { retryUntil } from '../fixtures/until.js';
import { KEYSPACES, PATIENCE_MS } from './hosts.js';

/** A client gives up on one replica and asks the next one. */
const REQUEST_MS = 10_000;
/** The pause between two writes while the test waits for writes, and while it waits for replicas, which need the processor. */
const PAUSE_MS = { awaited: 2, background: 100 };

export type Headers = Readonly<Record<string, string>>;

/** Writes new keys to every keyspace, at one replica after another, and remembers which were acknowledged. */
export class Load {
  /** By keyspace: key and value. */
  readonly acknowledged = new Map<string, Map<string, string>>(KEYSPACES.map((keyspace) => [keyspace, new Map()]));
  readonly #cluster: TestCluster;
  readonly #stopping = new AbortController();
  readonly #done: Promise<unknown>;
  readonly headers: Headers;
  #wanted = 0;

  /** `prefix` keeps the keys apart from those of an earlier load. */
  constructor(cluster: TestCluster, headers: Headers = {}, prefix = '') {
    this.#cluster = cluster;
    this.headers = headers;
    this.#done = Promise.all(KEYSPACES.map((keyspace) => this.#write(keyspace, prefix)));
  }

  /** Some values are long enough to be compressed. */
  async #write(keyspace: string, prefix: string): Promise<void> {
    for (let count = 0; !this.#stopping.signal.aborted; count++) {
      const id = this.#cluster.ids[count % this.#cluster.ids.length] ?? '';
      const [key, value] = [
        `${prefix}${id}-${count}`,
        `${keyspace} ${count} ${'x'.repeat(count % 3 === 0 ? 3000 : 200)}`,
      ];
      if (await this.#put(id, keyspace, key, value)) this.acknowledged.get(keyspace)?.set(key, value);
      await new Promise((resolve) =>
        setTimeout(resolve, this.least < this.#wanted ? PAUSE_MS.awaited : PAUSE_MS.background),
      );
    }
  }

  async #put(id: string, keyspace: string, key: string, value: string): Promise<boolean> {
    try {
      const answer = await fetch(`${this.#cluster.url(id)}/keyspaces/${keyspace}/kv/${key}`, {
        method: 'PUT',
        body: value,
        headers: { 'Content-Type': 'text/plain', ...this.headers },
        signal: AbortSignal.timeout(REQUEST_MS),
      });
      await answer.arrayBuffer();
      return answer.ok;
    } catch {
      return false; // The replica is being replaced.
    }
  }

  /** How many writes every keyspace has acknowledged, at least. */
  get least(): number {
    return Math.min(...[...this.acknowledged.values()].map(({ size }) => size));
  }

  /** Resolves when every keyspace has acknowledged so many writes. */
  async until(writes: number): Promise<void> {
    this.#wanted = writes;
    await retryUntil(
      `${writes} writes in every keyspace`,
      () => {
        if (this.least >= writes) return true;
        throw new Error([...this.acknowledged].map(([keyspace, { size }]) => `${keyspace} ${size}`).join(', '));
      },
      { timeoutMs: PATIENCE_MS },
    );
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#done;
  }
}

/** Everything that a replica has of a keyspace, by its own state. */
export async function everything(
  url: string,
  keyspace: string,
  headers: Headers = {},
  consistency: string = keyspace === 'default' ? 'stale' : keyspace === 'feed' ? 'follower' : 'one',
): Promise<Map<string, string | null>> {
  const found = new Map<string, string | null>();
  let next = `${url}/keyspaces/${keyspace}/kv?limit=1000&consistency=${consistency}`;
  for (;;) {
    const answer = await fetch(next, { headers });
    if (!answer.ok) throw new Error(await answer.text());
    const page = (await answer.json()) as {
      items: { key: string; value: string | null }[];
      next_cursor?: string | null;
    };
    for (const { key, value } of page.items) found.set(key, value);
    if (page.next_cursor === undefined || page.next_cursor === null) return found;
    next = `${url}/keyspaces/${keyspace}/kv?limit=1000&consistency=${consistency}&cursor=${encodeURIComponent(page.next_cursor)}`;
  }
}

/** Everything that was acknowledged is on every replica. */
export async function holdsAll(t: Test, cluster: TestCluster, { acknowledged, headers }: Load): Promise<void> {
  for (const keyspace of KEYSPACES) {
    const expected = [...assertDefined(acknowledged.get(keyspace), 'every keyspace was written to')];
    for (const id of cluster.ids) {
      const missing = await retryUntil(
        `${id} has all of ${keyspace}`,
        async () => {
          const found = await everything(cluster.url(id), keyspace, headers);
          const absent = expected.filter(([key, value]) => found.get(key) !== value);
          if (absent.length > 0) throw new Error(`${absent.length} missing, ${absent[0]?.[0]} the first`);
          return absent;
        },
        { timeoutMs: PATIENCE_MS },
      );
      t.equal(missing.length, 0, `${id} has all ${expected.length} writes to ${keyspace}`);
    }
  }
}
