import { randomUUID } from 'node:crypto';
import type { ReplicaId } from '../../base/brand.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { NO_LIBRARIES } from '../../commands/libraries.js';
import { plainRuleOf } from '../../config/conflicts.js';
import type { Topology } from '../../config/topology.js';
import type { Storage } from '../../storage/storage.js';
import type { Transport } from '../../transport/transport.js';
import { cachedAtPeers } from './cached-scripts.js';
import { knownRevisionOf } from './keyspace-admin.js';
import { MetadataBarrier } from './metadata-barrier.js';
import { RemotePartition, type Forwarder } from './forwarding/index.js';
import { identityFrom, IdentityProposer } from '../control/founding/cluster-identity.js';
import { refusalAfter } from '../damage-errors.js';
import type { Keyspace, ReplicaInfo } from '../router.js';
import type { SystemControl } from '../system-control.js';
import { SYSTEM_GROUP } from '../control/metadata/records.js';
import type { SystemGroup } from '../control/metadata/system-group.js';
import { GroupKeyspaces, namesOf } from './group-keyspaces.js';
import { KeyspaceTable } from './keyspace-table.js';
import { Lineages } from './lineages.js';
import { RuntimeKeyspaces } from '../control/catalog/runtime-keyspaces.js';
import type { ReplicaView } from './replica-view.js';
import { isLeaderless } from '../groups/any-member.js';

/** The uptime after which a group without a leader or a peer counts as unavailable, and no longer as catching up. */
const CONTACT_MS = 30_000;

export interface ReplicaKeyspacesOptions {
  readonly topology: Topology;
  readonly replica: ReplicaView;
  readonly storage: Pick<Storage, 'formation'>;
  readonly transport: Pick<Transport, 'isUp'>;
  /** The replicas of the topology. */
  readonly replicas: readonly ReplicaInfo[];
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** Generates a unique client session id; random by default. */
  readonly mintClientId?: () => string;
  /** Called when the cluster metadata has changed. */
  onSystemChanged?(): void;
  /** Called periodically while this replica leads the system group. */
  onSystemLeading?(control: SystemControl): void;
  /** Whether this replica knows all users; false just after it has joined the cluster. Defaults to true. */
  knowsUsers?(): boolean;
  /** Whether the replica is shutting down and refuses new requests. */
  draining(): boolean;
  /** The error with which writes are refused while the disk or heap is full, or null. */
  full(): KvorumError | null;
}

/**
 * All keyspaces as one replica serves them: on its own members, or by forwarding to replicas that hold the partition.
 */
export class ReplicaKeyspaces {
  readonly table: KeyspaceTable;
  readonly lineages: Lineages;
  /** Cluster management; absent without a system group, when only the topology's keyspaces exist. */
  readonly system?: SystemControl;
  readonly #options: ReplicaKeyspacesOptions;

  constructor(options: ReplicaKeyspacesOptions) {
    this.#options = options;
    const { replica, scheduler, topology, transport } = options;
    const groups = new GroupKeyspaces({
      topology,
      replica,
      replicas: options.replicas,
      ...(scheduler && { scheduler }),
      draining: () => options.draining(),
      notJoined: () => this.#notJoined(),
      admissionError: () => this.admissionError(),
      full: () => this.#fenceRefusal() ?? options.full(),
    });
    const forwarder = replica.forwardWith({
      holders: (group) => this.#nearestFirst(this.table.holders(group)),
      ownGroup: (group) => (group === SYSTEM_GROUP ? this.system?.group : this.table.ownGroup(group)) ?? null,
      isPartition: (group) => this.table.isPartition(group),
      refusesWrites: (group) => this.table.refusesWrites(group),
      isCatchingUp: () => this.#isCatchingUp(),
      probes: (peer) =>
        transport.isUp(peer) && replica.system?.records.some(({ config }) => config.placement !== undefined) === true,
    });
    this.lineages = new Lineages(options);
    this.table = new KeyspaceTable({
      topology,
      replica,
      groups,
      lineages: this.lineages,
      scheduler: scheduler ?? systemScheduler,
      level: () => replica.level.current,
      nowMs: () => replica.time.expiryMs(0),
      libraries: () => replica.system?.libraries.current ?? NO_LIBRARIES,
      remote: (config, group) => {
        const { engine, reads } = config;
        return new RemotePartition({
          group,
          ...namesOf(config, group),
          engine,
          limits: groups.limits,
          consistency: reads,
          forwarder,
          expiryMs: (ttlMs) => replica.time.expiryMs(ttlMs),
          awaitsClocks: () => replica.time.awaitsPeers,
          ...('conflicts' in config && {
            conflicts: () => (replica.merges(config.name) ? 'merge' : plainRuleOf(config)),
          }),
          writeRefusal: () => this.#fenceRefusal(),
          refusal: () => {
            if (replica.failure !== null) return refusalAfter(replica.failure);
            return options.draining() ? new KvorumError('draining') : this.admissionError();
          },
        });
      },
    });
    replica.numbers.onChanged = () => this.table.follow();
    replica.onRepairChanged = () => this.table.followRepair();
    replica.admission.onDuplicated = () => this.table.onDuplicated();
    if (replica.system !== null)
      this.system = this.#followSystem(replica.system, groups.createSystem(replica.system), forwarder);
  }

  #fenceRefusal(): KvorumError | null {
    const { departure, self } = this.#options.replica;
    return departure.isFenced
      ? new KvorumError('draining', `${self} is leaving the cluster, and takes no writes`)
      : null;
  }

  #isCatchingUp(): boolean {
    const { replica } = this.#options;
    const awaitsContact = replica.uptimeMs() < CONTACT_MS;
    return [...replica.members.values()].some((member) => {
      if (isLeaderless(member)) return !member.isServing && (awaitsContact || member.status().state !== 'starting');
      const { leader } = member;
      return !member.caughtUp && (awaitsContact || leader !== null || member.group === SYSTEM_GROUP);
    });
  }

  #isReturning(peer: ReplicaId): boolean {
    return this.#options.replica.forwarding?.returning.has(peer) === true;
  }

  #followSystem(group: SystemGroup, store: Keyspace, forwarder: Forwarder): SystemControl {
    const { clock, mintClientId, replica, scheduler, topology, transport } = this.#options;
    const isUp = (id: ReplicaId): boolean => transport.isUp(id);
    const barrier = new MetadataBarrier({
      topology,
      replica,
      store,
      forwarder,
      isUp,
      clock: clock ?? systemClock,
      scheduler: scheduler ?? systemScheduler,
    });
    const control = new RuntimeKeyspaces({
      topology,
      replica,
      group,
      store,
      awaitPropagation: () => barrier.wait(),
      cachedAtPeers: (hashes, minRevision) => {
        const peers = replica.cluster.ids.filter((id) => id !== replica.self && isUp(id));
        return cachedAtPeers(forwarder, peers, hashes, minRevision);
      },
      keyspace: (name) => this.keyspace(name),
      knownRevision: (name) => knownRevisionOf(this.keyspace(name)),
      isUp,
      ...(clock && { clock }),
      ...(scheduler && { scheduler }),
      ...(mintClientId && { mintClientId }),
    });
    // A cluster that gets its system group late keeps the history id that it had without one.
    const mint = (): string => replica.admission.history.id ?? identityFrom((mintClientId ?? randomUUID)());
    const identity = new IdentityProposer(group.member, mint);
    control.bounds.follow();
    group.onApplied = () => {
      control.scripts.follow();
      control.settings.follow();
      control.bounds.follow();
      this.#options.onSystemChanged?.();
    };
    group.onChanged = () => {
      control.bounds.follow();
      this.table.follow();
    };
    group.isReturning = (peer) => this.#isReturning(peer);
    group.isForwardingWrites = () => this.table.all.some(({ name }) => this.table.isRoutingWrites(name));
    group.isOpening = (keyspace) => this.table.isOpening(keyspace);
    group.isRoutingWrites = (keyspace) => this.table.isRoutingWrites(keyspace);
    group.onCaughtUp = () => {
      control.databases.tick();
      control.writeQuorums.tick();
      control.bounds.onCaughtUp();
    };
    group.onLeading = () => {
      identity.propose();
      control.placeFirst();
      void control.scripts.evict();
      this.#options.onSystemLeading?.(control);
    };
    return control;
  }

  keyspace(name: string): Keyspace | undefined {
    return this.table.all.find((keyspace) => keyspace.name === name);
  }

  /**
   * Orders the holders of a partition for forwarding: connected ones first, then those that keep up, then those in this region.
   */
  #nearestFirst(holders: readonly ReplicaId[]): readonly ReplicaId[] {
    const { replica, transport } = this.#options;
    const own = replica.addresses.regionOf(replica.self);
    const { slow } = replica.health;
    const distance = (id: ReplicaId): number =>
      (transport.isUp(id) ? 0 : 4) +
      (this.#isReturning(id) || slow.includes(id) ? 2 : 0) +
      (replica.addresses.regionOf(id) === own ? 0 : 1);
    return holders.toSorted((one, other) => distance(one) - distance(other));
  }

  /** Whether this replica joins an existing cluster, or waits to be added to one. */
  get joining(): boolean {
    return this.#options.storage.formation?.joining === true;
  }

  /**
   * The error for requests while this replica is not yet, or no longer, a member of the cluster; null while it is one.
   */
  admissionError(): KvorumError | null {
    const { replica } = this.#options;
    const { cluster, admission, self } = replica;
    if (admission.outcast !== null) return admission.outcast;
    const { ownStatus: status } = cluster;
    if (status === 'voter' || status === 'learner') {
      if (this.#options.knowsUsers?.() !== false) return null;
      return new KvorumError('starting', `${self} has just joined the cluster, and does not know its users yet`);
    }
    if (status === 'removed') return new KvorumError('not_member', `${self} was removed from the cluster`);
    if (replica.repair.isReplacement)
      return new KvorumError('starting', `${self} has lost its data directory, and is being rebuilt from its peers`);
    return (
      this.#notJoined() ?? admission.notBootstrapped ?? new KvorumError('starting', 'The cluster is being bootstrapped')
    );
  }

  /** Advises `member add`, unless the peers know this replica as a voter with another data directory. */
  #notJoined(): KvorumError | null {
    if (!this.joining) return null;
    const { repair, self } = this.#options.replica;
    const { waitsBecause } = repair.status();
    const detail =
      waitsBecause === null
        ? `${self} waits to be added: kvorum member add ${self} --peer <address>`
        : `${self} has lost its data directory, and the empty one is not admitted: ${waitsBecause}`;
    return new KvorumError('not_member', detail);
  }
}
