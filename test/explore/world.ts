/** The machines of one explored sequence, and what their operator knows about them. */
import { assertDefined } from '../../src/base/assert.js';
import { silentLogger, type Logger } from '../../src/base/logger.js';
import { DEFAULT_TIMINGS } from '../../src/transport/tcp/timings.js';
import { dropTimers } from '../fixtures/replica/test-time.js';
import { VirtualCluster } from '../fixtures/virtual-cluster.js';
import { checkAlways } from './checks.js';
import { Host, type Disk } from './host.js';
import { Ledger, type Write } from './ledger.js';
import { DEAD_PORT, SHAPES, type KeyspaceName, type Shape, type TopologyFile } from './topologies.js';

/** Few ticks and few attempts to connect, since they are most of the cost of waiting. */
const TIMING = { tickMs: 200, heartbeatMs: 200, electionTimeoutMs: [800, 1600] };
const LINK_TIMINGS = { ...DEFAULT_TIMINGS, silenceTimeoutMs: 2000, reconnectMaxMs: 500, refusedRetryMs: 2000 };
/** The time for which a process must run beside its original before the peers know it as a clone for good. */
export const CLONE_PROOF_MS = 3 * LINK_TIMINGS.pingIntervalMs;
const POLL_MS = 200;

export interface WorldOptions {
  /** Receives the events, the doctor's findings and the operator's steps. */
  readonly trace?: ((line: string) => void) | undefined;
  /** Whether `trace` also receives the replicas' logs. */
  readonly hasLogs?: boolean | undefined;
  readonly seed?: number | undefined;
}

/** Ends a sequence after which nothing is left to check. */
export class NoSurvivor extends Error {}

export class World {
  readonly shape: Shape;
  readonly cluster: VirtualCluster;
  readonly ledger = new Ledger();
  readonly hosts: Host[] = [];
  /** The host of each replica that is meant to be in the cluster, or has yet to leave it. */
  readonly members = new Map<string, Host>();
  readonly learners = new Set<Host>();
  readonly leaving = new Set<Host>();
  /** The keyspaces that the cluster is meant to have. */
  keyspaces: readonly KeyspaceName[];
  /** The disks that were lost, and the members that were removed. */
  lostCopies = 0;
  /** Whether a deleted keyspace was declared again, which needs a quorum of its old copies (docs/partitions.md). */
  isRelisted = false;
  /** The data directories that old copies have replaced, which alone justifies `history_lost`. */
  rewound: 'one' | 'majority' | null = null;
  readonly #options: WorldOptions;

  constructor(shape: Shape, options: WorldOptions) {
    this.shape = shape;
    this.keyspaces = SHAPES[shape];
    this.#options = options;
    this.cluster = new VirtualCluster(
      { teardown: () => undefined, error: () => undefined },
      {
        hasDisks: true,
        mayFail: true,
        seed: options.seed ?? 1,
        // No disk fills up here, and the monitor of free space would write a reserve file that is costly to copy.
        setup: () => ({ disk: undefined }),
        linkTimings: LINK_TIMINGS,
        topology: { timing: TIMING, repair: { auto: true } },
      },
    );
  }

  get writes(): readonly Write[] {
    return this.ledger.writes;
  }

  say(line: string): void {
    this.#options.trace?.(`${(this.cluster.nowMs / 1000).toFixed(2).padStart(7)} ${line}`);
  }

  loggerOf(name: string): Logger {
    if (this.#options.hasLogs !== true) return silentLogger;
    const log: Logger['info'] = (event, fields) => this.say(`      ${name} ${event} ${JSON.stringify(fields ?? {})}`);
    return { ...silentLogger, info: log, warn: log, error: log };
  }

  addHost(name: string, id: string, file: TopologyFile, disk: Disk): Host {
    const host = new Host(this, name, id, file, disk);
    this.hosts.push(host);
    return host;
  }

  host(name: string): Host {
    return assertDefined(
      this.hosts.find((each) => each.name === name),
      `there is a host ${name}`,
    );
  }

  isMember(host: Host): boolean {
    return this.members.get(host.id) === host;
  }

  get staying(): readonly Host[] {
    return [...this.members.values()].filter((host) => !this.leaving.has(host));
  }

  get voters(): readonly Host[] {
    return [...this.members.values()].filter((host) => !this.learners.has(host));
  }

  /** The members that run on the cluster's data, the sound ones first. */
  get contacts(): readonly Host[] {
    const running = this.staying.filter(({ disk, node }) => node !== null && disk.history === 'ours');
    return running.toSorted((one, other) => Number(other.isSound) - Number(one.isSound));
  }

  /** The running voters that no event has harmed, if at most one other voter exists and they are a majority; else none. */
  get healthyMajority(): readonly Host[] {
    const { voters } = this;
    // A restored majority has forked the history, and a wrong address harms whichever of its two replicas follows.
    if (this.rewound === 'majority' || voters.some(({ file }) => Object.values(file.ports).includes(DEAD_PORT)))
      return [];
    const healthy = this.contacts.filter((host) => host.isSound && voters.includes(host));
    const harmed = voters.filter(({ isSound, node }) => !isSound || node === null);
    if (this.isRelisted && this.lostCopies + harmed.length > 1) return [];
    // A partition with two copies needs both, and so does a cluster whose third member is still joining.
    const changes = this.contacts[0]?.node?.router.system?.members.changes ?? [];
    const hasPair =
      this.shape === 'placed' || (voters.length === 3 && changes.some(({ state }) => state === 'joining'));
    return harmed.length <= (hasPair ? 0 : 1) && 2 * healthy.length > voters.length ? healthy : [];
  }

  /** The members' disks that hold the cluster's data, mounted or not, with their present keys. */
  disksOf(hosts: Iterable<Host> = this.members.values()): readonly Disk[] {
    return [...hosts].flatMap((host) => {
      host.look();
      return [host.disk, host.unmounted].filter((disk): disk is Disk => disk?.history === 'ours');
    });
  }

  /**
   * Ends the sequence if a host can reach no disk of the cluster: neither at a host that its file lists, nor at one that runs.
   * It then rightly founds a new cluster, or joins another. Only an operator's step calls this, so that it hides no loss.
   */
  requireSurvivorFor(starting: Host): void {
    const isWitness = ({ file }: Host, host: Host): boolean => {
      host.look();
      const { disk, id, node } = host;
      return (node !== null || id in file.ports) && disk.history === 'ours' && disk.keys.has(this.writes[0]?.key ?? '');
    };
    const members = [...this.members.values()];
    const seekers = members.filter((host) => host === starting || host.node !== null);
    if (!seekers.every((seeker) => members.some((host) => isWitness(seeker, host))))
      throw new NoSurvivor('no disk of the cluster is in reach');
  }

  /** Whether members or partitions are changing. */
  get isChanging(): boolean {
    const system = this.contacts[0]?.node?.router.system;
    return (
      this.leaving.size + (system?.members.changes.length ?? 0) + (system?.placement.progress.keyspaces.length ?? 0) > 0
    );
  }

  /** Lets time pass until `isDone` holds, for `patienceMs` at most; returns whether it does. */
  async wait(patienceMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    const endMs = this.cluster.nowMs + patienceMs;
    do {
      await this.cluster.sleep(POLL_MS);
      for (const host of this.hosts) await this.#supervise(host);
      checkAlways(this);
      if (isDone()) return true;
    } while (this.cluster.nowMs < endMs);
    return false;
  }

  async #supervise(host: Host): Promise<void> {
    const { exit } = host;
    await host.supervise();
    if (host.exit !== exit && host.exit !== null) this.say(`  ${host.name} exits: ${host.exit.message}`);
    if (host.exit?.code === 'history_lost') this.ledger.witnesses.add(host.disk);
    if (!host.isSound && host.disk.history === 'ours' && host.isReady && host.node?.storage.history !== null)
      host.isSound = true;
    if (host.mayReuseDots && this.#meetsAll(host)) host.mayReuseDots = false;
    if (this.leaving.has(host) && this.#hasLeft(host)) await this.retire(host);
  }

  #meetsAll({ id, node }: Host): boolean {
    const linked = node?.router.links().flatMap(({ connected, peer }): string[] => (connected ? [peer] : [])) ?? [];
    return [...this.members.keys()].every((member) => member === id || linked.includes(member));
  }

  #hasLeft({ id }: Host): boolean {
    const router = this.contacts[0]?.node?.router;
    if (router?.system?.members.isCurrent !== true) return false;
    return ![...router.replicas, ...router.system.members.changes].some((each) => each.id === id);
  }

  /** Stops a host that is no member any more. */
  async retire(host: Host): Promise<void> {
    this.members.delete(host.id);
    this.leaving.delete(host);
    this.learners.delete(host);
    await host.stop();
  }

  async close(): Promise<void> {
    await this.cluster.stopAll();
    dropTimers(this.cluster.time);
  }
}
