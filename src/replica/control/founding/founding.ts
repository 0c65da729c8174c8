import { parseOriginLog, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import { votes } from '../../../cluster/placement.js';
import { formatAddress } from '../../../config/address.js';
import type { Topology } from '../../../config/topology.js';
import { UNKNOWN_MEMBERSHIP, votersOnly, type Membership } from '../../../engines/raft/membership.js';
import type { FirstReplica, Storage } from '../../../storage/storage.js';
import type { BootstrapMessage, IntroducedMember, Transport } from '../../../transport/transport.js';
import type { FoundingNote } from '../../founding-note.js';
import type { HealthCheck } from '../../router.js';
import type { Refusals } from '../admission/refusals.js';
import { RestartToRepair } from '../repair/directory.js';
import { AFTER_LOSS, Bootstrap } from './bootstrap.js';
import { shellWord } from '../../../base/shell.js';

export interface FoundingOptions {
  readonly topology: Topology;
  readonly self: ReplicaId;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly note?: FoundingNote | undefined;
  readonly refusals: Pick<Refusals, 'by' | 'size'>;
  /** The members that this replica introduces with each report. */
  introduced(): readonly IntroducedMember[];
  /** Whether a group lists this replica. */
  isMember(): boolean;
  /** Whether the data directory has neither a history nor a write. */
  isBlank(): boolean;
  /** Called once with the groups' initial membership when the bootstrap completes, unless it did before this start. */
  onBootstrapped(membership: Membership): void;
  /** Called with the error that must stop the replica. */
  onFailed(error: KvorumError): void;
}

/** Time after the start during which requests wait for the bootstrap; later they fail with the reason for the delay. */
const BOOTSTRAP_GRACE_MS = 1000;
/** Time after the start within which the members reach a joining replica, even on a busy host. */
const CONTACT_GRACE_MS = 30_000;

/**
 * Whether a replica opens the system group. It holds the users, so no edit of the topology closes it again. The founding note
 * speaks for a data directory that is new.
 */
export function hasSystemGroup({
  note,
  storage,
  topology,
}: Pick<FoundingOptions, 'note' | 'storage' | 'topology'>): boolean {
  return (
    votes(topology) || storage.formation !== null || (storage.featureLevel === 0 && (note?.members ?? null) !== null)
  );
}

/** Drives the bootstrap (bootstrap.ts): stores its records, sends its reports, and explains what it waits for. */
export class Founding {
  /**
   * Null for a replica without storage, which has no earlier votes to contradict, and without a system group: a replica
   * with a wiped data directory then writes as a new origin (rule G1).
   */
  readonly bootstrap: Bootstrap | null;
  /** Whether the cluster is bootstrapped, or this replica joins one. Until then no leader-based member takes part (rule M4). */
  isDone: boolean;
  /** The last member that has dialled this replica as a member or as joining, which shows that its addition is recorded. */
  soughtBy: ReplicaId | null = null;
  /** The peers that have a system group while this replica has none. They may have users, so their data is not taken. */
  readonly foundedPeers = new Set<ReplicaId>();
  readonly #options: FoundingOptions;
  /** Whether the data directory has served before its topology had a voting keyspace. */
  readonly #hasServed: boolean;
  /** The peers that lack the current report. */
  readonly #unsent = new Set<ReplicaId>();
  #startedMs = 0;
  #nowMs = 0;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #logged = '';

  constructor(options: FoundingOptions) {
    this.#options = options;
    const { note, self, storage, topology } = options;
    const { folder, formation: record } = storage;
    if (record?.formed === true && record.refused !== undefined) throw secondCluster(record.refused);
    const joining = record?.joining ?? topology.replicas.some((replica) => replica.id === self && replica.joining);
    const first = initialReplicasOf(topology);
    const later = topology.replicas.flatMap(({ id }) => (first.includes(id) || id === self ? [] : id));
    this.bootstrap =
      folder === null || !hasSystemGroup(options)
        ? null
        : new Bootstrap({ self, folder, first, later, joining, record, noted: note?.members });
    this.isDone = this.bootstrap?.done ?? true;
    const hasOrigins = (): boolean => [...storage.log.recovered.keys()].some((log) => parseOriginLog(log) !== null);
    this.#hasServed = !this.isDone && !joining && (storage.featureLevel > 0 || hasOrigins());
  }

  /**
   * Whether the leaderless keyspaces go on while the first voting keyspace waits for the rolling restart that declares it.
   * A cluster that is bootstrapped without this data directory may have users, so meeting one ends that.
   */
  get servesUnfounded(): boolean {
    if (this.isDone || !this.#hasServed) return false;
    return this.#options.storage.formation?.refused === undefined && this.bootstrap?.hasMetCluster === false;
  }

  /** The initial membership for groups that have no state on disk. */
  get membership(): Membership {
    const { self, topology } = this.#options;
    const { bootstrap } = this;
    const first = initialReplicasOf(topology);
    if (bootstrap === null) return first.includes(self) ? votersOnly(first) : UNKNOWN_MEMBERSHIP;
    if (!this.isDone || bootstrap.joined) return UNKNOWN_MEMBERSHIP;
    return { ...membershipOf(inOrder(bootstrap.prepared, topology)), removed: bootstrap.removed };
  }

  /** Throws storage_failed. */
  start(nowMs: number): void {
    this.#startedMs = this.#nowMs = nowMs;
    this.advance();
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const isDue = nowMs - this.#sentAtMs >= this.#options.topology.timing.heartbeatMs;
    if (isDue && (!this.isDone || this.#isUnadded)) this.#sendToAll();
    if (this.isDone) this.report(this.#unsent);
  }

  /** Whether this replica waits to be added. It then repeats its report, for which the initial replicas may wait. */
  get #isUnadded(): boolean {
    return this.bootstrap?.awaitsAddition === true && !this.#options.isMember();
  }

  /** Handles a peer's report. Throws storage_failed. */
  onReport(message: BootstrapMessage): void {
    const { bootstrap } = this;
    const { formed, from, members } = message;
    if (bootstrap === null) return formed || members.length > 0 ? this.#joinSystemGroup(from) : undefined;
    // Only a learner may join this way: a voter may have voted with another data directory (rule M4).
    if (members.some(({ id, learner }) => id === this.#options.self && learner === true)) bootstrap.onAdded();
    bootstrap.onMessage(message);
    this.advance();
    if (!formed && bootstrap.done && !bootstrap.joined) this.#send(bootstrap, from);
  }

  /** Records that a member refuses this data directory for good. Throws storage_failed. */
  onRefused(by: ReplicaId, code: 'foreign_folder' | 'removed_replica', text: string): void {
    if (this.bootstrap === null && code === 'foreign_folder') return this.#joinSystemGroup(by);
    this.bootstrap?.onRefused(text);
    this.advance();
  }

  /**
   * Restarts a replica whose topology has no voting keyspace, but whose cluster has a system group, and so may have users.
   * A replica with a history or with data needs most of its peers to say so, because one of them may be the stranger.
   */
  #joinSystemGroup(peer: ReplicaId): void {
    const { self, storage, topology } = this.#options;
    if (storage.folder === null) return;
    this.foundedPeers.add(peer);
    if (!this.#options.isBlank() && 2 * this.foundedPeers.size < topology.replicas.length) return;
    storage.recordBootstrap({ prepared: [], formed: false, joining: true });
    this.#options.onFailed(new RestartToRepair(`${self} restarts to join the system group of ${peer}`));
  }

  /**
   * Stops for good a replica that is alone in a cluster that it has formed, since `by` knows it with another data directory.
   * It has started empty while the real cluster was out of reach. Throws storage_failed.
   */
  giveUp(by: string): void {
    const { self, storage } = this.#options;
    const refused = `${self} has formed a cluster by itself, but ${by} belongs to an earlier one with another data directory of ${self}`;
    if (storage.formation !== null) storage.recordBootstrap({ ...storage.formation, refused });
    this.#options.onFailed(secondCluster(refused));
  }

  /** Makes the next bootstrap records durable, reports them to all peers, and ends the bootstrap when it is complete. */
  advance(): void {
    const { logger, storage } = this.#options;
    const { bootstrap } = this;
    if (bootstrap === null) return;
    let changed = false;
    for (let record = bootstrap.next(); record !== null; record = bootstrap.next()) {
      storage.recordBootstrap(record);
      bootstrap.onRecorded(record);
      changed = true;
    }
    this.logBlocker();
    if (changed && !this.isDone) this.#sendToAll();
    if (this.isDone || !bootstrap.done) return;
    this.isDone = true;
    logger.info('cluster_formed', { replicas: bootstrap.prepared, joining: bootstrap.joined });
    this.#options.onBootstrapped(this.membership);
  }

  /** Sends the report, and repeats it at the next ticks while a send queue is full. A peer that is down gets it on connecting. */
  report(peers: Iterable<ReplicaId>): void {
    const { bootstrap } = this;
    for (const peer of peers) {
      if (bootstrap === null || !this.#options.transport.isUp(peer) || this.#send(bootstrap, peer))
        this.#unsent.delete(peer);
      else this.#unsent.add(peer);
    }
  }

  #sendToAll(): void {
    const { bootstrap } = this;
    if (bootstrap === null) return;
    this.#sentAtMs = this.#nowMs;
    const { self, topology } = this.#options;
    for (const { id } of topology.replicas) if (id !== self) this.#send(bootstrap, id);
  }

  #send(bootstrap: Bootstrap, to: ReplicaId): boolean {
    const members = this.isDone ? this.#options.introduced() : [];
    return this.#options.transport.sendBootstrap({ ...bootstrap.report(to), members });
  }

  /** Logs why the bootstrap is blocked, once per reason. */
  logBlocker(): void {
    const blocker = this.bootstrap?.blocker ?? this.#formerCluster;
    if (blocker === null || blocker === this.#logged) return;
    this.#logged = blocker;
    this.#options.logger.error('formation_blocked', { detail: blocker });
  }

  /** The error for requests while the cluster is not bootstrapped; null once it is, and during the startup grace period. */
  get error(): KvorumError | null {
    if (this.isDone) return null;
    const blocker = this.bootstrap?.blocker ?? null;
    // A blocker arises, for example, when a replica with a wiped disk meets a bootstrapped cluster.
    if (blocker !== null) return new KvorumError('no_leader', `${this.#options.self} takes no part: ${blocker}`);
    if (this.#formerCluster !== null) return new KvorumError('no_leader', this.#formerCluster);
    const soon = this.#nowMs - this.#startedMs < BOOTSTRAP_GRACE_MS && this.bootstrap !== null;
    return soon ? null : new KvorumError('no_leader', `The cluster is not formed yet: ${this.#detail()}`);
  }

  /** `isRefused`: a member that refuses this replica already knows it, so advising to add it would mislead. */
  check(isRefused: boolean): HealthCheck {
    const name = 'formation';
    if (this.servesUnfounded) return { name, ok: true, detail: this.unfoundedText };
    if (!this.isDone || (this.bootstrap?.blocker ?? null) !== null)
      return { name, ok: false, detail: this.#detail(), namesPeers: true };
    if (!isRefused && this.#isUnadded) return { name, ok: false, detail: this.#unaddedState };
    if (this.bootstrap !== null)
      return { name, ok: true, detail: this.bootstrap.joined ? 'joins a cluster that exists' : 'formed' };
    const why = votes(this.#options.topology) ? 'the replica has no storage' : 'no keyspace votes';
    return { name, ok: true, detail: `${why}, so no bootstrap is needed` };
  }

  get unfoundedText(): string {
    return `the first voting keyspace begins once every replica has it in its topology, and has been restarted: ${this.#detail()}`;
  }

  /** Advises `member add` only on evidence, or after a long silence: a new host usually starts after that command. */
  get #unaddedState(): string {
    const { refusals, self, topology } = this.#options;
    if (this.soughtBy !== null) return `the addition of ${self} is recorded, and it waits for the cluster's data`;
    if (this.bootstrap?.hasMetCluster === true || refusals.size > 0) return this.#howToAdd;
    const silence = `as a joining replica, ${self} waits for a member to connect`;
    if (topology.replicas.length > 1 && this.#nowMs - this.#startedMs < CONTACT_GRACE_MS) return silence;
    return `${silence}. Unless \`kvorum member list\` shows it, ${this.#addAdvice}. ${AFTER_LOSS}`;
  }

  get #howToAdd(): string {
    const why = this.bootstrap?.joined === true ? 'as a joining replica,' : 'the cluster exists, and';
    return `${why} ${this.#addAdvice}`;
  }

  get #addAdvice(): string {
    const { self, topology } = this.#options;
    const own = topology.replicas.find(({ id }) => id === self)?.peer.advertise;
    const address = own === undefined ? 'host:port' : formatAddress(own);
    return `${self} waits to be added: kvorum member add ${self} --peer ${shellWord(address)}`;
  }

  /** The reason why an emptied founder waits; null if it has no founding note, or a member has answered. */
  get #formerCluster(): string | null {
    const { note, self, topology } = this.#options;
    if (note === undefined || this.bootstrap?.awaitsFormerCluster !== true || this.bootstrap.blocker !== null)
      return null;
    const others = note.members?.join(', ') || 'other members';
    return (
      `${self} has an empty data directory, but was in cluster ${topology.cluster} with ${others}, and waits for them. Mount its ` +
      `disk, or start them. Only if no member has its data any more, delete ${note.place} and restart ${self} to found a new, empty cluster`
    );
  }

  #detail(): string {
    if (this.#formerCluster !== null) return this.#formerCluster;
    const { missing = [], blocker = null, silent = [] } = this.bootstrap ?? {};
    if (missing.length === 0 && blocker === null && silent.length > 0) {
      const cause = this.#causeOf(silent) ?? 'leave a replica out of the topology while its host does not exist';
      return `waiting for an answer from ${silent.join(', ')}, where the cluster may already exist: ${cause}`;
    }
    if (missing.length === 0) return blocker ?? 'no replica is missing';
    const waits = `waiting for ${missing.join(', ')}`;
    const why = blocker ?? this.#causeOf(missing);
    if (why !== null) return `${why} (${waits})`;
    return this.#options.topology.replicas.some(({ joining }) => joining) ? `${waits}. ${AFTER_LOSS}` : waits;
  }

  /** The known cause, if any, for which replicas are missing from the bootstrap. */
  #causeOf(missing: readonly ReplicaId[]): string | null {
    const conflict = this.#options.transport
      .status()
      .find(({ addressConflict, peer }) => addressConflict !== undefined && missing.includes(peer))?.addressConflict;
    if (conflict !== undefined) return conflict.text;
    const refusals = missing.flatMap((id) => this.#options.refusals.by(id) ?? []);
    const unknown = refusals.find(({ code }) => code === 'unknown_replica');
    return unknown === undefined ? (refusals[0]?.text ?? null) : `${unknown.text}. If ${this.#howToAdd}`;
  }
}

function secondCluster(reason: string): KvorumError {
  return new KvorumError(
    'data_dir_mismatch',
    `${reason}. To rejoin that cluster, mount the right disk, or move this data directory away (\`kvorum export\` reads what ` +
      'was written to it) and start with a topology that lists the other members. If the earlier cluster is given up, run `kvorum recover` here',
  );
}

export function initialReplicasOf({ replicas }: Pick<Topology, 'replicas'>): readonly ReplicaId[] {
  return replicas.filter(({ joining }) => !joining).map(({ id }) => id);
}

/** Sorts the initial replicas into topology order, unknown ones last, so that groups are identical on every replica. */
function inOrder(list: readonly FirstReplica[], { replicas }: Pick<Topology, 'replicas'>): readonly FirstReplica[] {
  const place = (id: ReplicaId): number => {
    const at = replicas.findIndex((replica) => replica.id === id);
    return at < 0 ? replicas.length : at;
  };
  return [...list].sort((a, b) => place(a.id) - place(b.id));
}

function membershipOf(list: readonly FirstReplica[]): Membership {
  const { members, ...rest } = votersOnly(list.map(({ id }) => id));
  const folders = new Map(list.map(({ id, folder }) => [id, folder]));
  return { ...rest, members: members.map((info) => ({ ...info, folder: folders.get(info.id) ?? null })) };
}
