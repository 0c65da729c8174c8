/** The importer's view of the cluster (importer/cluster.ts), over HTTP. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import { stringOf } from '../../../commands/arguments.js';
import type { Command, Ran, TargetCluster, TargetKeyspace } from '../applier/cluster.js';
import type { KeyString } from '../../../kv/types.js';
import type { Target } from '../import-targets.js';
import { chosenKeyspace } from '../../shared/cluster/keyspace-copy.js';
import { withRetries } from '../../shared/retries.js';
import { RETRY_MS, type FollowContext } from './context.js';

const PAGE_KEYS = 2000;

export function checkLeader(target: Target | undefined, database: number): asserts target is Target {
  if (target?.hasLeader !== true)
    throw new KvorumError('follow_stopped', `--follow needs a raft or semisync keyspace as database ${database}`);
}

export class HttpKeyspace implements TargetKeyspace {
  readonly name: string;
  readonly client: KvorumClient;

  constructor(name: string, client: KvorumClient) {
    this.name = name;
    this.client = client;
  }

  run(commands: readonly Command[]): Promise<Ran> {
    return withRetries(RETRY_MS, () => this.client.importCommands(this.name, commands));
  }

  async partitions(): Promise<number> {
    return (await withRetries(RETRY_MS, () => chosenKeyspace(this.client, this.name))).partitions;
  }

  async *keys(): AsyncGenerator<readonly KeyString[], void, undefined> {
    let from: { readonly cursor?: string } = {};
    for (;;) {
      const options = { limit: PAGE_KEYS, ...from };
      const { cursor, items } = await withRetries(RETRY_MS, () => this.client.scanKeys(options));
      yield items.map((item) => stringOf(item.keyBytes));
      if (cursor === null) return;
      from = { cursor };
    }
  }
}

type Context = Pick<FollowContext, 'client' | 'progress' | 'targets'>;

export class HttpTarget implements TargetCluster, Disposable {
  readonly uniqueId = randomUUID;
  readonly sleep = sleep<void>;
  readonly #context: Context;
  readonly #keyspaces = new Map<string, HttpKeyspace>();

  constructor(context: Context) {
    this.#context = context;
  }

  get home(): HttpKeyspace {
    return this.keyspace(this.#context.targets.chosen(0).view.keyspace);
  }

  keyspace(name: string): HttpKeyspace {
    const keyspace = this.#keyspaces.get(name) ?? new HttpKeyspace(name, this.#context.targets.connect(name));
    this.#keyspaces.set(name, keyspace);
    return keyspace;
  }

  async open(database: number, isNew: boolean): Promise<HttpKeyspace> {
    const { client, progress, targets } = this.#context;
    const target = (await targets.byNumber([database])).get(database);
    checkLeader(target, database);
    if (isNew) for (const line of targets.planOf(target)) progress.line(line);
    return this.keyspace((await withRetries(RETRY_MS, () => target.open(client))).keyspace);
  }

  monotonicMs(): number {
    return performance.now();
  }

  every(intervalMs: number, task: () => void): () => void {
    const timer = setInterval(task, intervalMs);
    return () => clearInterval(timer);
  }

  [Symbol.dispose](): void {
    for (const { client } of this.#keyspaces.values()) client.close();
  }
}
