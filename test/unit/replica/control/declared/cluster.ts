import { Buffer } from 'node:buffer';
import type { Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { loadTopology } from '../../../../../src/config/load.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { MachineNote } from '../../../../../src/lab/sim/world/machine-note.js';
import { isLeaderless } from '../../../../../src/replica/groups/any-member.js';
import { Replica } from '../../../../../src/replica/loop/replica.js';
import type { MemberRequest } from '../../../../../src/replica/member-control.js';
import { ReplicaKeyspaces } from '../../../../../src/replica/routing/replica-keyspaces.js';
import { SUPPORTED_LEVEL } from '../../../../../src/state-machine/supported-level.js';
import { openStorage } from '../../../../../src/storage/index.js';
import { SimulatedFileSystem } from '../../../../../src/storage/memory/simulated-file-system.js';
import { MemoryNetwork } from '../../../../fixtures/memory-network.js';
import { timeOf } from '../../../../fixtures/replica/test-time.js';
import { add } from '../members/cluster.js';

const TIMING = { tickMs: 50, heartbeatMs: 200, electionTimeoutMs: [800, 1600], diskStallMs: 5000 };
const WAIT_MS = 60_000;
export const THREE = ['n1', 'n2', 'n3'];

function topologyOf(self: string, keyspaces: object, founders = 1): Topology {
  const replicas = [1, 2, 3, ...(self === 'n4' ? [4] : [])].map((port) => ({
    id: `n${port}`,
    peer: `127.0.0.1:${port}`,
    joining: port > founders,
  }));
  const options = { cluster: 'c', local: [self], repair: { auto: true }, timing: TIMING };
  return loadTopology({ text: JSON.stringify({ ...options, replicas, keyspaces: { default: {}, ...keyspaces } }) })
    .topology;
}

/** A cluster that its first replicas have founded, whose replicas restart with other topologies. Disks, network and time are simulated. */
export class GrownCluster {
  /** The highest feature level of the replicas that start from now on. */
  level = SUPPORTED_LEVEL;
  readonly founders: number = 1;
  readonly note = new MachineNote();
  readonly #nodes = new Map<string, { readonly replica: Replica; readonly keyspaces: ReplicaKeyspaces }>();
  readonly #disks = new Map<string, SimulatedFileSystem>();
  readonly #time = timeOf({ ...topologyOf('n1', {}), memory: true });
  readonly #network = new MemoryNetwork(undefined, this.#time);
  readonly #t: Test;

  private constructor(t: Test) {
    this.#t = t;
    t.teardown(() => this.stop(...this.#nodes.keys()));
  }

  static async grow(t: Test, keyspaces: object = {}, level = SUPPORTED_LEVEL, founders = 1): Promise<GrownCluster> {
    const cluster = Object.assign(new GrownCluster(t), { level, founders });
    for (const id of THREE) await cluster.start(id, keyspaces);
    await cluster.until(() => cluster.at('n1').system?.member.caughtUp === true);
    for (const id of THREE.slice(founders)) await cluster.change('n1', add(id));
    await cluster.sleep(500);
    return cluster;
  }

  /** Starts or restarts a replica. */
  async start(id: string, declared: object = {}): Promise<void> {
    await this.stop(id);
    const [self, topology] = [replicaId(id), topologyOf(id, declared, this.founders)];
    const fs = this.#disks.get(id) ?? new SimulatedFileSystem();
    this.#disks.set(id, fs);
    const directory = { fs, dir: '/data', identity: { cluster: 'c', replica: self }, layouts: topology.keyspaces };
    const storage = await openStorage({ ...topology.storage, ...this.#time, ...directory, fsync: true });
    const transport = this.#network.transport(
      self,
      topology.replicas.map((each) => each.id),
      storage.folder,
    );
    const shared = { topology, storage, transport, ...this.#time };
    const replica = new Replica({
      ...shared,
      self,
      note: id === 'n1' ? this.note : undefined,
      prng: createPrng(1).fork(self),
      hasSystemGroup: true,
      supportedLevel: this.level,
      logger: silentLogger,
      onChanged: () => undefined,
      onFailed: (error) => void this.#t.error(error),
    });
    const keyspaces = new ReplicaKeyspaces({
      ...shared,
      replica,
      replicas: [],
      draining: () => false,
      full: () => null,
    });
    this.#nodes.set(id, { replica, keyspaces });
    await replica.start();
  }

  async stop(...ids: readonly string[]): Promise<void> {
    for (const id of ids) await this.#nodes.get(id)?.replica.close();
  }

  async wipe(...ids: readonly string[]): Promise<void> {
    await this.stop(...ids);
    for (const id of ids) this.#disks.delete(id);
  }

  at(id: string): Replica {
    return assertDefined(this.#nodes.get(id), `${id} has run`).replica;
  }

  keyspaces(id: string): ReplicaKeyspaces {
    return assertDefined(this.#nodes.get(id), `${id} has run`).keyspaces;
  }

  async change(id: string, request: MemberRequest): Promise<void> {
    const results = await this.keyspaces(id).system?.members.change(request, WAIT_MS);
    for (const { error } of results ?? []) if (error !== undefined) throw new Error(error.message);
  }

  /** Repeats a write at the replicas until one acknowledges it. Returns the voters that this replica knew then. */
  async put(ids: readonly string[], name: string): Promise<string> {
    for (let attempt = 0; attempt < 1000; attempt++) {
      const id = ids[attempt % ids.length] ?? '';
      const voters = await new Promise<string | null>((resolve) => {
        const keyspace = this.keyspaces(id).keyspace(name);
        if (keyspace === undefined) return resolve(null);
        const onDone = (): void => resolve(this.voters(id, name));
        const waiter = { onPut: onDone, onResult: onDone, onError: () => resolve(null) };
        keyspace.submit({ operations: [{ op: 'put', key: 'k', value: Buffer.from('v') }] }, waiter, 0);
      });
      if (voters !== null) return voters;
      await this.sleep(50);
    }
    throw new Error(`Keyspace ${name} takes no write`);
  }

  /** Resolves once the replica's own copy has the key of `put`. */
  holds(id: string, keyspace: string): Promise<void> {
    return this.until(() => this.at(id).members.get(groupId(keyspace, 0))?.reader.has('k') === true);
  }

  voters(id: string, keyspace: string): string {
    const member = this.at(id).member(groupId(keyspace, 0));
    return (isLeaderless(member) ? member.core.members : member.memberships.latest.membership.voters).toSorted().join();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#time.scheduler.after(ms, resolve));
  }

  async until(condition: () => boolean): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += 50) {
      if (waitedMs > WAIT_MS) throw new Error(`Not ${condition.toString()}`);
      await this.sleep(50);
    }
  }
}
