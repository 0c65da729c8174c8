import { setTimeout as sleep } from 'node:timers/promises';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import type { TestCluster } from '../test-cluster.js';

export interface KeyspaceSettings {
  readonly engine: string;
  readonly partitions?: number;
  readonly [option: string]: unknown;
}

/** The key whose block the tests damage. The keys around it fill the neighbouring blocks, and are never written. */
export const VICTIM = 'cold-20';
export const COLD_KEYS = Array.from({ length: 40 }, (_, at) => `cold-${10 + at}`);

export function coldValue(key: string): string {
  return `value of ${key}`.padEnd(4200, '.');
}

/** The pause between the rounds of a client, which bounds the test's processor time. */
const PAUSE_MS = 60;

export type Exchange = readonly [request: readonly string[], reply: string];

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

/** An HTTP client and a Redis client of every keyspace at every replica. They check each answer, and repeat nothing. */
export class BusyClients {
  /** The errors and the wrong answers. */
  readonly wrong: string[] = [];
  readonly #cluster: TestCluster;
  readonly #running: Promise<void>[] = [];
  #isStopped = false;

  constructor(cluster: TestCluster, keyspaces: Readonly<Record<string, KeyspaceSettings>>) {
    this.#cluster = cluster;
    for (const id of cluster.ids) {
      for (const [database, [name, settings]] of Object.entries(keyspaces).entries()) {
        this.#start(`HTTP ${name} at ${id}`, (say) => this.#http(id, name, say));
        // The followers of an unpartitioned semisync keyspace refuse Redis clients.
        if (settings.engine !== 'semisync' || settings.partitions !== undefined)
          this.#start(`Redis ${name} at ${id}`, (say) => this.#redis(id, database, settings, say));
      }
    }
  }

  #start(who: string, client: (say: (what: string) => void) => Promise<void>): void {
    const say = (what: string): void => void this.wrong.push(`${who}: ${what.slice(0, 300)}`);
    this.#running.push(client(say).catch((error: unknown) => say(String(error))));
  }

  /** Runs rounds until one has begun after `stop`. */
  async #repeat(round: (count: number) => Promise<void>): Promise<void> {
    for (let count = 1, isLast = false; !isLast && !this.#cluster.closed; count++) {
      isLast = this.#isStopped;
      await round(count);
      await sleep(PAUSE_MS);
    }
  }

  #http(id: string, name: string, say: (what: string) => void): Promise<void> {
    const base = `/keyspaces/${name}/kv`;
    const expect = async (
      path: string,
      isRight: (body: Readonly<Record<string, unknown>>) => boolean,
    ): Promise<void> => {
      const { body, text } = await this.#cluster.ask(id, 'GET', path);
      if (!isRight(body)) say(`${path}: ${text}`);
    };
    return this.#repeat(async (count) => {
      await expect(`${base}/${VICTIM}`, ({ value }) => value === coldValue(VICTIM));
      const own = `${base}/http-${id}`;
      const { status, text } = await this.#cluster.ask(id, 'PUT', own, { value: String(count) });
      if (status >= 300) say(`PUT: ${text}`);
      // Without a causal context, the puts of a sibling keyspace accumulate.
      await expect(own, (body) => JSON.stringify(body).includes(`"value":"${count}"`));
    });
  }

  async #redis(id: string, database: number, { engine }: KeyspaceSettings, say: (what: string) => void): Promise<void> {
    const client = await RawClient.open(this.#cluster.replica(id).redisPort);
    const pipeline = async (...exchanges: readonly Exchange[]): Promise<void> => {
      for (const [request] of exchanges) client.send(encodeRequest(...request));
      for (const [request, expected] of exchanges) {
        const reply = await client.reply();
        if (!reply.startsWith(expected)) say(`${request.join(' ')}: ${reply}`);
      }
    };
    const [own, counter, value] = [`redis-${id}`, `sum-${id}`, bulk(coldValue(VICTIM))];
    const hasLeader = engine === 'raft' || engine === 'semisync';
    await pipeline([['SELECT', String(database)], '+OK']);
    await pipeline([['SET', counter, '0'], '+OK']);
    await this.#repeat(async (count) => {
      const sets = ['a', 'b', 'c'].map((letter): Exchange => [['SET', own, `${count}${letter}`], '+OK']);
      await pipeline(...sets, [['GET', own], bulk(`${count}c`)], [['GET', VICTIM], value]);
      await pipeline([['STRLEN', VICTIM], ':4200'], [['KEYS', 'cold-*'], `*${COLD_KEYS.length}\r\n`]);
      const size = await client.ask('DBSIZE');
      if (!(Number(size.slice(1)) > COLD_KEYS.length)) say(`DBSIZE: ${size}`);
      if (!hasLeader) return;
      const script: Exchange = [['EVAL', "return redis.call('GET', KEYS[1])", '1', VICTIM], value];
      await pipeline(script, ...[2, 1, 0].map((left): Exchange => [['INCR', counter], `:${3 * count - left}\r\n`]));
    }).finally(() => client.close());
  }

  /** Resolves once each client has made another whole round. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }
}
