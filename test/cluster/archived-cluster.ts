import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Test } from 'tap';
import type { Cluster } from '../../src/host/cluster.js';
import { run, Server, type Outcome } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';
import { startCalmCluster } from './calm-cluster.js';

/** A cluster of three replicas with a running archiver, which has stored its first snapshots. */
export class ArchivedCluster {
  readonly cluster: Cluster;
  readonly target: string;
  readonly #t: Test;
  archiver!: Server;

  private constructor(t: Test, cluster: Cluster, target: string) {
    this.#t = t;
    this.cluster = cluster;
    this.target = target;
  }

  static async start(t: Test, keyspaces: object): Promise<ArchivedCluster> {
    const folder = testDirectory(t);
    const cluster = await startCalmCluster(keyspaces, join(folder, 'data'));
    t.teardown(() => cluster.close());
    const site = new ArchivedCluster(t, cluster, join(folder, 'archive'));
    site.startArchiver();
    const isRestorable = async (): Promise<boolean> => {
      const { exit, stdout } = await run(['archive', 'show', site.target, '-o', 'json']);
      return exit === 0 && JSON.parse(stdout).restorable.length > 0;
    };
    await until('the first snapshots', isRestorable, { timeoutMs: 120_000 });
    return site;
  }

  get node(): string {
    return this.cluster.nodes[0]?.endpoints.http ?? '';
  }

  startArchiver(): void {
    const archiver = new Server(['run', this.target, '--node', this.node], {}, undefined, 'archive');
    this.#t.teardown(() => archiver.kill());
    this.archiver = archiver;
  }

  kvorum(...words: readonly string[]): Promise<Outcome> {
    return run([...words, '--node', this.node]);
  }

  /** Resolves to the output of a command, and rejects with its message if it fails. */
  async output(...words: readonly string[]): Promise<string> {
    const { exit, stderr, stdout } = await this.kvorum(...words);
    if (exit !== 0) throw new Error(`exit code ${exit}: ${stderr}`);
    return stdout;
  }

  /** The options with which ioredis reaches the replica at `place`. */
  connection(place: number): { host: string; port: number } {
    return { host: '127.0.0.1', port: Number(this.cluster.nodes[place]?.endpoints.redis?.split(':').at(-1)) };
  }

  redis(t: Test, place: number, options: { db?: number; connectionName?: string } = {}): Redis {
    const client = new Redis({ ...this.connection(place), ...options });
    t.teardown(() => client.disconnect());
    return client;
  }

  /** Resolves to a moment that the archive can restore, which a new keyspace delays until its first snapshot. */
  untilArchived(): Promise<string> {
    const probe = async (): Promise<string | false> => {
      const moment = await this.moment();
      return (await this.kvorum('restore', this.target, '--at', moment, '--rewind', '--dry-run')).exit === 0 && moment;
    };
    return until('the archive to have every keyspace', probe, { timeoutMs: 120_000 });
  }

  /** A time after every acknowledged write, and before every later one. Under load, the cluster's clock lags behind the host's. */
  async moment(): Promise<string> {
    await sleep(3);
    const timeMs = Date.now();
    for (const { endpoints } of this.cluster.nodes) {
      const hasPassed = async (): Promise<boolean> => {
        const catalog = await fetch(`${endpoints.http}/admin/archive/catalog`);
        return ((await catalog.json()) as { complete_ms: number }).complete_ms > timeMs + 3;
      };
      await until("the cluster's clock", hasPassed);
    }
    return new Date(timeMs).toISOString();
  }
}
