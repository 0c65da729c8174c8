import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Test } from 'tap';
import { retryUntil } from '../../fixtures/until.js';
import { type TestCluster } from '../test-cluster.js';
import { BusyClients, COLD_KEYS, coldValue, VICTIM, type KeyspaceSettings } from './busy-clients.js';
import { RepairingCluster } from './repairing-cluster.js';

export type Harm = 'flipped byte' | 'deleted table' | 'deleted manifest';
export type Keyspaces = Readonly<Record<string, KeyspaceSettings>>;

/** One replica's copy of the group that holds the key VICTIM. */
export interface Copy {
  readonly id: string;
  readonly keyspace: string;
}

interface Setup {
  readonly auto?: boolean;
  readonly hosts?: 'processes' | 'this thread';
}

const MARK = `value of ${VICTIM}`;
/** Values reach the tables soon and verbatim, and each read goes to them. */
const STORAGE = { checkpointBytes: 65_536, cacheBytes: 0, compression: 'none' };

/** A cluster whose keyspaces have the key VICTIM in a table at every replica. */
export class DamagedCluster {
  readonly cluster: TestCluster;
  readonly names: readonly string[];
  readonly #keyspaces: Keyspaces;

  private constructor(cluster: TestCluster, keyspaces: Keyspaces) {
    this.cluster = cluster;
    this.#keyspaces = keyspaces;
    this.names = Object.keys(keyspaces);
  }

  static async start(
    t: Test,
    keyspaces: Keyspaces,
    { auto = true, hosts = 'processes' }: Setup = {},
  ): Promise<DamagedCluster> {
    const settings = { storage: STORAGE, repair: { auto } };
    const { cluster } = await RepairingCluster.start(t, keyspaces, settings, 3, hosts);
    const damaged = new DamagedCluster(cluster, keyspaces);
    await Promise.all(damaged.names.map((name) => damaged.#fill(name)));
    return damaged;
  }

  async #fill(name: string): Promise<void> {
    for (const key of COLD_KEYS) await this.#put(name, key, coldValue(key));
  }

  #put(name: string, key: string, value: string): Promise<boolean> {
    return retryUntil(`a write to ${name}`, async () => {
      const { status, text } = await this.cluster.ask('n1', 'PUT', `/keyspaces/${name}/kv/${key}`, { value });
      if (status >= 300) throw new Error(text);
      return true;
    });
  }

  clients(): BusyClients {
    return new BusyClients(this.cluster, this.#keyspaces);
  }

  /** The tables of a copy that hold the intact value of VICTIM. */
  #tablesOf({ id, keyspace }: Copy): readonly string[] {
    const root = join(this.cluster.dataDir, id, 'checkpoint');
    return readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.startsWith(keyspace) && path.endsWith('.run'))
      .map((path) => join(root, path))
      .filter((path) => readFileSync(path).includes(MARK));
  }

  /** Resolves once each of the copies has flushed VICTIM. Further writes make a flush due. */
  async flushed(copies: readonly Copy[]): Promise<void> {
    for (const copy of copies) {
      await retryUntil(`a table of ${copy.keyspace} at ${copy.id}`, async () => {
        if (this.#tablesOf(copy).some(isInManifest)) return true;
        await this.#put(copy.keyspace, `padding{${VICTIM}}`, '.'.repeat(30_000));
        return undefined;
      });
    }
  }

  async harm(copy: Copy, harm: Harm): Promise<void> {
    // A compaction may remove a table meanwhile.
    await retryUntil(`a ${harm}`, () => {
      const tables = this.#tablesOf(copy);
      for (const table of tables) {
        if (harm === 'flipped byte') flip(table);
        else rmSync(harm === 'deleted table' ? table : join(dirname(table), 'MANIFEST'), { force: true });
      }
      return tables.length > 0;
    });
  }

  /** The sum of a metric's series that begin with `series`. */
  async metric(id: string, series: string): Promise<number> {
    const { text } = await this.cluster.ask(id, 'GET', '/metrics');
    const lines = text.split('\n').filter((line) => line.startsWith(series));
    return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  }

  damagedGroups(id: string): Promise<number> {
    return this.metric(id, 'kvorum_repair_groups{state="damaged"');
  }

  hasSetAside(id: string): boolean {
    return existsSync(join(this.cluster.dataDir, id, 'set-aside'));
  }

  /**
   * Call it before the damage, while all copies are sound. The returned function resolves when the copies have been
   * rebuilt since. A replica that restarts counts from 0.
   */
  async expectRebuilds(copies: readonly Copy[], restarts: boolean): Promise<() => Promise<void>> {
    const rebuiltAt = (id: string): Promise<number> => this.metric(id, 'kvorum_repair_rebuilt_total');
    const expected = new Map<string, number>();
    for (const { id } of copies) expected.set(id, (expected.get(id) ?? (restarts ? 0 : await rebuiltAt(id))) + 1);
    return async () => {
      for (const [id, count] of expected) {
        await retryUntil(`${count} rebuilds at ${id}`, async () => {
          const rebuilt = await rebuiltAt(id);
          if (rebuilt < count)
            throw new Error(`${rebuilt} done, ${await this.metric(id, 'kvorum_repair_groups')} open`);
          return true;
        });
      }
    };
  }

  /** The copy at the leader of each keyspace, or at a follower. Any replica is both in a leaderless keyspace. */
  copiesAt(role: 'leader' | 'follower'): Promise<readonly Copy[]> {
    const { cluster } = this;
    const copyOf = async (keyspace: string): Promise<Copy> => {
      const leader = await this.#leaderOf(keyspace);
      return { id: cluster.ids.find((id) => (id === leader) === (role === 'leader')) ?? leader, keyspace };
    };
    return Promise.all(this.names.map(copyOf));
  }

  async #leaderOf(keyspace: string): Promise<string> {
    const { engine, partitions } = this.#keyspaces[keyspace] ?? {};
    const hasOne = partitions === undefined && (engine === 'raft' || engine === 'semisync');
    return hasOne ? (await this.cluster.leader(keyspace)).id : 'n1';
  }
}

/** Changes the file in place, as a disk would. */
function flip(table: string): void {
  const bytes = readFileSync(table);
  const at = bytes.indexOf(MARK);
  const file = openSync(table, 'r+');
  writeSync(file, Uint8Array.of((bytes[at] ?? 0) ^ 1), 0, 1, at);
  closeSync(file);
}

/** A table that is newer than the manifest belongs to a flush in progress, and a restart deletes it. */
function isInManifest(table: string): boolean {
  const manifest = statSync(join(dirname(table), 'MANIFEST'), { throwIfNoEntry: false });
  return manifest !== undefined && manifest.mtimeMs >= statSync(table).mtimeMs;
}
