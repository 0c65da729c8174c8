import type { TestCluster } from './test-cluster.js';

const ASK_MS = 3000;
const RETRY_MS = 20;

/** Writes one new key after the other, each until it is acknowledged, at whatever replica runs. */
export class KeyWriter {
  /** In the order of writing. */
  readonly acknowledged: string[] = [];
  readonly #cluster: TestCluster;
  readonly #name: string;
  #running = true;
  readonly #done: Promise<void>;

  constructor(cluster: TestCluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
    this.#done = this.#run();
  }

  async #run(): Promise<void> {
    let attempt = 0;
    while (this.#running) {
      const key = `${this.#name}:${this.acknowledged.length}`;
      if (await this.#put(key, attempt++)) this.acknowledged.push(key);
      else await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  /** The value is the key, so that a write whose outcome is not known may be repeated. */
  async #put(key: string, attempt: number): Promise<boolean> {
    const { running } = this.#cluster;
    const replica = running[attempt % running.length];
    if (replica === undefined) return false;
    const url = `${replica.http}/kv/${key}`;
    try {
      const answer = await fetch(url, { method: 'PUT', body: key, signal: AbortSignal.timeout(ASK_MS) });
      await answer.arrayBuffer();
      return answer.ok;
    } catch {
      return false;
    }
  }

  async stop(): Promise<void> {
    this.#running = false;
    await this.#done;
  }
}
