import type { Test } from 'tap';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assertDefined } from '../../src/base/assert.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { HostProcess } from './faults/host-process.js';
import { portsBelowEphemeral } from './ports.js';

const ASK_MS = 3000;
const RETRY_MS = 20;

interface Place {
  readonly id: string;
  readonly peer: string;
  readonly http: string;
}

/** Replicas that come and go, each a process with a topology of its own: n1, n2 and n3 form the cluster, the others join it. */
export class JoiningProcesses {
  readonly places: readonly Place[];
  readonly #folder: string;
  readonly #keyspaces: object;
  readonly #processes = new Map<string, HostProcess>();
  readonly #clients = new Map<string, KvorumClient>();

  private constructor(folder: string, places: readonly Place[], keyspaces: object) {
    this.#folder = folder;
    this.places = places;
    this.#keyspaces = keyspaces;
  }

  /** The first three run. */
  static async start(t: Test, replicas: number, keyspaces: object): Promise<JoiningProcesses> {
    const ports = await portsBelowEphemeral(2 * replicas);
    const places = Array.from({ length: replicas }, (_, at) => ({
      id: `n${at + 1}`,
      peer: `127.0.0.1:${ports[2 * at]}`,
      http: `127.0.0.1:${ports[2 * at + 1]}`,
    }));
    const cluster = new JoiningProcesses(testDirectory(t), places, keyspaces);
    t.teardown(() => cluster.#end());
    await Promise.all(['n1', 'n2', 'n3'].map((id) => cluster.run(id)));
    return cluster;
  }

  place(id: string): Place {
    return assertDefined(
      this.places.find((place) => place.id === id),
      `${id} has a place`,
    );
  }

  process(id: string): HostProcess {
    return assertDefined(this.#processes.get(id), `${id} was started`);
  }

  async run(id: string): Promise<void> {
    const first = this.places.slice(0, 3);
    const replicas = first.some((place) => place.id === id) ? first : [...first, { ...this.place(id), joining: true }];
    const file = join(this.#folder, `${id}.yaml`);
    const timing = { electionTimeoutMs: [1500, 3000] };
    const topology = { cluster: 'joining', dataDir: join(this.#folder, 'data'), local: [id], timing, replicas };
    writeFileSync(file, JSON.stringify({ ...topology, keyspaces: this.#keyspaces }));
    const process = new HostProcess(file, `http://${this.place(id).http}`, []);
    this.#processes.set(id, process);
    await process.start();
  }

  get running(): readonly string[] {
    return this.places.map(({ id }) => id).filter((id) => this.#processes.get(id)?.running === true);
  }

  /** The process ends, and its disk is gone. */
  async lose(id: string): Promise<void> {
    await this.process(id).kill();
    rmSync(join(this.#folder, 'data', id), { recursive: true });
  }

  client(id: string): KvorumClient {
    const known = this.#clients.get(id) ?? connect({ node: `http://${this.place(id).http}`, timeoutMs: 70_000 });
    this.#clients.set(id, known);
    return known;
  }

  async #end(): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    await Promise.all([...this.#processes.values()].map((process) => process.kill()));
  }
}

/** Writes one new key after the other, each until it is acknowledged, at whatever replica runs. */
export class KeyWriter {
  /** In the order of writing. */
  readonly acknowledged: string[] = [];
  readonly #cluster: JoiningProcesses;
  readonly #name: string;
  #running = true;
  readonly #done: Promise<void>;

  constructor(cluster: JoiningProcesses, name: string) {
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
    const id = running[attempt % running.length];
    if (id === undefined) return false;
    const url = `http://${this.#cluster.place(id).http}/kv/${key}`;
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
