import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import { votes } from '../../../cluster/placement.js';
import { formatAddress } from '../../../config/address.js';
import type { Topology } from '../../../config/topology.js';
import type { IncarnationTable } from '../../../engines/messages.js';
import { UNKNOWN_MEMBERSHIP, votersOnly, type Membership } from '../../../engines/raft/membership.js';
import type { FirstReplica, Storage } from '../../../storage/storage.js';
import type { AdmissionRefusal, BootstrapMessage, Transport, IntroducedMember } from '../../../transport/transport.js';
import type { AddressBook } from '../members/addresses/address-book.js';
import { AFTER_LOSS, Bootstrap } from './bootstrap.js';
import type { FoundingNote } from '../../founding-note.js';
import {
  checkAdmission,
  foldersOf,
  isBoundElsewhere,
  isRemoved,
  peersToDial,
  strangersInTable,
  strangersIntroduced,
  type KnownPeers,
} from './peers.js';
import type { HealthCheck } from '../../router.js';
import { sameMembers, membersToIntroduce, Introductions } from './introductions.js';

export interface ClusterAdmissionOptions {
  readonly topology: Topology;
  readonly self: ReplicaId;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly addresses: AddressBook;
  readonly note?: FoundingNote | undefined;
  /** The latest and the committed membership of every group. */
  memberships(): readonly Membership[];
  /** The committed membership of every group. */
  committed(): readonly Membership[];
  /** Whether this replica has caught up with a leader, and so knows the current members. */
  isCurrent(): boolean;
  /** Called once with the groups' initial membership when the bootstrap completes, unless it did before this start. */
  onBootstrapped(membership: Membership): void;
  /** Called when the introduced members change. The callee must call `onMembership`, but not re-entrantly. */
  onIntroduced(): void;
  /** A learner connected with another data directory than before: its acknowledgements no longer count. */
  onDirectoryReplaced(peer: ReplicaId): void;
  /** Called when this replica's cluster of one has turned out to be a second cluster. The replica must stop. */
  onSecondCluster(error: KvorumError): void;
}

/** Handshake refusals that show a mismatch between two replicas without telling which one is misconfigured. */
const PEER_MAY_BE_WRONG: ReadonlySet<string> = new Set(['wrong_cluster', 'wrong_version']);

/** Time after the start during which requests wait for the bootstrap; later they fail with the reason for the delay. */
const BOOTSTRAP_GRACE_MS = 1000;
/** Time after the start within which the members reach a joining replica, even on a busy host. */
const CONTACT_GRACE_MS = 30_000;

/**
 * Decides whether this replica takes part (the cluster is bootstrapped, or the replica joins one), and which peers may
 * connect to it. No group message passes while admission is closed (rules M4, M5).
 */
export class ClusterAdmission {
  /** Called when a peer has refused this process as a duplicate. */
  onDuplicated: () => void = () => undefined;
  readonly #options: ClusterAdmissionOptions;
  /**
   * The bootstrap protocol. Null for a replica without storage, which has no earlier votes to contradict, and if no
   * keyspace votes: a replica with a wiped data directory then writes as a new origin (rule G1).
   */
  readonly #bootstrap: Bootstrap | null;
  /** Handshake refusals, by the peer that refused this replica. */
  readonly #refusals = new Map<ReplicaId, { readonly code: string; readonly text: string }>();
  /**
   * Data directory identities learned from handshakes, for members whose membership records none. A voter that predates
   * recorded bootstraps is still bound to its directory (rule M4). A learner has promised nothing and may return with
   * another one; the leader then resets the learner's replication progress (rule M6).
   */
  readonly #directories = new Map<ReplicaId, string>();
  /** The data directories that have proved to be of another history of the cluster; one per known replica. */
  readonly #strangers = new Map<ReplicaId, string | null>();
  readonly #introductions = new Introductions();
  /** The members that this replica introduces to its peers; `#unsent` holds the peers that lack the current list. */
  #advertised: readonly IntroducedMember[] = [];
  readonly #unsent = new Set<ReplicaId>();
  /** The last member that has dialled this replica as a member or as joining, which shows that its addition is recorded. */
  #soughtBy: ReplicaId | null = null;
  #open: boolean;
  #startedMs = 0;
  #nowMs = 0;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #logged = '';

  constructor(options: ClusterAdmissionOptions) {
    this.#options = options;
    const { self, storage, topology } = options;
    const joining = topology.replicas.some((replica) => replica.id === self && replica.joining);
    const { folder, formation: record } = storage;
    if (record?.formed === true && record.refused !== undefined) throw secondCluster(record.refused);
    const first = initialReplicasOf(topology);
    const later = topology.replicas.flatMap(({ id }) => (first.includes(id) || id === self ? [] : id));
    const takesPart = folder !== null && votes(topology);
    this.#bootstrap = !takesPart
      ? null
      : new Bootstrap({
          self,
          folder,
          first,
          later,
          joining: record?.joining ?? joining,
          record,
          noted: options.note?.members,
        });
    this.#open = this.#bootstrap?.done ?? true;
  }

  /** Whether admission is open: members may tick, send and receive. */
  get open(): boolean {
    return this.#open;
  }

  /** The initial membership for groups that have no state on disk. */
  get membership(): Membership {
    const { self, topology } = this.#options;
    const bootstrap = this.#bootstrap;
    const first = initialReplicasOf(topology);
    if (bootstrap === null) return first.includes(self) ? votersOnly(first) : UNKNOWN_MEMBERSHIP;
    if (!this.#open || bootstrap.joined) return UNKNOWN_MEMBERSHIP;
    return { ...membershipOf(inOrder(bootstrap.prepared, topology)), removed: bootstrap.removed };
  }

  /** Begins the bootstrap; call it after the transport has started. Throws storage_failed. */
  start(nowMs: number): void {
    this.#startedMs = this.#nowMs = nowMs;
    this.#advance(nowMs);
  }

  onTick(nowMs: number): void {
    this.#nowMs = nowMs;
    const isDue = nowMs - this.#sentAtMs >= this.#options.topology.timing.heartbeatMs;
    if (isDue && (!this.#open || this.#isUnadded)) this.#sendToAll(nowMs);
    if (this.#open) this.#sendUnsent();
  }

  /** Whether this replica waits to be added. It then repeats its report, for which the initial replicas may wait. */
  get #isUnadded(): boolean {
    return this.#bootstrap?.awaitsAddition === true && !this.#isMember(this.#options.self);
  }

  /** Handles a peer's bootstrap report and introductions. Throws storage_failed. */
  onBootstrap(message: BootstrapMessage, nowMs: number): void {
    const bootstrap = this.#bootstrap;
    if (bootstrap === null) return;
    const { self } = this.#options;
    const { from: by, members } = message;
    if (this.#shutOut(by, strangersIntroduced({ by, members }, self, this.#committed))) return;
    const own = members.find(({ id }) => id === self);
    // Only a learner may join this way: a voter may have voted with another data directory (rule M4).
    if (own?.learner === true) bootstrap.onAdded();
    bootstrap.onMessage(message);
    this.#advance(nowMs);
    // Introductions count only after the bootstrap (rule M4), which this same message may just have completed.
    if (this.accepts(by) && this.#introductions.replace({ by, members })) this.#options.onIntroduced();
    const asked = !message.formed && bootstrap.done && !bootstrap.joined;
    if (asked) this.#send(bootstrap, by);
  }

  /** Disconnects a peer whose incarnation table is of another history of the cluster; returns whether it is. */
  shutsOut(peer: ReplicaId, table: IncarnationTable): boolean {
    const { self, storage } = this.#options;
    if (table.epoch <= storage.repair.incarnations.epoch) return false;
    return this.#shutOut(peer, strangersInTable(table, self, this.#committed));
  }

  /** Refuses `peer` and the `strangers` that it has named, if there are any. Their logs may reuse terms and indexes. */
  #shutOut(peer: ReplicaId, strangers: readonly FirstReplica[]): boolean {
    if (strangers.length === 0) return false;
    const { self, topology, transport } = this.#options;
    for (const { folder, id } of strangers) this.#strangers.set(id, folder);
    this.#strangers.set(peer, transport.folderOf(peer));
    this.onMembership();
    const text =
      `${peer} and ${self} hold different histories of cluster ${topology.cluster}, as after \`kvorum recover\` or a new bootstrap: ` +
      `they know ${strangers.map(({ id }) => id).join(', ')} with different data directories. Keep the data directory of the ` +
      'outdated replica aside, and start it with an empty one';
    this.onRefused(peer, 'wrong_cluster', text);
    return true;
  }

  #isStranger(peer: ReplicaId, folder: string | null): boolean {
    return this.#strangers.get(peer) === folder;
  }

  onPeerUp(peer: ReplicaId): void {
    // No link comes up while any peer refuses this process as a duplicate.
    for (const [by, { code }] of this.#refusals)
      if (by === peer || code === 'duplicate_replica') this.#refusals.delete(by);
    this.#bootstrap?.onAbsent(peer, false);
    // Introductions must be the first message on a link: the peer drops messages from unknown replicas.
    if (this.#bootstrap !== null && !this.#send(this.#bootstrap, peer)) this.#unsent.add(peer);
  }

  onPeerDown(peer: ReplicaId): void {
    this.#bootstrap?.onPeerDown(peer);
  }

  /** Records the outcome of a failed attempt to connect. Throws storage_failed. */
  onDialFailed(peer: ReplicaId, isAbsent: boolean): void {
    if (this.#open) return;
    this.#bootstrap?.onAbsent(peer, isAbsent);
    this.#advance(this.#nowMs);
  }

  /**
   * Records that `by` knows this replica with another data directory. A replica that is alone in a cluster that it has formed
   * has then started empty while the real one was out of reach, and must never serve again. Returns whether it stops.
   * Throws storage_failed.
   */
  onDisowned(by: string): boolean {
    const { self, storage } = this.#options;
    const isAlone = this.#options.memberships().every(({ members }) => members.every(({ id }) => id === self));
    if (this.#bootstrap?.hasFormedAlone !== true || !isAlone || storage.formation === null) return false;
    const refused = `${self} has formed a cluster by itself, but ${by} belongs to an earlier one with another data directory of ${self}`;
    storage.recordBootstrap({ ...storage.formation, refused });
    this.#options.onSecondCluster(secondCluster(refused));
    return true;
  }

  /** Records that a peer refused this replica's handshake. Throws storage_failed. */
  onRefused(by: ReplicaId, code: string, text: string): void {
    if (code === 'foreign_folder' && this.onDisowned(by)) return;
    if (by === this.#soughtBy) this.#soughtBy = null; // The addition may have been cancelled.
    if (this.#refusals.get(by)?.text === text) return;
    this.#refusals.set(by, { code, text });
    if (code === 'duplicate_replica') this.onDuplicated();
    // Not an error: this replica may be waiting to be added.
    if (code === 'unknown_replica') return;
    // A refusal is the usual way for a replica to learn that its removal is complete.
    this.#options.logger[code === 'removed_replica' ? 'warn' : 'error']('refused_by_peer', {
      peer: by,
      code,
      detail: text,
    });
    if (code !== 'foreign_folder' && code !== 'removed_replica') return;
    this.#bootstrap?.onRefused(text);
    this.#advance(this.#nowMs);
  }

  /** Forgets the refusal of a peer that has ended its quarantine without a new handshake. */
  onAccepted(by: ReplicaId): void {
    if (this.#refusals.get(by)?.code === 'foreign_folder') this.#refusals.delete(by);
  }

  admits(peer: string, folder: string | null): AdmissionRefusal | null {
    // Any other refusal would tell the peer that it is at fault, and either side may be the outdated one.
    if (this.#isStranger(peer as ReplicaId, folder)) return 'unknown_replica';
    const known = this.#known;
    // An uncommitted promotion must not keep out the leader that would truncate it.
    const committed = { ...known, memberships: this.#options.committed() };
    const isForeign = isBoundElsewhere(peer as ReplicaId, folder, this.#options.self, committed);
    const refusal = checkAdmission(peer, folder, known) ?? (isForeign ? 'foreign_folder' : null);
    if (refusal === null && folder !== null && this.#isMember(peer)) this.#noteDirectory(peer as ReplicaId, folder);
    // A successful handshake makes a refusal by an earlier process of that peer obsolete.
    const held = this.#refusals.get(peer as ReplicaId);
    if (refusal === null && held !== undefined && PEER_MAY_BE_WRONG.has(held.code))
      this.#refusals.delete(peer as ReplicaId);
    if (this.#open || this.#bootstrap === null) return refusal;
    const sameDirectory = refusal === 'unknown_replica' || this.#bootstrap.checkDirectory(peer as ReplicaId, folder);
    this.#report();
    return refusal ?? (sameDirectory ? null : 'foreign_folder');
  }

  /** The error for requests to a clone, whose leaderless writes would never reach the cluster; null for any other replica. */
  get duplicated(): KvorumError | null {
    if (this.#refusals.size === 0) return null;
    const { self } = this.#options;
    const refusal = [...this.#refusals.values()].find(({ code }) => code === 'duplicate_replica');
    if (refusal === undefined) return null;
    return new KvorumError('not_member', `The peers refuse this process as a second ${self}: ${refusal.text}`);
  }

  /** Whether this replica, as a member, looks for `peer` as a member or a joining replica. */
  seeks(peer: ReplicaId): boolean {
    return this.#open && this.#isMember(this.#options.self) && this.#isMember(peer);
  }

  /**
   * Admits an unknown member that looks for this replica, if this replica is empty or may have missed the member's addition.
   * Only this cluster knows the random id of this data directory, so `toFolder` tells a member from a stranger (rule M5).
   */
  onSought(by: ReplicaId, address: string, toFolder?: string): void {
    const { addresses, self, storage } = this.#options;
    if (this.#bootstrap === null) return;
    this.#soughtBy = by;
    if (checkAdmission(by, null, this.#known) !== 'unknown_replica') return;
    const isEmpty = this.#bootstrap.prepared.length === 0 && (!this.#isMember(self) || storage.repair.rebuildsAll);
    if (isEmpty || (toFolder === storage.folder && !this.#options.isCurrent())) addresses.addContact(by, address);
  }

  /** The data directories under which a member is known here. */
  foldersOf(peer: ReplicaId): readonly string[] {
    return foldersOf(peer, this.#known);
  }

  /** Opens admission for a directory that the cluster has accepted in place of an earlier one. Throws storage_failed. */
  onReplacement(nowMs: number): void {
    for (const [peer, { code }] of this.#refusals) if (code === 'foreign_folder') this.#refusals.delete(peer);
    this.#bootstrap?.onReplacement();
    this.#advance(nowMs);
  }

  #noteDirectory(peer: ReplicaId, folder: string): void {
    const before = this.#directories.get(peer) ?? folder;
    this.#directories.set(peer, folder);
    if (before !== folder) this.#options.onDirectoryReplaced(peer);
  }

  /** Updates the peers to dial and the introductions, after a membership or the introduced members have changed. */
  onMembership(): void {
    const { addresses, self, transport } = this.#options;
    const known = this.#known;
    this.#introductions.forget((by) => isRemoved(by, known));
    addresses.follow(known);
    const peers = addresses.toDial(peersToDial(self, known));
    transport.setPeers(peers);
    const members = this.#membersToIntroduce;
    if (!this.#open || sameMembers(members, this.#advertised)) return;
    this.#advertised = members;
    for (const { id } of peers) this.#unsent.add(id);
    this.#sendUnsent();
  }

  /** Whether group messages from this peer are processed. */
  accepts(peer: ReplicaId): boolean {
    if (!this.#open) return false;
    const folder = this.#options.transport.folderOf(peer);
    return !this.#isStranger(peer, folder) && (this.#bootstrap?.accepts(peer, folder) ?? true);
  }

  #isMember(peer: string): boolean {
    return this.#options.memberships().some(({ members }) => members.some(({ id }) => id === peer));
  }

  get #committed(): KnownPeers {
    return { ...this.#known, memberships: this.#options.committed() };
  }

  get #known(): KnownPeers {
    const memberships = this.#options.memberships();
    const unbound = new Set(memberships.flatMap((of) => [...of.voters, ...of.outgoing]));
    // A recorded directory overrides a seen one: this replica may have met a wiped voter while it still took it for a learner.
    for (const { members } of memberships)
      for (const { folder, id } of members) if (folder !== null) unbound.delete(id);
    const seen = [...this.#directories].flatMap(([id, folder]) => (unbound.has(id) ? [{ id, folder }] : []));
    const folders = [...(this.#bootstrap?.prepared ?? []), ...seen];
    const former = this.#bootstrap?.removed ?? [];
    return {
      topology: this.#options.topology,
      folders,
      memberships,
      introductions: this.#introductions.list,
      former,
      contacts: this.#options.addresses.contacts,
      incarnations: this.#options.storage.repair.incarnations,
    };
  }

  /**
   * The error for requests while the cluster is not bootstrapped; null once it is, and during the startup grace period.
   */
  get notBootstrapped(): KvorumError | null {
    if (this.#open) return null;
    const blocker = this.#bootstrap?.blocker ?? null;
    // A blocker arises, for example, when a replica with a wiped disk meets a bootstrapped cluster.
    if (blocker !== null) return new KvorumError('no_leader', `${this.#options.self} takes no part: ${blocker}`);
    if (this.#formerCluster !== null) return new KvorumError('no_leader', this.#formerCluster);
    const soon = this.#nowMs - this.#startedMs < BOOTSTRAP_GRACE_MS && this.#bootstrap !== null;
    return soon ? null : new KvorumError('no_leader', `The cluster is not formed yet: ${this.#detail()}`);
  }

  checks(): readonly HealthCheck[] {
    const { transport } = this.#options;
    const links = transport.status();
    const alone = !links.some(({ connected }) => connected);
    const refused = [...this.#refusals.values()].filter(({ code }) => code !== 'unknown_replica');
    // One replica with a wrong topology must not make the others fail their readiness check.
    const refusal = refused.find(({ code }) => alone || !PEER_MAY_BE_WRONG.has(code));
    const formed = this.#open && (this.#bootstrap?.blocker ?? null) === null;
    // A member that refuses this replica already knows it, so advising to add it would mislead.
    const waits = formed && refusal === undefined && this.#isUnadded;
    const conflicts = links.flatMap(({ addressConflict }) => addressConflict ?? []);
    const lost = !alone && links.every(({ addressConflict, connected }) => !connected || addressConflict?.own === true);
    return [
      { name: 'formation', ok: formed && !waits, detail: formed ? this.#state(waits) : this.#detail() },
      {
        name: 'admission',
        ok: refusal === undefined,
        detail: (refusal ?? refused[0])?.text ?? 'no peer refuses this replica',
      },
      { name: 'addresses', ok: !lost, detail: conflicts[0]?.text ?? 'no topologies are known to differ' },
    ];
  }

  #state(waits: boolean): string {
    if (waits) return this.#unaddedState;
    if (this.#bootstrap === null) {
      const why = votes(this.#options.topology) ? 'the replica has no storage' : 'no keyspace votes';
      return `${why}, so no bootstrap is needed`;
    }
    return this.#bootstrap.joined ? 'joins a cluster that exists' : 'formed';
  }

  /** Advises `member add` only on evidence, or after a long silence: a new host usually starts after that command. */
  get #unaddedState(): string {
    const { self, topology } = this.#options;
    if (this.#soughtBy !== null) return `the addition of ${self} is recorded, and it waits for the cluster's data`;
    if (this.#bootstrap?.hasMetCluster === true || this.#refusals.size > 0) return this.#howToAdd;
    const silence = `as a joining replica, ${self} waits for a member to connect`;
    if (topology.replicas.length > 1 && this.#nowMs - this.#startedMs < CONTACT_GRACE_MS) return silence;
    return `${silence}. Unless \`kvorum member list\` shows it, ${this.#addAdvice}. ${AFTER_LOSS}`;
  }

  get #howToAdd(): string {
    const why = this.#bootstrap?.joined === true ? 'as a joining replica,' : 'the cluster exists, and';
    return `${why} ${this.#addAdvice}`;
  }

  get #addAdvice(): string {
    const { self, topology } = this.#options;
    const own = topology.replicas.find(({ id }) => id === self)?.peer.advertise;
    const address = own === undefined ? 'host:port' : formatAddress(own);
    return `${self} waits to be added: kvorum member add ${self} --peer ${address}`;
  }

  /** The reason why an emptied founder waits; null if it has no founding note, or a member has answered. */
  get #formerCluster(): string | null {
    const { note, self, topology } = this.#options;
    if (note === undefined || this.#bootstrap?.awaitsFormerCluster !== true || this.#bootstrap.blocker !== null)
      return null;
    const others = note.members?.join(', ') || 'other members';
    return (
      `${self} has an empty data directory, but was in cluster ${topology.cluster} with ${others}, and waits for them. Mount its ` +
      `disk, or start them. Only if no member has its data any more, delete ${note.place} and restart ${self} to found a new, empty cluster`
    );
  }

  #detail(): string {
    if (this.#formerCluster !== null) return this.#formerCluster;
    const { missing = [], blocker = null, silent = [] } = this.#bootstrap ?? {};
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
    const refusals = missing.flatMap((id) => this.#refusals.get(id) ?? []);
    const unknown = refusals.find(({ code }) => code === 'unknown_replica');
    return unknown === undefined ? (refusals[0]?.text ?? null) : `${unknown.text}. If ${this.#howToAdd}`;
  }

  /** Makes the next bootstrap records durable, reports them to all peers, and opens admission when done. */
  #advance(nowMs: number): void {
    const { logger, storage } = this.#options;
    const bootstrap = this.#bootstrap;
    if (bootstrap === null) return;
    let changed = false;
    for (let record = bootstrap.next(); record !== null; record = bootstrap.next()) {
      storage.recordBootstrap(record);
      bootstrap.onRecorded(record);
      changed = true;
    }
    this.#report();
    if (changed && !this.#open) this.#sendToAll(nowMs);
    if (this.#open || !bootstrap.done) return;
    this.#open = true;
    logger.info('cluster_formed', { replicas: bootstrap.prepared, joining: bootstrap.joined });
    this.#options.onBootstrapped(this.membership);
  }

  #sendToAll(nowMs: number): void {
    const bootstrap = this.#bootstrap;
    if (bootstrap === null) return;
    this.#sentAtMs = nowMs;
    const { self, topology } = this.#options;
    for (const { id } of topology.replicas) if (id !== self) this.#send(bootstrap, id);
  }

  /** Sends pending introductions, retrying while a send queue is full. Disconnected peers get them in `onPeerUp`. */
  #sendUnsent(): void {
    const bootstrap = this.#bootstrap;
    for (const peer of this.#unsent) {
      const over = bootstrap === null || !this.#options.transport.isUp(peer);
      if (over || this.#send(bootstrap, peer)) this.#unsent.delete(peer);
    }
  }

  #send(bootstrap: Bootstrap, to: ReplicaId): boolean {
    const members = this.#open ? this.#membersToIntroduce : [];
    return this.#options.transport.sendBootstrap({ ...bootstrap.report(to), members });
  }

  get #membersToIntroduce(): readonly IntroducedMember[] {
    return membersToIntroduce(this.#options.committed(), this.#options.topology);
  }

  /** Logs why the bootstrap is blocked, once per reason. */
  #report(): void {
    const blocker = this.#bootstrap?.blocker ?? this.#formerCluster;
    if (blocker === null || blocker === this.#logged) return;
    this.#logged = blocker;
    this.#options.logger.error('formation_blocked', { detail: blocker });
  }
}

function secondCluster(reason: string): KvorumError {
  return new KvorumError(
    'data_dir_mismatch',
    `${reason}. To rejoin that cluster, mount the right disk, or move this data directory away (\`kvorum export\` reads what ` +
      'was written to it) and start with a topology that lists the other members. If the earlier cluster is given up, run `kvorum recover` here',
  );
}

function initialReplicasOf({ replicas }: Pick<Topology, 'replicas'>): readonly ReplicaId[] {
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
