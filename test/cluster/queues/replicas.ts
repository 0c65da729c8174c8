import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { connect } from '../../../src/client/client.js';
import type { Status } from '../../../src/client/status.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { HostProcess } from '../faults/host-process.js';
import { portsBelowEphemeral } from '../ports.js';
import { eventually, PATIENCE_MS } from '../process-cluster.js';

/** The Redis port of the first replica in the examples of docs/queues.md. */
const DOCUMENTED_PORT = 6101;

export interface Replica {
  readonly id: string;
  readonly http: string;
  readonly redisPort: number;
  readonly process: HostProcess;
}

/** Three replicas on disk, each a process of its own. */
export class Replicas {
  readonly folder: string;
  readonly all: readonly Replica[];

  private constructor(folder: string, all: readonly Replica[]) {
    this.folder = folder;
    this.all = all;
  }

  static async start(
    t: Test,
    keyspace: object = { engine: 'raft' },
    settingsOf: (id: string) => object = () => ({}),
  ): Promise<Replicas> {
    const folder = testDirectory(t);
    const ports = await portsBelowEphemeral(9);
    const replicas = [0, 1, 2].map((at) => {
      const [peer, http, redis] = ports.slice(3 * at).map((port) => `127.0.0.1:${port}`);
      return { id: `n${at + 1}`, peer, http, redis };
    });
    // The election timeout is longer than by default, so that a busy machine causes no election.
    const timing = { electionTimeoutMs: [1000, 1500] };
    const topology = { cluster: 'queues', dataDir: join(folder, 'data'), replicas, timing };
    const all = replicas.map(({ http, id }, at) => {
      const file = join(folder, `${id}.yaml`);
      writeFileSync(
        file,
        JSON.stringify({ ...topology, ...settingsOf(id), local: [id], keyspaces: { default: keyspace } }),
      );
      const url = `http://${http}`;
      return { id, http: url, redisPort: ports[3 * at + 2] ?? 0, process: new HostProcess(file, url, []) };
    });
    t.teardown(() => Promise.all(all.map(({ process }) => process.kill())));
    const started = new Replicas(folder, all);
    await started.restart();
    return started;
  }

  /** Starts the replicas that do not run, and waits until all are ready. */
  async restart(): Promise<void> {
    await Promise.all(this.all.filter(({ process }) => !process.running).map(({ process }) => process.start()));
    for (const { http, id } of this.all) {
      await eventually(`the readiness of ${id}`, PATIENCE_MS, async () => {
        const response = await fetch(`${http}/readyz`);
        await response.arrayBuffer();
        return response.ok ? true : undefined;
      });
    }
  }

  leader(): Promise<Replica> {
    return eventually('a leader', PATIENCE_MS, async () => {
      const status = (await (await fetch(`${this.all[0]?.http}/status`)).json()) as { keyspaces: { leader: string }[] };
      return this.all.find(({ id }) => id === status.keyspaces[0]?.leader);
    });
  }

  /** The term of the default keyspace at each replica. */
  terms(): Promise<number[]> {
    return Promise.all(
      this.all.map(async ({ http }) => {
        const status = (await (await fetch(`${http}/status`)).json()) as Status;
        return Number(status.keyspaces[0]?.['term'] ?? status.keyspaces[0]?.['epoch']);
      }),
    );
  }

  async transferLeadership({ id }: Replica): Promise<void> {
    const client = connect({ nodes: this.all.map(({ http }) => http) });
    await eventually(`the leadership of ${id}`, PATIENCE_MS, () => client.transferLeader(id));
    client.close();
  }

  /** Writes the configuration file of that name from docs/queues.md, with the ports of these replicas. */
  writeDocumentedFile(name: string): string {
    const blocks = readFileSync('docs/queues.md', 'utf8').matchAll(/^```\w+\n(?:#|\/\/) (\S+)\n([^]*?)^```/gm);
    const [, , text = ''] = assertDefined(
      [...blocks].find(([, title]) => title === name),
      `docs/queues.md shows ${name}`,
    );
    const portOf = (documented: string): string => String(this.all[Number(documented) - DOCUMENTED_PORT]?.redisPort);
    const file = join(this.folder, name);
    writeFileSync(file, text.replaceAll(/\b610[123]\b/g, portOf));
    return file;
  }
}
