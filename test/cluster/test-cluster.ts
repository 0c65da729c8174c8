import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { assert, assertDefined } from '../../src/base/assert.js';
import { replicaId } from '../../src/base/brand.js';
import type { Clock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { runningClock } from '../../src/base/running-clock.js';
import { connect, type ConnectOptions, type KvorumClient } from '../../src/client/client.js';
import { loadTopology } from '../../src/config/load.js';
import { startNode, type ReplicaNode } from '../../src/host/node.js';
import { claimedDirectoryIn } from '../../src/replica/control/admission/claims.js';
import { CALM, campaign, untilReady } from '../fixtures/calm.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { HostProcess, type Launch } from './host-process.js';
import { addressesOf, directNetwork, replicaIds, type FaultNetwork, type Place } from './network.js';
import { ask, statusOf, type Answer, type Status } from './status.js';

export interface ClusterOptions {
  /** The number of replicas (default: 3), or their entries in the topology, whose addresses are replaced. */
  readonly replicas?: number | readonly { readonly id: string; readonly joining?: boolean }[];
  /** Places the replicas, instead of `replicas`, and carries their links. Default: direct links on the loopback interface. */
  readonly network?: FaultNetwork;
  /** Where the replicas run (default: a process each). With `one process`, only the joining replicas have their own. */
  readonly hosts?: 'processes' | 'one process' | 'this thread';
  /** Top-level options of the topology. Default: one raft keyspace, and the timing `CALM`. */
  readonly settings?: object;
}

export interface StartOptions extends Launch {
  /** Replace the cluster's settings for this replica. */
  readonly settings?: object;
}

/** A stage only advances. The first replicas begin as members; one that joins or leaves runs, but need not be ready. */
export type Stage = 'spare' | 'joining' | 'member' | 'leaving' | 'removed';

export interface Replica extends Place {
  readonly process: HostProcess;
  /** The base of its URLs. */
  readonly http: string;
  /** The operator's view; the cluster itself may be behind, or ahead. */
  stage: Stage;
}

/** The cluster of a test: it places the replicas, writes their topologies, starts and ends them, and asks for their state. */
export class TestCluster {
  readonly folder: string;
  readonly dataDir: string;
  readonly network: FaultNetwork;
  /** Clients give up once this is set. */
  closed = false;
  readonly #options: ClusterOptions;
  #all: readonly Replica[] = [];
  readonly #nodes = new Map<string, ReplicaNode>();
  readonly #clients: KvorumClient[] = [];
  #clock: Clock | undefined;

  private constructor(folder: string, network: FaultNetwork, options: ClusterOptions) {
    mkdirSync(folder, { recursive: true });
    this.folder = folder;
    this.dataDir = join(folder, 'data');
    this.network = network;
    this.#options = options;
    this.followNetwork();
  }

  /** A cluster that does not run yet, and that the caller closes. */
  static async create(folder: string, options: ClusterOptions = {}): Promise<TestCluster> {
    const { network, replicas = 3 } = options;
    const entries = typeof replicas === 'number' ? replicaIds(replicas).map((id) => ({ id })) : replicas;
    return new TestCluster(folder, network ?? (await directNetwork(entries)), options);
  }

  /** A cluster that does not run yet, and ends with the test. A failed test shows the output of its processes. */
  static async of(t: Test, options?: ClusterOptions): Promise<TestCluster> {
    const cluster = await TestCluster.create(testDirectory(t), options);
    t.teardown(async () => {
      await cluster.close();
      if (t.passing()) return;
      t.comment(cluster.stderr);
      for (const { id, process } of cluster.#all) writeFileSync(join(cluster.folder, `${id}.log`), process.stderr);
    });
    return cluster;
  }

  /** A cluster whose first replicas are ready, and that ends with the test. */
  static async start(t: Test, options?: ClusterOptions): Promise<TestCluster> {
    const cluster = await TestCluster.of(t, options);
    await cluster.startAll();
    return cluster;
  }

  /** Makes a replica of each new place of the network, and rewrites the topologies, which take effect at the next start. */
  followNetwork(): void {
    let shared: HostProcess | undefined;
    this.#all = this.network.places.map((place) => {
      const http = `http://${place.host}:${place.httpPort}`;
      const own = new HostProcess(this.#write(place.id), http, place.wrapper);
      const process = this.#sharesProcess(place) ? (shared ??= own) : own;
      const stage = place.joining ? 'spare' : 'member';
      return this.#all.find(({ id }) => id === place.id) ?? { ...place, http, process, stage };
    });
  }

  #sharesProcess({ joining }: Place): boolean {
    return this.#options.hosts === 'one process' && !joining;
  }

  /** The path of the topology that a replica starts with. */
  file(id: string): string {
    return join(this.folder, `${id}.yaml`);
  }

  #write(id: string, settings: object = {}): string {
    const { places } = this.network;
    const entries = typeof this.#options.replicas === 'object' ? this.#options.replicas : [];
    const shared = places.filter((place) => this.#sharesProcess(place)).map((place) => place.id);
    const topology = {
      cluster: 'test',
      keyspaces: { default: { engine: 'raft' } },
      timing: CALM,
      ...this.#options.settings,
      dataDir: this.dataDir,
      insecureAllowRemote: places.some(({ host }) => !host.startsWith('127.')),
      local: shared.includes(id) ? shared : [id],
      replicas: places.map((place) => ({
        ...entries.find((entry) => entry.id === place.id),
        ...addressesOf(place),
        ...(place.id !== id && { peer: this.network.dialled(id, place.id) }),
        joining: place.joining,
      })),
      ...settings,
    };
    writeFileSync(this.file(id), JSON.stringify(topology));
    return this.file(id);
  }

  /** The replicas that are to run. */
  get replicas(): readonly Replica[] {
    return this.#all.filter(({ stage }) => stage !== 'spare' && stage !== 'removed');
  }

  get members(): readonly Replica[] {
    return this.inStage('member');
  }

  /** The ids of the members. */
  get ids(): readonly string[] {
    return this.members.map(({ id }) => id);
  }

  get running(): readonly Replica[] {
    return this.#all.filter(({ id, process }) => process.running || this.#nodes.has(id));
  }

  inStage(stage: Stage): readonly Replica[] {
    return this.#all.filter((replica) => replica.stage === stage);
  }

  replica(id: string): Replica {
    return assertDefined(
      this.#all.find((replica) => replica.id === id),
      `${id} is a replica`,
    );
  }

  url(id: string): string {
    return this.replica(id).http;
  }

  process(id: string): HostProcess {
    return this.replica(id).process;
  }

  /** A replica that runs in this thread. */
  node(id: string): ReplicaNode {
    return assertDefined(this.#nodes.get(id), `${id} runs in this thread`);
  }

  /** Starts a replica, or starts it again. Resolves when it listens. */
  async start(id: string, { settings, ...launch }: StartOptions = {}): Promise<void> {
    const file = this.#write(id, settings);
    if (this.#options.hosts !== 'this thread') return this.process(id).start(launch);
    assert(!this.#nodes.has(id), `${id} does not run yet`);
    const { topology } = loadTopology({ file, env: {}, flags: {} });
    const clock = (this.#clock ??= runningClock(Math.max(topology.timing.heartbeatMs, 50)));
    const options = { topology, replica: replicaId(id), incarnation: Date.now(), logger: silentLogger, clock };
    this.#nodes.set(id, await startNode(options));
  }

  /** Starts the replicas that are to run and do not. Resolves when all members are ready. */
  async startAll(options?: StartOptions): Promise<void> {
    const start = async (it: Replica): Promise<unknown> => this.running.includes(it) || this.start(it.id, options);
    await Promise.all(this.replicas.map(start));
    if (this.#options.hosts === 'this thread') await untilReady(this.ids.map((id) => this.node(id)));
    await this.ready();
  }

  /** Ends a replica at once, as a crash would. */
  async kill(id: string): Promise<void> {
    const node = this.#nodes.get(id);
    this.#nodes.delete(id);
    await (node?.close() ?? this.process(id).kill());
  }

  /** Shuts a replica down gracefully. */
  async drain(id: string): Promise<void> {
    const node = this.#nodes.get(id);
    this.#nodes.delete(id);
    await (node?.drain() ?? this.process(id).drain());
  }

  async stopAll(how: 'kill' | 'drain'): Promise<void> {
    await Promise.all(this.running.map(({ id }) => this[how](id)));
  }

  /** Deletes the data directory of a replica that does not run. */
  wipe(id: string): void {
    assert(!this.running.includes(this.replica(id)), 'a disk is wiped while no replica uses it');
    rmSync(join(this.dataDir, id), { recursive: true });
  }

  /** Acts as the operator who gives up the leaderless writes of the wiped `id`, once the warning at `peer` asks for that. */
  async admit(id: string, peer: string): Promise<void> {
    const client = this.client(peer);
    await retryUntil('the admission', async () => {
      const { warnings } = await client.status();
      const directory = claimedDirectoryIn(warnings.find(({ name }) => name === 'replica_empty')?.detail ?? '');
      return directory !== null && (await client.admitMember(id, directory).then(() => true));
    });
  }

  /** A client that is closed with the cluster. */
  client(id: string, options: Omit<ConnectOptions, 'node'> = {}): KvorumClient {
    const client = connect({ node: this.url(id), ...options });
    this.#clients.push(client);
    return client;
  }

  ask(id: string, method: string, path: string, body?: unknown, headers?: object): Promise<Answer> {
    return ask(`${this.url(id)}${path}`, method, body, headers);
  }

  status(id: string): Promise<Status> {
    return statusOf(this.url(id));
  }

  /** Resolves when these replicas are ready, and name the same leaders. Replicas in this thread campaign at once. */
  async ready(ids?: readonly string[], timeoutMs = 2 * PATIENCE_MS): Promise<void> {
    await retryUntil(
      'readiness',
      async () => {
        campaign((ids ?? this.ids).flatMap((id) => this.#nodes.get(id) ?? []));
        const leaders = new Set<string>();
        for (const id of ids ?? this.ids) {
          const { status, text } = await this.ask(id, 'GET', '/readyz');
          if (status !== 200) throw new Error(`${id}: ${text}`);
          leaders.add((await this.status(id)).keyspaces.map(({ leader }) => leader).join());
        }
        return leaders.size === 1;
      },
      { timeoutMs },
    );
  }

  /** Resolves to the leader of the default keyspace once it is one of these replicas, and all of them name it. */
  agreedLeader(ids: readonly string[] = this.ids): Promise<string> {
    return retryUntil('a leader that all name', async () => {
      const views = await Promise.all(ids.map(async (id) => (await this.status(id)).keyspaces[0]));
      const leading = ids.find((_, at) => views[at]?.role === 'leader');
      return views.every((view) => view?.leader === leading) ? leading : undefined;
    });
  }

  /** Waits until `findLeader` finds one. */
  leader(keyspace?: string, except?: ReadonlySet<string>): Promise<Replica> {
    return retryUntil('a leader', () => this.findLeader(keyspace, except));
  }

  /** The member that claims to lead `keyspace` in the highest term, among those that answer. */
  async findLeader(keyspace = 'default', except: ReadonlySet<string> = new Set()): Promise<Replica | undefined> {
    const asked = this.running.filter(
      ({ id, process, stage }) => stage === 'member' && !process.paused && !except.has(id),
    );
    const claims = asked.map(async (replica) => {
      const status = await this.status(replica.id).catch(() => undefined);
      const view = status?.keyspaces.find((each) => each.keyspace === keyspace);
      return view?.role === 'leader' ? [{ replica, term: view.epoch ?? view.term }] : [];
    });
    return (await Promise.all(claims)).flat().sort((a, b) => b.term - a.term)[0]?.replica;
  }

  /** The end of each process's output. */
  get stderr(): string {
    const outputs = new Map(this.#all.map(({ id, process }) => [process, `--- ${id}\n${process.stderr.slice(-4000)}`]));
    return [...outputs.values()].join('\n');
  }

  /** Ends the clients, the replicas and the network. */
  async close(): Promise<void> {
    this.closed = true;
    for (const client of this.#clients) client.close();
    await this.stopAll('kill');
    await this.network.close();
  }
}
