import { Buffer } from 'node:buffer';
import type { Test } from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import { replicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createPrng } from '../../../../../src/base/prng.js';
import { CURRENT_RELEASE, type Release } from '../../../../../src/base/releases.js';
import { loadTopology } from '../../../../../src/config/load.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { Replica } from '../../../../../src/replica/loop/replica.js';
import type { MemberRequest } from '../../../../../src/replica/member-control.js';
import { ReplicaKeyspaces } from '../../../../../src/replica/routing/replica-keyspaces.js';
import { openMemoryStorage } from '../../../../../src/storage/index.js';
import { MemoryNetwork } from '../../../../fixtures/memory-network.js';
import { timeOf, type TestTime } from '../../../../fixtures/replica/test-time.js';

const TIMING = { tickMs: 50, heartbeatMs: 200, electionTimeoutMs: [800, 1600], diskStallMs: 5000 };
const WAIT_MS = 60_000;

export function add(id: string, replaces?: string): MemberRequest {
  const member = {
    id: replicaId(id),
    folder: null,
    peer: `127.0.0.1:${id.slice(1)}`,
    http: null,
    redis: null,
    region: null,
  };
  return {
    op: 'add',
    id: member.id,
    member,
    promote: true,
    replaces: replaces === undefined ? undefined : replicaId(replaces),
  };
}

export function remove(id: string): MemberRequest {
  return { op: 'remove', id: replicaId(id) };
}

/** The founders n1 to n3, which n4 and n5 may join, on virtual time and a network without sockets. */
export class GrowingCluster {
  readonly #nodes = new Map<string, { readonly replica: Replica; readonly keyspaces: ReplicaKeyspaces }>();
  readonly #network: MemoryNetwork;
  readonly #topology: Topology;
  readonly #time: TestTime;
  readonly #t: Test;

  private constructor(t: Test, keyspaces: object) {
    const replicas = [1, 2, 3, 4, 5].map((port) => ({ id: `n${port}`, peer: `127.0.0.1:${port}`, joining: port > 3 }));
    const text = JSON.stringify({
      cluster: 'c',
      memory: true,
      replicas,
      keyspaces: { default: {}, ...keyspaces },
      timing: TIMING,
    });
    this.#t = t;
    this.#topology = loadTopology({ text }).topology;
    this.#time = timeOf(this.#topology);
    this.#network = new MemoryNetwork(undefined, this.#time);
    t.teardown(() => Promise.all([...this.#nodes.values()].map(({ replica }) => replica.close())));
  }

  /** n3 states the protocol and feature level of `third`. */
  static async found(t: Test, keyspaces: object = {}, third?: Release): Promise<GrowingCluster> {
    const cluster = new GrowingCluster(t, keyspaces);
    for (const id of ['n1', 'n2', 'n3']) await cluster.start(id, undefined, id === 'n3' ? third : undefined);
    await cluster.until(() =>
      [...cluster.#nodes.values()].every(
        ({ keyspaces: { table }, replica }) =>
          table.unplaced.length === 0 && [...replica.members.values()].every(({ caughtUp }) => caughtUp),
      ),
    );
    return cluster;
  }

  /** The replica's topology lacks `unlisted`. */
  async start(id: string, unlisted?: string, { level, protocol } = CURRENT_RELEASE): Promise<void> {
    const self = replicaId(id);
    const topology = { ...this.#topology, replicas: this.#topology.replicas.filter((each) => each.id !== unlisted) };
    const storage = await openMemoryStorage({ identity: { cluster: 'c', replica: self } });
    const transport = this.#network.transport(
      self,
      topology.replicas.map((each) => each.id),
      storage.folder,
      protocol,
    );
    const shared = { topology, storage, transport, supportedLevel: level, ...this.#time };
    const quiet = {
      logger: silentLogger,
      onChanged: () => undefined,
      onFailed: (error: Error) => void this.#t.error(error),
    };
    const replica = new Replica({ ...shared, ...quiet, self, prng: createPrng(1).fork(self), hasSystemGroup: true });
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

  at(id: string) {
    const { keyspaces, replica } = assertDefined(this.#nodes.get(id), `${id} runs`);
    const system = assertDefined(keyspaces.system, 'there is a system group');
    const { reconciler, records } = assertDefined(replica.system, 'there is a system group');
    return { keyspaces, replica, system, members: system.members, reconciler, records };
  }

  /** Resolves to `ok`, or the code and message of the error. */
  async change(id: string, request: MemberRequest, timeoutMs: number | null = WAIT_MS): Promise<string> {
    const error = (await this.at(id).members.change(request, timeoutMs)).find(({ ok }) => !ok)?.error;
    return error === undefined ? 'ok' : `${error.code}: ${error.message}`;
  }

  put(id: string, keyspace: string, key: string): Promise<string> {
    return new Promise((resolve) => {
      const onDone = (): void => resolve('ok');
      assertDefined(this.at(id).keyspaces.keyspace(keyspace), 'the keyspace exists').submit(
        { operations: [{ op: 'put', key, value: Buffer.from('v') }] },
        { onPut: onDone, onResult: onDone, onError: (_token, { code }) => resolve(code) },
        0,
      );
    });
  }

  /** The distinct lists of voters among the unplaced groups. */
  voters(id: string): readonly string[] {
    return [
      ...new Set(
        this.at(id)
          .reconciler.observe()
          .groups.map(({ membership }) => membership.voters.toSorted().join()),
      ),
    ];
  }

  holders(id: string): string {
    return [...new Set(this.at(id).records.flatMap(({ assignment = [] }) => assignment.flat()))].toSorted().join();
  }

  isolate(id: string, isIsolated = true): void {
    for (const other of this.#topology.replicas) {
      if (isIsolated) this.#network.cut(replicaId(id), other.id);
      else this.#network.heal(replicaId(id), other.id);
    }
  }

  cut(one: string, other: string): void {
    this.#network.cut(replicaId(one), replicaId(other));
  }

  get nowMs(): number {
    return this.#time.clock.monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#time.scheduler.after(ms, resolve));
  }

  async until(condition: () => boolean): Promise<void> {
    for (let waitedMs = 0; !condition(); waitedMs += 10) {
      if (waitedMs > WAIT_MS)
        throw new Error(`Not ${condition.toString()}: ${JSON.stringify(this.at('n2').members.changes)}`);
      await this.sleep(10);
    }
  }

  settle(id: string): Promise<void> {
    return this.until(
      () => this.at(id).members.changes.length + this.at(id).system.placement.progress.keyspaces.length === 0,
    );
  }
}
