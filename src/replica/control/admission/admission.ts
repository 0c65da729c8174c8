import type { ReplicaId } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { formatAddress } from '../../../config/address.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { AdmissionRefusal, BootstrapMessage, IntroducedMember } from '../../../transport/transport.js';
import type { Credentials } from '../../../wire/handshake.js';
import type { HealthCheck } from '../../router.js';
import { REMEDY_UNFORMED } from '../founding/bootstrap.js';
import { Founding, initialReplicasOf, type FoundingOptions } from '../founding/founding.js';
import { unboundVoters } from '../legacy/unbound-voters.js';
import type { AddressBook } from '../members/addresses/address-book.js';
import { adviceOnClaim, UnprovenClaims } from './claims.js';
import { FirstContact } from './first-contact.js';
import { Forgotten } from './forgotten.js';
import type { History } from './history.js';
import { Introductions, membersToIntroduce, sameMembers } from './introductions.js';
import { foldersOf, isMember, isRemoved, peersToDial, type KnownPeers } from './peers.js';
import { Refusals } from './refusals.js';
import { verdictOn, type Applicant, type Knowledge } from './verdict.js';

export interface ClusterAdmissionOptions extends Omit<
  FoundingOptions,
  'introduced' | 'isBlank' | 'isMember' | 'refusals'
> {
  readonly addresses: AddressBook;
  readonly history: Pick<History, 'adoptFrom' | 'id' | 'isBlank' | 'of' | 'onStated'>;
  readonly roster: { readonly ids: readonly ReplicaId[]; readonly committed: Membership | null };
  /** The latest and the committed membership of every group. */
  memberships(): readonly Membership[];
  /** The committed membership of every group. */
  committed(): readonly Membership[];
  /** Whether this replica has caught up with a leader, and so knows the current members. */
  isCurrent(): boolean;
  /** The data directory that an operator has admitted for a member; null if none. */
  admittedFor(id: ReplicaId): string | null;
  /** Called when the peers that may connect have changed. The callee must call `onMembership`, but not re-entrantly. */
  onPeersChanged(): void;
  /** A learner connected with another data directory than before: its acknowledgements no longer count. */
  onDirectoryReplaced(peer: ReplicaId): void;
}

/** The refusals that a later handshake with the same peer disproves. */
const ENDED_BY_HANDSHAKE: ReadonlySet<string> = new Set([
  'wrong_cluster',
  'wrong_version',
  'other_history',
  'left_out',
]);

/** A process that is refused for good dials again within this time, if it still runs. */
const REDIAL_MS = 35_000;

/**
 * Decides which peers this replica talks to (DESIGN.md; rules M4, M5). The rules are the pure `verdictOn`: this class gathers
 * what the replica knows for it, and acts on handshakes and refusals. The bootstrap is left to `Founding`.
 *
 * A peer passes two checks: `admits` for its connection, and `accepts` for its group messages, since the bootstrap needs links
 * before any group may run. A *history* id is like etcd's cluster id, but `kvorum recover` renews it. A *folder* is the random
 * id of a data directory, which tells a voter from an emptied replica of the same name.
 */
export class ClusterAdmission {
  /** Called when a peer has refused this process as a duplicate. */
  onDuplicated: () => void = () => undefined;
  /** The error for clients while the peers refuse this replica (`Refusals.error`). It is a field, because every request reads it. */
  outcast: KvorumError | null = null;
  readonly history: Pick<History, 'id' | 'of'>;
  readonly firstContact: FirstContact;
  readonly #options: ClusterAdmissionOptions;
  readonly #founding: Founding;
  readonly #refusals: Refusals;
  readonly #forgotten: Forgotten;
  readonly #claims = new UnprovenClaims();
  readonly #introductions = new Introductions();
  /** The data directory of each peer's last admitted handshake. */
  readonly #seen = new Map<ReplicaId, string>();
  /** The peers whose messages `accepts` has let pass since the last change. */
  readonly #accepted = new Set<ReplicaId>();
  /** When each replica that a recovery has left out was last refused. */
  readonly #leftOutMs = new Map<ReplicaId, number>();
  #introduced: readonly IntroducedMember[] = [];
  #nowMs = 0;

  constructor(options: ClusterAdmissionOptions) {
    this.#options = options;
    const { self, topology } = options;
    this.history = options.history;
    this.firstContact = new FirstContact(topology.replicas.flatMap(({ id }) => (id === self ? [] : id)));
    const isOwnMember = (): boolean => this.#isMember(self);
    this.#forgotten = new Forgotten(self);
    this.#refusals = new Refusals({
      self,
      isMember: isOwnMember,
      judges: () => this.#judges,
      agrees: (peer) => options.history.id !== null && options.history.of(peer) === options.history.id,
      links: () => options.transport.status(),
      rollback: () =>
        this.#forgotten.isSuspected && !options.isCurrent()
          ? this.#forgotten.describe(this.#judges, this.#nowMs)
          : null,
    });
    this.#founding = new Founding({
      ...options,
      refusals: this.#refusals,
      introduced: () => membersToIntroduce(options.committed(), topology),
      isMember: isOwnMember,
      isBlank: () => options.history.isBlank,
    });
  }

  /** Whether the cluster is bootstrapped, or this replica joins one: all members may tick, send and receive. */
  get open(): boolean {
    return this.#founding.isDone;
  }

  /** See Founding.servesUnfounded. */
  get servesUnfounded(): boolean {
    return this.#founding.servesUnfounded;
  }

  /** The initial membership for groups that have no state on disk. */
  get membership(): Membership {
    return this.#founding.membership;
  }

  /** See Founding.error. */
  get notBootstrapped(): KvorumError | null {
    return this.#founding.error;
  }

  /** Begins the bootstrap; call it after the transport has started. Throws storage_failed. */
  start(nowMs: number): void {
    this.#nowMs = nowMs;
    this.firstContact.start(nowMs);
    this.#founding.start(nowMs);
  }

  onTick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.firstContact.tick(nowMs);
    this.#founding.tick(nowMs);
    if (this.#forgotten.isSuspected) this.outcast = this.#refusals.error;
  }

  /** Whether a peer may connect. Without `credentials`, those of its last handshake count. It changes nothing. */
  admits(peer: string, folder: string | null, credentials?: Credentials): AdmissionRefusal | null {
    const id = peer as ReplicaId;
    const applicant = { id, folder, ...(credentials ?? { history: this.#options.history.of(id, folder) }) };
    return verdictOn(applicant, this.#knowledge);
  }

  /** The text of a refusal whose usual advice would fail, because the cluster is not formed; otherwise null. */
  refusalText(peer: string, code: string): string | null {
    if (code !== 'foreign_folder' || this.open || this.#founding.bootstrap?.hasMetCluster !== false) return null;
    const known = `replica ${this.#options.self} knows replica ${peer} with another data directory, and has yet to form the cluster`;
    return `${known}: the disk of ${peer} was wiped or replaced; ${REMEDY_UNFORMED}`;
  }

  /** Records what a handshake has shown, whether or not `admits` lets the peer in. */
  onHandshake(id: ReplicaId, folder: string | null, credentials: Credentials, startNumber?: number): void {
    const verdict = this.admits(id, folder, credentials);
    if (verdict === 'unproven_claim') this.#claims.add({ id, folder, ...credentials }, this.#nowMs);
    if (verdict === 'left_out') this.#leftOutMs.set(id, this.#nowMs);
    // A member with another directory may still connect, in quarantine, to be rebuilt (../repair/incarnation-links.ts).
    if (verdict !== null && verdict !== 'foreign_folder') return;
    if (folder !== this.#seen.get(id)) this.#founding.foundedPeers.delete(id);
    this.#accepted.delete(id);
    if (!this.open) {
      this.#founding.bootstrap?.noteDirectory(id, folder);
      this.#founding.logBlocker();
    }
    const { history, transport } = this.#options;
    if (verdict === null || !transport.isUp(id))
      history.onStated(id, { folder, history: credentials.history, startNumber });
    if (verdict !== null) return;
    this.#forgetRefusals(({ code }, by) => by === id && ENDED_BY_HANDSHAKE.has(code));
    if (folder === null) return;
    const before = this.#seen.get(id) ?? folder;
    this.#seen.set(id, folder);
    if (before !== folder && this.#isMember(id)) this.#options.onDirectoryReplaced(id);
  }

  /** Takes the history id that a connected peer has got after its handshake. Throws storage_failed. */
  onHistory(peer: ReplicaId, id: string): void {
    const { history, transport } = this.#options;
    history.onStated(peer, { folder: transport.folderOf(peer), history: id });
    this.#accepted.delete(peer);
    // A cluster without a system group may exchange no further message, so its members adopt the id here.
    if (this.#founding.bootstrap === null && this.accepts(peer)) this.onCounted(peer);
    if (history.id !== id) this.#options.onPeersChanged();
  }

  /** Whether group messages from this peer are processed. A yes is cached, and ends the wait for the first contact. */
  accepts(peer: ReplicaId): boolean {
    if (this.#accepted.has(peer)) return true;
    if (!this.open && !this.servesUnfounded) return false;
    const folder = this.#options.transport.folderOf(peer);
    const { bootstrap, foundedPeers } = this.#founding;
    if (bootstrap?.accepts(peer, folder) === false || foundedPeers.has(peer) || !this.#sharesHistory(peer))
      return false;
    if (this.open) this.#accepted.add(peer);
    return true;
  }

  /** Links are checked one turn after a history id has changed, so messages may still arrive from another history. */
  #sharesHistory(id: ReplicaId): boolean {
    const { history, transport } = this.#options;
    const stated = history.of(id);
    if (this.#bothHaveHistory(stated) && stated !== history.id) return false;
    // Without memberships, only an answer at the topology's address shows that a history is the one to adopt.
    if (this.#founding.bootstrap === null && stated !== null && history.id === null && !transport.isUp(id))
      return false;
    this.firstContact.end();
    return true;
  }

  /** Lets an empty replica adopt the history of a peer that counts it as a member. Throws storage_failed. */
  onCounted(by: ReplicaId): void {
    this.#options.history.adoptFrom(by);
    if (this.history.id !== null) this.#accepted.clear();
  }

  /** Handles a peer's bootstrap report and introductions. Throws storage_failed. */
  onBootstrap(message: BootstrapMessage): void {
    const { from: by, members } = message;
    const { bootstrap } = this.#founding;
    this.#accepted.delete(by);
    if (bootstrap === null) return this.#founding.onReport(message);
    if (!this.#sharesHistory(by) || this.#isPremature(message)) return;
    if ([...members, ...message.replicas].some(({ id }) => id === this.#options.self)) this.onCounted(by);
    this.#noteForgotten(by, members.length > 0 && !members.some(({ id }) => id === this.#options.self));
    this.#founding.onReport(message);
    // Introductions count only after the bootstrap (rule M4), which this same message may just have completed.
    if (this.open && this.accepts(by) && this.#introductions.replace({ by, members })) this.#options.onPeersChanged();
  }

  /**
   * Whether a report offers this replica a history that may be a stranger's. A founder that has formed no cluster speaks only
   * for itself, and repeats its report, so the report counts once all other founders are connected and state no other id.
   */
  #isPremature({ formed, from, members }: BootstrapMessage): boolean {
    const { history, self, topology, transport } = this.#options;
    const offered = history.of(from);
    if (history.id !== null || offered === null || formed || members.length > 0) return false;
    const agrees = (id: ReplicaId): boolean => transport.isUp(id) && (history.of(id) ?? offered) === offered;
    return !initialReplicasOf(topology).every((id) => id === self || agrees(id));
  }

  #bothHaveHistory(history: string | null): boolean {
    return history !== null && this.history.id !== null;
  }

  onPeerUp(peer: ReplicaId): void {
    // No first link comes up while any peer refuses this process as a duplicate.
    this.#forgetRefusals(({ code }, by) => by === peer || code === 'duplicate_replica');
    this.#founding.bootstrap?.onAbsent(peer, false);
    // Introductions must be the first message on a link: the peer drops messages from unknown replicas.
    this.#founding.report([peer]);
  }

  onPeerDown(peer: ReplicaId): void {
    this.#founding.bootstrap?.onPeerDown(peer);
    this.outcast = this.#refusals.error;
  }

  /** Records the outcome of a failed attempt to connect. Throws storage_failed. */
  onDialFailed(peer: ReplicaId, isAbsent: boolean): void {
    this.firstContact.onFailed(peer);
    this.#refusals.onDialFailed(peer);
    if (isAbsent && this.#refusals.by(peer)?.code !== 'unknown_replica') {
      if (this.outcast === null) this.#noteForgotten(peer, false);
      this.#refusals.onAbsent(peer);
    }
    this.outcast = this.#refusals.error;
    if (this.open) return;
    this.#founding.bootstrap?.onAbsent(peer, isAbsent);
    this.#founding.advance();
  }

  /** Handles the news that `by` knows this replica with another data directory; returns whether it stops. Throws storage_failed. */
  onDisowned(by: string): boolean {
    const isAlone = ({ members }: Membership): boolean => members.every(({ id }) => id === this.#options.self);
    const isSecondCluster =
      this.#founding.bootstrap?.hasFormedAlone === true && this.#options.memberships().every(isAlone);
    if (isSecondCluster) this.#founding.giveUp(by);
    return isSecondCluster;
  }

  /** Records that a peer refused this replica's handshake. Throws storage_failed. */
  onRefused(by: ReplicaId, code: string, stated: string): void {
    const { logger, self, storage } = this.#options;
    if (code === 'foreign_folder' && this.onDisowned(by)) return;
    if (by === this.#founding.soughtBy) this.#founding.soughtBy = null; // The addition may have been cancelled.
    const hasSystemGroup = this.#founding.bootstrap !== null;
    const text =
      code === 'unproven_claim' ? `${stated}. ${adviceOnClaim(self, storage.folder, hasSystemGroup)}` : stated;
    this.#noteForgotten(by, code === 'unknown_replica');
    if (!this.#refusals.add(by, { code, text })) return;
    this.outcast = this.#refusals.error;
    if (code === 'duplicate_replica') this.onDuplicated();
    // Not an error: this replica may be waiting to be added.
    if (code === 'unknown_replica') return;
    // A refusal is the usual way for a replica to learn that its removal is complete.
    logger[code === 'removed_replica' ? 'warn' : 'error']('refused_by_peer', { peer: by, code, detail: text });
    if (code === 'foreign_folder' || code === 'removed_replica') this.#founding.onRefused(by, code, text);
  }

  /** Notes whether a peer denies knowing this replica, although the local log makes it a member (forgotten.ts). */
  #noteForgotten(by: ReplicaId, isUnknownThere: boolean): void {
    const isForgotten = isUnknownThere && isMember(this.#options.self, { memberships: this.#options.committed() });
    this.#forgotten.note(by, isForgotten, this.#nowMs);
    this.outcast = this.#refusals.error;
  }

  /** Forgets the refusal of a peer that has ended its quarantine without a new handshake. */
  onAccepted(peer: ReplicaId): void {
    this.#forgetRefusals(({ code }, by) => by === peer && code === 'foreign_folder');
  }

  /** Opens admission for a directory that the cluster has accepted in place of an earlier one. Throws storage_failed. */
  onReplacement(): void {
    this.#forgetRefusals(({ code }) => code === 'foreign_folder');
    this.#founding.bootstrap?.onReplacement();
    this.#founding.advance();
  }

  #forgetRefusals(isOver: Parameters<Refusals['forget']>[0]): void {
    this.#refusals.forget(isOver);
    this.outcast = this.#refusals.error;
  }

  /**
   * The replicas whose refusals decide whether this one is a stranger: the voters. If the directory knows none of the
   * topology's other founders, as after it has run alone, those founders are the cluster that it is meant for.
   */
  get #judges(): readonly ReplicaId[] {
    const { roster, self, topology } = this.#options;
    const { learners = [], removed = [], voters = [] } = roster.committed ?? {};
    const others = initialReplicasOf(topology).filter((id) => id !== self);
    const knowsNone = !others.some((id) => [...voters, ...learners, ...removed].includes(id));
    return knowsNone && others.length > 0 ? initialReplicasOf(topology) : voters;
  }

  /** Whether this replica, as a member, looks for `peer` as a member or a joining replica. */
  seeks(peer: ReplicaId): boolean {
    return this.open && this.#isMember(this.#options.self) && this.#isMember(peer);
  }

  /**
   * Admits an unknown member that looks for this replica, if this replica is empty or may have missed the member's addition.
   * Without history ids, `toFolder` tells a member from a stranger, since only this cluster knows that random id (rule M5).
   */
  onSought(by: ReplicaId, address: string, toFolder?: string, history: string | null = null): void {
    const { addresses, self, storage } = this.#options;
    const { bootstrap } = this.#founding;
    const verdict = verdictOn({ id: by, folder: null, history }, this.#knowledge);
    if (verdict === 'other_history') return;
    this.#founding.soughtBy = by;
    if (verdict !== 'unknown_replica') return;
    // Only a cluster with a system group looks for members that the topology does not list.
    if (bootstrap === null) return;
    const isEmpty = bootstrap.prepared.length === 0 && (!this.#isMember(self) || storage.repair.rebuildsAll);
    const isOwn = this.#bothHaveHistory(history) || toFolder === storage.folder;
    if (isEmpty || (isOwn && !this.#options.isCurrent())) addresses.addContact(by, address);
  }

  /** The data directories under which a member is known here. */
  foldersOf(peer: ReplicaId): readonly string[] {
    return foldersOf(peer, this.#known);
  }

  /** Updates the peers to dial and the introductions, after a membership, a history id or the introduced members have changed. */
  onMembership(): void {
    const { addresses, self, topology, transport } = this.#options;
    const known = this.#known;
    this.#accepted.clear();
    this.#introductions.forget((by) => isRemoved(by, known));
    addresses.follow(known);
    const peers = addresses.toDial(peersToDial(self, known));
    transport.setPeers(peers);
    const members = membersToIntroduce(this.#options.committed(), topology);
    if (!this.open || sameMembers(members, this.#introduced)) return;
    this.#introduced = members;
    this.#founding.report(peers.map(({ id }) => id));
  }

  #isMember(id: ReplicaId): boolean {
    return isMember(id, { memberships: this.#options.memberships() });
  }

  get #known(): KnownPeers {
    const { addresses, storage, topology } = this.#options;
    const { prepared = [], removed = [] } = this.#founding.bootstrap ?? {};
    const memberships = this.#options.memberships();
    return {
      topology,
      folders: [...prepared, ...unboundVoters(memberships, this.#seen)],
      memberships,
      introductions: this.#introductions.list,
      former: removed,
      contacts: addresses.contacts,
      incarnations: storage.repair.incarnations,
    };
  }

  get #knowledge(): Knowledge {
    const { addresses, roster, self, transport } = this.#options;
    const known = this.#known;
    const dialled = (id: ReplicaId): readonly string[] =>
      addresses.toDial(peersToDial(self, known)).flatMap((peer) => (peer.id === id ? formatAddress(peer) : []));
    return {
      ...known,
      self,
      history: this.history.id,
      roster: roster.ids,
      committed: this.#options.committed(),
      addressesOf: (id) =>
        [...dialled(id), addresses.of(id)?.peer, addresses.statementOf(id)?.current.peer].flatMap((each) => each ?? []),
      formerAddressesOf: (id) => addresses.statementOf(id)?.former.flatMap(({ peer }) => peer ?? []) ?? [],
      // While the member is connected, the links refuse any other process as its clone.
      isVouchedFor: (id, folder) =>
        transport.isUp(id) || folder === transport.folderOf(id) || folder === this.#options.admittedFor(id),
    };
  }

  checks(): readonly HealthCheck[] {
    const links = this.#options.transport.status();
    const isRefused = this.#refusals.binding !== null;
    const conflicts = links.flatMap(({ addressConflict }) => addressConflict ?? []);
    const reached = links.filter(({ connected }) => connected);
    const isLost = reached.length > 0 && reached.every(({ addressConflict }) => addressConflict?.own === true);
    return [
      this.#founding.check(isRefused),
      { name: 'admission', ok: !isRefused, detail: this.#refusals.text ?? 'no peer refuses this replica' },
      { name: 'addresses', ok: !isLost, detail: conflicts[0]?.text ?? 'no topologies are known to differ' },
    ];
  }

  /** The strangers, clones and unproven claims that need an operator. */
  get refusedPeers(): readonly { readonly peer: ReplicaId; readonly detail: string }[] {
    const isUnproven = (applicant: Applicant): boolean => verdictOn(applicant, this.#knowledge) === 'unproven_claim';
    const claims = this.#claims.describe(this.#nowMs, this.#founding.bootstrap !== null, isUnproven);
    const clones = this.#options.transport.status().flatMap(({ address, hasClone, peer }) => {
      const detail = `a second process with the id ${peer} tries to connect. Stop the clone: the member is the one at ${address}`;
      return hasClone ? { peer, detail } : [];
    });
    const leftOut = [...this.#leftOutMs].flatMap(([peer, atMs]) => {
      const detail = `${peer}, which \`kvorum recover\` has left out, has tried to connect within the last minute. Stop it: what clients write there never reaches this cluster`;
      return this.#nowMs - atMs < REDIAL_MS ? { peer, detail } : [];
    });
    return [...this.#refusals.strangers, ...claims, ...clones, ...leftOut];
  }

  /** The reason why the first voting keyspace waits; null unless `servesUnfounded`. */
  get unfoundedBecause(): string | null {
    return this.servesUnfounded ? this.#founding.unfoundedText : null;
  }
}
