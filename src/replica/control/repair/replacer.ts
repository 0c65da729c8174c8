import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import type { IncarnationsMessage, IncarnationTable } from '../../../engines/messages.js';
import type { Storage } from '../../../storage/storage.js';
import { admissionText } from '../../../wire/handshake.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { ClusterAdmission } from '../admission/admission.js';
import { admittedDelete, readAdmitted } from '../admission/claims.js';
import { submitTo } from '../metadata/record-store.js';
import type { IncarnationLinks } from './incarnation-links.js';
import {
  continues,
  currentDirectoryId,
  isRetired,
  obstacleTo,
  readReplacements,
  replaced,
  replacementsPut,
  type Replacements,
} from './incarnations.js';

export interface ReplacerOptions {
  readonly self: ReplicaId;
  /** The option `repair.auto`. */
  readonly isAuto: boolean;
  readonly replacementsMax: number | undefined;
  readonly storage: Pick<Storage, 'folder' | 'formation' | 'recordRepair' | 'repair'>;
  readonly links: IncarnationLinks;
  readonly clock: Clock;
  readonly logger: Logger;
  admission(): ClusterAdmission;
  system(): RaftMember | null;
  /** Whether no leader-based group has an entry here. */
  isEmpty(): boolean;
  /** Whether no group's committed membership gives this replica a vote. */
  isLearner(): boolean;
  /** Whether this replica has regained every group that has another member. */
  isRebuilt(): boolean;
  /** Whether a wait for peers is longer than in an ordinary rebuild. */
  isStuck(waitedMs: number): boolean;
  /** Whether a partition cannot go on without an operator. */
  isRebuildStuck(): boolean;
  /** Why the old directory of `peer` may hold data that no other has; null if it cannot. */
  holdsOnlyCopy(peer: ReplicaId): string | null;
  /** Called before this directory's admission as a new incarnation is recorded. */
  onAdmitting(): void;
  /** Called when that admission is durable. */
  onAdmitted(): void;
  /** Called when a new table is durable, with the peers whose earlier votes and acknowledgements are void. */
  onAdopted(replaced: readonly ReplicaId[]): void;
  /** Called before the retirement of this directory is recorded. */
  onRetiring(): void;
  /** Called when the cluster has replaced this directory by another one. */
  onRetired(): void;
}

/**
 * Replaces the data directory of a member by consensus, in all three roles: as the empty replica that claims its name,
 * as the system group's leader that grants the claim, and as any replica that follows the incarnation table.
 */
export class Replacer {
  readonly #options: ReplacerOptions;
  /** The directory with which each quarantined peer has claimed its name. */
  readonly #claims = new Map<ReplicaId, string | null>();
  /** The reasons for which peers quarantine this replica. */
  readonly #refusals = new Map<ReplicaId, string>();
  /** The members whose admission has been checked since they connected. */
  readonly #present = new Set<ReplicaId>();
  #record: Replacements | null = null;
  #revision = -1;
  #isWriting = false;
  /** The time since which a peer has waited in quarantine while the system group had no leader; null otherwise. */
  #unledSinceMs: number | null = null;
  #loggedWait: string | null = null;

  constructor(options: ReplacerOptions) {
    this.#options = options;
  }

  get #table(): IncarnationTable {
    return this.#options.storage.repair.incarnations;
  }

  /** True if this directory has replaced an earlier one of the replica. */
  get isReplacement(): boolean {
    const { self, storage } = this.#options;
    return storage.folder !== null && currentDirectoryId(this.#table, self) === storage.folder;
  }

  #mayClaimAt(peer: ReplicaId): boolean {
    const { isAuto, links, self, storage } = this.#options;
    if (!isAuto || this.isReplacement || (storage.formation?.prepared.length ?? 0) > 0) return false;
    if (this.#options.isEmpty()) return true;
    // A leader that has missed this replica's promotion replicates to any directory. Its entries name the directories of their cluster.
    const known: readonly (string | null)[] = this.#options.admission().foldersOf(peer);
    const isSameCluster = known.includes(links.folderOf(peer));
    return isSameCluster && this.#options.isLearner() && !isRetired(this.#table, self, storage.folder);
  }

  /** Why the cluster has not admitted this empty directory yet; null unless it waits for that. */
  get waitsBecause(): string | null {
    if (![...this.#refusals.keys()].some((peer) => this.#mayClaimAt(peer))) return null;
    const reasons = [...this.#refusals].filter(([peer]) => this.#options.links.isUp(peer)).map(([, text]) => text);
    return reasons[0] ?? 'no member that knows the cluster is connected';
  }

  /** The peers that wait with an empty directory, and why. */
  get waiting(): readonly { readonly replica: ReplicaId; readonly reason: string }[] {
    return this.claimants.map((replica) => ({ replica, reason: this.#reasonFor(replica) }));
  }

  /** The connected peers that have claimed their name with an empty directory. */
  get claimants(): readonly ReplicaId[] {
    const { links } = this.#options;
    return links.quarantined.filter((peer) => this.#claims.get(peer) === links.folderOf(peer));
  }

  /** Handles a peer's table. Throws storage_failed. */
  onTable({ asks, claims, epoch, from, refusal, replicas }: IncarnationsMessage): void {
    const { links, self, storage } = this.#options;
    const table = { epoch, replicas };
    if (refusal !== '' && this.#options.admission().onDisowned(from)) return; // The table is another cluster's.
    const namesSelf = currentDirectoryId(table, self) === storage.folder || isRetired(table, self, storage.folder);
    if (claims && links.isQuarantined(from)) this.#claims.set(from, links.folderOf(from));
    if (namesSelf || this.#isCredible(table, from)) this.#adopt(table);
    const isLeaving = this.#options.storage.repair.abandoned !== undefined;
    if (refusal !== '' && !this.isReplacement && !isLeaving) {
      this.#refusals.set(from, refusal);
      const text = this.#mayClaimAt(from)
        ? `replica ${from} knows replica ${self} with another data directory: its disk was wiped or replaced, so it has no vote until the cluster has replaced that directory`
        : admissionText('foreign_folder', from, self);
      this.#options.admission().onRefused(from, 'foreign_folder', text);
      this.#logWait();
    }
    if (asks) links.sendTable(from, { claims: refusal !== '' && this.#mayClaimAt(from) });
  }

  /** Logs each new reason for which this empty directory waits, since its operator looks here first. */
  #logWait(): void {
    const detail = this.waitsBecause;
    if (detail !== null && detail !== this.#loggedWait) this.#options.logger.warn('directory_not_admitted', { detail });
    this.#loggedWait = detail;
  }

  /** Notes that a peer does not quarantine this replica, for example after an uncommitted promotion was truncated. */
  onAccepted(by: ReplicaId): void {
    if (this.#refusals.delete(by)) this.#options.admission().onAccepted(by);
  }

  /** Whether a peer's table is known to be of this replica's cluster. */
  #isCredible(table: IncarnationTable, from: ReplicaId): boolean {
    const { links } = this.#options;
    const admission = this.#options.admission();
    if (!links.isQuarantined(from)) return admission.open;
    // A replica that was down during a replacement hears of it from the new incarnation, if from no other peer.
    return admission.foldersOf(from).some((folder) => isRetired(table, from, folder));
  }

  #adopt(table: IncarnationTable): void {
    const { logger, self, storage } = this.#options;
    const known = this.#table;
    if (!continues(table, known)) return;
    const changed = table.replicas.filter(({ id, folder }) => currentDirectoryId(known, id) !== folder);
    const isAdmitted = changed.some(({ id, folder }) => id === self && folder === storage.folder);
    if (isAdmitted) this.#options.onAdmitting();
    const isLeaving = isRetired(table, self, storage.folder);
    if (isLeaving) this.#options.onRetiring();
    const { repair } = storage;
    storage.recordRepair({ ...repair, incarnations: table, rebuildsAll: repair.rebuildsAll || isAdmitted });
    for (const { id, folder } of changed) logger.warn('replica_replaced', { replaced: id, folder });
    if (isLeaving) return this.#options.onRetired();
    if (isAdmitted) this.#refusals.clear();
    this.#options.onAdopted(changed.map(({ id }) => id).filter((id) => id !== self));
    if (isAdmitted) this.#options.onAdmitted();
  }

  /** Whether `check` has work to do, which an idle replica must not postpone. */
  get isBusy(): boolean {
    return this.#options.links.quarantined.length > 0 || this.#record?.rebuilding === this.#options.self;
  }

  /** Follows the system group's record, and repeats what the peers must hear. Throws storage_failed. */
  check(): void {
    const { links, self } = this.#options;
    const record = this.#follow();
    const isUnled = links.quarantined.length > 0 && this.#options.system()?.raft.hasQuorumContact() !== true;
    this.#unledSinceMs = isUnled ? (this.#unledSinceMs ?? this.#options.clock.monotonicMs()) : null;
    for (const peer of links.connected) if (links.lacksTable(peer)) links.sendTable(peer, { asks: true });
    for (const peer of links.quarantined) links.sendTable(peer, { asks: true, refusal: this.#reasonFor(peer) });
    this.#withdrawAdmissions();
    if (record === null || this.#isWriting) return;
    if (record.rebuilding === self && this.isReplacement && this.#options.isRebuilt())
      void this.#write({ ...record, rebuilding: null });
    else if (this.#options.system()?.raft.role === 'leader') void this.#confirmAndGrant();
  }

  /**
   * Withdraws the admission of an empty directory when the member returns with its own one. The empty one may still lie under
   * the mount point, and would otherwise retire that disk, with its later writes, at the next missed mount.
   */
  #withdrawAdmissions(): void {
    const { links, self, storage } = this.#options;
    for (const id of this.#present) if (id !== self && !links.connected.has(id)) this.#present.delete(id);
    const system = this.#options.system();
    if (this.#present.size > links.connected.size || system?.caughtUp !== true || system.leader === null) return;
    for (const id of [self, ...links.connected].filter((each) => !this.#present.has(each))) {
      const admitted = readAdmitted(system.reader, id);
      this.#present.add(id);
      if (admitted === null || admitted === (id === self ? storage.folder : links.folderOf(id))) continue;
      submitTo(system, { operations: [admittedDelete(id, admitted)] }).catch(() => this.#present.delete(id));
    }
  }

  /**
   * Grants a claim once a quorum has confirmed the leader. A leader that has just lost its majority would otherwise append
   * the retirement, and an old directory that is brought back to restore the majority would commit it.
   */
  async #confirmAndGrant(): Promise<void> {
    const system = this.#options.system();
    const id = this.claimants.find((peer) => this.#obstacleTo(peer) === null);
    if (system === null || id === undefined) return;
    this.#isWriting = true;
    const isConfirmed = await new Promise<boolean>((resolve) => {
      system.reads.read({ onReadable: () => resolve(true), onError: () => resolve(false) }, 0, false);
    });
    this.#isWriting = false;
    const mayGrant = isConfirmed && system.raft.role === 'leader' && system.revision === this.#revision;
    if (mayGrant && this.#record !== null && this.claimants.includes(id) && this.#obstacleTo(id) === null)
      this.#grant(this.#record, id);
  }

  #follow(): Replacements | null {
    const system = this.#options.system();
    if (system === null || system.revision === this.#revision) return this.#record;
    this.#revision = system.revision;
    this.#record = readReplacements(system.reader);
    this.#adopt(this.#record.table);
    return this.#record;
  }

  #grant(record: Replacements, id: ReplicaId): void {
    const { clock, links } = this.#options;
    const folder = links.folderOf(id);
    if (folder === null) return;
    // After `kvorum recover` the record may be older than the table that the replicas have adopted.
    const table = this.#table.epoch > record.table.epoch ? this.#table : record.table;
    const before = this.#options.admission().foldersOf(id);
    void this.#write(replaced({ ...record, table }, { id, folder, before }, clock.wallMs()));
  }

  #obstacleTo(peer: ReplicaId): string | null {
    const system = this.#options.system();
    const { clock, replacementsMax } = this.#options;
    if (system === null || this.#record === null || !system.raft.hasQuorumContact()) {
      const waitedMs = this.#unledSinceMs === null ? 0 : clock.monotonicMs() - this.#unledSinceMs;
      const way =
        '. Start those that are down, or bring a disk back; if neither is possible, run `kvorum recover` on a survivor';
      return `a majority of the members must be running with intact data directories, and they have no leader${this.#options.isStuck(waitedMs) ? way : ''}`;
    }
    const { voters } = system.memberships.committed.membership;
    return this.#options.holdsOnlyCopy(peer) ?? obstacleTo(this.#record, peer, voters, clock.wallMs(), replacementsMax);
  }

  #reasonFor(peer: ReplicaId): string {
    const obstacle = this.#obstacleTo(peer);
    if (obstacle === null) return 'the members are agreeing on the replacement';
    const way = '. Some partitions have too few copies to go on: see `kvorum keyspace recover --plan`';
    return !obstacle.includes('kvorum keyspace recover') && this.#options.isRebuildStuck() ? obstacle + way : obstacle;
  }

  /** Stores the record by compare-and-swap. A failure is retried at the next check. */
  async #write(record: Replacements): Promise<void> {
    const system = this.#options.system();
    if (system === null) return;
    this.#isWriting = true;
    await submitTo(system, { operations: [replacementsPut(record)] }).catch(() => undefined);
    this.#isWriting = false;
  }
}
